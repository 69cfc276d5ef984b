// `engine/src/server/network.rs` is the other side.

import { lookup } from 'node:dns/promises';
import type { Server, Socket } from 'node:net';
import type { Driver } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { type Sockets, isLoopback, join, split } from './sockets.js';
import { checkUser } from './users.js';

/** A socket pauses after this number of bytes, so that one step gets at most one further chunk. */
const MAX_READ = 192 << 10;

/** The connections of a server, or those of one page of its relay. */
export class Connections {
  readonly #open = new Map<number, Socket>();
  /** Accepted connections have odd numbers. */
  #accepted = -1;

  constructor(
    private readonly driver: Driver,
    private readonly sockets: Sockets,
    /** 0 for the server. */
    private readonly endpoint: number,
    private readonly listener: Server,
  ) {
    sockets.accept(listener, (socket) => {
      if (!driver.isRunning || !listener.listening) return void socket.destroy();
      const id = (this.#accepted += 2);
      this.#pass('accepted', id, `${socket.remoteAddress}:${socket.remotePort}`);
      this.#add(id, socket);
      void this.#admit(id, socket, false);
    });
  }

  carryOut([kind, number, first, second]: Value[]): void {
    const id = number as number;
    const socket = this.#open.get(id);
    if (kind === 'write') {
      const bytes = first as Uint8Array;
      // This needs no step, unless the server waits for room.
      const sent = ['network', this.endpoint, 'sent', id, bytes.length];
      const hadRoom: boolean | undefined = socket?.write(bytes, () =>
        this.driver.input(sent, !hadRoom),
      );
    } else if (kind === 'close') {
      this.#open.delete(id);
      socket?.destroy();
    } else if (kind === 'connect') {
      this.#connect(id, first as string, second as string);
    } else {
      void this.#resolve(id, first as string);
    }
  }

  close(): void {
    this.listener.close();
    this.#open.forEach((socket) => socket.destroy());
  }

  async #resolve(id: number, address: string): Promise<void> {
    try {
      const { host, port } = split(address);
      const found = await lookup(host, { all: true });
      this.#pass(
        'resolved',
        id,
        Array.from(found, (it) => join(it.address, port)),
      );
    } catch (error) {
      this.#pass('unresolved', id, (error as Error).message);
    }
  }

  #connect(id: number, address: string, target: string): void {
    try {
      // A listener may have stopped the server after the step.
      if (!this.driver.isRunning) throw new Error('the server has stopped');
      const socket: Socket = this.sockets.connect(address, target, () => {
        void this.#admit(id, socket, true);
      });
      this.#add(id, socket);
    } catch (error) {
      this.#pass('closed', id, (error as Error).message);
    }
  }

  /** Lets a connection carry bytes. Another user could also listen at the port of a stopped member, and would get the log. */
  async #admit(id: number, socket: Socket, isOutgoing: boolean): Promise<void> {
    const peer = socket.remoteAddress?.replace('::ffff:', '') ?? '::1';
    if (this.sockets.checksUsers && (!isOutgoing || isLoopback(peer))) {
      const refusal = await checkUser(this.driver, socket, isOutgoing);
      if (!this.#open.has(id)) return;
      if (refusal) {
        this.#open.delete(id);
        socket.destroy();
        return this.#pass(refusal[0], id, refusal[1]);
      }
    }

    this.#pass('opened', id);
    let read = 0;
    socket.on('data', (chunk: Buffer) => {
      this.#pass('received', id, chunk);
      if ((read += chunk.length) < MAX_READ) return;
      read = 0;
      socket.pause();
      setImmediate(() => socket.resume());
    });
  }

  #add(id: number, socket: Socket): void {
    let failure: NodeJS.ErrnoException | undefined;
    this.#open.set(id, socket.setNoDelay(true).setKeepAlive(true, 5000));
    socket.on('error', (error) => (failure = error));
    socket.on('close', () => {
      const text = failure?.message.trim() ?? 'it closed the connection; check `tls`';
      if (this.#open.delete(id)) this.#pass(endingOf(failure?.code), id, text);
    });
  }

  #pass(...input: Value[]): void {
    this.driver.input(['network', this.endpoint, ...input]);
  }
}

function endingOf(code = ''): string {
  if (code === 'ECONNREFUSED') return 'refused';
  return /_(SSL|TLS)_|CERT|SIGNATURE|PURPOSE/.test(code) ? 'incompatible' : 'closed';
}
