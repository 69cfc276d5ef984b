// Decides when refusals have lasted so long that waiting work gets an error.
//
// One refusal proves little, since servers get a new token one after the other. A server that cannot be reached
// proves nothing, so it neither begins nor ends a series of refusals.

import type { Goodbye } from '../protocol/messages.js';

export class Refusals {
  /** The time of the first refusal since a server has given another response. */
  #since: number | undefined;
  #isReported = false;

  /** Handles the end of a connection. Returns whether waiting work gets an error. */
  onClosed(now: number, { name }: Goodbye): boolean {
    if (name === 'Transport' || name === 'TimedOut') return false;
    if (!isRefusal(name)) {
      this.reset();
      return false;
    }

    this.#since ??= now;
    this.#isReported = this.#since + REFUSAL_TIME <= now;
    return this.#isReported;
  }

  /** Returns whether the program waits for the result of a series. The client then keeps its pauses short. */
  isUndecided(): boolean {
    return this.#since !== undefined && !this.#isReported;
  }

  reset(): void {
    this.#since = undefined;
    this.#isReported = false;
  }
}

/** Returns whether the same token would fail again at this server. */
export function isRefusal(reason: string): boolean {
  return REFUSALS.includes(reason);
}

const REFUSALS = ['Unauthorized', 'Incompatible', 'WrongGroup', 'TokenTooLong'];
const REFUSAL_TIME = 10_000;
