// The clock and the timer of a node.

/** If the wall clock gains more than this on the monotonic one, the machine may have slept. */
const MAX_GAIN = 250;
/**
 * A gain of up to this part of the time is not counted: that is how a wall clock is corrected. If it
 * was sleep, the node was that much too slow, and locks are safe up to 30 %.
 */
const MAX_RATE = 0.25;

export class Clock {
  readonly #onSleep: (now: number) => void;
  #last = performance.now();
  /** How far the wall clock may be ahead without any sleep. */
  #offset = Date.now() - this.#last;

  constructor(onSleep: (now: number) => void) {
    this.#onSleep = onSleep;
  }

  /** Returns the monotonic time, which stands still on some systems while the machine sleeps. */
  now(): number {
    // In this order, a delay between the two readings does not look like sleep.
    const wall = Date.now();
    const now = performance.now();
    this.#offset += (now - this.#last) * MAX_RATE;
    this.#last = now;
    const gain = wall - now - this.#offset;
    // The wall clock has whole milliseconds, so a smaller loss is none.
    if (gain < -2 || gain > MAX_GAIN) this.#offset = Date.now() - now;
    if (gain > MAX_GAIN) this.#onSleep(now);
    return now;
  }
}

/** A longer series of microtasks lets other code run. */
const MAX_BUSY = 20;
const MAX_WAIT = 60_000;
const RESOLVED = Promise.resolve();

/** Calls a function soon or at a time, but never synchronously. */
export class Scheduler {
  readonly #run: () => void;
  #isActive = false;
  #isQueued = false;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #due = Infinity;
  /** When the last run has begun. */
  #ranAt = 0;

  constructor(run: () => void) {
    this.#run = run;
  }

  get isActive(): boolean {
    return this.#isActive;
  }

  start(): void {
    this.#isActive = true;
    this.soon();
  }

  stop(): void {
    this.#isActive = false;
    this.#clearTimer();
  }

  soon(): void {
    if (this.#isQueued || !this.#isActive) return;
    this.#isQueued = true;
    // Nodes in one process could otherwise exchange messages forever, without a turn of the event loop.
    if (this.#ranAt > this.#due + MAX_BUSY) nextTurn(this.#onTurn);
    else void RESOLVED.then(this.#onMicrotask);
  }

  /** Runs when the event loop has read all sockets. */
  afterTurn(): void {
    if (this.#isQueued || !this.#isActive) return;
    this.#isQueued = true;
    nextTurn(this.#onTurn);
  }

  /** Runs at the latest after this time. */
  after(now: number, wait: number): void {
    this.#ranAt = now;
    if (!this.#isActive) return;
    if (wait === 0 && !this.#isQueued) return this.afterTurn();
    const delay = Math.min(Math.ceil(wait), MAX_WAIT);
    if (now + delay >= this.#due - 1) return;
    this.#clearTimer();
    this.#due = now + delay;
    this.#timer = setTimeout(this.#onTimer, delay);
  }

  readonly #onMicrotask = (): void => {
    this.#isQueued = false;
    if (this.#isActive) this.#run();
  };

  readonly #onTurn = (): void => {
    // Otherwise the timer remains, since to set one for each step is slow.
    if (performance.now() >= this.#due) this.#clearTimer();
    this.#onMicrotask();
  };

  readonly #onTimer = (): void => {
    this.#clearTimer();
    this.#run();
  };

  #clearTimer(): void {
    clearTimeout(this.#timer);
    this.#due = Infinity;
  }
}

/** Unlike a timer, this is not delayed in a hidden tab. */
export function nextTurn(callback: () => void): void {
  if (typeof setImmediate === 'function') return void setImmediate(callback);
  // Jest with jsdom has neither.
  if (typeof MessageChannel !== 'function') return void setTimeout(callback);
  const { port1, port2 } = new MessageChannel();
  port1.onmessage = () => {
    port1.close();
    callback();
  };
  port2.postMessage(undefined);
}
