// Keeps calls behind the earlier updates of their keys. `app/src/calls/order.rs` is its twin, and explains the rules.
//
// Here, an update behind a held command is held, too. So all updates in the lines precede the first held call.

import { HamokError } from '../error.js';
import { type Footprint, type Keys, contain } from './overlap.js';

/** A call, an update or another action that may have to wait. */
export interface Held {
  readonly footprint: Footprint;
  /** Whether later ones wait behind it. */
  readonly isCommand: boolean;
  readonly timeoutInMs: number;
  /** Gets the time that has counted towards its timeout. It does not throw. */
  start(waitedInMs: number): void;
  fail(error: HamokError): void;
}

/** The updates of one key. */
export interface OrderedLine {
  /** The key of the map, or the fields of the record that they have used. */
  readonly keys: Iterable<Uint8Array>;
  /** Calls `onEnded` once the updates that wait now have ended. Returns a function that withdraws this, unless none waits. */
  awaitUpdates(onEnded: () => void): (() => void) | undefined;
  /** Resolves once its updates have ended. */
  finish(): Promise<void>;
}

interface Wait {
  readonly since: number;
  /** Is set once all earlier commands have gone. */
  obstacles?: Set<() => void>;
}

export class Order {
  /** By collection, and then by {@link nameOfKey}. A line is listed until it is idle. */
  readonly lines = new Map<string, Map<string, OrderedLine>>();
  /** The updates that are held, or wait in a line. */
  updates = 0;
  /** Counts the commands of the application that have gone to the driver while a line existed. */
  commands = 0;
  /** The first one is a command. */
  readonly #behindCommands = new Map<Held, Wait>();
  readonly #behindUpdates = new Map<Held, Wait>();
  /** The results of what was held, until they settle. */
  readonly #unfinished = new Set<Promise<unknown>>();
  readonly #isConnected: () => boolean;
  #isAdvancing = false;
  /** It only passes while something is held, and not while the thread is blocked. */
  #now = 0;
  /** When the group has last answered a call of an update. */
  #progress = 0;
  #hasTimer = false;

  constructor(isConnected: () => boolean) {
    this.#isConnected = isConnected;
  }

  /** Whether any call may start at once. */
  get isIdle(): boolean {
    return this.lines.size === 0 && !this.holdsCommands;
  }

  get holdsCommands(): boolean {
    return this.#behindCommands.size > 0;
  }

  /** Starts it as soon as the order permits. Returns whether it has to wait. */
  add(held: Held): boolean {
    if (this.#behindCommands.size + this.#behindUpdates.size >= MAX_HELD) {
      held.fail(new HamokError('Busy', 'too many calls wait for an earlier update'));
      return false;
    }

    this.#behindCommands.set(held, { since: this.#now });
    this.#advance();
    const waits = this.#behindCommands.has(held) || this.#behindUpdates.has(held);
    if (waits) this.#setTimer();
    return waits;
  }

  /** Runs an action behind the held commands. */
  afterHeld(action: () => void): void {
    if (!this.holdsCommands) return action();
    this.add({
      footprint: [],
      isCommand: false,
      timeoutInMs: Infinity,
      start: action,
      fail: action,
    });
  }

  /** Ends it with an error, unless it has started. */
  withdraw(held: Held, error: HamokError): void {
    if (!this.#remove(held)) return;
    held.fail(error);
    this.#advance();
  }

  /** Lets `close` wait for the result of something that is held. */
  track(result: Promise<unknown>): void {
    const forget = (): void => void this.#unfinished.delete(result);
    this.#unfinished.add(result);
    result.then(forget, forget);
  }

  /** Returns the results of everything that is or was held, and has not ended. */
  get unfinished(): Promise<unknown>[] {
    return [...this.#unfinished];
  }

  onResponse(): void {
    this.#progress = this.#now;
  }

  #advance(): void {
    // What starts here may run code of the application.
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    for (const [held, wait] of this.#behindCommands) {
      wait.obstacles ??= this.#findObstacles(held, wait);
      if (wait.obstacles.size > 0 && held.isCommand) break;

      this.#behindCommands.delete(held);
      if (wait.obstacles.size > 0) this.#behindUpdates.set(held, wait);
      else held.start(this.#waited(wait));
    }
    this.#isAdvancing = false;
  }

  #findObstacles(held: Held, wait: Wait): Set<() => void> {
    const { footprint } = held;
    const all = (): OrderedLine[] =>
      [...this.lines.values()].flatMap((lines) => [...lines.values()]);
    const lines =
      footprint === 'Everything' ? all() : footprint.flatMap((it) => this.#linesWith(it));

    const obstacles = new Set<() => void>();
    for (const line of new Set(lines)) {
      const withdraw = line.awaitUpdates(() => {
        obstacles.delete(withdraw!);
        if (obstacles.size > 0) return;
        if (this.#behindUpdates.delete(held)) held.start(this.#waited(wait));
        else this.#advance();
      });
      if (withdraw) obstacles.add(withdraw);
    }
    return obstacles;
  }

  #linesWith(keys: Keys): OrderedLine[] {
    const lines = this.lines.get(keys.id);
    if (!lines) return [];

    // All fields of a record share one line, whose key is empty.
    const candidates = keys.isPrefix
      ? [...lines.values()]
      : [lines.get(nameOfKey(keys.bytes)), lines.get('')];
    const isUsed = (line: OrderedLine): boolean => [...line.keys].some((key) => contain(keys, key));
    return candidates.filter((line) => line !== undefined).filter(isUsed);
  }

  #remove(held: Held): boolean {
    const wait = this.#behindCommands.get(held) ?? this.#behindUpdates.get(held);
    this.#behindCommands.delete(held);
    this.#behindUpdates.delete(held);
    wait?.obstacles?.forEach((withdraw) => withdraw());
    return wait !== undefined;
  }

  /** The timeout of a held call only passes while the group does not respond. */
  #waited({ since }: Wait): number {
    return this.#now - Math.max(since, this.#progress);
  }

  #setTimer(): void {
    if (!this.#hasTimer) setTimeout(this.#onTimer, CHECK_INTERVAL);
    this.#hasTimer = true;
  }

  readonly #onTimer = (): void => {
    this.#now += CHECK_INTERVAL;
    if (this.#isConnected()) this.onResponse();

    if (this.#now > this.#progress) {
      for (const [held, wait] of [...this.#behindCommands, ...this.#behindUpdates]) {
        if (this.#waited(wait) <= held.timeoutInMs || !this.#remove(held)) continue;
        held.fail(new HamokError('TimedOut', 'not executed: timed out behind an earlier update'));
      }
      this.#advance();
    }

    this.#hasTimer = false;
    if (this.holdsCommands || this.#behindUpdates.size > 0) this.#setTimer();
  };
}

export function nameOfKey(key: Uint8Array): string {
  return key.join();
}

const CHECK_INTERVAL = 100;
const MAX_HELD = 1 << 20;
