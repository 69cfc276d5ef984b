// Waits for the next value of a queue. `app/src/queues/consumers.rs` has the same rules, and explains them.

import type { Value } from '../engine/values.js';
import type { HamokError } from '../error.js';
import { log } from '../logging.js';
import { runWork } from '../work.js';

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

  readonly workers = new Set<{ stop(): void }>();
  /** The jobs whose functions run. */
  jobs = 0;
  /** While the node drains, it waits for its jobs and handlers, and gives those no further value. */
  state: 'open' | 'draining' | 'drained' = 'open';

  /** The popped values that handlers have not finished. */
  #handlings = 0;
  #onHandled: (() => void) | undefined;

  /** Gives the handlers no further value, and the workers no further job. */
  beginDraining(): void {
    this.state = 'draining';
    for (const worker of this.workers) worker.stop();
  }

  /** Whether a pop may begin. What `close` waits for may need one. */
  get admitsPops(): boolean {
    return this.state === 'open' || (this.state === 'draining' && this.#handlings + this.jobs > 0);
  }

  /** Whether a handler has a value, or may get one from a pop that is under way. */
  get hasWork(): boolean {
    return this.#handlings > 0 || [...this.lines.values()].some((line) => line.popsForHandlers);
  }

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
      let isCounted = true;
      const excuse = (): void => {
        if (isCounted) this.#handlings -= 1;
        isCounted = false;
        if (this.#handlings === 0) this.#onHandled?.();
      };
      try {
        await runWork({ owner: this, excuse }, () => handle(value));
        // A spare value is counted first, so that `close` sees no moment without one.
        next = this.#lineOf(name, source).next(source, signal, true);
      } finally {
        excuse();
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
    const line =
      this.lines.get(name) ??
      new Line(source, {
        servesHandlers: () => this.state === 'open',
        onHandling: () => void (this.#handlings += 1),
        onUnused: () => void this.lines.delete(name),
      });
    this.lines.set(name, line);
    return line;
  }
}

interface LineOwner {
  servesHandlers(): boolean;
  onHandling(): void;
  onUnused(): void;
}

/** The waits for one queue. One loop pops for all of them, so an aborted wait aborts no pop. */
class Line {
  readonly #waits = new Set<Wait>();
  /** The values whose waits were aborted, in the order of their pops. */
  readonly spare: Value[] = [];
  readonly #owner: LineOwner;
  #source: ValueSource;
  #popsUnderWay = 0;
  #isRunning = false;
  #onWoken: (() => void) | undefined;

  constructor(source: ValueSource, owner: LineOwner) {
    this.#source = source;
    this.#owner = owner;
  }

  get popsForHandlers(): boolean {
    return this.#popsUnderWay > 0 && [...this.#waits].some((wait) => wait.isHandler);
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

    if (this.spare.length > 0) this.#deliver(this.spare.shift(), true);
    if (signal?.aborted) this.#dismissEndingWaits();
    if (!isHandler && !this.#owner.servesHandlers()) this.wake();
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
    if (this.spare.length === 0) this.#owner.onUnused();
  }

  async #round(): Promise<void> {
    const woken = new Promise<void>((resolve) => (this.#onWoken = resolve));
    const available = await this.#source.available();
    const servesHandlers = this.#owner.servesHandlers();
    const wanted = servesHandlers ? this.#waits.size : this.#plainWaits().length;
    if (available === 0 || (wanted === 0 && this.#waits.size > 0)) return woken;

    const most = this.#source.mayBeLimited() ? 1 : MAX_POPS;
    const length = Math.min(wanted, available, most);
    const pops = Array.from({ length }, () => this.#pop(servesHandlers));
    const results = await Promise.allSettled(pops);
    this.#dismissEndingWaits();
    for (const result of results) {
      if (result.status === 'rejected') throw result.reason;
    }
  }

  #plainWaits(): Wait[] {
    return [...this.#waits].filter((wait) => !wait.isHandler);
  }

  async #pop(servesHandlers: boolean): Promise<void> {
    this.#popsUnderWay += 1;
    try {
      const value = await this.#source.pop();
      // Otherwise another process was faster.
      if (value !== undefined) this.#deliver(value, servesHandlers);
    } catch (thrown) {
      const error = thrown as HamokError;
      if (error.outcome === 'not-executed') throw error;

      const [first] = this.#waits;
      if (first) this.#fail([first], error);
    } finally {
      this.#popsUnderWay -= 1;
    }
  }

  /** Gives a value to the first wait, or keeps it for the next one. Without `servesHandlers`, those come last. */
  #deliver(value: Value, servesHandlers: boolean): void {
    const [wait] = servesHandlers ? this.#waits : [...this.#plainWaits(), ...this.#waits];
    if (!wait) {
      this.spare.push(value);
      return;
    }

    this.#waits.delete(wait);
    if (wait.isHandler) this.#owner.onHandling();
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
