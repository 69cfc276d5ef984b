// The calls with which a line takes turns. `src/collections/update/queue.rs` has the same commands, and `app/src/updates/turns.rs` makes them.

import { utf8 } from '../bytes.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { HamokError } from '../error.js';
import { run } from '../run.js';
import { Call, Condition } from '../transaction.js';
import { nothing, same } from '../collections/collection.js';
import { isEqual } from './batch.js';
import type { Facts, Guard, Input, Standing } from './machine/io.js';
import type { FurtherCalls } from './subject.js';

/** A request for the lock of release 0.1.5. */
interface LockRequest {
  task: number;
  state: 'waiting' | 'granted' | 'ended';
  onEnded: () => void;
}

interface Ahead {
  readonly key: Uint8Array;
  isFollowed: boolean;
}

export class TurnQueue {
  /** Resolves once the line has left its last place. */
  left: Promise<unknown> = Promise.resolve();
  readonly #driver: Host;
  readonly #name: string;
  readonly #lockName: string;
  /** It distinguishes this line from all others. */
  readonly #id = Uint8Array.from({ length: 12 }, () => Math.random() * 256);
  readonly #answer: (input: Input) => void;
  /** The key of the place with which the line has last joined, until it has left. */
  #own: Uint8Array | undefined;
  /** The place before that of a client. */
  #ahead: Ahead | 'Unknown' | 'Gone' = 'Unknown';
  #isLookDue = false;
  #lock: LockRequest | undefined;

  constructor(driver: Host, id: string, key: Uint8Array, answer: (input: Input) => void) {
    let hash = 0x811c9dc5;
    for (const byte of [...utf8(id), ...key]) hash = Math.imul(hash ^ byte, 0x01000193);

    this.#driver = driver;
    this.#name = `\0turns ${hash >>> 0}`;
    this.#lockName = `\0turn ${hash >>> 0}`;
    this.#answer = answer;
  }

  /** Returns what the process sees of the queue. */
  look(): Pick<Facts, 'seesQueue' | 'standing'> {
    if (this.#driver.connection) return { seesQueue: false, standing: this.#standingOfClient() };

    const keys = (this.#read('keys') ?? []) as Uint8Array[];
    const places = keys.filter((key) => !isEqual(key, LAST));
    const position = places.findIndex((key) => isEqual(key, this.#own));
    const standing = position < 0 ? 'Unseen' : position === 0 ? 'First' : 'Behind';
    return { seesQueue: places.length > 0, standing };
  }

  /** Returns what a commit adds for the turns. */
  guard(guard: Guard): FurtherCalls {
    if (guard === 'None') return { conditions: [], calls: [] };

    const conditions: Value[][] = [['lock', this.#lockName, 'missing']];
    if (guard === 'Yields') conditions.push(['map', this.#name, 'missing']);
    const calls = guard === 'Yields' ? [] : this.#removal(guard);
    return {
      conditions: conditions.map((request) => new Condition(request, () => undefined)),
      calls: calls.map((request) => new Call(request, nothing)),
    };
  }

  join(place: number, lifetime: number): void {
    const key = this.#key(place);
    this.#own = key;
    this.#setAhead('Unknown');
    this.#listen();

    const lapse = (): void => this.#answer({ type: 'Lapsed', place });
    const onJoined = (results: Value): void => {
      const [previous] = results as (Uint8Array | undefined)[];
      if (this.#driver.connection && this.#own === key) this.#follow(previous, lapse);
      this.#answer({ type: 'Kept', place });
    };
    const calls = [
      this.#expiring('set', lifetime, LAST, key),
      this.#expiring('insert', lifetime, key, NULL),
    ];
    this.#commit([], calls).then(onJoined, lapse);
  }

  renew(place: number, lifetime: number): void {
    const key = this.#key(place);
    const exists = ['map', this.#name, 'has', key];
    const calls = [key, LAST].map((renewed) => this.#expiring('renew', lifetime, renewed));
    const onResult = (result: Value): void =>
      this.#answer({ type: Array.isArray(result) ? 'Kept' : 'Lapsed', place });
    this.#commit([exists], calls).then(onResult, nothing);
  }

  requestLock(place: number): void {
    const lock: LockRequest = { task: 0, state: 'waiting', onEnded: nothing };
    const end = (): void => {
      if (lock.state === 'waiting') this.#answer({ type: 'LockAnswered', place });
      lock.state = 'ended';
      lock.onEnded();
    };
    const progress = ([report]: Value[]): void => {
      if (report !== 'held') return;
      lock.state = 'granted';
      this.#answer({ type: 'LockAnswered', place });
    };

    const args = [this.#lockName, 1, new Uint8Array(), true, undefined];
    try {
      if (this.#driver.isClosing) return end();
      lock.task = this.#driver.begin('lock', args, { progress, done: end, failed: end });
      this.#lock = lock;
    } catch {
      end();
    }
  }

  /** It never fails, since the group removes a place that is not renewed. */
  leave(place: number): void {
    const leave = (): Promise<Value> => this.#commit([], this.#removal(place));
    const lock = this.#lock;
    this.#own = undefined;
    this.#setAhead('Unknown');
    this.#lock = undefined;
    this.left = (lock ? this.#releaseLock(lock).then(leave, leave) : leave()).catch(nothing);
  }

  /** Stops listening to the changes of the queue. */
  close(): void {
    const listeners = this.#driver.turnListeners.get(this.#name);
    if (!listeners?.delete(this.#onChange) || listeners.size > 0) return;

    this.#driver.turnListeners.delete(this.#name);
    this.#driver.command(['unwatch', this.#name]);
  }

  /** The changes of one step share a look. It comes later, since the functions of the application may then run. */
  readonly #onChange = (): void => {
    if (this.#isLookDue) return;
    this.#isLookDue = true;
    queueMicrotask(() => {
      this.#isLookDue = false;
      this.#answer({ type: 'Look' });
    });
  };

  #listen(): void {
    const listeners = this.#driver.turnListeners.get(this.#name) ?? new Set();
    if (listeners.size === 0) this.#driver.command(['watch', this.#name]);
    this.#driver.turnListeners.set(this.#name, listeners.add(this.#onChange));
  }

  #follow(key: Uint8Array | undefined, onFailed: () => void): void {
    if (!key) return this.#setAhead('Gone');

    const ahead: Ahead = { key, isFollowed: false };
    const onFollowed = (): void => {
      ahead.isFollowed = true;
      this.#onChange();
    };
    this.#setAhead(ahead);
    this.#driver.followPlace?.(this.#name, key, this, true).then(onFollowed, onFailed);
  }

  /** Ends the follow, if there is one. */
  #setAhead(ahead: Ahead | 'Unknown' | 'Gone'): void {
    const earlier = this.#ahead;
    this.#ahead = ahead;
    if (typeof earlier === 'object')
      this.#driver.followPlace?.(this.#name, earlier.key, this, false).catch(nothing);
  }

  #standingOfClient(): Standing {
    const ahead = this.#ahead;
    if (ahead === 'Unknown') return 'Unseen';
    if (ahead !== 'Gone' && (!ahead.isFollowed || this.#read('has', ahead.key))) return 'Behind';

    this.#setAhead('Gone');
    return 'First';
  }

  #read(...method: Value[]): Value {
    try {
      return this.#driver.ask('read', 'map', this.#name, ...method);
    } catch {
      // The follow has ended, or the node has closed. The calls of the line report the latter.
      return undefined;
    }
  }

  async #releaseLock(lock: LockRequest): Promise<void> {
    if (lock.state === 'granted') {
      const released = new Promise<void>((resolve) => (lock.onEnded = resolve));
      this.#driver.command(['end', lock.task]);
      await released;
    } else {
      this.#driver.cancel(lock.task, new HamokError('Cancelled', 'the turn has ended'));
    }
  }

  #removal(place: number): Value[][] {
    return [
      ['map', this.#name, 'removeIf', undefined, LAST, this.#key(place)],
      ['map', this.#name, 'delete', undefined, this.#key(place)],
      ['map', this.#name, 'dropIfEmpty', undefined],
    ];
  }

  #expiring(method: string, lifetime: number, ...args: Value[]): Value[] {
    return ['map', this.#name, method, 'after', this.#driver.ticks('a turn', lifetime), ...args];
  }

  #commit(conditions: Value[][], calls: Value[][]): Promise<Value> {
    const request = ['group', '', 'transaction', conditions, calls];
    const timeout = this.#driver.timeout(CALL_TIMEOUT);
    return run(this.#driver, timeout, () => new Call(request, same<Value>), {
      isAutomatic: true,
      isOfUpdate: true,
    });
  }

  #key(place: number): Uint8Array {
    return Uint8Array.of(
      SIXTEEN_BYTES,
      ...this.#id,
      place >>> 24,
      place >>> 16,
      place >>> 8,
      place,
    );
  }
}

/** Both are CBOR. */
const SIXTEEN_BYTES = 0x50;
const NULL = Uint8Array.of(0xf6);
/** The key whose value is the key of the latest place. */
const LAST = NULL;
/** A line has given up its place by then. */
const CALL_TIMEOUT = 5000;
