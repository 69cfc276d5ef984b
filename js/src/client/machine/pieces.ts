// Sends large frames in pieces, so that pings and pongs can overtake them.
//
// The receiver acknowledges each piece. The *window* allows as many bytes under way as were acknowledged in the
// last second. `src/clients/pieces.rs` has the same rules, and explains them.

import { ByteWriter } from '../../bytes.js';
import { canonical } from '../../cbor/any.js';
import { assert } from '../assert.js';
import { malformed } from '../protocol/wire.js';

export class Sender {
  /** Whether the gateway has version 2 of the protocol. Otherwise each frame is sent at once, as it is. */
  usesPieces = false;
  readonly #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  /** How much of the first waiting frame was sent. */
  #offset = 0;
  /** The size of the whole frames since the last piece. The next acknowledgement covers them. */
  #uncovered = 0;
  /** The pieces that are not acknowledged. */
  readonly #underWay = new Amounts();
  /** The acknowledgements of the last second. */
  readonly #arrived = new Amounts();
  /** The number of acknowledged pieces. */
  #acknowledged = 0;

  push(frame: Uint8Array): void {
    this.#waitingBytes += frame.length;
    this.#waiting.push(frame);
  }

  hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  hasUnacknowledged(): boolean {
    return this.#underWay.bytes > 0;
  }

  /** Returns whether more waits than one round trip can transfer. */
  isFull(): boolean {
    return this.usesPieces && this.#waitingBytes >= this.#window();
  }

  /** Returns the next frame for the connection, if the window permits it. */
  nextFrame(now: number): Uint8Array | undefined {
    const [frame] = this.#waiting;
    if (!frame) return undefined;

    const rest = frame.length - this.#offset;
    if (!this.usesPieces) {
      this.#waitingBytes -= rest;
      return this.#waiting.shift();
    }

    this.#forgetOldArrivals(now);
    const window = this.#window();
    const largest = Math.min(Math.floor(window / PIECES_PER_WINDOW), MAX_PIECE_BYTES);
    const bytes = Math.min(rest, largest);
    const exceedsWindow = this.#underWay.bytes + this.#uncovered + bytes > window;
    // Without a piece under way, no acknowledgement would open the window.
    if (exceedsWindow && this.hasUnacknowledged()) return undefined;

    this.#waitingBytes -= bytes;
    if (this.#offset === 0 && this.#uncovered + rest <= largest) {
      this.#uncovered += rest;
      return this.#waiting.shift();
    }

    // The frames before it may have arrived long ago, under a larger window.
    this.#underWay.push({ at: now, bytes: Math.min(this.#uncovered, largest) + bytes });
    this.#uncovered = 0;
    return this.#takePiece(frame, bytes);
  }

  /** Handles the message `Ack`. Throws unless it acknowledges at least one further piece. */
  onAck(now: number, pieces: number): void {
    const sent = this.#acknowledged + this.#underWay.list.length;
    if (pieces <= this.#acknowledged || pieces > sent) throw malformed();

    let bytes = 0;
    while (this.#acknowledged < pieces) {
      bytes += this.#underWay.pop();
      this.#acknowledged += 1;
    }
    this.#arrived.push({ at: now, bytes });
    this.#forgetOldArrivals(now);
  }

  #takePiece(frame: Uint8Array, bytes: number): Uint8Array {
    const part = frame.subarray(this.#offset, this.#offset + bytes);
    this.#offset += bytes;

    const isLast = this.#offset === frame.length;
    if (isLast) {
      this.#waiting.shift();
      this.#offset = 0;
    }
    return canonical.encode(['Piece', part, isLast]);
  }

  #window(): number {
    return Math.min(Math.max(this.#arrived.bytes, MIN_WINDOW), MAX_WINDOW);
  }

  /** Also forgets those that the largest window does not need, so that the list stays short. */
  #forgetOldArrivals(now: number): void {
    const arrived = this.#arrived;
    for (let oldest = arrived.list[0]; oldest; oldest = arrived.list[0]) {
      if (now < oldest.at + WINDOW_TIME && arrived.bytes - oldest.bytes < MAX_WINDOW) break;
      arrived.pop();
    }
  }
}

export class Receiver {
  /** The pieces of the frame that is arriving. */
  #frame = new ByteWriter();
  #pieces = 0;
  #acknowledged = 0;

  /** Handles the message `Piece`, or throws. Returns the frame that it completes. */
  onPiece(bytes: Uint8Array, isLast: boolean): Uint8Array | undefined {
    const frame = this.#frame;
    if (bytes.length === 0 || frame.length + bytes.length > MAX_FRAME_BYTES) throw malformed();

    this.#pieces += 1;
    frame.append(bytes);
    if (!isLast) return undefined;

    this.#frame = new ByteWriter();
    return frame.content();
  }

  /** Returns whether a frame has begun, and is not complete. */
  hasPart(): boolean {
    return this.#frame.length > 0;
  }

  /** Returns the number for the message `Ack`, if a piece has arrived since the last one. */
  takeAck(): number | undefined {
    if (this.#acknowledged === this.#pieces) return undefined;

    this.#acknowledged = this.#pieces;
    return this.#pieces;
  }
}

interface Amount {
  readonly at: number;
  readonly bytes: number;
}

/** Numbers of bytes in the order of their times, and their sum. */
class Amounts {
  readonly list: Amount[] = [];
  bytes = 0;

  push(amount: Amount): void {
    this.bytes += amount.bytes;
    this.list.push(amount);
  }

  pop(): number {
    const oldest = this.list.shift();
    assert(oldest !== undefined, 'only an existing amount is removed');
    this.bytes -= oldest.bytes;
    return oldest.bytes;
  }
}

const WINDOW_TIME = 1000;
const MIN_WINDOW = 8 * 1024;
const MAX_WINDOW = 16 * 1024 * 1024;

const PIECES_PER_WINDOW = 4;
const MAX_PIECE_BYTES = 128 * 1024;
export const MAX_FRAME_BYTES = 64 * 1024 * 1024;
