import { Coder, type HamokCodec } from '../codec.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import {
  HamokError,
  messageOf,
  requireInteger,
  requireText,
  requireTime,
  shortReason,
  OTHER_SHAPE,
} from '../error.js';
import { type Fence, fenceOf } from '../fence.js';
import { run } from '../run.js';
import { traceAll, traceMethods } from '../traces.js';
import { Call, type Condition } from '../transaction.js';
import { optionalSignal, optionsOf, requireFunction, requireToken } from './arguments.js';
import { Collection, type CollectionConfig, same } from './collection.js';
import { type JobResult, Results } from './results.js';
import { Room } from './room.js';
import { Server } from './serving.js';
import { type OnUnstored, Storing, sentResults } from './storing.js';
import { unlessRefused } from './waiting.js';
import { type Attempt, COMPLETED, type Execute, Worker } from './worker.js';

/** The options of {@link Hamok.createJobs}. */
export interface HamokJobsConfig<T, R = unknown> extends CollectionConfig {
  /** The name of the job queue in the group. */
  jobsId: string;
  /** By default {@link cbor.any}. */
  codec?: HamokCodec<T> | undefined;
  /** For the results of {@link HamokJobs.request} and {@link HamokJobs.ask}. By default {@link cbor.any}. */
  resultCodec?: HamokCodec<R> | undefined;
}

/** The options of one job. */
export interface JobOptions {
  /** No worker gets it before this time. */
  delayInMs?: number | undefined;
  /** From 0, the default, to 255. Higher ones come first. */
  priority?: number | undefined;
  /** After this number of failed attempts, the job remains as `failed`. Default 5. */
  maxAttempts?: number | undefined;
  /** Jobs with the same key run one after the other. */
  orderingKey?: string | undefined;
}

/** The option of a wait for the result of a job. */
export interface ResultOptions {
  /** Ends the wait, with the code `Aborted`. The job remains. For a time limit, use `AbortSignal.timeout`. */
  signal?: AbortSignal | undefined;
}

/** The options of {@link HamokJobs.request}. */
export interface RequestOptions extends JobOptions {
  /** No worker gets the request after this time, which also passes offline. Default 30 seconds. */
  deadlineInMs?: number | undefined;
  /** Ends the wait, with the code `Aborted`. The request is removed, unless a worker has it. */
  signal?: AbortSignal | undefined;
}

/** The options of {@link HamokJobs.serve}. */
export interface ServeOptions {
  /**
   * The most requests that run at once. Default 64. With 8 or fewer, one limited user can delay the others.
   * A function whose transaction waits for room does not count, unless the number is 1.
   */
  concurrency?: number | undefined;
  /** The time that the function has for a request. Default 30 seconds. */
  timeLimitInMs?: number | undefined;
  /**
   * Lets the requests that run finish, and ends the call. It does not abort the signal of a job. A result without room
   * delays that by up to ten minutes, and an outage until it ends. `close` of the node waits for neither.
   */
  signal?: AbortSignal | undefined;
}

/** The options of {@link HamokJobs.work}. */
export interface WorkOptions {
  /** How many jobs run at a time. Default 1. */
  concurrency?: number | undefined;
  /** Lets the workers finish their jobs and end. It does not abort the signal of a job. */
  signal?: AbortSignal | undefined;
}

/** One attempt at a job. */
export interface Job<T> {
  id: string;
  value: T;
  /** 1 is the first one. */
  attempt: number;
  /** Protects a resource from earlier attempts that still run. */
  fence: Fence;
  /** Whether this attempt runs, and no other worker can have the job now. Check it before each action. */
  readonly held: boolean;
  /** Is aborted once another worker may have the job, after `completion`, or at the time limit. The result is then ignored. */
  signal: AbortSignal;
  /** Lets a [transaction]{@link Hamok.transaction} run only while this attempt has the job. */
  condition: Condition;
  /** Completes the job within a transaction. With `condition`, its changes take effect once. */
  completion: Call<boolean>;
}

/** Who has pushed a job. The servers record it, so a client cannot forge it. */
export type Pusher =
  /** A client with limited rights. */
  | { kind: 'limited'; user: string }
  /** A trusted client. A member or a schedule has no user. */
  | { kind: 'trusted'; user: string | undefined }
  /** It was not recorded, for example before format version 5. It may be a limited client. */
  | { kind: 'unknown'; user: undefined };

/** What a worker gets: an attempt, and the origin of its job. */
export interface ClaimedJob<T, R = unknown> extends Job<T> {
  pusher: Pusher;
  /** Whether the pusher awaits a result. */
  isAsked: boolean;
  /**
   * Like `completion`, and stores the result if the job is asked. A limited client cannot store one.
   *
   * While the group has no room for the result, the transaction waits, and later calls may overtake it.
   * So hold no lock that other requests need.
   */
  completionWith(result: R): Call<boolean>;
}

/** A job that is not completed. */
export interface JobStatus<T> {
  id: string;
  value: T;
  /** A `blocked` job waits for an earlier one with its `orderingKey`, or for an earlier request of its user. */
  state: 'ready' | 'delayed' | 'blocked' | 'running' | 'failed';
  attempts: number;
  /** Why the last attempt of a `failed` job has failed. */
  failure: string | undefined;
}

/** The number of jobs in each state. */
export type JobCounts = Record<JobStatus<unknown>['state'], number>;

/** The events of {@link HamokJobs}. All nodes emit them in the same order. */
export interface HamokJobsEvents<T> {
  pushed: [id: string, value: T];
  completed: [id: string];
  /** An attempt has failed, and there will be another one. */
  returned: [id: string, failure: string];
  /** The last attempt has failed. */
  failed: [id: string, value: T, failure: string];
}

const JOB_OPTIONS = ['delayInMs', 'priority', 'maxAttempts', 'orderingKey'];
const REQUEST_OPTIONS = [...JOB_OPTIONS, 'deadlineInMs', 'signal'];
const SERVE_OPTIONS = ['concurrency', 'timeLimitInMs', 'signal'];

// The defaults of `Service` in Rust.
const DEADLINE = 30_000;
const TIME_LIMIT = 30_000;
const CONCURRENCY = 64;

type Status = [string, Uint8Array, JobStatus<0>['state'], number, string | undefined];
type Counts = [number, number, number, number, number];

/** A queue whose jobs return if their worker fails. `R` is the type of their results. */
export class HamokJobs<T, R = unknown> extends Collection<HamokJobsEvents<T>> {
  static {
    traceMethods(this, ['push', 'work', 'get', 'counts', 'remove', 'retryFailed']);
    traceMethods(this, ['request', 'serve', 'ask', 'submit', 'resultOf']);
  }

  /** Changes for a [transaction]{@link Hamok.transaction}. */
  readonly calls = traceAll(this, 'calls', {
    push: (value: T, options?: JobOptions): Call<string> => this.#add('push', value, options),
    submit: (value: T, options?: JobOptions): Call<string> => this.#add('ask', value, options),
  });
  readonly #value: Coder<T>;
  readonly #result: Coder<R>;
  readonly #results: Results<R>;
  readonly #room: Room;
  readonly #storing: Storing;
  readonly #stops = new Set<() => void>();
  readonly #lost = new Set<string>();

  /** @internal */
  constructor(driver: Host, config: HamokJobsConfig<T, R>) {
    super(driver, 'jobs', config);
    this.#value = new Coder(config.codec, `a job of "${this.id}"`);
    this.#result = new Coder(config.resultCodec, `a result of "${this.id}"`);
    this.#room = new Room(driver, this.id);
    this.#storing = new Storing(this.#room);
    this.#results = new Results(this.#room, this.#result, {
      read: (method, ticket, wait) => this.call(method, [ticket, wait], same<JobResult>),
      // This must also work once the object is closed.
      forget: (ticket) => new Call(['jobs', this.id, 'forget', ticket], same<boolean>),
    });
    this.register();
  }

  /** Adds a job, and returns its id. */
  push(value: T, options?: JobOptions): Promise<string> {
    return this.run(() => this.calls.push(value, options));
  }

  /**
   * Makes a request, and returns the result of {@link serve}.
   *
   * The request is pushed at most once. If its user has too many requests or results, it waits for room, and may then
   * overtake earlier ones. Once it is pushed, the call waits across reconnections and restarts of servers.
   *
   * | code | outcome | reason |
   * |---|---|---|
   * | `RequestExpired` | `not-executed` | It has not begun before its deadline. The message has the cause. |
   * | `RequestFailed` | `executed` | The function has thrown. Only the worker gets that error. |
   * | `RequestAbandoned` | `unknown` | It has exceeded its time limit, its workers have crashed, or it was removed. |
   * | `Unanswered` | `executed` | It was completed without a result. |
   *
   * The deadline counts from this call. Until the group has the request, it passes on the clock of this process, also
   * during an outage. The rest passes in the time of the group, which stands still without a majority, and omits
   * the time for which the push is under way. If the reply to the push has not arrived by the deadline, the call fails
   * with `TimedOut` and the outcome `unknown`. The request may then still run, as it may after `close`.
   */
  async request(value: T, options?: RequestOptions): Promise<R> {
    const { deadlineInMs = DEADLINE, signal } = optionsOf('options', options, REQUEST_OPTIONS);
    const job = this.#encode(value, options, REQUEST_OPTIONS);
    const push = (deadline: number) => this.call('request', [deadline, ...job], same<string>);

    this.requireOpen();
    this.needChanges();
    const time = requireTime('deadlineInMs', deadlineInMs);
    return unlessRefused(this.driver, optionalSignal(signal), (end) =>
      this.#results.request(push, time, end),
    );
  }

  /**
   * Answers [requests]{@link request} with the results of `execute`, until the signal is aborted, this object is closed
   * or the node stops. Several requests run at once.
   *
   * | `execute` | this object emits the `error` | the caller gets |
   * |---|---|---|
   * | throws | `RequestFailed`, with what it has thrown as `cause` | `RequestFailed`, without the text |
   * | exceeds its time limit | `RequestAbandoned` | `RequestAbandoned` |
   *
   * In both cases, the request does not run again. So return the refusal of a request as a result. There are at most
   * ten such events in ten seconds. Without a listener, the console gets them.
   *
   * At the time limit, the signal of the job is aborted, and the next request gets its place. The function itself
   * continues, so pass that signal to what it awaits.
   *
   * If the group has no room for a result, the result waits, and the time limit does not pass. Requests of other users
   * continue. After ten minutes, the wait of a request counts as an exceeded time limit. No further request begins while
   * the results that wait have 64 MiB, unless one user alone could have that many. Each counts as at least 64 KiB.
   * This object then emits the `error` `ResultsFull`.
   *
   * A job that was asked or pushed is tried again after an error, but its pusher does not get the text. After the time
   * limit, an asked job is removed, and a pushed one is tried again.
   */
  async serve(
    execute: (job: ClaimedJob<T, R>) => R | PromiseLike<R>,
    options?: ServeOptions,
  ): Promise<void> {
    this.requireOpen();
    const given = optionsOf('options', options, SERVE_OPTIONS);
    const { concurrency = CONCURRENCY, timeLimitInMs = TIME_LIMIT, signal } = given;

    const server = new Server<ClaimedJob<T, R>>(this.driver, {
      id: this.id,
      concurrency: requireInteger('concurrency', concurrency, 1, 1024),
      timeLimitInMs: requireTime('timeLimitInMs', timeLimitInMs),
      room: this.#room,
      decode: (attempt, onUnstored) => this.#job(attempt, onUnstored),
      decline: (attempt, reason) => this.#decline(attempt, reason),
      execute: requireFunction('execute', execute),
      store: (job, result) => this.#store(job, result as R),
      remove: (id) => this.#retry(new Call(['jobs', this.id, 'remove', id], same<boolean>)),
      report: (error) => this.report('error', error),
    });
    return this.#runUntilStopped(signal, server.stop, () => server.run());
  }

  /**
   * Adds a job at most once, and returns the result of its [worker]{@link serve}. It waits across reconnections and
   * restarts of servers, without a time limit. If somebody is waiting for the result, use {@link request} instead.
   *
   * While the results of this user leave no room, the push waits.
   *
   * It fails with `JobFailed` after the last attempt, with `Unanswered` if the job was completed without a result,
   * and with `JobGone` if the job or its result was removed.
   *
   * `JobGone` also means that the job belongs to another user. After a failure with the outcome `unknown`, the job
   * may still run. Once the push has completed, `error.result` is then the ticket.
   *
   * On a client, an abort withdraws the push. If no copy of it may have run, the outcome is `not-executed`. On a
   * member, the push continues.
   */
  async ask(value: T, options?: JobOptions & ResultOptions): Promise<R> {
    const known = [...JOB_OPTIONS, 'signal'];
    const signal = optionalSignal(options?.signal);
    const push = this.#add('ask', value, options, known);
    const ticket = await unlessRefused(this.driver, signal, (end) => this.#results.ask(push, end));
    return this.resultOf(ticket, { signal });
  }

  /** Adds a job whose result the group keeps, and returns a ticket for {@link resultOf}. It is no secret. */
  submit(value: T, options?: JobOptions): Promise<string> {
    return this.run(() => this.calls.submit(value, options));
  }

  /** Waits like {@link ask} for the result of a submitted job, also in another process of the same user. */
  async resultOf(ticket: string, options?: ResultOptions): Promise<R> {
    const { signal } = optionsOf('options', options, ['signal']);
    this.needChanges();
    requireToken('ticket', ticket);
    return unlessRefused(this.driver, optionalSignal(signal), (end) =>
      this.#results.resultOf(ticket, end),
    );
  }

  /**
   * Executes jobs until the signal is aborted, this object is closed or the node stops.
   *
   * A job is completed when `execute` returns. If that throws, the job is tried again, at first after
   * a second and later less often. If the process ends, another worker gets the job. That also happens
   * if `execute` blocks the thread for half of `lockTimeoutInMs`. Both count as failed attempts.
   *
   * Jobs run in the context of `AsyncLocalStorage` of this call. It fails if the node is removed from the group.
   */
  async work(
    execute: (job: ClaimedJob<T, R>) => unknown,
    options: WorkOptions = {},
  ): Promise<void> {
    this.requireOpen();
    const { concurrency = 1, signal } = optionsOf('options', options, ['concurrency', 'signal']);
    requireFunction('execute', execute);
    const length = requireInteger('concurrency', concurrency, 1, 1024);
    const workers = Array.from({ length }, () => new Worker(this.driver, this.id, this.#lost));
    const stop = () => workers.forEach((worker) => worker.stop());
    let hasReported = false;
    const attempt: Execute = (it) => {
      let job: ClaimedJob<T, R>;
      try {
        job = this.#job(it);
      } catch (error) {
        // The listeners get the first one, since all further jobs of that version fail alike.
        if (!hasReported && this.listenerCount('error') > 0)
          this.report('error', error as HamokError);
        hasReported = true;
        return this.#decline(it, error as HamokError);
      }
      return execute(job);
    };
    const runAll = () => Promise.all(workers.map((worker) => worker.run(attempt)));
    return this.#runUntilStopped(signal, stop, runAll);
  }

  /** Returns a job, as this node knows it. */
  get(id: string): JobStatus<T> | undefined {
    const status = this.local<Status | undefined>('get', requireToken('id', id));
    return status && this.#status(status);
  }

  /** Returns the number of jobs in each state on this node. O(1). */
  counts(): JobCounts {
    const [ready, delayed, blocked, running, failed] = this.local<Counts>('counts');
    return { ready, delayed, blocked, running, failed };
  }

  /** Returns the jobs that this node knows now. O(n). */
  [Symbol.iterator](): IterableIterator<JobStatus<T>> {
    return this.decodeItems(this.local<Status[]>('all'), this.#status).values();
  }

  /** Calls the function for each job that this node has now. O(n). */
  forEach(callback: (job: JobStatus<T>, id: string, jobs: this) => void, thisArg?: unknown): void {
    requireFunction('callback', callback);
    for (const job of this) callback.call(thisArg, job, job.id, this);
  }

  /** Removes a job that no worker has. Returns whether it did. */
  remove(id: string): Promise<boolean> {
    return this.run(() => this.call('remove', [requireToken('id', id)], same<boolean>));
  }

  /** Gives a `failed` job all of its attempts again. Returns whether it did. */
  retryFailed(id: string): Promise<boolean> {
    return this.run(() => this.call('retryFailed', [requireToken('id', id)], same<boolean>));
  }

  /** Also ends the workers, after their current jobs. */
  override close(): void {
    for (const stop of this.#stops) stop();
    this.#results.wake();
    super.close();
  }

  /** @internal */
  protected override onChanged(type: string, [id]: Value[]): void {
    if (type !== 'pushed') this.#results.wake(id);
  }

  /** @internal */
  protected decodeEvent(name: string, [id, ...rest]: Value[]): unknown[] {
    const hasValue = name === 'pushed' || name === 'failed';
    return hasValue ? [id, this.#value.decode(rest[0]), ...rest.slice(1)] : [id, ...rest];
  }

  readonly #status = ([id, value, state, attempts, failure]: Status): JobStatus<T> => {
    // The engine leaves out a value with another codec.
    if (value === undefined) throw new HamokError('OtherShape', OTHER_SHAPE);
    return { id, value: this.#value.decode(value), state, attempts, failure };
  };

  #add(method: string, value: T, options?: JobOptions, known = JOB_OPTIONS): Call<string> {
    return this.call(method, this.#encode(value, options, known), same<string>);
  }

  #encode(value: T, options: JobOptions | undefined, known: string[]): Value[] {
    const {
      delayInMs = 0,
      priority = 0,
      maxAttempts,
      orderingKey,
    } = optionsOf('options', options, known);
    return [
      this.#value.encode(value),
      this.driver.ticks('delayInMs', delayInMs) || undefined,
      requireInteger('priority', priority, 0, 255),
      maxAttempts === undefined
        ? undefined
        : requireInteger('maxAttempts', maxAttempts, 1, 2 ** 32 - 1),
      orderingKey === undefined ? undefined : requireText('orderingKey', orderingKey),
    ];
  }

  /** Repeats a call until its outcome is known. It may take effect twice, so it is also repeated in a new session. */
  async #retry<Result>(call: Call<Result>): Promise<Result> {
    for (;;) {
      try {
        return await run(this.driver, undefined, () => call);
      } catch (error) {
        if ((error as HamokError).code !== 'SessionExpired') throw error;
      }
    }
  }

  /** Runs workers, and calls `stop` when the signal is aborted or this object is closed. */
  async #runUntilStopped(
    signal: AbortSignal | undefined,
    stop: () => void,
    runAll: () => Promise<unknown>,
  ): Promise<void> {
    if (optionalSignal(signal)?.aborted) return;
    signal?.addEventListener('abort', stop);
    this.#stops.add(stop);

    try {
      await runAll();
    } finally {
      signal?.removeEventListener('abort', stop);
      this.#stops.delete(stop);
      stop();
    }
  }

  /** Completes an asked job with its result, unless its function has done that. */
  async #store(job: ClaimedJob<T, R>, result: R): Promise<typeof COMPLETED | undefined> {
    // An attempt that was lost may have returned without its work.
    if (!job.isAsked || !job.held) return undefined;

    try {
      const completion = job.completionWith(result);
      const send = () => this.#retry(completion);
      const isStored = await this.#storing.store(sentResults.get(completion)!, send);
      return isStored ? COMPLETED : undefined;
    } catch (cause) {
      if (!job.held) return undefined;
      throw new Error(`cannot store the result: ${messageOf(cause)}`, { cause });
    }
  }

  /** Leaves a job that this process cannot decode to other ones. Where the group cannot do that, the attempt fails. */
  async #decline({ receipt }: Attempt, reason: Error): Promise<typeof COMPLETED> {
    const text = shortReason(reason.message);
    const call = new Call(['jobs', this.id, 'decline', receipt, text], same<boolean>);
    await this.#retry(call).catch(() => Promise.reject(reason));
    return COMPLETED;
  }

  #job(attempt: Attempt, onUnstored?: OnUnstored): ClaimedJob<T, R> {
    const { id, value, number, fence, receipt, pusher, isAsked, signal, isHeld } = attempt;
    const [kind, user] = pusher as Value[];
    const end = (method: string, ...args: Value[]): Call<boolean> =>
      new Call(['jobs', this.id, method, receipt, ...args], same<boolean>);
    const answer = (result: Uint8Array): Call<boolean> => {
      const call = end('answer', result);
      sentResults.set(call, { storing: this.#storing, attempt, bytes: result.length, onUnstored });
      return call;
    };

    return {
      id,
      value: this.#value.decode(value),
      attempt: number,
      fence: fenceOf(fence),
      get held() {
        return isHeld();
      },
      signal,
      condition: this.condition('valid', receipt),
      completion: end('complete'),
      completionWith: (result) => (isAsked ? answer(this.#result.encode(result)) : end('complete')),
      pusher: { kind, user } as Pusher,
      isAsked,
    };
  }
}
