// Waits for the next value of a queue. `app/src/queues/consumers.rs` has the same rules, and explains them.

import type { Value } from '../engine/values.js';
import type { HamokError } from '../error.js';
import { log } from '../logging.js';

/** What a line needs of its queue. Its calls have no timeout. */
export interface ValueSource {
  /** Returns how many pops may begin, or 0 until the line is woken. */
  available(): Promise<number>;
  /** The group keeps few results for a limited client. With several pops, a lost connection would lose values. */
  mayBeLimited(): boolean;
  /** Returns the encoded value. */
  pop(): Promise<Value>;
  /** Returns the error of an aborted wait. */
  aborted(signal: AbortSignal | undefined, outcome: 'unknown' | 'not-executed'): HamokError;
}

interface Wait {
  readonly resolve: (value: Value) => void;
  readonly reject: (error: HamokError) => void;
  /** Whether `close` waits until its value is handled. */
  readonly isHandler: boolean;
  /** Whether it only waits for the pops that are under way. */
  isEnding: boolean;
}

/** The lines of a node or a client. They outlast the objects of their queues. */
export class Consumers {
  /** By the names of their queues. A line is listed while it has a wait, a pop or a value. */
  readonly lines = new Map<string, Line>();

  /** The popped values that handlers have not finished. */
  #handlings = 0;
  #onHandled: (() => void) | undefined;

  next(name: string, source: ValueSource, signal: AbortSignal | undefined): Promise<Value> {
    if (signal?.aborted) throw source.aborted(signal, 'not-executed');
    return this.#lineOf(name, source).next(source, signal, false);
  }

  /** Handles values until the signal is aborted, and no popped value is left. */
  async consume(
    name: string,
    source: ValueSource,
    signal: AbortSignal | undefined,
    handle: (value: Value) => unknown,
  ): Promise<void> {
    let next = this.#lineOf(name, source).next(source, signal, true);
    for (let value = await next; value !== undefined; value = await next) {
      try {
        await handle(value);
        // A spare value is counted first, so that `close` sees no moment without one.
        next = this.#lineOf(name, source).next(source, signal, true);
      } finally {
        this.#handlings -= 1;
        if (this.#handlings === 0) this.#onHandled?.();
      }
    }
  }

  /** Waits until the handlers have finished their values, or this time has passed. */
  async finish(patienceInMs: number): Promise<void> {
    if (this.#handlings === 0) return;

    let timer: ReturnType<typeof setTimeout> | undefined;
    await new Promise<void>((resolve) => {
      this.#onHandled = resolve;
      timer = setTimeout(resolve, patienceInMs);
    });
    clearTimeout(timer);
    if (this.#handlings > 0) {
      log('warn', 'hamok: a popped value is still being handled at close(), so it may be lost');
    }
  }

  /** Logs the popped values that no wait has taken. */
  reportUntaken(): void {
    for (const [name, { spare }] of this.lines) {
      if (spare.length === 0) continue;
      const text = `no wait has taken ${spare.length} popped values of "${name}", so they may be lost`;
      log('warn', `hamok: ${text}; take values with consume()`);
    }
  }

  wakeAll(): void {
    for (const line of this.lines.values()) line.wake();
  }

  /** Fails all waits. For each pop that is under way, one of them gets `unknown`. */
  endWaits(notExecuted: HamokError, unknown: HamokError): void {
    if (unknown.code === 'UserChanged') this.reportUntaken();
    for (const line of this.lines.values()) line.endWaits(notExecuted, unknown);
  }

  #lineOf(name: string, source: ValueSource): Line {
    const onHandling = (): void => void (this.#handlings += 1);
    const line =
      this.lines.get(name) ?? new Line(source, onHandling, () => this.lines.delete(name));
    this.lines.set(name, line);
    return line;
  }
}

/** The waits for one queue. One loop pops for all of them, so an aborted wait aborts no pop. */
class Line {
  readonly #waits = new Set<Wait>();
  /** The values whose waits were aborted, in the order of their pops. */
  readonly spare: Value[] = [];
  readonly #onHandling: () => void;
  readonly #onUnused: () => void;
  #source: ValueSource;
  #popsUnderWay = 0;
  #isRunning = false;
  #onWoken: (() => void) | undefined;

  constructor(source: ValueSource, onHandling: () => void, onUnused: () => void) {
    this.#source = source;
    this.#onHandling = onHandling;
    this.#onUnused = onUnused;
  }

  /** After an abort, a handler gets the value of a pop that is under way, or else `undefined`. */
  next(source: ValueSource, signal: AbortSignal | undefined, isHandler: boolean): Promise<Value> {
    this.#source = source;

    let wait: Wait;
    const result = new Promise<Value>((resolve, reject) => {
      wait = { resolve, reject, isHandler, isEnding: signal?.aborted ?? false };
      this.#waits.add(wait);
    });
    const onAbort = (): void => {
      if (isHandler) {
        wait.isEnding = true;
        this.#dismissEndingWaits();
        return;
      }
      // Otherwise each pop has another wait for its value.
      const leavesPop = this.#waits.size <= this.#popsUnderWay;
      this.#reject(wait, source.aborted(signal, leavesPop ? 'unknown' : 'not-executed'));
    };
    signal?.addEventListener('abort', onAbort);

    if (this.spare.length > 0) this.#deliver(this.spare.shift());
    if (signal?.aborted) this.#dismissEndingWaits();
    if (!this.#isRunning) void this.#run();
    return result.finally(() => signal?.removeEventListener('abort', onAbort));
  }

  /** Call it when the queue may have a value, or its source may fail. */
  wake(): void {
    this.#onWoken?.();
  }

  /** Fails the waits for which no pop is under way. */
  endIdleWaits(error: HamokError): void {
    for (const wait of [...this.#waits].slice(this.#popsUnderWay)) this.#reject(wait, error);
  }

  endWaits(notExecuted: HamokError, unknown: HamokError): void {
    this.endIdleWaits(notExecuted);
    for (const wait of this.#waits) this.#reject(wait, unknown);

    // The new user may have no right to these values.
    if (unknown.code === 'UserChanged') this.spare.length = 0;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#waits.size > 0) {
      const source = this.#source;
      try {
        await this.#round();
      } catch (error) {
        // Otherwise its object was closed, and the waits belong to a new one.
        if (source === this.#source) this.#fail([...this.#waits], error as HamokError);
      }
    }

    this.#isRunning = false;
    if (this.spare.length === 0) this.#onUnused();
  }

  async #round(): Promise<void> {
    const woken = new Promise<void>((resolve) => (this.#onWoken = resolve));
    const available = await this.#source.available();
    if (available === 0) return woken;

    const most = this.#source.mayBeLimited() ? 1 : MAX_POPS;
    const length = Math.min(this.#waits.size, available, most);
    const results = await Promise.allSettled(Array.from({ length }, () => this.#pop()));
    this.#dismissEndingWaits();
    for (const result of results) {
      if (result.status === 'rejected') throw result.reason;
    }
  }

  async #pop(): Promise<void> {
    this.#popsUnderWay += 1;
    try {
      const value = await this.#source.pop();
      // Otherwise another process was faster.
      if (value !== undefined) this.#deliver(value);
    } catch (thrown) {
      const error = thrown as HamokError;
      if (error.outcome === 'not-executed') throw error;

      const [first] = this.#waits;
      if (first) this.#fail([first], error);
    } finally {
      this.#popsUnderWay -= 1;
    }
  }

  /** Gives a value to the first wait, or keeps it for the next one. */
  #deliver(value: Value): void {
    const [wait] = this.#waits;
    if (!wait) {
      this.spare.push(value);
      return;
    }

    this.#waits.delete(wait);
    if (wait.isHandler) this.#onHandling();
    wait.resolve(value);
  }

  /** Ends the waits that are ending, except for those that get the pops under way. */
  #dismissEndingWaits(): void {
    let position = 0;
    for (const wait of this.#waits) {
      position += 1;
      if (position <= this.#popsUnderWay || !wait.isEnding) continue;

      this.#waits.delete(wait);
      wait.resolve(undefined);
    }
    if (this.#waits.size === 0) this.wake();
  }

  #fail(waits: Wait[], error: HamokError): void {
    // `endWaits` has ended those of the former user.
    if (error.code === 'UserChanged') return;
    for (const wait of waits) this.#reject(wait, error);
  }

  #reject(wait: Wait, error: HamokError): void {
    this.#waits.delete(wait);
    wait.reject(error);
    if (this.#waits.size === 0) this.wake();
  }
}

/** The most pops of a round. More would delay the other calls of the process. */
const MAX_POPS = 32;
