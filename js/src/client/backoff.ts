// The pauses between the attempts of a store or a presence.

import type { Connection } from './connection.js';

export class Backoff {
  readonly #connection: Connection;
  #pause = FIRST_PAUSE;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** A new connection ends the pause, since it may have other rights. It fails once the client is closed. */
  async wait(isInterrupted: () => boolean): Promise<void> {
    const connection = this.#connection;
    const { admissions } = connection;

    await connection.until(
      () => isInterrupted() || connection.admissions > admissions,
      this.#pause,
    );
    this.#pause = Math.min(2 * this.#pause, LONGEST_PAUSE);
  }

  reset(): void {
    this.#pause = FIRST_PAUSE;
  }
}

const FIRST_PAUSE = 500;
const LONGEST_PAUSE = 16_000;
