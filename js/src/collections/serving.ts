// Serves requests: several at once, each with a limit of time, and with a report of each failure.
// `app/src/services/serving.rs` does that in Rust.
//
// Each request has its own worker, which ends with it. The number of waiting workers follows the load.

import { currentContext } from '../context.js';
import type { Host } from '../engine/driver.js';
import { type ErrorCode, HamokError, messageOf } from '../error.js';
import type { Room } from './room.js';
import type { OnUnstored } from './storing.js';
import { type Overdue, STORING_TIME, TimeLimit } from './time-limit.js';
import { type Attempt, Worker } from './worker.js';

/** What a server needs of its job queue. */
export interface Service<Job> {
  readonly id: string;
  readonly concurrency: number;
  readonly timeLimitInMs: number;
  readonly room: Room;
  /** Throws if the value cannot be decoded. */
  decode(attempt: Attempt, onUnstored: OnUnstored): Job;
  /** Leaves such a job to other processes. Returns what the worker expects of an attempt. */
  decline(attempt: Attempt, reason: Error): Promise<unknown>;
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
  readonly #running = new Set<Worker>();
  /** The sizes of the results that wait for room. That may take minutes, so other requests get their places. */
  readonly #unstored = new Map<Worker, number>();
  #unstoredBytes = 0;
  readonly #limits = new Set<TimeLimit>();
  /** The workers that have not ended. */
  #workers = 0;
  /** How often the latest attempts were lost. The group does not count those that a worker has released. */
  readonly #losses = new Map<string, number>();
  #isFull = false;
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
    for (const limit of this.#limits) limit.onStop();
  };

  /** Keeps one more waiting than running. So their number can double with each commit. */
  #addWorkers(): void {
    const { concurrency } = this.#service;
    // The group pauses a user at its second waiting result, so one user alone never stops the service.
    const wasFull = this.#isFull;
    this.#isFull =
      this.#unstoredBytes >= MAX_UNSTORED_BYTES && this.#unstored.size > concurrency + 1;
    if (this.#isFull && !wasFull) this.#report(undefined, 'ResultsFull', NOT_SERVED);

    while (!this.#isStopping && !this.#isFull) {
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

  /** Executes a request, and stores its result. */
  async #answer(worker: Worker, attempt: Attempt): Promise<unknown> {
    const { concurrency, room, timeLimitInMs } = this.#service;
    worker.stop();
    this.#enter(worker, 'Running');

    const limit = new TimeLimit(room, attempt.receipt);
    this.#limits.add(limit);
    if (this.#isStopping) limit.onStop();

    let phase: 'Executing' | 'Storing' | 'Ended' = 'Executing';
    const onUnstored: OnUnstored = (bytes) => {
      if (phase === 'Ended') return;
      if (bytes === undefined) limit.resume();
      else limit.suspend();

      const keepsPlace = bytes === undefined || (concurrency === 1 && phase === 'Executing');
      this.#enter(worker, keepsPlace ? 'Running' : { bytes: Math.max(bytes, MIN_UNSTORED_BYTES) });
    };

    try {
      let job: Job;
      try {
        job = this.#service.decode(attempt, onUnstored);
      } catch (cause) {
        this.#report(attempt, 'RequestFailed', `has failed: ${messageOf(cause)}`, { cause });
        return await this.#service.decline(attempt, new Error(HIDDEN_REASON));
      }

      limit.start(timeLimitInMs);
      const executed = await within(limit, this.#call(attempt, job));
      if (executed.type !== 'Returned') return await this.#fail(attempt, executed);

      phase = 'Storing';
      limit.start(STORING_TIME);
      const stored = await within(limit, this.#service.store(job, executed.value));
      return stored.type === 'Returned' ? stored.value : await this.#fail(attempt, stored);
    } finally {
      phase = 'Ended';
      limit.end();
      this.#limits.delete(limit);
      this.#enter(worker, 'Done');
    }
  }

  #enter(worker: Worker, stage: Stage): void {
    this.#waiting.delete(worker);
    this.#running.delete(worker);
    this.#unstoredBytes -= this.#unstored.get(worker) ?? 0;
    this.#unstored.delete(worker);

    if (stage === 'Running') {
      this.#running.add(worker);
    } else if (stage !== 'Done') {
      this.#unstored.set(worker, stage.bytes);
      this.#unstoredBytes += stage.bytes;
    }

    if (this.#driver.isRunning) this.#addWorkers();
    else this.stop();
  }

  async #call(attempt: Attempt, job: Job): Promise<unknown> {
    // A function that blocks the thread loses each attempt, so its job would return forever.
    const key = `${attempt.id} ${attempt.number}`;
    const losses = this.#losses.get(key) ?? 0;
    this.#losses.delete(key);
    if (losses === MAX_LOSSES) throw new Error('its worker was blocked or cut off in each run');
    attempt.signal.addEventListener('abort', () => this.#countLoss(key, losses + 1));

    return await this.#service.execute(job);
  }

  #countLoss(key: string, losses: number): void {
    this.#losses.set(key, losses);
    if (this.#losses.size <= MAX_LOST_ATTEMPTS) return;

    const [oldest] = this.#losses.keys();
    this.#losses.delete(oldest!);
  }

  /** Reports a failure, and throws the error for the group. That has no text, since an untrusted user may read it. */
  async #fail(attempt: Attempt, failure: Failure): Promise<never> {
    if (failure.type === 'Late') {
      await this.#abandon(attempt, failure.overdue);
    } else {
      const cause = failure.error;
      this.#report(attempt, 'RequestFailed', `has failed: ${messageOf(cause)}`, { cause });
    }
    throw new Error(HIDDEN_REASON);
  }

  /** Ends a request that has exceeded a time limit. Its function cannot be ended, so it only gets a signal. */
  async #abandon(attempt: Attempt, { what, isAtStop }: Overdue): Promise<void> {
    // Otherwise another worker may have the job.
    const isOwn = attempt.isHeld();

    attempt.abort(new HamokError('RequestAbandoned', `this attempt ${what}`, 'unknown'));
    this.#report(attempt, 'RequestAbandoned', what);
    if (attempt.isAsked && isOwn && !isAtStop)
      await this.#service.remove(attempt.id).catch(() => {});
  }

  #report(
    attempt: Attempt | undefined,
    code: ErrorCode,
    what: string,
    details?: { cause: unknown },
  ): void {
    const omitted = this.#reports.admit(performance.now());
    if (omitted === undefined) return;

    const collection = this.#service.id;
    const note = omitted > 0 ? ` (${omitted} earlier failures are not shown)` : '';
    const job = attempt ? `job ${attempt.id} of ` : '';
    const message = `${job}"${collection}" ${what}${note}`;
    this.#service.report(new HamokError(code, message, 'unknown', { ...details, collection }));
  }
}

type Ending<T> = { type: 'Returned'; value: T } | Failure;
type Failure = { type: 'Threw'; error: unknown } | { type: 'Late'; overdue: Overdue };

/** With a size, the result of the worker waits for room. */
type Stage = 'Running' | 'Done' | { bytes: number };

function within<T>(limit: TimeLimit, action: Promise<T>): Promise<Ending<T>> {
  const ending = action.then(
    (value): Ending<T> => ({ type: 'Returned', value }),
    (error: unknown): Ending<T> => ({ type: 'Threw', error }),
  );
  return Promise.race([
    ending,
    limit.exceeded.then((overdue): Failure => ({ type: 'Late', overdue })),
  ]);
}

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

const MAX_UNSTORED_BYTES = 64 << 20;
/** Bounds the number of small results. */
const MIN_UNSTORED_BYTES = 64 << 10;

const NOT_SERVED = `is not served while ${MAX_UNSTORED_BYTES >> 20} MiB of results wait for room; return smaller results`;

const MAX_LOSSES = 3;
const MAX_LOST_ATTEMPTS = 1024;

const REPORT_PERIOD = 10_000;
const REPORTS_PER_PERIOD = 10;

const HIDDEN_REASON = "the worker's log has the reason";
