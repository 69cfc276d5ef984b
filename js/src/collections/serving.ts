// Serves requests: several at once, each with a limit of time, and with a report of each failure.
// `app/src/serving.rs` does that in Rust.
//
// Each request has its own worker, which ends with it. The number of waiting workers follows the load.

import { currentContext } from '../context.js';
import type { Host } from '../engine/driver.js';
import { type ErrorCode, HamokError, messageOf } from '../error.js';
import { Pause } from './waiting.js';
import { type Attempt, Worker } from './worker.js';

/** What a server needs of its job queue. */
export interface Service<Job> {
  readonly id: string;
  readonly concurrency: number;
  readonly timeLimitInMs: number;
  /** Throws if the value cannot be decoded. */
  decode(attempt: Attempt): Job;
  execute(job: Job): unknown;
  /** Returns what the worker expects of an attempt. It calls `onRefused` whenever the group has no room. */
  store(job: Job, result: unknown, onRefused: () => void): Promise<unknown>;
  remove(id: string): Promise<unknown>;
  report(error: HamokError): void;
}

/** One call of `serve`. */
export class Server<Job> {
  readonly #driver: Host;
  readonly #service: Service<Job>;
  readonly #context = currentContext();
  readonly #reports = new Reports();
  readonly #waiting = new Set<Worker>();
  /** A worker that waits for room for its result does not count, since that may take minutes. */
  readonly #running = new Set<Worker>();
  /** The workers that have not ended. */
  #workers = 0;
  /** How often the latest attempts were lost. The group does not count those that a worker has released. */
  readonly #losses = new Map<string, number>();
  #isStopping = false;
  #end: { resolve(): void; reject(error: unknown): void } | undefined;

  constructor(driver: Host, service: Service<Job>) {
    this.#driver = driver;
    this.#service = service;
  }

  /** Resolves once all workers have ended. */
  run(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#end = { resolve, reject };
      this.#addWorkers();
    });
  }

  /** Takes no further request. */
  readonly stop = (): void => {
    this.#isStopping = true;
    for (const worker of this.#waiting) worker.stop();
  };

  /** Keeps one more waiting than running. So their number can double with each commit. */
  #addWorkers(): void {
    const { concurrency } = this.#service;
    while (!this.#isStopping) {
      const waiting = this.#waiting.size;
      const running = this.#running.size;
      if (waiting > running || waiting + running >= concurrency) break;
      this.#context(() => void this.#serveOne());
    }
  }

  async #serveOne(): Promise<void> {
    const worker = new Worker(this.#driver, this.#service.id, new Set());
    this.#waiting.add(worker);
    this.#workers += 1;

    try {
      await worker.run((attempt) => this.#withPlace(worker, attempt));
    } catch (error) {
      this.#end?.reject(error);
      this.stop();
    }

    // A worker only ends without a request if it was stopped, or the node stops.
    if (this.#waiting.delete(worker)) this.stop();
    this.#workers -= 1;
    if (this.#workers > 0) return;

    this.stop();
    this.#end?.resolve();
  }

  /** Holds a place until the request ends, exceeds its time limit, or has no room for its result. */
  async #withPlace(worker: Worker, attempt: Attempt): Promise<unknown> {
    worker.stop();
    this.#waiting.delete(worker);
    this.#running.add(worker);
    this.#onLoadChanged();

    const leave = (): void => {
      if (this.#running.delete(worker)) this.#onLoadChanged();
    };
    return this.#answer(attempt, leave).finally(leave);
  }

  /** Executes a request, and stores its result. */
  async #answer(attempt: Attempt, onRefused: () => void): Promise<unknown> {
    const { timeLimitInMs } = this.#service;
    const executed = await this.#within(timeLimitInMs, () => this.#call(attempt));
    if (executed.type !== 'Returned') {
      return this.#fail(attempt, executed, `has not ended within ${timeLimitInMs} ms`);
    }

    const { job, result } = executed.value;
    const store = () => this.#service.store(job, result, onRefused);
    const stored = await this.#within(STORING_TIME, store);
    if (stored.type === 'Returned') return stored.value;
    return this.#fail(attempt, stored, `has had no room for its result for ${STORING_TIME} ms`);
  }

  async #within<T>(milliseconds: number, action: () => Promise<T>): Promise<Ending<T>> {
    const limit = new Pause(this.#driver, milliseconds);
    const ending = action().then(
      (value): Ending<T> => ({ type: 'Returned', value }),
      (error: unknown): Ending<T> => ({ type: 'Threw', error }),
    );

    const late = limit.ended.then((hasPassed) => (hasPassed ? LATE : ending));
    return Promise.race([ending, late]).finally(limit.end);
  }

  #onLoadChanged(): void {
    if (this.#driver.isRunning) this.#addWorkers();
    else this.stop();
  }

  async #call(attempt: Attempt): Promise<Executed<Job>> {
    // A function that blocks the thread loses each attempt, so its job would return forever.
    const key = `${attempt.id} ${attempt.number}`;
    const losses = this.#losses.get(key) ?? 0;
    this.#losses.delete(key);
    if (losses === MAX_LOSSES) throw new Error('its worker was blocked or cut off in each run');
    attempt.signal.addEventListener('abort', () => this.#countLoss(key, losses + 1));

    const job = this.#service.decode(attempt);
    return { job, result: await this.#service.execute(job) };
  }

  #countLoss(key: string, losses: number): void {
    this.#losses.set(key, losses);
    if (this.#losses.size <= MAX_LOST_ATTEMPTS) return;

    const [oldest] = this.#losses.keys();
    this.#losses.delete(oldest!);
  }

  /** Reports a failure, and throws the error for the group. That has no text, since an untrusted user may read it. */
  async #fail(attempt: Attempt, failure: Failure, overdue: string): Promise<never> {
    if (failure.type === 'Late') {
      await this.#abandon(attempt, overdue);
    } else {
      const cause = failure.error;
      this.#report(attempt, 'RequestFailed', `has failed: ${messageOf(cause)}`, { cause });
    }
    throw new Error("the worker's log has the reason");
  }

  /** Ends a request that has exceeded a time limit. Its function cannot be ended, so it only gets a signal. */
  async #abandon(attempt: Attempt, what: string): Promise<void> {
    // Otherwise another worker may have the job.
    const isOwn = attempt.isHeld();

    attempt.abort(new HamokError('RequestAbandoned', `this attempt ${what}`, 'unknown'));
    this.#report(attempt, 'RequestAbandoned', what);
    if (attempt.isAsked && isOwn) await this.#service.remove(attempt.id).catch(() => {});
  }

  #report(attempt: Attempt, code: ErrorCode, what: string, details?: { cause: unknown }): void {
    const omitted = this.#reports.admit(performance.now());
    if (omitted === undefined) return;

    const collection = this.#service.id;
    const note = omitted > 0 ? ` (${omitted} earlier failures are not shown)` : '';
    const message = `job ${attempt.id} of "${collection}" ${what}${note}`;
    this.#service.report(new HamokError(code, message, 'unknown', { ...details, collection }));
  }
}

interface Executed<Job> {
  readonly job: Job;
  readonly result: unknown;
}

type Ending<T> = { type: 'Returned'; value: T } | Failure;
type Failure = { type: 'Threw'; error: unknown } | { type: 'Late' };

/** Bounds the rate of reports. */
class Reports {
  #periodEnd = 0;
  #inPeriod = 0;
  #omitted = 0;

  /** Returns the number of failures that were omitted since the last report, or nothing if this one is omitted, too. */
  admit(now: number): number | undefined {
    if (now >= this.#periodEnd) {
      this.#periodEnd = now + REPORT_PERIOD;
      this.#inPeriod = 0;
    }

    if (this.#inPeriod === REPORTS_PER_PERIOD) {
      this.#omitted += 1;
      return undefined;
    }

    const omitted = this.#omitted;
    this.#inPeriod += 1;
    this.#omitted = 0;
    return omitted;
  }
}

const LATE = { type: 'Late' } as const;

/** By then, the results of a caller that has crashed have expired. Its further ones must not take their room in turn. */
const STORING_TIME = 600_000;

const MAX_LOSSES = 3;
const MAX_LOST_ATTEMPTS = 1024;

const REPORT_PERIOD = 10_000;
const REPORTS_PER_PERIOD = 10;
