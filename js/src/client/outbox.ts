// The outputs of a step, and the frame that is being filled.

import { any } from '../cbor/any.js';
import { Writer } from '../cbor/format.js';
import type { Value } from '../engine/values.js';
import type { Outcome, Variant, Wire } from './wire.js';

export type Reply = (outcome: Outcome) => void;

export type Output =
  | ['connect', address: number]
  | ['send', frame: Uint8Array]
  | ['close', reason: Variant]
  | ['ready']
  | ['reply', to: Reply, outcome: Outcome]
  /** For the receiver of a collection. */
  | ['event', name: string, type: string, args: Value[]]
  | ['unfollowed', name: string, prefix: string];

/** A frame gets no further message once it has this size. */
const FRAME_BYTES = 64 << 10;

export class Outbox {
  readonly outputs: Output[] = [];
  readonly #frame = new Writer();

  add(...output: Output): void {
    if (output[0] === 'close') this.#frame.clear();
    this.outputs.push(output);
  }

  send(...message: Wire[]): void {
    any.write(this.#frame, message);
    if (this.#frame.length >= FRAME_BYTES) this.endFrame();
  }

  endFrame(): void {
    if (this.#frame.length > 0) this.add('send', this.#frame.content().slice());
    this.#frame.clear();
  }
}
