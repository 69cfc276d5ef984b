// Waits for the results of asked jobs, on a member or a client. `app/src/services.rs` does that in Rust.

import type { Coder } from '../codec.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { HamokError, type Outcome } from '../error.js';
import { executed } from '../run.js';

/** What a read of a result returns. */
export type JobResult =
  | [state: 'pending' | 'unanswered' | 'gone']
  | [state: 'answered', result: Uint8Array]
  | [state: 'failed', reason: string];

type Read = (ticket: string, waitInTicks: number) => Promise<JobResult>;

export class Results<R> {
  readonly #driver: Host;
  readonly #coder: Coder<R>;
  readonly #read: Read;
  /** On a member: the tasks that sleep between two reads, by the ids of their jobs. */
  readonly #sleeps = new Map<Value, Set<number>>();

  constructor(driver: Host, coder: Coder<R>, read: Read) {
    this.#driver = driver;
    this.#coder = coder;
    this.#read = read;
  }

  async wait(ticket: string, signal: AbortSignal | undefined): Promise<R> {
    let result: JobResult = ['pending'];
    try {
      while (result[0] === 'pending')
        result = await unlessAborted(signal, () => this.#poll(ticket));
    } catch (error) {
      const { code, message, cause } = error as HamokError;
      if (code === 'InvalidArgument') throw error;
      // The job exists, so it is not safe to ask again. The outcome of the read is irrelevant.
      const reason = message.replace('not executed: ', '');
      const text = `the job was pushed, but the wait for its result has failed: ${reason}`;
      throw new HamokError(code, text, 'unknown', { cause, result: ticket });
    }
    return this.#decode(result);
  }

  /** Lets the waits for a job read again, or else all waits. */
  wake(job?: Value): void {
    for (const id of job === undefined ? this.#sleeps.keys() : [job]) {
      for (const task of this.#sleeps.get(id) ?? []) this.#driver.cancel(task, WOKEN);
    }
  }

  /** Reads the result. If the job is pending, it only returns when another read is due. */
  async #poll(ticket: string): Promise<JobResult> {
    const driver = this.#driver;
    if (driver.awaitsResults) return this.#read(ticket, driver.ticks('a time', WAIT));

    // The sleep begins first, so that a change during the read ends it.
    let done!: () => void;
    const slept = new Promise<void>((resolve) => (done = resolve));
    const task = driver.begin('sleep', [WAIT], { done, failed: done });
    const [job] = ticket.split('-');
    const tasks = this.#sleeps.get(job) ?? new Set();
    this.#sleeps.set(job, tasks.add(task));

    try {
      const result = await this.#read(ticket, 0);
      if (result[0] === 'pending') await slept;
      return result;
    } finally {
      driver.cancel(task, WOKEN);
      tasks.delete(task);
      if (tasks.size === 0) this.#sleeps.delete(job);
    }
  }

  #decode([state, result]: JobResult): R {
    if (state === 'gone') throw new HamokError('JobGone', GONE, 'unknown');
    if (state === 'unanswered') throw new HamokError('Unanswered', UNANSWERED, 'executed');
    if (state === 'failed') {
      throw new HamokError('JobFailed', `the job has failed: ${result}`, 'executed', { result });
    }

    try {
      return this.#coder.decode(result);
    } catch (error) {
      throw executed(error as HamokError, result);
    }
  }
}

/** Waits for an action until the signal is aborted. An action that has begun continues. */
export function unlessAborted<T>(
  signal: AbortSignal | undefined,
  action: () => Promise<T>,
): Promise<T> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) throw aborted(signal, 'not-executed');

    const onAbort = (): void => reject(aborted(signal, 'unknown'));
    signal?.addEventListener('abort', onAbort);
    action()
      .finally(() => signal?.removeEventListener('abort', onAbort))
      .then(resolve, reject);
  });
}

export function aborted(signal: AbortSignal | undefined, outcome: Outcome): HamokError {
  return new HamokError('Aborted', 'the wait was aborted', outcome, { cause: signal?.reason });
}

const WAIT = 10_000;

const WOKEN = new HamokError('Cancelled', 'the job has changed');
const GONE = 'the job was removed, its result is no longer kept, or it belongs to another user';
const UNANSWERED = 'the job was completed without a result; let its workers call answer()';
