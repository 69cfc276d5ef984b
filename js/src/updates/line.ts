// The updates of one key, and the loop that commits them. `app/src/updates/committer.rs` is its twin.
//
// There is one difference: unless a client has read its only key, a batch that changes nothing commits its conditions. No call reads
// several fields of a record at once.

import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { HamokError } from '../error.js';
import { run } from '../run.js';
import { Call, callOf } from '../transaction.js';
import { nothing, same } from '../collections/collection.js';
import { type SentResult, sentResultOf } from '../collections/storing.js';
import { aborted } from '../collections/waiting.js';
import { Batch, type Ending } from './batch.js';
import type { Change, State, Subject } from './subject.js';
import { Turns } from './turns.js';

export interface Waiting {
  readonly subject: Subject;
  readonly change: Change;
  /** See `TaskOptions`. */
  readonly origin: number;
  /** `lacksRoom` is the result of a job within the update, if the group has refused that. */
  readonly end: (ending: Ending, lacksRoom?: SentResult) => void;
  isSent: boolean;
}

export class Line {
  readonly updates = new Set<Waiting>();
  readonly #driver: Host;
  readonly #turns: Turns;
  /** It shrinks when the group rejects a batch, and doubles when one holds. */
  #mostUpdates = MAX_BATCH;
  #afterRound: () => void = nothing;

  constructor(driver: Host, id: string, key: Uint8Array) {
    this.#driver = driver;
    this.#turns = new Turns(driver, id, key);
  }

  /** Calls `onIdle` at the moment at which the line has no update. */
  async run(onIdle: () => void): Promise<void> {
    for (let [first] = this.updates; first; [first] = this.updates) {
      const begun = this.#firstWith(first.subject, Infinity);
      let isServed = true;
      try {
        isServed = await this.#round(first, begun);
      } catch (error) {
        // No commit has been sent, and the read was for all of these.
        for (const update of begun) update.end({ error });
      }

      if (isServed || this.updates.size === 0) await this.#turns.endTurn(first.subject.timeout);
      this.#afterRound();
    }
    onIdle();
  }

  /** Resolves once the updates that wait now have ended, and their turn, too. */
  finish(): Promise<void> {
    const earlier = [...this.updates];
    return new Promise((resolve) => {
      this.#afterRound = () => {
        if (!earlier.some((update) => this.updates.has(update))) resolve();
      };
    });
  }

  abort(update: Waiting, signal: AbortSignal): void {
    update.end({ error: aborted(signal, update.isSent ? 'unknown' : 'not-executed') });
  }

  /** Returns whether it has ended an update. `begun` has those that began before this round. */
  async #round(first: Waiting, begun: Waiting[]): Promise<boolean> {
    const driver = this.#driver;
    const { subject } = first;
    if (this.#turns.mustWait) await this.#turns.awaitTurn();

    const base = driver.connection
      ? await Promise.all(subject.keys.map((key) => this.#send(first, subject.read(key))))
      : subject.keys.map((key) => subject.local(key));

    const limit = driver.connection?.maxEntryBytes ?? driver.maxEntryBytes;
    const batch = new Batch(subject, base as State, limit);
    const endings = new Map<Waiting, Ending>();
    for (const update of this.#firstWith(subject, this.#mostUpdates)) {
      const ending = batch.apply(update.change);
      if (!ending) break;
      endings.set(update, ending);
    }

    // A function may have aborted an update.
    const isWhole = [...endings.keys()].every((update) => this.updates.has(update));
    if (endings.size === 0 || !isWhole) return false;

    const isConfirmed = driver.connection && subject.keys.length === 1 && batch.isEmpty;
    if (!isConfirmed) return await this.#commit(first, batch, endings);

    this.#confirm(begun, endings);
    return true;
  }

  async #commit(first: Waiting, batch: Batch, endings: Map<Waiting, Ending>): Promise<boolean> {
    const updates = [...endings.keys()];
    const own = [...batch.ownConditions(), ...this.#turns.conditions()];
    const { request, prepare } = callOf({
      conditions: [...own, ...batch.further.conditions],
      calls: [...batch.ownCalls(), ...batch.further.calls],
    });

    for (const update of updates) update.isSent = true;
    const call = new Call(request, same<Value>, prepare);
    const reply = await this.#send(first, call).catch(same<HamokError>);
    for (const update of updates) update.isSent = false;

    if (Array.isArray(reply)) {
      this.#confirm(updates, endings);
      return true;
    }
    if (typeof reply === 'number' && reply < own.length) {
      this.#turns.isContested = true;
      return false;
    }

    const error = typeof reply === 'number' ? failed(reply - own.length) : (reply as HamokError);
    if (!mayHaveOneCause(error)) {
      for (const update of updates) update.end({ error });
      return true;
    }

    // Only the first update can be rejected. Any later one has seen changes that were not stored.
    const before =
      typeof reply === 'number' ? batch.callsBefore[reply - own.length]! : updates.length >> 1;
    this.#mostUpdates = before > 0 ? before : Math.ceil(updates.length / 2);
    if (before > 0) return false;

    const lacksRoom = error.code === 'ResultsFull' ? sentResultOf(batch.further.calls) : undefined;
    updates[0]!.end({ error }, lacksRoom);
    return true;
  }

  /** Ends those of these updates whose functions have run. */
  #confirm(updates: Waiting[], endings: Map<Waiting, Ending>): void {
    this.#mostUpdates = Math.min(MAX_BATCH, 2 * this.#mostUpdates);
    for (const update of updates) {
      const ending = endings.get(update);
      if (ending) update.end(ending);
    }
  }

  #send<R>({ subject, origin }: Waiting, call: Call<R>): Promise<R> {
    return run(this.#driver, subject.timeout, () => call, { origin, waitsForRate: true });
  }

  #firstWith(subject: Subject, most: number): Waiting[] {
    const first: Waiting[] = [];
    for (const update of this.updates) {
      const { collection, options } = update.subject;
      const isEqual = collection === subject.collection && options === subject.options;
      if (!isEqual || first.length === most) break;
      first.push(update);
    }
    return first;
  }
}

function failed(position: number): HamokError {
  const message = `condition ${position} of the update does not hold`;
  return new HamokError('ConditionFailed', message, 'not-executed', { result: position });
}

/** Returns whether one call of a batch may have caused its failure. */
function mayHaveOneCause({ code, outcome }: HamokError): boolean {
  return outcome === 'not-executed' && !FAILURES_OF_THE_NODE.includes(code);
}

const FAILURES_OF_THE_NODE: readonly string[] = [
  'Busy',
  'ClientRefused',
  'Closed',
  'DiskStalled',
  'Halted',
  'NoGroup',
  'NoLeader',
  'Removed',
  'Stopped',
  'TimedOut',
  'UserChanged',
];

const MAX_BATCH = 1024;
