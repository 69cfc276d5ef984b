// A path on the HTTP server of the application. Its check gets cookies, so the origin of a page is always checked.

import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { ClientRequest, HttpServerLike, SharedPortConfig } from './config.js';
import type { Accepted, ClientListener } from './listener.js';
import { isOwnOrigin } from './origins.js';
import { isLoopback } from './sockets.js';
import { type HttpServer, UpgradeRouter } from './upgrades.js';

/** The gateway shortens a long reason, which must keep its advice. */
const MAX_QUOTED_CHARS = 64;

export class SharedPort implements ClientListener {
  readonly #router: UpgradeRouter;
  readonly #path: string;

  constructor(
    private readonly config: SharedPortConfig,
    private readonly accept: (accepted: Accepted) => void,
  ) {
    this.#router = UpgradeRouter.of(config.server as HttpServerLike & HttpServer);
    this.#path = config.path ?? '/hamok';
  }

  listen(): void {
    this.#router.add(this.#path, this.#onUpgrade);
  }

  close(): void {
    this.#router.remove(this.#path, this.#onUpgrade);
  }

  readonly #onUpgrade = (message: IncomingMessage, stream: Socket): void => {
    // From here on, the gateway detects a silent client.
    stream.setTimeout(0);
    stream.setNoDelay(true);

    const request = requestOf(message);
    this.accept({
      stream,
      refusal: this.#refusalOf(message),
      authorize: (token) => this.config.authorize(token, request),
    });
  };

  #refusalOf({ headers, socket }: IncomingMessage): string | undefined {
    const hasTls = socket instanceof TLSSocket;
    // A Unix socket has no address.
    const address = plainAddress(socket.localAddress);
    if (!hasTls && address && !isLoopback(address) && !this.config.allowUnencrypted) {
      const advice = 'use HTTPS; behind a proxy that ends TLS, set `clients.allowUnencrypted`';
      return `the connection to ${address} is not encrypted; ${advice}`;
    }

    // Browsers always send an origin. Other programs could send any, but have no cookies of a visitor.
    const { origin, host = '' } = headers;
    if (origin === undefined || this.config.origins?.includes(origin)) return undefined;
    if (isOwnOrigin(origin, { host, hasTls })) return undefined;

    const advice = 'if the page is yours, add its origin to `clients.origins`';
    return `the origin ${quoted(origin)} may not connect to the host ${quoted(host)}; ${advice}`;
  }
}

function requestOf(message: IncomingMessage): ClientRequest {
  const headers: Record<string, string | undefined> = {};
  for (const [name, value] of Object.entries(message.headers)) {
    headers[name] = Array.isArray(value) ? value.join(', ') : value;
  }

  return { headers, address: plainAddress(message.socket.remoteAddress) };
}

/** A server that listens on all addresses reports those of IPv4 in the form of IPv6. */
function plainAddress(address: string | undefined): string | undefined {
  return address?.replace(/^::ffff:(?=\d+\.)/, '');
}

function quoted(header: string): string {
  return JSON.stringify(header.slice(0, MAX_QUOTED_CHARS));
}
