// Serves the classes of collections in place of an engine. Its ticks are milliseconds.

import { utf8 } from '../bytes.js';
import { nothing } from '../collections/collection.js';
import { Consumers } from '../collections/consumers.js';
import { Order } from '../updates/order.js';
import { finishUpdates } from '../updates/update.js';
import { aborted } from '../collections/waiting.js';
import type { ExpectedValue, Host, Receiver } from '../engine/driver.js';
import type { Task } from '../engine/task.js';
import type { Value } from '../engine/values.js';
import { type HamokError, requireTime } from '../error.js';
import { Places } from '../places.js';
import { pops } from '../run.js';
import { Connection, DEFAULT_TIMEOUT_IN_MS, type Report } from './connection.js';
import { closed, errorOf, notForClients } from './errors.js';
import { Follows, StoreUser, type Subject } from './follows.js';
import { Holding, type JobResult } from './holdings/holding.js';
import { Keeper } from './holdings/keeper.js';
import { type LockOptions, runLock } from './holdings/lock.js';
import { runWorker } from './holdings/worker.js';
import { type Timeout, classOf } from './machine/request.js';
import type { PresenceState } from './presence.js';
import { ALL_KEYS, keyOf } from './protocol/keys.js';
import { notExecuted, unknown } from './protocol/outcome.js';
import type { WireVariant } from './protocol/wire.js';
import { read } from './reads.js';
import { type ClientListener, type Recipients, deliver } from './reports.js';
import { Arguments, type CollectionCall, collectionCall } from './calls/call.js';
import { Comparisons } from './calls/comparisons.js';
import { requestOf } from './calls/convert.js';
import { Sleeps } from './sleeps.js';
import type { Endpoints } from './transport.js';
import { UnsavedChanges } from './unsaved.js';

/** A call that was checked, and may have to wait for earlier ones. */
interface Prepared {
  readonly start: Start;
  /** Whether it changes data for the application. */
  readonly isChange: boolean;
}

type Start = () => Promise<Value | void>;

export class ClientDriver implements Host, Recipients {
  readonly tickInMs = 1;
  /** The default, since a client does not get that of its group. */
  readonly electionTimeoutInMs = 500;
  /** The server checks the size of a call. */
  readonly maxEntryBytes = Infinity;
  readonly resultReads = { long: new Places(MAX_LONG_READS), polls: new Places(MAX_POLLS) };
  readonly withdrawsCalls = true;
  readonly refusalListeners = new Set<() => void>();
  readonly listener: ClientListener;
  readonly receivers = new Map<string, Receiver>();
  readonly turnListeners = new Map<string, Set<() => void>>();
  readonly consumers = new Consumers();
  readonly order = new Order(() => this.connection.isReady);
  readonly connection: Connection;
  readonly follows: Follows;
  readonly unsaved: UnsavedChanges;
  readonly presences = new Set<PresenceState>();
  nextTask = 1;
  readonly #keeper: Keeper;
  readonly #sleeps = new Sleeps();
  readonly #comparisons = new Comparisons();
  /** As {@link timeout} returns it. */
  readonly #timeout: number | undefined = DEFAULT_TIMEOUT;
  /** The last call that waits for the initial contents of a collection. Later ones wait, too. */
  #lastWaiting: Promise<void> | undefined;
  /** The user of the follows for consumers. Their waits report its failures. */
  readonly #consumer = new StoreUser(true, nothing);
  readonly #popsUnderWay = new Set<Task>();
  /** The number of calls that have begun before `close`, and have succeeded. */
  #successes = 0;

  constructor(endpoints: Endpoints, timeout: number | undefined, listener: ClientListener) {
    this.#timeout = this.timeout(timeout);
    this.listener = listener;
    this.connection = new Connection(endpoints, (report) => this.#onReport(report));
    this.follows = new Follows(this.connection);
    this.unsaved = new UnsavedChanges(this.connection);
    this.#keeper = new Keeper(this.connection);
  }

  get isWindingDown(): boolean {
    return this.#keeper.isWindingDown;
  }

  get isClosing(): boolean {
    return this.isWindingDown;
  }

  get isRunning(): boolean {
    return !this.isWindingDown;
  }

  requireOpen(): void {
    this.connection.requireOpen();
  }

  ticks(name: string, milliseconds: unknown): number {
    return requireTime(name, milliseconds);
  }

  /** Returns what collections pass with their calls. `timeoutOf` reads it. */
  timeout(milliseconds?: number): number | undefined {
    if (milliseconds === undefined) return this.#timeout;

    const time = requireTime('requestTimeoutInMs', milliseconds);
    return time > 0 && time < Infinity ? time : undefined;
  }

  timeInMs(timeout: number | undefined): number {
    return timeout === DEFAULT_TIMEOUT ? DEFAULT_TIMEOUT_IN_MS : (timeout ?? Infinity);
  }

  bindToUser(): () => void {
    return this.connection.bindToUser();
  }

  expectUnfollowed(value: ExpectedValue): void {
    this.#comparisons.add(value);
  }

  followQueue(name: string, isWanted: boolean): Promise<void> {
    const subject: Subject = { kind: 'queue', name, prefix: ALL_KEYS };
    if (isWanted) return this.follows.add(subject, this.#consumer);
    return this.follows.delete(subject, this.#consumer);
  }

  followPlace(name: string, key: Uint8Array, user: object, isWanted: boolean): Promise<void> {
    const subject: Subject = { kind: 'map', name, prefix: keyOf(key), overtakes: true };
    return isWanted ? this.follows.add(subject, user) : this.follows.delete(subject, user);
  }

  ask(question: Value, ...args: Value[]): Value {
    switch (question) {
      case 'read':
        return read(this.connection.machine, collectionCall(args));
      case 'fence': {
        const [taskId] = args as [number];
        return this.#keeper.holdings.get(taskId)?.currentFence?.();
      }
      default:
        // A client has no field of the status of a node.
        return [];
    }
  }

  command(command: Value): void {
    const args = new Arguments(command as Value[]);
    const name = args.text();
    // The other commands select the changes that an engine reports. The follows of a client do that.
    if (name !== 'end' && name !== 'jobEnded') return;

    const holding = this.#keeper.holdings.get(args.number());
    if (!holding) return;

    if (name === 'end') holding.isEnded = true;
    else holding.jobResult = args.next<JobResult>();
    holding.wake();
  }

  begin(kind: string, values: Value[], task: Task): number {
    this.requireOpen();
    const args = new Arguments(values);
    const taskId = this.nextTask;
    this.nextTask += 1;

    if (kind === 'call') this.#beginCall(args, task);
    else if (kind === 'ready') this.#beginReady(task);
    else if (kind === 'lock') this.#beginLock(taskId, args, task);
    else if (kind === 'work') this.#beginWork(taskId, args, task);
    else if (kind === 'sleep') this.#sleeps.begin(taskId, args.number(), task);
    else throw notForClients();

    return taskId;
  }

  perform(kind: string, args: Value[]): Promise<Value> {
    return new Promise((done, failed) => {
      this.begin(kind, args, { done, failed });
    });
  }

  cancel(taskId: number, error: HamokError): void {
    this.#keeper.holdings.get(taskId)?.cancel(error);
    this.#sleeps.cancel(taskId, error);
  }

  withCompletion(taskId: number, claim: () => void): void {
    const holding = this.#keeper.holdings.get(taskId);
    if (holding) holding.claimNext = claim;
  }

  afterWaiting(action: () => void): void {
    this.order.afterHeld(() => this.#afterContents(action));
  }

  #afterContents(action: () => void, after?: Promise<void>, failed?: Task['failed']): void {
    if (!after && !this.#lastWaiting) {
      action();
      return;
    }

    const earlier = this.#lastWaiting ?? Promise.resolve();
    const waiting: Promise<void> = earlier
      .then(() => after)
      .then(action, failed)
      .then(() => {
        if (this.#lastWaiting === waiting) this.#lastWaiting = undefined;
      });
    this.#lastWaiting = waiting;
  }

  /** Lets the calls and jobs end, gives up what the client owns, and closes the connection. */
  async close(): Promise<void> {
    const { calls, mirror } = this.connection.machine;
    const { holdings } = this.#keeper;

    this.#keeper.windDown();
    const isIdle = (): boolean => !this.#lastWaiting && calls.isIdle() && holdings.size === 0;
    if (this.connection.isStarted) {
      const updates = finishUpdates(this, PATIENCE);
      await Promise.all([this.connection.until(isIdle, PATIENCE), this.#awaitPops(), updates]);
      await this.consumers.finish(PATIENCE);
    }

    if (mirror.ownsSomething()) {
      // A lock or a job that is still in use is left to the time of the lease.
      const command = holdings.size > 0 ? 'RemoveEntries' : 'End';
      await this.#tryCall(['Process', [command]]);
    }

    // Without a working connection, it does not wait. The group limits what open sessions keep.
    if (this.connection.isReady && calls.isIdle()) await this.#tryCall(['CloseOwnSession']);

    this.connection.close();
    this.#sleeps.cancelAll(closed());
    this.consumers.reportUntaken();
  }

  /** Waits until no pop is under way, or the earlier calls have made no progress for a while. */
  async #awaitPops(): Promise<void> {
    while (this.#popsUnderWay.size > 0) {
      const before = this.#successes;
      const hasProgress = (): boolean => this.#popsUnderWay.size === 0 || this.#successes > before;
      await this.connection.until(hasProgress, PATIENCE);
      if (!hasProgress()) return;
    }
  }

  #onReport(report: Report): void {
    if (report.type === 'Connected') this.#keeper.onConnected();
    if (report.type === 'Disconnected') this.#keeper.onDisconnected();
    if (report.type === 'Changed')
      this.turnListeners.get(report.name)?.forEach((listener) => listener());
    if (report.type === 'Unfollowed') this.consumers.lines.get(report.follow.name)?.wake();
    if (report.type === 'UserChanged') {
      this.#keeper.onUserChanged();
      this.consumers.endWaits(errorOf(notExecuted('UserChanged')), errorOf(unknown('UserChanged')));
    }
    if (report.type === 'Refused' && this.#timeout !== undefined) {
      this.#keeper.onRefused();
      for (const listener of [...this.refusalListeners]) listener();
      this.consumers.endWaits(
        errorOf(notExecuted('ClientRefused')),
        errorOf(unknown('ClientRefused')),
      );
    }

    for (const presence of this.presences) {
      if (report.type === 'UserChanged') presence.onUserChanged();
      if (report.type === 'LeaseLost') presence.writeAgain();
      if (report.type === 'OwnershipLost' && presence.handlesLossIn(report.name)) return;
    }
    deliver(report, this);
  }

  #beginCall(args: Arguments, caller: Task): void {
    const timeout = timeoutOf(args.optional());
    const request = args.list();
    const { start, isChange } = this.#prepare(collectionCall(request), timeout, caller);

    const { signal } = caller;
    if (signal?.aborted) throw aborted(signal, 'not-executed');
    const task = this.#counted(isChange ? this.unsaved.track(caller) : caller, pops(request));

    // Once the call has started, the connection handles its signal.
    const onAbort = (): void => task.failed(aborted(signal, 'not-executed'));
    signal?.addEventListener('abort', onAbort);

    const run = (): void => {
      signal?.removeEventListener('abort', onAbort);
      start().then((result) => task.done(result as Value), task.failed);
    };
    this.#afterContents(run, task.after, task.failed);
  }

  /** Returns a task that records its end for `#awaitPops`. */
  #counted(task: Task, isPop: boolean): Task {
    if (this.isWindingDown) return task;

    if (isPop) this.#popsUnderWay.add(task);
    const end = (): void => {
      this.#popsUnderWay.delete(task);
      if (this.isWindingDown) this.connection.stepSoon();
    };
    return {
      after: task.after,
      done: (result) => {
        this.#successes += 1;
        task.done(result);
        end();
      },
      failed: (error) => {
        task.failed(error);
        end();
      },
    };
  }

  #beginReady(task: Task): void {
    const { mirror } = this.connection.machine;
    const firstUpdate = this.connection.until(() => mirror.updates > 0);
    firstUpdate.then(() => task.done(undefined), task.failed);
  }

  #beginLock(taskId: number, args: Arguments, task: Task): void {
    const holding = new Holding(this.connection, 'Lock', args.text(), task);
    const options: LockOptions = {
      permits: args.number(),
      value: args.bytes(),
      waits: args.flag(),
      timeout: timeoutOf(args.optional()),
    };
    void this.#keeper.keep(taskId, holding, () => runLock(this.#keeper, holding, options));
  }

  #beginWork(taskId: number, args: Arguments, task: Task): void {
    const holding = new Holding(this.connection, 'Jobs', args.text(), task);
    void this.#keeper.keep(taskId, holding, () => runWorker(this.#keeper, holding));
  }

  /** Throws at once if the call is invalid, even if it has to wait for earlier ones. */
  #prepare(call: CollectionCall, timeout: Timeout, task: Task): Prepared {
    if (call.kind === 'emitter' && SUBSCRIPTION_METHODS.includes(call.method)) {
      return { start: this.#prepareSubscription(call), isChange: false };
    }

    const request = requestOf(call, this.connection.toTicks);
    const comparisons = this.#comparisons.findIn(request.method);
    const requireSameUser = this.connection.bindToUser();
    const { signal, onLateResult, overtakes, isAutomatic } = task;
    const waitsForRate = task.waitsForRate ?? request.waitsForRate ?? false;
    const options = { comparisons, signal, onLateResult, overtakes, waitsForRate };
    const start: Start = async () => {
      requireSameUser();
      return await this.connection.call({ ...request, ...options }, timeout);
    };

    // A reload of the page repeats the writes of a presence and of initial contents, so it cannot lose them.
    // A request that is not forgotten expires.
    const isOwn = isAutomatic || AUTOMATIC_METHODS.includes(call.method);
    return { start, isChange: classOf(request) === 'Command' && !isOwn };
  }

  /** A client has no subscriptions in the group. It follows the events, and its member receives them for it. */
  #prepareSubscription({ kind, name, method, args }: CollectionCall): Start {
    if (method === 'clear') return () => this.follows.deleteAll(name, 'Subscription');

    const subject: Subject = { kind, name, prefix: keyOf(utf8(args.text())) };
    if (method === 'subscribe') return () => this.follows.add(subject, 'Subscription');
    return () => this.follows.delete(subject, 'Subscription');
  }

  /** Ignores a failure, since the group ends an unused lease or session by itself. */
  #tryCall(method: WireVariant): Promise<unknown> {
    return this.connection.call({ method, decode: nothing }, RELEASE_TIME).catch(nothing);
  }
}

function timeoutOf(passed: number | undefined): Timeout {
  return passed === DEFAULT_TIMEOUT ? 'Default' : (passed ?? Infinity);
}

/** Collections pass a timeout as a number. This one means that the program has set none. */
const DEFAULT_TIMEOUT = -1;

/** A gateway delays no more reads for one connection. */
const MAX_LONG_READS = 256;
const MAX_POLLS = 16;

const AUTOMATIC_METHODS = ['create', 'forget', 'dropIfEmpty'];
const SUBSCRIPTION_METHODS = ['subscribe', 'unsubscribe', 'clear'];

/** How long `close` waits for calls, and for jobs and locks that are in use. */
const PATIENCE = 5000;
/** How long it waits for the group to end the lease, and to close the session. */
const RELEASE_TIME = 2000;
