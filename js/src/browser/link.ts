// A WebSocket reports a message only when all of it has arrived. On a slow network, a large one would
// look like a dead connection. So it is sent as a text with its length, followed by binary pieces.

import { check, type WebSocketLike } from './protocol.js';

/** A piece takes 8 seconds at 16 kbit/s. */
export const PIECE_BYTES = 16 << 10;
/** The most bytes that wait for a slow node. The core repeats what is dropped and still needed. */
const MAX_QUEUED_BYTES = 16 << 20;
/** No envelope is this large. */
const MAX_MESSAGE_BYTES = 32 << 20;

/** The socket between a page and its relay. */
export class Link {
  /** The message that is arriving, and the number of its bytes that have arrived. */
  #incoming: Uint8Array | undefined;
  #received = 0;

  constructor(readonly socket: WebSocketLike) {
    const methods = ['send', 'close', 'addEventListener'] as const;
    const isSocket = methods.every((name) => typeof socket?.[name] === 'function');
    check(isSocket, 'socket', 'a WebSocket');
    socket.binaryType = 'arraybuffer';
  }

  /** Sends a message, or drops it if the socket is closed or full. */
  send(message: string | Uint8Array): void {
    const { socket } = this;
    if (socket.readyState !== 1 || socket.bufferedAmount > MAX_QUEUED_BYTES) return;
    if (typeof message === 'string' || message.length <= PIECE_BYTES) {
      return socket.send(message);
    }
    socket.send(`${message.length}`);
    for (let at = 0; at < message.length; at += PIECE_BYTES) {
      socket.send(message.subarray(at, at + PIECE_BYTES));
    }
  }

  /**
   * Takes the data of a `message` event, and returns the message once it is complete. For invalid
   * data, it returns an empty text, which is neither a greeting nor a report.
   */
  receive(data: unknown): string | Uint8Array | undefined {
    const whole = this.#incoming;
    if (typeof data === 'string') {
      if (whole) return '';
      if (!/^[1-9]\d*$/.test(data) || Number(data) > MAX_MESSAGE_BYTES) return data;
      [this.#incoming, this.#received] = [new Uint8Array(Number(data)), 0];
      return undefined;
    }
    const bytes = new Uint8Array(data as ArrayBuffer);
    if (!whole) return bytes;
    if (bytes.length > whole.length - this.#received) return '';
    whole.set(bytes, this.#received);
    if ((this.#received += bytes.length) < whole.length) return undefined;
    this.#incoming = undefined;
    return whole;
  }
}
