// The outputs of a step, and the frames that wait for the connection.

import { canonical } from '../../cbor/any.js';
import { Writer } from '../../cbor/format.js';
import type { Goodbye } from '../protocol/messages.js';
import { type Outcome, notExecuted } from '../protocol/outcome.js';
import type { WireVariant } from '../protocol/wire.js';
import type { ClientEvent, ClientOutput, OnReply } from './io.js';
import { MAX_FRAME_BYTES, Sender } from './pieces.js';

export class Outbox {
  sender = new Sender();
  /** From the terms of the connection. */
  maxCallBytes = 0;
  readonly #outputs: ClientOutput[] = [];
  /** The frame that is being filled. */
  readonly #frame = new Writer();
  /** The messages that do not wait for the window. */
  readonly #overtaking = new Writer();

  push(output: ClientOutput): void {
    this.#outputs.push(output);
  }

  /** Removes all outputs, and returns them. */
  take(): ClientOutput[] {
    return this.#outputs.splice(0);
  }

  /** Adds a variant of `ToGateway` to the frame. */
  send(message: WireVariant): void {
    canonical.write(this.#frame, message);
    if (this.#frame.length >= FRAME_BYTES) this.#endFrame();
  }

  /** Adds a call, unless it is too large for a frame, and then returns the outcome. Such a frame would end each connection. */
  call(message: WireVariant): Outcome | undefined {
    const start = this.#frame.length;
    canonical.write(this.#frame, message);

    const largest = Math.min(FRAME_BYTES + 4 * this.maxCallBytes, MAX_FRAME_BYTES - 1);
    if (this.#frame.length > largest) {
      const frame = takeBytes(this.#frame);
      const bytes = frame.length - start;
      if (start > 0) this.sender.push(frame.slice(0, start));
      if (bytes > largest) return notExecuted('TooLarge', bytes, this.maxCallBytes);
      this.#frame.append(frame.subarray(start));
    }
    if (this.#frame.length >= FRAME_BYTES) this.#endFrame();
    return undefined;
  }

  /** Sends a message before the frames that wait. It stays behind a `Resume` of the same step. */
  overtake(message: WireVariant): void {
    const overtakes = this.sender.usesPieces && this.#frame.length === 0;
    canonical.write(overtakes ? this.#overtaking : this.#frame, message);
  }

  /** Emits the frames that can be sent now. */
  flush(now: number): void {
    if (this.#overtaking.length > 0)
      this.push({ type: 'Send', frame: takeBytes(this.#overtaking) });

    this.#endFrame();
    for (let frame = this.sender.nextFrame(now); frame; frame = this.sender.nextFrame(now)) {
      this.push({ type: 'Send', frame });
    }
  }

  close(reason: Goodbye): void {
    this.sender = new Sender();
    this.#frame.clear();
    this.#overtaking.clear();
    this.push({ type: 'Close', reason });
  }

  reply(onReply: OnReply, outcome: Outcome): void {
    this.push({ type: 'Reply', onReply, outcome });
  }

  event(event: ClientEvent): void {
    this.push({ type: 'Event', event });
  }

  #endFrame(): void {
    if (this.#frame.length > 0) this.sender.push(takeBytes(this.#frame));
  }
}

function takeBytes(writer: Writer): Uint8Array {
  const bytes = writer.content().slice();
  writer.clear();
  return bytes;
}

/** A frame gets no further message once it has this size. */
const FRAME_BYTES = 64 * 1024;
