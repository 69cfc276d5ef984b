// Decides which conditions a step checks. Those of guards and workers are only checked if they may have changed.

import type { Machine } from './machine/machine.js';
import type { Index } from './protocol/wire.js';

/** Is called after a step, once its reports are delivered. */
export type Watcher = () => void;

/** Each watcher with the time by which it needs a step. */
type Deadlines = Map<Watcher, number>;

export class Watchers {
  /** Are called after each step. */
  readonly #general: Deadlines = new Map();
  /** By the lock request or the claim that they watch. */
  readonly #ofRequests = new Map<Index, Deadlines>();
  readonly #machine: Machine;
  /** No watcher of a request needs a step before this time. */
  #earliest = Infinity;
  /** The certainty as of the last step. */
  #certainUntil = 0;
  #wasCertain = false;

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  add(watcher: Watcher, deadline: number, request?: Index): void {
    if (request === undefined) {
      this.#general.set(watcher, deadline);
      return;
    }

    const deadlines = this.#ofRequests.get(request) ?? new Map<Watcher, number>();
    this.#ofRequests.set(request, deadlines.set(watcher, deadline));
    this.#earliest = Math.min(this.#earliest, deadline);
    this.wake(request);
  }

  delete(watcher: Watcher, request?: Index): void {
    if (request === undefined) {
      this.#general.delete(watcher);
      return;
    }

    const deadlines = this.#ofRequests.get(request);
    deadlines?.delete(watcher);
    if (deadlines?.size === 0) this.#ofRequests.delete(request);
  }

  /** Lets the next step call the watchers of a request. */
  wake(request: Index): void {
    this.#machine.mirror.changedRequests.add(request);
  }

  /** Calls the watchers that are due. Returns when the next one needs a step. */
  run(now: number, isClosed: boolean): number {
    const { changedRequests } = this.#machine.mirror;
    const concernsAll = this.#hasCertaintyChanged(now) || now >= this.#earliest || isClosed;
    const requests = [...(concernsAll ? this.#ofRequests.keys() : changedRequests)];
    changedRequests.clear();

    callAll(this.#general);
    for (const request of requests) callAll(this.#ofRequests.get(request));

    if (concernsAll) {
      this.#earliest = Infinity;
      for (const deadlines of this.#ofRequests.values()) {
        this.#earliest = earliestOf(deadlines, this.#earliest);
      }
    }
    return earliestOf(this.#general, this.#earliest);
  }

  /** Returns whether the certainty has ended or begun since the last step. An extension in time is neither. */
  #hasCertaintyChanged(now: number): boolean {
    const { until } = this.#machine.certainty;
    const isCertain = now < until;
    const hasChanged = isCertain ? now >= this.#certainUntil : this.#wasCertain;

    this.#certainUntil = until;
    this.#wasCertain = isCertain;
    return hasChanged;
  }
}

function callAll(watchers: Deadlines | undefined): void {
  if (!watchers) return;

  // A watcher may add and remove others.
  for (const watcher of [...watchers.keys()]) {
    if (watchers.has(watcher)) watcher();
  }
}

function earliestOf(deadlines: Deadlines, latest: number): number {
  let earliest = latest;
  for (const deadline of deadlines.values()) earliest = Math.min(earliest, deadline);
  return earliest;
}
