// The updates of one key, and the loop that commits them. `app/src/updates/committer.rs` is its twin.
//
// There is one difference: a batch that changes nothing commits its conditions, since no call reads several fields of a record at once.

import type { Host } from '../../engine/driver.js';
import type { Value } from '../../engine/values.js';
import { HamokError } from '../../error.js';
import { run } from '../../run.js';
import { Call, callOf } from '../../transaction.js';
import { same } from '../collection.js';
import { type SentResult, sentResultOf } from '../storing.js';
import { aborted } from '../waiting.js';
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
  /** It halves when the group rejects a batch, until the update that causes it is alone. It doubles after a commit. */
  #mostUpdates = MAX_BATCH;

  constructor(driver: Host, id: string, key: Uint8Array) {
    this.#driver = driver;
    this.#turns = new Turns(driver, id, key);
  }

  /** Calls `onIdle` at the moment at which the line has no update. */
  async run(onIdle: () => void): Promise<void> {
    for (let [first] = this.updates; first; [first] = this.updates) {
      let isServed = true;
      try {
        isServed = await this.#round(first);
      } catch (error) {
        // No commit has been sent. All calls would fail alike, each after its timeout.
        for (const update of this.#firstWith(first.subject, Infinity)) update.end({ error });
      }
      if (isServed || this.updates.size === 0) await this.#turns.endTurn(first.subject.timeout);
    }
    onIdle();
  }

  abort(update: Waiting, signal: AbortSignal): void {
    update.end({ error: aborted(signal, update.isSent ? 'unknown' : 'not-executed') });
  }

  /** Returns whether it has ended an update. */
  async #round({ subject, origin }: Waiting): Promise<boolean> {
    const driver = this.#driver;
    if (this.#turns.mustWait) await this.#turns.awaitTurn();

    const send = <R>(call: Call<R>): Promise<R> =>
      run(driver, subject.timeout, () => call, { origin, waitsForRate: true });
    const base = driver.connection
      ? await Promise.all(subject.keys.map((key) => send(subject.read(key))))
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
    const updates = [...endings.keys()];
    if (updates.length === 0 || !updates.every((update) => this.updates.has(update))) return false;

    const own = [...batch.ownConditions(), ...this.#turns.conditions()];
    const { request, prepare } = callOf({
      conditions: [...own, ...batch.further.conditions],
      calls: [...batch.ownCalls(), ...batch.further.calls],
    });

    for (const update of updates) update.isSent = true;
    const reply = await send(new Call(request, same<Value>, prepare)).catch(same<HamokError>);
    for (const update of updates) update.isSent = false;

    if (Array.isArray(reply)) {
      this.#mostUpdates = Math.min(MAX_BATCH, 2 * this.#mostUpdates);
      for (const [update, ending] of endings) update.end(ending);
      return true;
    }
    if (typeof reply === 'number' && reply < own.length) {
      this.#turns.isContested = true;
      return false;
    }

    const error = typeof reply === 'number' ? failed(reply - own.length) : (reply as HamokError);
    if (updates.length > 1 && mayHaveOneCause(error)) {
      this.#mostUpdates = updates.length >> 1;
      return false;
    }

    const lacksRoom = error.code === 'ResultsFull' ? sentResultOf(batch.further.calls) : undefined;
    for (const update of updates) update.end({ error }, lacksRoom);
    return true;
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
