// A *holding* is a lock request or a claim, from before it is sent until it is removed.

import type { Task } from '../../engine/task.js';
import type { Value } from '../../engine/values.js';
import type { HamokError } from '../../error.js';
import type { Connection } from '../connection.js';
import type { OwnRequest } from '../machine/mirror.js';
import type { Index, WireVariant } from '../protocol/wire.js';
import { ownShapes } from '../calls/shapes.js';
import { command } from '../calls/typed.js';

/** A fence, as the classes of collections take it. */
export type FenceValue = readonly [group: string, index: Index, position: number];

/** `true` if a job has succeeded, and otherwise the reason of its failure. */
export type JobResult = true | string;

export class Holding {
  readonly connection: Connection;
  readonly kind: 'Lock' | 'Jobs';
  readonly name: string;
  /** Gets the reports that `js/engine/src/application.rs` makes for a member. */
  readonly task: Task;
  /** The log entry of its latest request. */
  index: Index | undefined;
  /** Whether the client has lost a connection on which it may have sent the request. */
  mayHaveRun = false;
  /** Is set once the application has the guard or the job. Returns nothing unless it may use them. */
  currentFence: (() => FenceValue | undefined) | undefined;
  /** Whether the application has released the lock, or wants no further job. */
  isEnded = false;
  /** Whether the application must stop using it. */
  isRevoked = false;
  jobResult: JobResult | undefined;
  /** Lets the worker claim its next job. Is set once this one has succeeded. */
  claimNext: (() => void) | undefined;

  constructor(connection: Connection, kind: 'Lock' | 'Jobs', name: string, task: Task) {
    this.connection = connection;
    this.kind = kind;
    this.name = name;
    this.task = task;
  }

  /** Returns whether the application has got the guard or the job. */
  isHandedOut(): boolean {
    return this.currentFence !== undefined;
  }

  /** Returns its request, as long as the group has it. */
  ownRequest(): OwnRequest | undefined {
    if (this.index === undefined) return undefined;
    return this.connection.machine.mirror.ownRequests.get(this.index);
  }

  isRemoved(): boolean {
    return this.ownRequest() === undefined;
  }

  /** Returns whether no other process can have what the group has granted to this holding. */
  isCertain(): boolean {
    // The clock comes first, since it ends the certainty after a sleep.
    const now = this.connection.now();
    return now < this.connection.machine.certainty.until && !this.isRevoked;
  }

  /** Returns the fence with this index, as long as the holding is certain. */
  fenceAt(index: Index | undefined): FenceValue | undefined {
    if (!this.isCertain() || index === undefined) return undefined;
    return [this.connection.machine.terms.group, index, 0];
  }

  cancel(error: HamokError): void {
    this.isEnded = true;
    this.task.failed(error);
    this.wake();
  }

  /** Waits for a condition of its request, of the certainty, or of a field whose change calls `wake`. */
  until(holds: () => boolean, milliseconds?: number): Promise<void> {
    return this.connection.until(holds, milliseconds, this.index);
  }

  wake(): void {
    this.connection.wakeRequest(this.index);
  }

  /** Executes a variant of `LockCommand` or `JobsCommand`. Returns the field of its answer, if it has one. */
  call(variant: WireVariant, { needsLease = false } = {}): Promise<Value> {
    const request = command(this.name, [this.kind, variant], (field) => field as Value);
    const shapes =
      variant[0] === 'Acquire'
        ? ownShapes({ kind: 'lock', name: this.name, method: 'acquire' })
        : [];
    return this.connection.call({ ...request, shapes, needsLease, waitsForRate: true });
  }

  /** Repeats the last command, by default a release, until the request is removed. Each is idempotent. */
  async remove(lastCommand?: WireVariant): Promise<void> {
    if (this.index === undefined) return;
    const release: WireVariant = ['Release', this.index];
    let variant = lastCommand ?? release;

    while (!this.isRemoved()) {
      try {
        await this.call(variant);
        return;
      } catch (thrown) {
        const error = thrown as HamokError;
        if (error.code === 'ProcessEnded' || error.code === 'UserChanged') return;
        if (error.outcome === 'unknown') continue;

        this.cancel(error);
        // The reason of a failed job may exceed the limit of a call.
        if (error.code === 'TooLarge') variant = release;
        await this.connection.sleep(PAUSE_AFTER_FAILURE);
      }
    }
  }
}

const PAUSE_AFTER_FAILURE = 1000;
