// When and where a client connects.
//
// It begins at a random address, and tries the others in turn. Before each further attempt it waits for a
// random time, so that the clients of a failed member do not arrive together.

import { assert } from '../assert.js';
import type { Goodbye } from '../protocol/messages.js';
import type { ClientOutput } from './io.js';

export type Stage = 'Waiting' | 'Connecting' | 'Greeting' | 'Resuming' | 'Open';

/** Returns a random whole number below the bound, or 0 if the bound is 0. */
export type DrawBelow = (bound: number) => number;

export class Link {
  stage: Stage = 'Waiting';
  /** When the next attempt begins, or when this one is given up. */
  deadline = 0;
  /** When the stage began, or a part of a long update arrived. */
  progress = 0;
  #address: number;
  readonly #addresses: number;
  /** The attempts since the client was last ready. */
  #failures = 0;
  /** Those of them whose first update did not arrive in time. */
  #lateUpdates = 0;
  readonly #drawBelow: DrawBelow;

  constructor(addresses: number, drawBelow: DrawBelow) {
    assert(addresses > 0, 'a client has an address');
    this.#addresses = addresses;
    this.#drawBelow = drawBelow;
    this.#address = drawBelow(addresses);
  }

  /** Returns whether the gateway has accepted the token. Pings and updates need that. */
  isAdmitted(): boolean {
    return this.stage === 'Resuming' || this.stage === 'Open';
  }

  connectIfDue(now: number): ClientOutput | undefined {
    if (this.stage !== 'Waiting' || now < this.deadline) return undefined;

    this.enter('Connecting', now);
    return { type: 'Connect', address: this.#address };
  }

  /** Makes the next attempt due. */
  connectAtOnce(): void {
    assert(this.stage === 'Waiting', 'a client has one connection at a time');
    this.deadline = 0;
  }

  /** Begins a stage of an attempt, or restarts the time for the present one. */
  enter(stage: Stage, now: number): void {
    if (stage === 'Open') {
      this.#failures = 0;
      this.#lateUpdates = 0;
    }

    // If all members are overloaded, short attempts would only add to that.
    const forOverload = 1 + Math.min(this.#rounds(), MOST_EXTENSIONS);
    // On a slow link, one large value may take longer.
    const forUpdate = stage === 'Resuming' ? 2 ** Math.min(this.#lateUpdates, MOST_EXTENSIONS) : 1;

    this.stage = stage;
    this.progress = now;
    this.deadline = now + PATIENCE * Math.max(forOverload, forUpdate);
  }

  /** Chooses the address and the time of the next attempt. */
  onClosed(now: number, reason: Goodbye, hasLease: boolean): void {
    assert(this.stage !== 'Waiting', 'only an attempt or a connection can end');

    // The clients of a failed member spread over all others.
    const choices = this.stage === 'Open' ? this.#addresses - 1 : 1;
    const skipped = this.#drawBelow(choices);
    this.#address = (this.#address + 1 + skipped) % this.#addresses;

    if (this.stage === 'Resuming' && reason.name === 'TimedOut') this.#lateUpdates += 1;

    const longest = hasLease ? LONGEST_WAIT_WITH_LEASE : LONGEST_WAIT;
    this.stage = 'Waiting';
    this.deadline = now + this.#drawWait(longest);
    this.#failures += 1;
  }

  /** Returns a random wait, whose limit doubles with each round. */
  #drawWait(longest: number): number {
    const limit = Math.min(FIRST_WAIT * 2 ** this.#rounds(), longest);
    const thousandths = 1 + this.#drawBelow(1000);
    return (limit / 1000) * thousandths;
  }

  /** Returns how often all addresses have failed. */
  #rounds(): number {
    return Math.floor(this.#failures / this.#addresses);
  }
}

/** How long each stage of an attempt may take at first, and how often that time grows. */
const PATIENCE = 2000;
const MOST_EXTENSIONS = 3;

const FIRST_WAIT = 250;
const LONGEST_WAIT = 30_000;
const LONGEST_WAIT_WITH_LEASE = 1000;
