// The addresses of a client, and the order in which it tries them.
//
// The configured addresses come first, and then those that the last server has advertised. Each part begins at a
// random address, so that the clients of a failed member spread over all others.

import { assert } from '../assert.js';
import { type Servers, advertisedUrl } from '../protocol/urls.js';

/** Returns a random whole number below the bound, or 0 if the bound is 0. */
export type DrawBelow = (bound: number) => number;

/** A program may list one URL several times. Each of those has its own turn. */
interface Address {
  readonly url: string;
}

export class Addresses {
  readonly #servers: Servers;
  readonly #configured: readonly Address[];
  #learned: readonly Address[] = [];
  /** It is empty if the next attempt draws a new order. */
  #order: Address[] = [];
  /** That of the latest attempt. */
  #current: Address | undefined;

  constructor(servers: Servers) {
    this.#servers = servers;
    this.#configured = servers.urls.map((url) => ({ url }));
  }

  get count(): number {
    return this.#configured.length + this.#learned.length;
  }

  /** Replaces the learned addresses. */
  learn(advertised: readonly string[]): void {
    const former = this.#learned;

    const learned: Address[] = [];
    for (const hostAndPort of new Set(advertised.slice(0, MAX_ADDRESSES))) {
      const url = advertisedUrl(hostAndPort, this.#servers);
      if (url === undefined || this.#servers.urls.includes(url)) continue;
      learned.push(former.find((address) => address.url === url) ?? { url });
    }

    const isSame =
      learned.length === former.length && learned.every((address, at) => address === former[at]);
    if (!isSame) this.forgetOrder();
    this.#learned = learned;
  }

  forgetOrder(): void {
    this.#order = [];
  }

  /** Returns the URL for the next attempt. */
  next(drawBelow: DrawBelow): string {
    if (this.#order.length === 0) {
      this.#addToOrder(this.#configured, drawBelow);
      this.#addToOrder(this.#learned, drawBelow);
    }

    const next = this.#order.shift();
    assert(next !== undefined, 'a client has an address');
    this.#order.push(next);
    this.#current = next;
    return next.url;
  }

  /** The address that has just failed is the last of its part. */
  #addToOrder(part: readonly Address[], drawBelow: DrawBelow): void {
    const failed = part.filter((address) => address === this.#current);
    const others = part.filter((address) => address !== this.#current);

    const first = drawBelow(others.length);
    this.#order.push(...others.slice(first), ...others.slice(0, first), ...failed);
  }
}

const MAX_ADDRESSES = 64;
