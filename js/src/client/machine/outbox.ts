// The outputs of a step, and the frame that is being filled.

import { any } from '../../cbor/any.js';
import { Writer } from '../../cbor/format.js';
import type { Goodbye } from '../protocol/messages.js';
import type { Outcome } from '../protocol/outcome.js';
import type { WireVariant } from '../protocol/wire.js';
import type { ClientEvent, ClientOutput, OnReply } from './io.js';

export class Outbox {
  readonly #outputs: ClientOutput[] = [];
  readonly #frame = new Writer();

  push(output: ClientOutput): void {
    this.#outputs.push(output);
  }

  /** Removes all outputs, and returns them. */
  take(): ClientOutput[] {
    return this.#outputs.splice(0);
  }

  /** Adds a variant of `ToGateway` to the frame. */
  send(message: WireVariant): void {
    any.write(this.#frame, message);
    if (this.#frame.length >= FRAME_BYTES) this.endFrame();
  }

  endFrame(): void {
    if (this.#frame.length === 0) return;

    this.push({ type: 'Send', frame: this.#frame.content().slice() });
    this.#frame.clear();
  }

  close(reason: Goodbye): void {
    this.#frame.clear();
    this.push({ type: 'Close', reason });
  }

  reply(onReply: OnReply, outcome: Outcome): void {
    this.push({ type: 'Reply', onReply, outcome });
  }

  event(event: ClientEvent): void {
    this.push({ type: 'Event', event });
  }
}

/** A frame gets no further message once it has this size. */
const FRAME_BYTES = 64 * 1024;
