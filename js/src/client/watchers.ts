// Decides which conditions a step checks. Those of guards, workers and sleeps are only checked if they may have changed.

import type { Machine } from './machine/machine.js';
import type { Index } from './protocol/wire.js';

/** Is called after a step, once its reports are delivered. */
export type Watcher = () => void;

/** What calls a watcher before its deadline: each step, nothing, or a change of this lock request or claim. */
export type Trigger = 'Step' | 'Nothing' | Index;

interface Timer {
  readonly deadline: number;
  readonly watcher: Watcher;
}

export class Watchers {
  readonly #byTrigger = new Map<Trigger, Set<Watcher>>();
  /** In the order of their deadlines. */
  readonly #timers: Timer[] = [];
  readonly #machine: Machine;
  /** The certainty as of the last step. */
  #certainUntil = 0;
  #wasCertain = false;

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  /** Returns a function that removes the watcher. */
  add(watcher: Watcher, trigger: Trigger, deadline = Infinity): () => void {
    const watchers = this.#byTrigger.get(trigger) ?? new Set();
    this.#byTrigger.set(trigger, watchers.add(watcher));
    if (typeof trigger !== 'string') this.wake(trigger);

    const timer = deadline < Infinity ? { deadline, watcher } : undefined;
    if (timer) this.#timers.splice(this.#countDue(deadline), 0, timer);

    return () => {
      if (!watchers.delete(watcher)) return;
      if (watchers.size === 0) this.#byTrigger.delete(trigger);
      if (timer) this.#removeTimer(timer);
    };
  }

  /** Lets the next step call the watchers of a request. */
  wake(request: Index): void {
    this.#machine.mirror.changedRequests.add(request);
  }

  /** Calls the watchers that are due. Returns when the next one needs a step. */
  run(now: number, isClosed: boolean): number {
    const { changedRequests } = this.#machine.mirror;
    const concernsAll = this.#hasCertaintyChanged(now) || isClosed;
    const others = concernsAll ? this.#byTrigger.keys() : changedRequests;
    const triggers = new Set<Trigger>(['Step', ...others]);
    changedRequests.clear();

    for (const trigger of triggers) callAll(this.#byTrigger.get(trigger));
    for (const { watcher } of this.#timers.splice(0, this.#countDue(now))) watcher();
    return this.#timers[0]?.deadline ?? Infinity;
  }

  /** Returns the number of timers that are due at this time. */
  #countDue(time: number): number {
    let [low, high] = [0, this.#timers.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#timers[middle]!.deadline <= time) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #removeTimer(timer: Timer): void {
    const due = this.#countDue(timer.deadline);
    const position = due > 0 ? this.#timers.lastIndexOf(timer, due - 1) : -1;
    if (position >= 0) this.#timers.splice(position, 1);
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

function callAll(watchers: Set<Watcher> | undefined): void {
  if (!watchers) return;

  // A watcher may add and remove others.
  for (const watcher of [...watchers]) {
    if (watchers.has(watcher)) watcher();
  }
}
