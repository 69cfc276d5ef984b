import { HamokError } from '../index.js';
import { Addresses } from './addresses.js';
import type { Card } from './card.js';
import type { ServerConfig } from './config.js';
import type { Connection } from './connection.js';
import type { Endpoint } from './endpoint.js';
import { decodeWelcome, encodeHello, type Purpose } from './handshake.js';
import { HANDSHAKE_TIMEOUT, Sockets } from './sockets.js';

/** What the endpoints of a server and of its pages share. */
export class Network {
  readonly addresses = new Addresses();
  /** By the ids of their nodes. */
  readonly endpoints = new Map<string, Endpoint>();
  readonly cluster: string;
  readonly sockets: Sockets;
  /** Called once per second, and when the network pauses. */
  readonly checks = new Set<() => void>();
  #timer: NodeJS.Timeout | undefined;

  constructor(config: ServerConfig) {
    this.cluster = config.cluster ?? 'hamok';
    this.sockets = new Sockets(config);
  }

  get isPaused(): boolean {
    return !this.#timer;
  }

  resume(): void {
    this.#timer ??= setInterval(() => {
      this.endpoints.forEach((endpoint) => endpoint.check());
      this.checks.forEach((check) => check());
    }, 1000);
  }

  /** Ends all connections and timers. */
  pause(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.checks.forEach((check) => check());
    this.endpoints.forEach((endpoint) => endpoint.disconnect());
    this.sockets.closeAll();
  }

  /** Connects to an address, introduces `visitor`, and returns the reply. */
  async dial(
    visitor: Card,
    address: string,
    purpose: Purpose,
    timeout = HANDSHAKE_TIMEOUT,
    ip?: string,
  ): Promise<[Connection, Card]> {
    if (this.isPaused) throw new HamokError('Stopped', 'the server has stopped');
    const connection = this.sockets.connect(address, ip);
    const cancel = connection.closeAfter(timeout);
    try {
      connection.send(encodeHello({ cluster: this.cluster, purpose, visitor }));
      return [connection, decodeWelcome(await connection.first())];
    } catch (error) {
      connection.close();
      throw error;
    } finally {
      cancel();
    }
  }

  /** Returns the card of the process at an address. */
  async ask(...question: Parameters<Network['dial']>): Promise<Card> {
    const [connection, card] = await this.dial(...question);
    connection.close();
    return card;
  }
}
