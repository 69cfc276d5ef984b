// Passes the writes of a node to its storage.

import type { HamokStorage } from '../config.js';

export interface Write {
  number: number;
  bytes: Uint8Array;
  replaces: boolean;
}

/** Performs one write at a time. Those that wait meanwhile are joined, so they share one sync. */
export class Writes {
  readonly #storage: HamokStorage;
  readonly #onDurable: (number: number) => void;
  readonly #onFailure: (error: unknown) => void;
  #waiting: Write[] = [];
  #running: Promise<void> | undefined;

  constructor(
    storage: HamokStorage,
    onDurable: (number: number) => void,
    onFailure: (error: unknown) => void,
  ) {
    this.#storage = storage;
    this.#onDurable = onDurable;
    this.#onFailure = onFailure;
  }

  add(write: Write): void {
    // A new file contains everything that was written before it.
    if (write.replaces) this.#waiting = [];
    this.#waiting.push(write);
    // After a failure, `#running` remains, so that nothing is written behind a gap.
    this.#running ??= Promise.resolve()
      .then(() => this.#drain())
      .catch(this.#onFailure);
  }

  /** Waits for the last write, and closes the storage. */
  async close(): Promise<void> {
    await this.#running;
    await this.#storage.close?.();
  }

  async #drain(): Promise<void> {
    while (this.#waiting.length > 0) {
      const writes = this.#waiting.splice(0);
      await this.#storage.write(joined(writes), writes[0]!.replaces);
      this.#onDurable(writes.at(-1)!.number);
    }
    this.#running = undefined;
  }
}

function joined(writes: Write[]): Uint8Array {
  if (writes.length === 1) return writes[0]!.bytes;
  const all = new Uint8Array(writes.reduce((sum, write) => sum + write.bytes.length, 0));
  writes.reduce((at, { bytes }) => (all.set(bytes, at), at + bytes.length), 0);
  return all;
}
