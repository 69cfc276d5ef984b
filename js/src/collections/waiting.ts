// How a caller waits between its calls: for a time, or until its signal is aborted.

import type { Host } from '../engine/driver.js';
import { HamokError, type Outcome } from '../error.js';

/** A sleep that can be ended early. It also ends when the node stops, and leaves that error to the next call. */
export class Pause {
  /** Resolves with whether the whole time has passed. */
  readonly ended: Promise<boolean>;
  readonly #driver: Host;
  readonly #task: number;

  constructor(driver: Host, milliseconds: number, signal?: AbortSignal) {
    let resolve!: (hasPassed: boolean) => void;
    this.ended = new Promise((it) => (resolve = it));
    const finish = (hasPassed: boolean): void => {
      signal?.removeEventListener('abort', this.end);
      resolve(hasPassed);
    };

    this.#driver = driver;
    const time = Math.ceil(Math.min(Math.max(milliseconds, 0), LONGEST_PAUSE));
    const task = { done: () => finish(true), failed: () => finish(false) };
    this.#task = driver.begin('sleep', [time], task);

    signal?.addEventListener('abort', this.end);
    if (signal?.aborted) this.end();
  }

  readonly end = (): void => this.#driver.cancel(this.#task, ENDED);
}

/** Returns the time before a refused call is repeated, after this number of earlier pauses. */
export function delay(pauses: number, longest = 800): number {
  return Math.min(25 * 2 ** pauses, longest);
}

/** Waits for an action until the signal is aborted. An action that has begun continues, and `onLate` gets its result. */
export function unlessAborted<T>(
  signal: AbortSignal | undefined,
  action: () => Promise<T>,
  onLate?: (result: T) => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) throw aborted(signal, 'not-executed');

    const onAbort = (): void => reject(aborted(signal, 'unknown'));
    signal?.addEventListener('abort', onAbort);
    action()
      .finally(() => signal?.removeEventListener('abort', onAbort))
      .then((result) => {
        if (!signal?.aborted) return resolve(result);
        onAbort();
        onLate?.(result);
      }, reject);
  });
}

export function aborted(signal: AbortSignal | undefined, outcome: Outcome): HamokError {
  return new HamokError('Aborted', 'the wait was aborted', outcome, { cause: signal?.reason });
}

/** That of a timer: 24 days. */
const LONGEST_PAUSE = 2 ** 31 - 1;
const ENDED = new HamokError('Cancelled', 'the pause has ended');
