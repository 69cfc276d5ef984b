// The limits of time for one request that `serve` runs.

import type { Value } from '../engine/values.js';
import type { Room } from './room.js';
import { Pause } from './waiting.js';

export interface Overdue {
  /** The text for the report. */
  readonly what: string;
  /** Its result could wait longer, but `serve` must return. So only the attempt fails. */
  readonly isAtStop?: boolean;
}

export class TimeLimit {
  readonly exceeded: Promise<Overdue>;
  /** Is set while only the end of `serve` limits the wait. */
  #atStop: (() => void) | undefined;
  #isStopping = false;
  readonly #room: Room;
  readonly #receipt: Value;
  #exceed!: (overdue: Overdue) => void;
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
      if (pause !== this.#pause) return;

      const what = `has had no room for its result for ${STORING_TIME} ms`;
      // After any other error of the read, the result waits, so that it is not lost by accident.
      const isAtStop = refusal?.code !== 'ResultsFull';
      const exceed = (): void => this.#exceed({ what, isAtStop });
      if (isAtStop && !this.#isStopping) this.#atStop = exceed;
      else exceed();
    });
  }

  resume(): void {
    this.#since = performance.now();
    this.#after(this.#left, () => this.#exceed({ what: `has not ended within ${this.#time} ms` }));
  }

  onStop(): void {
    this.#isStopping = true;
    this.#atStop?.();
  }

  end(): void {
    this.#atStop = undefined;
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
