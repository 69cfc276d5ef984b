// Serves the classes of collections in place of an engine. Its ticks are milliseconds.

import { utf8 } from '../bytes.js';
import { nothing } from '../collections/collection.js';
import type { Host, Receiver } from '../engine/driver.js';
import type { Task } from '../engine/task.js';
import type { Value } from '../engine/values.js';
import { HamokError, requireTime } from '../error.js';
import { Connection, type Endpoints } from './connection.js';
import { Follows, type Subject } from './follows.js';
import { Holdings } from './holdings.js';
import { OPEN } from './link.js';
import { read } from './reads.js';
import { requestOf } from './requests.js';
import { describe, keyOf } from './wire.js';

/** How long `close` waits for calls, and for jobs and locks that are in use. */
const PATIENCE = 5000;
/** How long it waits for the group to end the lease, and to close the session. */
const RELEASE_TIME = 2000;

export class ClientDriver implements Host {
  readonly tickInMs = 1;
  /** The server checks the size of a call. */
  readonly maxEntryBytes = Infinity;
  readonly receivers = new Map<string, Receiver>();
  readonly connection: Connection;
  readonly follows: Follows;
  nextTask = 1;
  readonly #holdings: Holdings;
  readonly #timeout: number;
  /** The last call that waits for the initial contents of a collection. Later ones wait, too. */
  #waiting: Promise<void> | undefined;

  /** `onChange` gets an error when a connection or an attempt has ended, and nothing when one is ready. */
  constructor(endpoints: Endpoints, timeout: number, onChange: (error?: HamokError) => void) {
    this.#timeout = requireTime('requestTimeoutInMs', timeout);
    this.connection = new Connection(endpoints, (output) => {
      if (output[0] === 'ready') onChange();
      else if (output[0] === 'close') {
        onChange(new HamokError(output[1][0], `disconnected: ${describe(output[1])}`));
      } else if (output[0] === 'event') {
        if (output[2] === 'error' && this.isWindingDown) return;
        this.receivers.get(output[1])?.event(output[2], output[3]);
      } else if (output[0] === 'unfollowed' && this.follows.onUnfollowed(output[1], output[2])) {
        const error = ['NotFollowed', 'the server no longer lets this client follow it'];
        this.receivers.get(output[1])?.event('error', [error]);
      }
    });
    this.follows = new Follows(this.connection);
    this.#holdings = new Holdings(this.connection);
  }

  get isWindingDown(): boolean {
    return this.#holdings.isWindingDown;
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

  timeout(milliseconds = this.#timeout): number | undefined {
    const time = requireTime('requestTimeoutInMs', milliseconds);
    return time > 0 && time < Infinity ? time : undefined;
  }

  ask(question: Value, ...args: Value[]): Value {
    if (question === 'read') return read(this.connection.machine.mirror, args);
    if (question === 'fence') return this.#holdings.all.get(args[0] as number)?.fence?.();
    // A client has no field of the status of a node.
    return [];
  }

  command(command: Value): void {
    const [name, id, result] = command as Value[];
    const holding = this.#holdings.all.get(id as number);
    if (!holding) return;
    if (name === 'end') holding.isEnded = true;
    else holding.result = result;
    this.connection.soon();
  }

  begin(kind: string, args: Value[], task: Task): number {
    const { connection } = this;
    connection.requireOpen();
    if (kind === 'ready') {
      connection
        .until(() => connection.machine.mirror.updates)
        .then(() => task.done(0), task.failed);
    } else if (kind === 'call') {
      const start = this.#prepare(args[1] as Value[], args[0] as number | undefined);
      const run = () => void start().then(task.done, task.failed);
      this.afterWaiting(run, task.after, task.failed);
    } else this.#holdings.begin(this.nextTask, kind === 'lock', args, task);
    return this.nextTask++;
  }

  perform(kind: string, args: Value[]): Promise<Value> {
    return new Promise((done, failed) => void this.begin(kind, args, { done, failed }));
  }

  cancel(id: number, error: HamokError): void {
    const holding = this.#holdings.all.get(id);
    if (holding) this.#holdings.cancel(holding, error);
  }

  afterWaiting(action: () => void, after?: Promise<void>, failed?: Task['failed']): void {
    if (!after && !this.#waiting) return action();
    const waiting = (this.#waiting = Promise.resolve(this.#waiting)
      .then(() => after)
      .then(action, failed)
      .then(() => void (this.#waiting === waiting && (this.#waiting = undefined))));
  }

  /** Lets the calls and jobs end, gives up what the client owns, and closes the connection. */
  async close(): Promise<void> {
    const { connection } = this;
    const { calls, mirror } = connection.machine;
    const holdings = this.#holdings.all;
    this.#holdings.windDown();
    const hasCalls = () => [...calls.pending.values()].some((it) => it.method[0] !== 'Follow');
    await connection.until(() => !this.#waiting && !hasCalls() && holdings.size === 0, PATIENCE);
    // A lock or a job that is still in use is left to the time of the lease.
    const command = [holdings.size > 0 ? 'RemoveEntries' : 'End'];
    if (mirror.holdings.size > 0) {
      await connection
        .call({ method: ['Process', command], decode: nothing }, RELEASE_TIME)
        .catch(nothing);
    }

    // Without a working connection, it does not wait. The group limits what open sessions keep.
    if (connection.machine.link.stage === OPEN && !hasCalls()) {
      await connection
        .call({ method: ['CloseOwnSession'], decode: nothing }, RELEASE_TIME)
        .catch(nothing);
    }
    connection.close();
  }

  /** Checks a call, and returns the function that makes it. */
  #prepare(call: Value[], timeout: number | undefined): () => Promise<Value> {
    const { connection, follows } = this;
    const [kind, name, method, event] = call as [string, string, string, string];
    if (kind !== 'emitter' || !/^((un)?subscribe|clear)$/.test(method)) {
      const request = requestOf(call, connection.time);
      return () => connection.call(request, timeout);
    }
    // A client has no subscriptions in the group. It follows the events that its member receives.
    const subject: Subject = [kind, name, keyOf(utf8(event ?? ''))];
    return () =>
      (method === 'clear'
        ? follows.deleteAll(name)
        : follows[method === 'subscribe' ? 'add' : 'delete'](subject)) as Promise<Value>;
  }
}
