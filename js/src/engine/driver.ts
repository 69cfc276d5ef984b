// Runs an engine: queues its commands, keeps its time, and carries out its outputs.
//
// Code of the application only runs after the engine has returned, so it may make any call.

import { ByteWriter } from '../bytes.js';
import { Consumers } from '../collections/consumers.js';
import { type DriverSettings, explained } from '../config.js';
import { failureOf, HamokError, requireTime } from '../error.js';
import type { Places } from '../places.js';
import { statusOf } from '../status.js';
import { Order } from '../updates/order.js';
import { Backlog } from './backlog.js';
import { type Accepts, Instance, errorOf } from './instance.js';
import { engineModule } from './module.js';
import type { Task } from './task.js';
import { Clock, Scheduler } from './time.js';
import { type Value, writeValue } from './values.js';
import { Writes } from './writes.js';

/** What a collection receives. */
export interface Receiver {
  event(name: string, args: Value[]): void;
  remote?(id: number, action: Value[]): void;
  close(): void;
}

/** What the node receives. */
export interface Owner {
  send(message: Uint8Array, to: string): void;
  event(name: string, argument: Value): void;
  /** The node cannot continue. */
  failed(error: HamokError): void;
}

/** The sockets and files of a server. `hamok/node` provides them. */
export interface Adapter {
  carryOut(output: Value[]): void;
  /** Is called while the engine runs. */
  accepts: Accepts;
  /** Stops the server, and frees everything. The engine runs meanwhile. */
  close(): Promise<void>;
  /** The engine has crashed, so it cannot stop the server. */
  abandon(): void;
}

/** What collections need. A member has a {@link Driver}, and a client has `client/driver.ts`. */
export interface Host extends Readonly<Pick<Driver, HostFields | HostMethods>> {
  /** Exists if the read of a result can wait for the end of its job, as it does in a gateway. */
  readonly resultReads?: ResultReads;
  /** Whether it ends a call when the signal of its task is aborted. */
  readonly withdrawsCalls?: boolean;
  /** Are called when the calls of a client fail because the servers refuse it. */
  readonly refusalListeners?: Set<() => void>;
  /** Only a client can be offline, or have limited rights. */
  readonly connection?: {
    readonly isReady: boolean;
    readonly mayBeLimited: boolean;
    readonly maxEntryBytes: number;
  };
  /** Counts a change of a client as unsaved, until the returned task ends. */
  readonly unsaved?: { track(task: Task): Task };
  /** Returns a function that throws if the user of a client has changed since this call. */
  bindToUser?(): () => void;
  /** Lets a client read the stored form of a value before it sends a command with these bytes. */
  expectUnfollowed?(value: ExpectedValue): void;
  /** Lets a client begin or end the follow of a queue for its consumers. */
  followQueue?(name: string, isWanted: boolean): Promise<void>;
  /** Lets a client begin or end the follow of a place, for the turns of updates. */
  followPlace?(name: string, key: Uint8Array, user: object, isWanted: boolean): Promise<void>;
  /** Throws if the data of a member does not change, because it has stopped or was removed. */
  requireMember?(): void;
}

/** The places for the reads of results, which all job queues of a client share. */
export interface ResultReads {
  /** For those that wait. They are pending calls for all that time. */
  readonly long: Places;
  /** For those that return at once. */
  readonly polls: Places;
}

/** The value that a command or a condition expects of a key or a field. */
export interface ExpectedValue {
  readonly kind: string;
  readonly name: string;
  readonly key: Uint8Array | string;
  readonly bytes: Uint8Array;
  /** Returns whether the stored bytes have this value in another form. */
  readonly matches: (stored: Uint8Array) => boolean;
}

type HostFields =
  | 'tickInMs'
  | 'electionTimeoutInMs'
  | 'maxEntryBytes'
  | 'receivers'
  | 'turnListeners'
  | 'consumers'
  | 'order'
  | 'nextTask'
  | 'isRunning'
  | 'isClosing'
  | 'isWindingDown';
type HostMethods =
  | 'requireOpen'
  | 'withCompletion'
  | 'ticks'
  | 'timeout'
  | 'timeInMs'
  | 'ask'
  | 'command'
  | 'begin'
  | 'perform'
  | 'cancel'
  | 'afterWaiting';

export class Driver {
  readonly tickInMs: number;
  readonly requestTimeoutInMs: number;
  readonly electionTimeoutInMs: number;
  readonly maxEntryBytes: number;
  /** By the name of the collection. */
  readonly receivers = new Map<string, Receiver>();
  /** Are called after each change of the queue with this name, in which updates await their turns. */
  readonly turnListeners = new Map<string, Set<() => void>>();
  readonly consumers = new Consumers();
  readonly order = new Order(() => false);
  owner: Owner | undefined;
  adapter: Adapter | undefined;
  /** Whether `close` was called. Earlier calls may still wait for their turn. */
  isClosing = false;
  /** Whether the node has begun to give up what it owns. */
  isWindingDown = false;
  readonly #settings: DriverSettings;
  readonly #instance: Instance;
  readonly #commands = new ByteWriter();
  readonly #clock = new Clock((now) => {
    this.#instance.ask(now, ['slept']);
    this.#scheduler.soon();
  });
  readonly #scheduler = new Scheduler(() => this.#run());
  /** Has the calls that fail when the node stops. `#tasks` has all other tasks. */
  readonly #backlog: Backlog;
  readonly #tasks = new Map<number, Task>();
  readonly #writes: Writes | undefined;
  #lastTask = 0;
  /** Until the first `start` or `stop`, tasks wait instead of failing. */
  #isNew = true;
  #end: HamokError | undefined;

  constructor(settings: DriverSettings, module = engineModule()) {
    this.tickInMs = settings.tickInMs;
    this.requestTimeoutInMs = settings.requestTimeoutInMs;
    this.electionTimeoutInMs = settings.electionTimeoutInMs;
    this.maxEntryBytes = settings.maxEntryBytes;
    this.#settings = { ...settings, engine: undefined };
    this.#instance = new Instance(module, (...args) => this.adapter?.accepts(...args) ?? false);
    this.#backlog = new Backlog(this.#commands, this.tickInMs, () => this.#scheduler.soon());
    try {
      this.#instance.create(settings.engine);
    } catch (error) {
      throw explained(error as HamokError, settings);
    }
    const onFailure = (cause: unknown) => {
      this.#fail(failureOf('StorageFailed', 'the storage', cause));
    };
    this.#writes =
      settings.storage &&
      new Writes(settings.storage, (number) => this.command(['persisted', number]), onFailure);
  }

  get isRunning(): boolean {
    return this.#scheduler.isActive && !this.#end;
  }

  /** The id that the next task gets. */
  get nextTask(): number {
    return this.#lastTask + 1;
  }

  /** Throws once the node has closed or failed. */
  requireOpen(): void {
    if (this.#end) throw new HamokError(this.#end.code, this.#end.message);
  }

  requireMember(): void {
    if (!this.isRunning && !this.#isNew) throw notRunning();
    if (statusOf(this.ask('status')).membership === 'removed') {
      throw new HamokError('Removed', 'this node was removed from the group');
    }
  }

  start(): void {
    this.requireOpen();
    this.#isNew = false;
    this.#scheduler.start();
    this.#backlog.start();
  }

  /** Lets calls wait without a timeout, or continue. */
  holdCalls(areHeld: boolean): void {
    this.#backlog.hold(areHeld);
  }

  /** Ends all timers and tasks. */
  stop(): void {
    if (!this.#end) this.#scheduler.stop();
    const error = this.#end ?? new HamokError('Stopped', 'the node has stopped', 'unknown');
    this.#isNew = false;
    for (const id of this.#backlog.stop(error)) this.command(['cancel', id]);
    for (const [id, task] of [...this.#tasks]) {
      if (this.#end || !task.outlastsStop) this.cancel(id, error);
    }
    this.consumers.wakeAll();
  }

  /**
   * Waits until the calls that were made so far have ended, or the node stops. It gives up when they
   * have got no response for this time.
   */
  finishCalls(patienceInMs: number): Promise<void> {
    return this.#backlog.finish(this.#lastTask, patienceInMs);
  }

  /** Runs an action once the engine has the calls that were made so far, or they have failed. */
  afterWaiting(action: () => void): void {
    this.order.afterHeld(() => this.#backlog.afterWaiting(this.#lastTask, action));
  }

  /** Lets the next claim of a worker share a commit with the completion that its task has just got. */
  withCompletion(_task: number, claim: () => void): void {
    claim();
  }

  /** Stops for good, and closes the storage. */
  async close(): Promise<void> {
    this.#endWith(new HamokError('Closed', 'the node is closed', 'unknown'));
    await this.#backlog.rejected();
    await this.#writes?.close();
    if (!this.adapter) return;
    this.#scheduler.start();
    await this.adapter.close().finally(() => this.#scheduler.stop());
  }

  /** Queues a command: a list, or the bytes of a message from another node. */
  command(command: Value): void {
    if (this.#end) return;
    const before = this.#commands.length;
    try {
      writeValue(this.#commands, command);
    } catch (error) {
      this.#commands.length = before;
      throw error;
    }
    this.#scheduler.soon();
  }

  /** Passes what has happened to a server. All inputs of one turn of the event loop share a step. */
  input(input: Value, isUrgent = true): void {
    writeValue(this.#commands, ['server', input]);
    if (isUrgent) this.#scheduler.afterTurn();
  }

  ask(...question: Value[]): Value {
    return this.#instance.ask(this.#clock.now(), question);
  }

  /** Like `ask`, for a question that changes when the node has work. */
  tell(...question: Value[]): void {
    this.ask(...question);
    this.#scheduler.soon();
  }

  /** Returns the id of the task. */
  begin(kind: string, args: Value[], task: Task): number {
    this.requireOpen();
    if (!this.isRunning && !task.outlastsStop && (!this.#isNew || kind === 'windDown')) {
      throw notRunning();
    }
    this.isWindingDown ||= kind === 'windDown';
    const id = ++this.#lastTask;
    if (kind === 'call' && !task.outlastsStop) {
      this.#backlog.add(id, args[0] as number | undefined, args[1] as Value[], task);
    } else {
      this.command([kind, id, ...args]);
      this.#tasks.set(id, task);
    }
    return id;
  }

  cancel(id: number, error: HamokError): void {
    const task = this.#take(id);
    if (!task) return;
    this.command(['cancel', id]);
    task.failed(error);
  }

  perform(kind: string, args: Value[], outlastsStop = false): Promise<Value> {
    return new Promise(
      (done, failed) => void this.begin(kind, args, { done, failed, outlastsStop }),
    );
  }

  /** Converts a duration of the application. It is rounded up. */
  ticks(name: string, milliseconds: unknown): number {
    return Math.ceil(requireTime(name, milliseconds) / this.tickInMs);
  }

  /** Converts the timeout of a call. A call without one is repeated until its outcome is known. */
  timeout(milliseconds = this.requestTimeoutInMs): number | undefined {
    const ticks = this.ticks('requestTimeoutInMs', milliseconds);
    return ticks === Infinity || ticks === 0 ? undefined : ticks;
  }

  /** Returns the duration of such a timeout. */
  timeInMs(timeout: number | undefined): number {
    return (timeout ?? Infinity) * this.tickInMs;
  }

  #run(): void {
    const now = this.#clock.now();
    let result;
    this.#backlog.onRun();
    try {
      result = this.#instance.run(now, this.#commands);
    } catch (error) {
      this.adapter?.abandon();
      return this.#fail(error as HamokError);
    }
    this.#scheduler.after(now, result.wait);
    // A listener may stop the node, which must not lose a result. Promises still continue after it.
    const outputs = result.outputs as Value[][];
    let kept = 0;
    for (const output of outputs) if (!this.#settlesCall(output)) outputs[kept++] = output;
    for (let i = 0; i < kept; i++) {
      const output = outputs[i]!;
      if (output[0] === 'server') this.adapter?.carryOut(output[1] as Value[]);
      else if (!this.#end) this.#carryOut(output[0], output[1], output[2], output[3]);
    }
  }

  #settlesCall(output: Value[]): boolean {
    if (output[0] !== 'done' || this.#tasks.get(output[1] as number)?.progress) return false;
    this.#take(output[1] as number)?.done(output[2]);
    return true;
  }

  #carryOut(kind: Value, first: Value, second: Value, third: Value): void {
    switch (kind) {
      case 'done':
        return this.#take(first as number)?.done(second);
      case 'send':
        return this.owner?.send(first as Uint8Array, second as string);
      case 'event': {
        const [name, ...args] = second as [string, ...Value[]];
        this.turnListeners.get(first as string)?.forEach((listener) => listener());
        return this.receivers.get(first as string)?.event(name, args);
      }
      case 'write': {
        const [number, bytes] = [first as number, second as Uint8Array];
        return this.#writes?.add({ number, bytes, replaces: third as boolean });
      }
      case 'failed': {
        const error = errorOf(second);
        return this.#take(first as number, error)?.failed(error);
      }
      case 'progress':
        return this.#tasks.get(first as number)?.progress?.(second as Value[]);
      case 'remote': {
        const receiver = this.receivers.get(second as string);
        if (receiver?.remote) return receiver.remote(first as number, third as Value[]);
        // `StoreError::remedy` in Rust recognizes this text.
        this.command(['remote', first, 'unavailable', 'it has not called createRemoteMap']);
        const message = `this node leads, and needs the store of "${second}"; call createRemoteMap`;
        return this.owner?.event('error', ['NoStore', message, 'unknown']);
      }
      case 'group':
        if ((first as Value[])[0] === 'left') this.consumers.wakeAll();
        return this.owner?.event(...(first as [string, Value]));
      case 'fatal':
        return this.#fail(explained(errorOf(first), this.#settings));
    }
  }

  #take(id: number, error?: HamokError): Task | undefined {
    const task = this.#tasks.get(id);
    if (!task) return this.#backlog.end(id, error);
    this.#tasks.delete(id);
    return task;
  }

  #fail(error: HamokError): void {
    if (this.#end) return;
    this.#endWith(error);
    this.owner?.failed(error);
  }

  #endWith(error: HamokError): void {
    this.#end ??= error;
    this.#scheduler.stop();
    this.stop();
  }
}

function notRunning(): HamokError {
  return new HamokError('Stopped', 'the node is not running; call start() first');
}
