// The limits of time for one request that `serve` runs.

import type { Value } from '../engine/values.js';
import type { Room } from './room.js';
import { Pause } from './waiting.js';

export class TimeLimit {
  /** Resolves with the text for the report. */
  readonly exceeded: Promise<string>;
  readonly #room: Room;
  readonly #receipt: Value;
  #exceed!: (what: string) => void;
  #pause: Pause | undefined;
  #time = 0;
  #left = 0;
  #since = 0;

  constructor(room: Room, receipt: Value) {
    this.#room = room;
    this.#receipt = receipt;
    this.exceeded = new Promise((resolve) => (this.#exceed = resolve));
  }

  /** Begins the time for the function, or that for the storing of its result. */
  start(milliseconds: number): void {
    this.#time = milliseconds;
    this.#left = milliseconds;
    this.resume();
  }

  /** Stops that time while a result waits for room. Only the group knows whether its job is a request. */
  suspend(): void {
    this.#left -= performance.now() - this.#since;

    this.#after(STORING_TIME, async () => {
      const pause = this.#pause;
      const refusal = await this.#room.check(['LongWait', this.#receipt]);
      if (refusal && pause === this.#pause) {
        this.#exceed(`has had no room for its result for ${STORING_TIME} ms`);
      }
    });
  }

  resume(): void {
    this.#since = performance.now();
    this.#after(this.#left, () => this.#exceed(`has not ended within ${this.#time} ms`));
  }

  end(): void {
    this.#pause?.end();
  }

  #after(milliseconds: number, action: () => unknown): void {
    this.end();
    this.#pause = new Pause(this.#room.driver, milliseconds);
    void this.#pause.ended.then((hasPassed) => hasPassed && action());
  }
}

/** By then, the results of a caller that has crashed have expired. Its further ones must not take their room in turn. */
export const STORING_TIME = 600_000;
