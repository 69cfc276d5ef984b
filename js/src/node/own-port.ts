// A port that only clients use. Its check gets no cookies, so pages of any origin may connect.

import { type Socket, createServer } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { ClientPortConfig } from './config.js';
import type { Accepted, ClientListener } from './listener.js';
import { listen, split } from './sockets.js';
import { PortCertificate } from './tls.js';

/** After a restart, all clients connect at once. The system reduces this number to its own limit. */
const BACKLOG = 65_535;

export class OwnPort implements ClientListener {
  /** For new connections. */
  certificate: PortCertificate | undefined;
  readonly #server = createServer({ noDelay: true, allowHalfOpen: true }, (socket) =>
    this.#onConnection(socket),
  );

  constructor(
    private readonly config: ClientPortConfig,
    private readonly accept: (accepted: Accepted) => void,
  ) {
    if (config.tls) this.certificate = new PortCertificate(config.tls);
    // A client repeats a connection that could not be accepted.
    this.#server.on('error', () => {});
  }

  async listen(): Promise<void> {
    const { host, port } = split(this.config.listen);
    const mayBePublic = this.certificate !== undefined || this.config.allowUnencrypted === true;
    const advice =
      'set `clients.tls`, or listen on loopback; behind a proxy that ends TLS, set `clients.allowUnencrypted`';
    await listen(this.#server, host, [port, port], mayBePublic ? undefined : advice, BACKLOG);
  }

  keepProcessAlive(isKept: boolean): void {
    if (isKept) this.#server.ref();
    else this.#server.unref();
  }

  close(): void {
    this.#server.close();
  }

  #onConnection(plain: Socket): void {
    const secureContext = this.certificate?.context;
    const stream = secureContext ? new TLSSocket(plain, { isServer: true, secureContext }) : plain;
    this.accept({ stream, authorize: (token) => this.config.authorize(token) });
  }
}
