import { MAX_QUEUED_BYTES, backoff } from '../browser/protocol.js';
import type { Connection } from './connection.js';

/** The seconds without a reply after which a connection is first replaced. */
const PATIENCE = 5;
/** The seconds after which an unused connection is closed. */
const MAX_IDLE = 60;

/** Keeps a connection to one node, and sends messages on it. */
export class Link {
  #connection: Connection | undefined;
  #isDialing = false;
  #isClosed = false;
  #wasConnected = false;
  #attempts = 0;
  #retry: NodeJS.Timeout | undefined;
  /** The messages that wait for the current or next attempt. */
  #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  /** Seconds since the last connection, the last use, and the first message without a reply. */
  #age = 0;
  #idle = 0;
  #unanswered: number | undefined;
  #patience = PATIENCE;

  constructor(
    private readonly dial: () => Promise<Connection>,
    private readonly onEnded: () => void,
  ) {
    this.#open();
  }

  keep(): this {
    this.#idle = 0;
    return this;
  }

  send(message: Uint8Array): void {
    this.#unanswered ??= 0;
    if (this.#connection) return this.#connection.send(message);
    if (this.#queuedBytes > MAX_QUEUED_BYTES) return;
    this.#queue.push(message);
    this.#queuedBytes += message.length;
  }

  onReply(): void {
    this.#unanswered = undefined;
    this.#patience = PATIENCE;
  }

  /** The node has connected. If it has replaced an open connection, this one may be silent, too. */
  onVisit(hasReplaced: boolean): void {
    if (!this.#connection || (hasReplaced && this.#age > PATIENCE)) this.#open();
  }

  /**
   * Lets a second pass. Returns whether the link is still in use.
   *
   * TCP retransmits for minutes before it reports an outage, and Node.js cannot shorten that. So
   * messages without a reply cause a new connection. The time doubles, since the link may be slow.
   */
  check(): boolean {
    if (++this.#age > 2 && this.#connection) this.#attempts = 0;
    if (this.#unanswered !== undefined && ++this.#unanswered > this.#patience) {
      this.#unanswered = undefined;
      this.#open();
    }
    return ++this.#idle <= (this.#connection ? MAX_IDLE : 2 * PATIENCE);
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#retry);
    this.#connection?.close();
  }

  #open(): void {
    if (this.#isDialing || this.#isClosed) return;
    clearTimeout(this.#retry);
    this.#isDialing = true;
    this.dial().then(
      (connection) => this.#onConnected(connection),
      (error: NodeJS.ErrnoException) => this.#onFailed(error),
    );
  }

  #onConnected(connection: Connection): void {
    if (this.#isClosed) return connection.close();
    clearTimeout(this.#retry);
    if (this.#connection) this.#patience = Math.min(2 * this.#patience, MAX_IDLE);
    this.#connection?.close();
    this.#connection = connection;
    [this.#isDialing, this.#wasConnected, this.#age] = [false, true, 0];
    this.#takeQueue().forEach((message) => connection.send(message));
    // The other side sends nothing after the handshake.
    connection.receive(() => connection.close());
    void connection.ended.then(() => {
      if (this.#connection !== connection) return;
      this.#connection = undefined;
      this.#openLater();
    });
  }

  #onFailed(error: NodeJS.ErrnoException): void {
    this.#connection?.close();
    [this.#connection, this.#isDialing] = [undefined, false];
    // Messages from the time of an outage would only delay later ones.
    this.#takeQueue();
    if (error.code === 'ECONNREFUSED' && this.#wasConnected && !this.#isClosed) {
      this.#wasConnected = false;
      this.onEnded();
    }
    this.#openLater();
  }

  #openLater(): void {
    clearTimeout(this.#retry);
    if (!this.#isClosed) this.#retry = setTimeout(() => this.#open(), backoff(this.#attempts++));
  }

  #takeQueue(): Uint8Array[] {
    this.#queuedBytes = 0;
    return this.#queue.splice(0);
  }
}
