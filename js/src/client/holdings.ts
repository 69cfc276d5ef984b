// Locks and workers. A *holding* is a lock request or a claim, from before it is sent until it is removed.
//
// It follows `app/src/keeper.rs`, and reports to the collections as `js/engine/src/application.rs` does.

import { nothing } from '../collections/collection.js';
import type { Task } from '../engine/task.js';
import type { Value } from '../engine/values.js';
import type { HamokError } from '../error.js';
import { type Connection, closed } from './connection.js';
import type { HeldJob } from './messages.js';
import { type Wire, failureOf } from './wire.js';

export interface Holding {
  readonly name: string;
  readonly isLock: boolean;
  readonly task: Task;
  /** The log entry of its request. */
  index?: number | undefined;
  /** Is set once the application has the guard or the job. Returns nothing unless it may use them. */
  fence?: () => Value;
  /** Whether the application has released the lock, or wants no further job. */
  isEnded?: boolean;
  /** Whether the application must stop using it. */
  isRevoked?: boolean;
  /** How the job has ended: `true`, or the reason of its failure. */
  result?: Value;
}

/** The time of an attempt at a job. A worker extends it. */
const ATTEMPT = 30_000;
/** How long the release of a lock waits for the group. */
const RELEASE_TIME = 5000;
const MAX_REASON = 1000;

export class Holdings {
  /** By the id of their task. */
  readonly all = new Map<number, Holding>();
  isWindingDown = false;
  readonly #connection: Connection;
  /** The number of requests without a reply. */
  #requests = 0;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  begin(id: number, isLock: boolean, [name, ...args]: Value[], task: Task): void {
    if (this.isWindingDown) return task.failed(closed());
    const holding = { name: name as string, isLock, task };
    this.all.set(id, holding);
    void (isLock ? this.#lock(holding, args) : this.#work(holding))
      .then(() => task.done(undefined), task.failed)
      .finally(() => (this.all.delete(id), this.#connection.soon()));
  }

  cancel(holding: Holding, error: HamokError): void {
    holding.isEnded = true;
    holding.task.failed(error);
    this.#connection.soon();
  }

  /** Takes no further lock or job, and makes the guards invalid. Running jobs continue. */
  windDown(): void {
    this.isWindingDown = true;
    for (const holding of this.all.values()) {
      if (!holding.fence) this.cancel(holding, closed());
      else holding.isRevoked ||= holding.isLock;
    }
  }

  async #lock(holding: Holding, [permits, value, waits, limit]: Value[]): Promise<void> {
    const connection = this.#connection;
    const { task } = holding;
    const isEnded = () => holding.isEnded;
    if (!waits && limit) {
      // A request that arrives later is released.
      const isDecided = () => holding.fence ?? holding.isEnded;
      const giveUp = () =>
        isDecided() || this.cancel(holding, failureOf(['NotExecuted', 'TimedOut']));
      connection.until(isDecided, limit as number).then(giveUp, nothing);
    }
    const fence = () => this.#fence(holding, this.#own(holding)?.[1][1]);
    while (await this.#request(holding, ['Acquire', value, waits, permits] as Wire[])) {
      await connection.until(() => isEnded() || fence() || !this.#own(holding));
      if (!isEnded() && fence()) {
        holding.fence = fence;
        task.progress!(['held', holding.index]);
        await connection.until(() => isEnded() || !fence());
        holding.isRevoked = true;
        if (!isEnded()) task.progress!(['lost']);
        await connection.until(isEnded);
        // The release continues in the background.
        const isRemoved = () => !this.#own(holding);
        connection.until(isRemoved, RELEASE_TIME).then(() => task.done(undefined), nothing);
      }
      await this.#remove(holding);
    }
  }

  /** Executes one job, unless the worker is stopped first. */
  async #work(holding: Holding): Promise<void> {
    const connection = this.#connection;
    const { machine } = connection;
    const job = () => {
      const [, held, ping] = this.#own(holding) ?? [];
      return ping! <= machine.certainty.renewed && this.#fence(holding, 0) && held![2];
    };
    while (await this.#request(holding, ['Claim', 1, connection.time(ATTEMPT), true])) {
      await connection.until(() => holding.isEnded || job() || !this.#own(holding));
      const found = !holding.isEnded && job();
      await this.#remove(holding, found ? await this.#attempt(holding, found) : undefined);
    }
  }

  /** Returns the command that ends the attempt, or nothing if the attempt does not count. */
  async #attempt(holding: Holding, [id, value, attempt, deadline]: HeldJob) {
    const connection = this.#connection;
    const { certainty, moment, terms } = connection.machine;
    const start = connection.now();
    const left = (deadline - certainty.groupTime(start, moment, terms!.tickInMs)) * terms!.tickInMs;
    // The clocks of the group may be faster than this one.
    let [validUntil, extendAt] = [start + left / 2, start + left / 4];
    const isValid = () => connection.now() < validUntil && this.#fence(holding, holding.index);
    const [receipt, fence] = [[holding.index!, BigInt(id)], isValid()];
    if (!fence) return;
    holding.isEnded = true;
    holding.fence = () => (this.#own(holding) && isValid()) || undefined;
    holding.task.progress!(['job', id, value, attempt, fence, receipt.join('-')]);
    const isOver = () => holding.result !== undefined || !isValid();
    while (!isOver()) {
      await connection.until(isOver, extendAt - connection.now());
      if (isOver()) break;
      const sent = connection.now();
      let isAnswered = false;
      const onAnswer = (isExtended: Value) => {
        if (isExtended) [validUntil, extendAt] = [sent + ATTEMPT / 2, sent + ATTEMPT / 4];
        holding.isRevoked ||= isExtended === false;
        isAnswered = true;
        connection.soon();
      };
      this.#call(holding, ['Extend', receipt, connection.time(ATTEMPT)]).then(
        onAnswer,
        (error: HamokError) => onAnswer(error.outcome === 'unknown' && undefined),
      );
      await connection.until(() => isAnswered || isOver(), validUntil - sent);
    }
    const { result } = holding;
    holding.isRevoked = true;
    holding.task.progress!(['over', result === undefined]);
    if (result === true) return ['Complete', receipt];
    // The closing may be the cause, since it takes the locks of the job.
    if (result === undefined || this.isWindingDown) return;
    const delay = connection.time(Math.min(1000 * 2 ** (attempt - 1), 60_000));
    return ['Retry', receipt, delay, [...(result as string)].slice(0, MAX_REASON).join('')];
  }

  /** Makes the request. Returns false if the holding has ended, or the lock is not free. */
  async #request(holding: Holding, command: Wire[]): Promise<boolean> {
    while (!holding.isEnded) {
      this.#requests++;
      try {
        holding.index = (await this.#call(holding, command, true)) as number | undefined;
        holding.isEnded ||= holding.index === undefined;
        return holding.index !== undefined;
      } catch (error) {
        const { code, outcome } = error as HamokError;
        // The group may still be removing what the former lease has owned.
        if (outcome !== 'unknown' && code !== 'ProcessEnded')
          throw ((holding.isEnded = true), error);
      } finally {
        this.#requests--;
      }
      await this.#removeLost(holding);
    }
    return false;
  }

  /** Removes the requests whose replies were lost with their session. No holding has those. */
  async #removeLost(like: Holding): Promise<void> {
    const connection = this.#connection;
    await connection.until(() => false, 100);
    await connection.call({ method: ['Read', ['Nothing']], waitsForRate: true, decode: nothing });
    while (this.#requests > 0) await connection.until(() => this.#requests === 0, 100);
    const known = new Set(Array.from(this.all.values(), (it) => it.index));
    const lost = [...connection.machine.mirror.own].filter(
      ([index, [name]]) => name === like.name && !known.has(index),
    );
    for (const [index] of lost) await this.#remove({ ...like, index });
  }

  /** Repeats the last command until the request no longer exists. Each of these is idempotent. */
  async #remove(holding: Holding, last?: Wire[]): Promise<void> {
    while (this.#own(holding)) {
      try {
        return void (await this.#call(holding, last ?? ['Release', holding.index!]));
      } catch (error) {
        const { code, outcome } = error as HamokError;
        if (code === 'ProcessEnded') return;
        if (outcome === 'unknown') continue;
        this.cancel(holding, error as HamokError);
        if (code === 'TooLarge') last = undefined;
        await this.#connection.until(() => false, 1000);
      }
    }
  }

  #call({ name, isLock }: Holding, command: Wire[], needsLease = false): Promise<Value> {
    const method = ['Command', name, [isLock ? 'Lock' : 'Jobs', command]] as [string, ...Wire[]];
    return this.#connection.call({
      method,
      needsLease,
      waitsForRate: true,
      decode: (it) => it as Value,
    });
  }

  #own(holding: Holding) {
    return this.#connection.machine.mirror.own.get(holding.index!);
  }

  /** Returns the fence with this index, as long as no other process can have the holding. */
  #fence(holding: Holding, index: number | undefined): Value {
    const { certainty, terms } = this.#connection.machine;
    // The clock comes first, since it ends the certainty after a sleep.
    const isCertain = this.#connection.now() < certainty.certainUntil && !holding.isRevoked;
    return isCertain && index !== undefined ? [terms!.group, index, 0] : undefined;
  }
}
