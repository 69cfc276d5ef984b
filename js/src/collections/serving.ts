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
  /** Returns what the worker expects of an attempt. */
  store(job: Job, result: unknown): Promise<unknown>;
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
  /** A worker that stores its result does not count, since that may take minutes. */
  #running = 0;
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
      if (waiting > this.#running || waiting + this.#running >= concurrency) break;
      this.#context(() => void this.#serveOne());
    }
  }

  async #serveOne(): Promise<void> {
    const worker = new Worker(this.#driver, this.#service.id, new Set());
    this.#waiting.add(worker);
    this.#workers += 1;

    try {
      await worker.run((attempt) => this.#answer(worker, attempt));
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

  /** Executes a request, and stores its result. An error has no text, since an untrusted user may read it. */
  async #answer(worker: Worker, attempt: Attempt): Promise<unknown> {
    worker.stop();
    this.#waiting.delete(worker);

    const ending = await this.#execute(attempt);
    if (ending.type === 'Returned') {
      try {
        return await this.#service.store(ending.job, ending.result);
      } catch (cause) {
        this.#reportFailure(attempt, cause);
      }
    } else if (ending.type === 'Threw') {
      this.#reportFailure(attempt, ending.error);
    } else {
      await this.#abandon(attempt);
    }
    throw new Error("the worker's log has the reason");
  }

  /** Holds a place until the function ends, or exceeds its time limit. */
  async #execute(attempt: Attempt): Promise<Ending<Job>> {
    const limit = new Pause(this.#driver, this.#service.timeLimitInMs);
    this.#addRunning(1);

    try {
      const call = this.#call(attempt);
      const late = limit.ended.then((hasPassed) => (hasPassed ? LATE : call));
      return await Promise.race([call, late]);
    } finally {
      limit.end();
      this.#addRunning(-1);
    }
  }

  #addRunning(change: number): void {
    this.#running += change;
    if (this.#driver.isRunning) this.#addWorkers();
    else this.stop();
  }

  async #call(attempt: Attempt): Promise<Ending<Job>> {
    // A function that blocks the thread loses each attempt, so its job would return forever.
    const key = `${attempt.id} ${attempt.number}`;
    const losses = this.#losses.get(key) ?? 0;
    this.#losses.delete(key);

    try {
      if (losses === MAX_LOSSES) throw new Error('its worker was blocked or cut off in each run');
      const job = this.#service.decode(attempt);

      attempt.signal.addEventListener('abort', () => this.#countLoss(key, losses + 1));
      return { type: 'Returned', job, result: await this.#service.execute(job) };
    } catch (error) {
      return { type: 'Threw', error };
    }
  }

  #countLoss(key: string, losses: number): void {
    this.#losses.set(key, losses);
    if (this.#losses.size <= MAX_LOST_ATTEMPTS) return;

    const [oldest] = this.#losses.keys();
    this.#losses.delete(oldest!);
  }

  /** Ends a request that has exceeded its time limit. Its function cannot be ended, so it only gets a signal. */
  async #abandon(attempt: Attempt): Promise<void> {
    const what = `has not ended within ${this.#service.timeLimitInMs} ms`;
    // Otherwise another worker may have the job.
    const isOwn = attempt.isHeld();

    attempt.abort(new HamokError('RequestAbandoned', `this attempt ${what}`, 'unknown'));
    this.#report(attempt, 'RequestAbandoned', what);
    if (attempt.isAsked && isOwn) await this.#service.remove(attempt.id).catch(() => {});
  }

  #reportFailure(attempt: Attempt, cause: unknown): void {
    this.#report(attempt, 'RequestFailed', `has failed: ${messageOf(cause)}`, { cause });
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

type Ending<Job> =
  | { type: 'Returned'; job: Job; result: unknown }
  | { type: 'Threw'; error: unknown }
  | { type: 'Late' };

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

const MAX_LOSSES = 3;
const MAX_LOST_ATTEMPTS = 1024;

const REPORT_PERIOD = 10_000;
const REPORTS_PER_PERIOD = 10;
