// The port for clients. It only moves frames: the gateway in `engine/src/server/clients.rs` decides.

import { type Socket, createServer } from 'node:net';
import { type SecureContext, TLSSocket, createSecureContext } from 'node:tls';
import type { Driver } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { HamokError } from '../index.js';
import type { ClientPortConfig } from './config.js';
import { Rights } from './rights.js';
import { listen, split } from './sockets.js';
import { ClientSocket } from './websocket.js';

/** The load of the port for clients, and counts since the start of the server. */
export interface ClientStatus {
  connections: number;
  /** The connections that have a lease. */
  leases: number;
  /** The collections and prefixes that they follow. */
  follows: number;
  /** The memory of what waits to be sent to them. */
  waitingBytes: number;
  /** The calls that have arrived. */
  calls: number;
  /** How often a client has got the contents again, because it had missed too much. */
  reloads: number;
  /** How often a client was disconnected because it read too slowly. */
  tooSlow: number;
  /** How often a token was refused. */
  unauthorized: number;
  /** How often a call or a connection of a limited client was denied. */
  denied: number;
}

/** A check that takes longer refuses the token, so that it does not keep other checks waiting. */
const CHECK_TIME = 5000;
/** Anybody can make checks fail, which must not flood the log. */
const REPORT_INTERVAL = 1000;

/** @internal */
export class ClientPort {
  readonly #listener = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  readonly #open = new Map<number, { socket: ClientSocket; rights?: Rights | undefined }>();
  readonly #context: SecureContext | undefined;
  #lastId = 0;
  #nextReport = 0;

  constructor(
    private readonly config: ClientPortConfig,
    private readonly driver: Driver,
    private readonly report: (problem: HamokError) => void,
  ) {
    const { tls } = config;
    try {
      this.#context = tls
        ? createSecureContext({
            cert: Buffer.from(tls.cert),
            key: Buffer.from(tls.key),
            // Earlier versions let a client repeat the handshake without a limit.
            minVersion: 'TLSv1.3',
          })
        : undefined;
    } catch (error) {
      const message = `OpenSSL refuses \`clients.tls\`: ${(error as Error).message}`;
      throw new HamokError('InvalidConfig', message);
    }
    // A client repeats a connection that could not be accepted.
    this.#listener.on('error', () => {});
  }

  async listen(): Promise<void> {
    const { host, port } = split(this.config.listen);
    const advice = this.#context ? undefined : 'set `clients.tls`, or listen on loopback';
    await listen(this.#listener, host, [port, port], advice);
  }

  carryOut([kind, number, first, second]: Value[]): void {
    const id = number as number;
    if (kind === 'authenticate') return void this.#authenticate(id, first as string);
    if (kind === 'invalid') return this.#warn((first as string[])[1]!);
    const socket = this.#open.get(id)?.socket;
    if (!socket) return;
    if (kind === 'send') socket.send(first as Uint8Array, () => this.#pass('sent', id));
    else if (kind === 'admit') socket.limit = [first as number, second as boolean];
    else socket.close();
  }

  accepts(id: number, right: number, isKey: boolean, bytes: Uint8Array): boolean {
    return this.#open.get(id)?.rights?.accepts(right, isKey, bytes) ?? false;
  }

  /** Serves clients while the node runs. The address remains reserved. */
  follow(): void {
    if (this.driver.isRunning) return void this.#listener.ref();
    this.#listener.unref();
    this.#open.forEach(({ socket }) => socket.close());
  }

  close(): void {
    this.#listener.close();
    this.#open.forEach(({ socket }) => socket.close());
  }

  #accept(plain: Socket): void {
    if (!this.driver.isRunning) return void plain.destroy();
    const [id, secureContext] = [++this.#lastId, this.#context];
    const stream = secureContext ? new TLSSocket(plain, { isServer: true, secureContext }) : plain;
    const socket = new ClientSocket(stream, (message) => {
      if (message) return this.#pass('received', id, message);
      this.#open.delete(id);
      this.#pass('closed', id);
    });
    this.#open.set(id, { socket });
    // So the limits of the gateway include the handshakes.
    this.#pass('opened', id);
  }

  async #authenticate(id: number, token: string): Promise<void> {
    let timer, described;
    try {
      const rights = await new Promise<unknown>((resolve, reject) => {
        timer = setTimeout(reject, CHECK_TIME, new Error('it has taken over 5 s')).unref();
        Promise.resolve(token)
          .then((it) => this.config.authorize(it))
          .then(resolve, reject);
      });
      if (rights instanceof Rights) {
        const connection = this.#open.get(id);
        if (connection) connection.rights = rights;
        described = rights.describe((time) => this.driver.ticks('a time', time));
      } else if (rights) throw new Error('it must return Rights or undefined');
    } catch (error) {
      this.#warn(error instanceof Error ? error.message : 'it has thrown');
    }
    clearTimeout(timer);
    this.#pass('authenticated', id, described);
  }

  #warn(reason: string): void {
    if (performance.now() < this.#nextReport) return;
    this.#nextReport = performance.now() + REPORT_INTERVAL;
    const message = `a token is refused, since \`clients.authorize\` has failed: ${reason}`;
    this.report(new HamokError('Warning', message));
  }

  #pass(...input: Value[]): void {
    this.driver.input(['client', ...input]);
  }
}
