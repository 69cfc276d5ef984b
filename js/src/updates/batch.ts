// Applies functions to one value in turn, and commits their changes with one compare-and-swap.
// `src/collections/update/batch.rs` has the same rules, and explains them.

import { compareBytes, utf8 } from '../bytes.js';
import { HamokError } from '../error.js';
import { pops } from '../run.js';
import { type Call, type Condition, partsOf } from '../transaction.js';
import { bytesOfKey, mayChange, mayWrite } from './overlap.js';
import type { Change, FurtherCalls, Key, State, Subject } from './subject.js';

/** What a call returns or throws once its batch is committed. */
export type Ending = { result: unknown } | { error: unknown };

export class Batch {
  readonly further: FurtherCalls = { calls: [], conditions: [] };
  /** For each further condition, the number of calls before the one that has added it. */
  readonly callsBefore: number[] = [];
  readonly #subject: Subject;
  readonly #base: State;
  readonly #maxEntryBytes: number;
  #current: State;
  /** Whether any function has changed or renewed the value. A later one may have restored it. */
  #isWritten = false;
  #calls = 0;
  #work = 0;
  #hasEnded = false;

  constructor(subject: Subject, base: State, maxEntryBytes: number) {
    this.#subject = subject;
    this.#base = base;
    this.#current = base;
    this.#maxEntryBytes = maxEntryBytes;
  }

  /** Runs a function. Returns nothing if its call belongs to a later batch. */
  apply(change: Change): Ending | undefined {
    if (this.#hasEnded || this.#work > MAX_WORK) return undefined;
    this.#work += bytesOf(this.#current);
    this.#calls += 1;

    try {
      const also: FurtherCalls = { calls: [], conditions: [] };
      // A decoded value may share its bytes with the encoded one.
      const copy = this.#current.map((value) => value && new Uint8Array(value));
      const { state, result } = change(copy, also);
      return this.#add(state, also) ? { result } : undefined;
    } catch (error) {
      return { error };
    }
  }

  /** Whether the functions have neither changed nor added anything. */
  get isEmpty(): boolean {
    const { calls, conditions } = this.further;
    return !this.#isWritten && calls.length + conditions.length === 0;
  }

  get keyCount(): number {
    return this.#subject.keys.length;
  }

  ownConditions(): Condition[] {
    return this.#subject.keys.map((key, at) => this.#subject.expect(key, this.#base[at]));
  }

  ownCalls(): Call<unknown>[] {
    const { kind, keys } = this.#subject;
    const calls: Call<unknown>[] = [];
    for (const [at, key] of keys.entries()) {
      const value = this.#current[at];
      const isWritten = kind === 'map' ? this.#isWritten : !isEqual(value, this.#base[at]);
      if (isWritten) calls.push(this.#subject.write(key, value, this.#base[at] === undefined));
    }
    return calls;
  }

  #add(state: State, also: FurtherCalls): boolean {
    this.#checkSize(state);
    this.#checkFurther(also);

    const isRemoved = isEmpty(state) && !isEmpty(this.#current);
    if ((isRemoved && this.#isWritten) || also.conditions.some((it) => this.#mayChange(it))) {
      this.#hasEnded = true;
      return false;
    }

    const endsLease = also.calls.some(({ request: [kind] }) => kind === 'leases');
    this.#hasEnded = isRemoved || endsLease;

    const isRenewed = this.#subject.renewsUnchanged && !isEmpty(state);
    this.#isWritten ||= isRenewed || state.some((value, at) => !isEqual(value, this.#current[at]));
    this.#current = state;
    this.further.calls.push(...also.calls);
    this.further.conditions.push(...also.conditions);
    this.callsBefore.push(...also.conditions.map(() => this.#calls - 1));
    return true;
  }

  /** The next commit contains this value as the expected one, and another one of about its size. */
  #checkSize(state: State): void {
    const { id, keys } = this.#subject;
    const perKey = utf8(id).length + KEY_OVERHEAD;
    const once = bytesOf(state) + bytesOf(keys.map(bytesOfKey)) + perKey * keys.length;

    const bytes = 2 * once + COMMAND_OVERHEAD;
    if (bytes > this.#maxEntryBytes && !isEmpty(state)) {
      const message = `the next update would have ${bytes} bytes, and the limit is ${this.#maxEntryBytes}`;
      throw new HamokError('TooLarge', message);
    }
  }

  #checkFurther(also: FurtherCalls): void {
    // This throws for anything but calls and conditions.
    partsOf(also);

    const { id, keys } = this.#subject;
    for (const { request } of also.calls) {
      const [kind, written] = request;
      if (pops(request) || kind === 'group') {
        throw new HamokError('NotTransactional', 'the call cannot be part of an update');
      }
      if (written === id && keys.some((key) => mayWrite(request, key))) {
        const message = 'a further call may write the updated key; change the value instead';
        throw new HamokError('UpdatedKey', message);
      }
    }
  }

  #mayChange({ request }: Condition): boolean {
    const { id, keys } = this.#subject;
    const [, checkedId, , checked] = request;
    const isOwn = (key: Key): boolean => isEqual(bytesOfKey(key), bytesOfKey(checked as Key));
    if (this.#isWritten && checkedId === id && keys.some(isOwn)) return true;

    return this.further.calls.some((call) => mayChange(call.request, request));
  }
}

function isEmpty(state: State): boolean {
  return state.every((value) => value === undefined);
}

export function isEqual(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a && b ? compareBytes(a, b) === 0 : a === b;
}

function bytesOf(values: State): number {
  return values.reduce((sum, value) => sum + (value?.length ?? 0), 0);
}

const MAX_WORK = 8 << 20;
const KEY_OVERHEAD = 16;
const COMMAND_OVERHEAD = 256;
