// Passes calls to the engine in order, and in portions that do not block the thread.
//
// The engine would queue them, too. But it needs several times the memory, which it never releases.

import { ByteWriter } from '../bytes.js';
import { HamokError } from '../error.js';
import { Queue, Table } from './linked.js';
import type { Task } from './task.js';
import { nextTurn } from './time.js';
import { type Value, writeCallHead, writeValue } from './values.js';

/** What the engine gets at once. The next portion follows in a later turn of the event loop. */
const PORTION = { calls: 256, bytes: 1 << 20 };
/** What the engine has of one lane: `max_pending_requests` and `max_pending_bytes`. */
const WINDOW = { calls: 1024, bytes: 8 << 20 };
/** The most calls that fail in one turn. An error with its stack costs several times a write. */
const MAX_REJECTED = 64;
const MAX_WAITING_BYTES = 256 << 20;
/** What a waiting call counts in addition to its request. */
const OVERHEAD = 128;
/** Waiting requests share buffers of about this size. */
const CHUNK_BYTES = 1 << 16;
/** The unit of the time that calls have waited. It does not pass while the thread is blocked. */
const CHECK_INTERVAL = 100;
/** The timers of a hidden tab run once per second. */
const HIDDEN_INTERVAL = 1100;
/** After any other failure, the group has responded. */
const NO_RESPONSE = /^(TimedOut|NoLeader|NoGroup|Busy)$/;

interface Call {
  readonly id: number;
  readonly task: Task;
  readonly lane: Lane;
  /** In ticks. */
  readonly timeout: number | undefined;
  readonly since: number;
  /** While the call waits, its request is in this buffer. */
  chunk: ByteWriter | undefined;
  readonly start: number;
  readonly bytes: number;
  next: Call | undefined;
  /** Set on the first of several calls that fail for this reason. */
  error: HamokError | undefined;
}

/** The calls that wait for the same party, as in `app/src/calls/scheduler.rs`. They delay no other lane. */
class Lane {
  waiting = new Queue<Call>();
  /** Where the next waiting call stores its request. */
  chunk = new ByteWriter();
  /** The number and the size of the calls that the engine has. */
  calls = 0;
  bytes = 0;
  /** When the last response has arrived. The timeout of a waiting call begins again then. */
  progress = 0;
  /** No waiting call times out before this time. */
  nextLate = Infinity;
}

export class Backlog {
  readonly #commands: ByteWriter;
  readonly #tickInMs: number;
  readonly #onCommand: () => void;
  readonly #lanes = [new Lane(), new Lane(), new Lane()] as const;
  readonly #sent = new Table<Call>();
  /** The outcome of each `after` so far. */
  readonly #gates = new WeakMap<Promise<void>, HamokError | boolean>();
  /** Calls whose promises are rejected in the next turns. */
  readonly #failing = new Queue<Call>();
  readonly #portion = { calls: 0, bytes: 0 };
  #waitingBytes = 0;
  #isRunning = false;
  #isHeld = false;
  #hasTurn = false;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #now = 0;
  /** At most the shortest timeout of a waiting call, in ticks. */
  #shortest = Infinity;
  #finishing: { last: number; patience: number; progress: number; end(): void } | undefined;
  readonly #onRejected: (() => void)[] = [];
  /** The actions that follow the calls up to an id, in order. */
  readonly #following: { last: number; action: () => void }[] = [];
  #armedAt = 0;

  constructor(commands: ByteWriter, tickInMs: number, onCommand: () => void) {
    this.#commands = commands;
    this.#tickInMs = tickInMs;
    this.#onCommand = onCommand;
  }

  add(id: number, timeout: number | undefined, request: Value[], task: Task): void {
    const lane = this.#lanes[laneOf(request)];
    const waits = lane.waiting.first || task.after || !this.#hasPortion() || !this.#hasRoom(lane);
    if (waits && lane.chunk.length > CHUNK_BYTES) lane.chunk = new ByteWriter();
    const to = waits ? lane.chunk : this.#commands;
    const start = to.length;
    try {
      if (!waits) writeCallHead(to, id, timeout);
      writeValue(to, request);
      if (waits && this.#waitingBytes + to.length - start > MAX_WAITING_BYTES) throw busy();
    } catch (error) {
      to.length = start;
      throw error;
    }
    const chunk = waits ? to : undefined;
    const bytes = to.length - start;
    const since = this.#now;
    const call: Call = {
      id,
      task,
      lane,
      timeout,
      since,
      chunk,
      start,
      bytes,
      next: undefined,
      error: undefined,
    };
    if (waits) this.#wait(call);
    else this.#count(call);
  }

  /** Returns the task of a call that the engine has ended. */
  end(id: number, error?: HamokError): Task | undefined {
    const call = this.#sent.take(id);
    if (!call) return undefined;
    const { lane } = call;
    lane.calls--;
    lane.bytes -= call.bytes;
    if (!error || !NO_RESPONSE.test(error.code)) {
      lane.progress = this.#now;
      if (this.#finishing && isUpTo(this.#finishing.last, call))
        this.#finishing.progress = this.#now;
    }
    if (lane.waiting.first || this.#finishing) this.#requestTurn();
    return call.task;
  }

  /** Runs an action once no call on the group up to `last` waits. So the action overtakes none of them. */
  afterWaiting(last: number, action: () => void): void {
    this.#following.push({ last, action });
    // Within one step of the engine, a release or the end of a job overtakes calls.
    if (this.#portion.calls === 0) this.#follow();
    else this.#requestTurn();
  }

  #follow(): void {
    const following = this.#following;
    while (following[0] && following[0].last < (this.#lanes[0].waiting.first?.id ?? Infinity)) {
      following.shift()!.action();
    }
  }

  /** The engine has taken its commands. */
  onRun(): void {
    this.#portion.calls = this.#portion.bytes = 0;
  }

  start(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    for (const lane of this.#lanes) lane.progress = this.#now;
    this.#refill();
  }

  /** While calls are held, they wait, and their timeouts do not begin. */
  hold(isHeld: boolean): void {
    if (isHeld === this.#isHeld) return;
    this.#isHeld = isHeld;
    for (const lane of this.#lanes) lane.progress = this.#now;
    this.#refill();
  }

  /** Ends all calls. Returns the ids of those that the engine has. */
  stop(error: HamokError): number[] {
    this.#isRunning = false;
    const [sent, calls] = [this.#sent.ids(), new Queue<Call>()];
    for (const id of sent) calls.push(this.#sent.take(id)!);
    this.#fail(calls, error);
    for (const lane of this.#lanes) {
      this.#fail(lane.waiting, new HamokError(error.code, error.message));
      lane.calls = lane.bytes = 0;
    }
    this.#release(this.#waitingBytes);
    this.#follow();
    this.#finishing?.end();
    this.#reject();
    return sent;
  }

  /** Resolves once the promises of all calls that {@link stop} has ended are rejected. */
  async rejected(): Promise<void> {
    if (this.#failing.first) await new Promise<void>((it) => this.#onRejected.push(it));
  }

  /** Waits until the calls up to `last` have ended, or none of them has got a response for a while. */
  async finish(last: number, patience: number): Promise<void> {
    if (!this.#isRunning || !this.#hasCallUpTo(last)) return;
    await new Promise<void>((resolve) => {
      const earlier = this.#finishing;
      const end = () => {
        earlier?.end();
        this.#finishing = undefined;
        this.#updateTimer();
        resolve();
      };
      this.#finishing = { last, patience, progress: this.#now, end };
      this.#updateTimer();
    });
  }

  #hasCallUpTo(last: number): boolean {
    const matches = (call: Call) => isUpTo(last, call);
    return this.#sent.some(matches) || this.#lanes.some((lane) => lane.waiting.some(matches));
  }

  #hasPortion(): boolean {
    return this.#portion.calls < PORTION.calls && this.#portion.bytes < PORTION.bytes;
  }

  #hasRoom(lane: Lane): boolean {
    // The engine has separate room for the events of each subscriber. Here, those for a slow one would delay all others.
    const isOfEvents = lane === this.#lanes[2];
    const fits = isOfEvents || (lane.calls < WINDOW.calls && lane.bytes < WINDOW.bytes);
    return this.#isRunning && !this.#isHeld && fits;
  }

  #count(call: Call): void {
    this.#sent.add(call);
    call.lane.calls++;
    call.lane.bytes += call.bytes;
    this.#portion.calls++;
    this.#portion.bytes += call.bytes;
    this.#onCommand();
  }

  #wait(call: Call): void {
    call.lane.waiting.push(call);
    this.#waitingBytes += call.bytes + OVERHEAD;
    this.#shortest = Math.min(this.#shortest, call.timeout ?? Infinity);
    this.#expect(call);
    this.#updateTimer();
    this.#requestTurn();
    const { after } = call.task;
    if (!after || this.#gates.has(after)) return;
    const settle = (outcome: HamokError | true) => {
      this.#gates.set(after, outcome);
      this.#refill();
    };
    this.#gates.set(after, false);
    after.then(() => settle(true), settle);
  }

  /** Lets the lane of a waiting call be checked when that call may time out. */
  #expect({ lane, since, timeout = Infinity }: Call): void {
    const end = Math.max(since, lane.progress) + timeout * this.#tickInMs;
    lane.nextLate = Math.min(lane.nextLate, end);
  }

  /** Passes the first call of a lane to the engine if that is possible. */
  #admit(lane: Lane): boolean {
    const call = lane.waiting.first;
    const gate = call?.task.after ? this.#gates.get(call.task.after) : true;
    if (!call || !gate || (gate === true && !this.#hasRoom(lane))) return false;
    lane.waiting.shift();
    if (gate === true) {
      const left = call.timeout && Math.max(1, call.timeout - this.#waited(call));
      writeCallHead(this.#commands, call.id, left);
      this.#commands.append(call.chunk!.bytes.subarray(call.start, call.start + call.bytes));
      call.chunk = undefined;
      this.#count(call);
    } else {
      const failed = new Queue<Call>();
      failed.push(call);
      this.#fail(failed, gate);
      this.#portion.calls++;
    }
    this.#release(call.bytes + OVERHEAD);
    if (this.#following.length > 0) this.#requestTurn();
    return true;
  }

  #release(bytes: number): void {
    this.#waitingBytes -= bytes;
    if (this.#waitingBytes > 0) return;
    this.#shortest = Infinity;
    for (const lane of this.#lanes) lane.chunk.clear();
    this.#updateTimer();
  }

  /** Returns the ticks that count towards the timeout of a waiting call. */
  #waited({ since, lane }: Call): number {
    // The first interval may have begun before the call.
    const time = this.#now - Math.max(since, lane.progress) - CHECK_INTERVAL;
    return Math.max(0, Math.floor(time / this.#tickInMs));
  }

  #refill(): void {
    for (let goesOn = true; goesOn;) {
      if (!this.#hasPortion()) return this.#requestTurn();
      goesOn = false;
      for (const lane of this.#lanes) goesOn = this.#admit(lane) || goesOn;
    }
  }

  #requestTurn(): void {
    if (this.#hasTurn) return;
    this.#hasTurn = true;
    nextTurn(this.#onTurn);
  }

  readonly #onTurn = (): void => {
    this.#hasTurn = false;
    this.onRun();
    this.#follow();
    this.#reject();
    this.#refill();
    // By now, a method with several calls has made its next one.
    if (this.#finishing && !this.#hasCallUpTo(this.#finishing.last)) this.#finishing.end();
  };

  #updateTimer(): void {
    if (this.#shortest < Infinity || this.#finishing) {
      if (this.#timer !== undefined) return;
      this.#timer = setTimeout(this.#onTimer, CHECK_INTERVAL);
      this.#armedAt = performance.now();
    } else if (this.#timer !== undefined) {
      clearTimeout(this.#timer);
      this.#timer = undefined;
    }
  }

  readonly #onTimer = (): void => {
    this.#timer = undefined;
    const isHidden = (globalThis as { document?: { hidden?: boolean } }).document?.hidden;
    const passed = Math.min(performance.now() - this.#armedAt, HIDDEN_INTERVAL);
    this.#now += isHidden ? passed : CHECK_INTERVAL;
    for (const lane of this.#lanes) {
      const isStalled = this.#now - lane.progress > this.#shortest * this.#tickInMs;
      if (isStalled && this.#now > lane.nextLate) this.#endLate(lane);
    }
    const finishing = this.#finishing;
    if (finishing && this.#now - finishing.progress >= finishing.patience) finishing.end();
    this.#updateTimer();
  };

  #endLate(lane: Lane): void {
    if (this.#isHeld) return;
    const [all, late] = [lane.waiting, new Queue<Call>()];
    lane.waiting = new Queue<Call>();
    lane.nextLate = Infinity;
    for (let call; (call = all.shift());) {
      // The call that opens a gate has its own timeout, and a more exact reason.
      const isGated = call.task.after && this.#gates.get(call.task.after) !== true;
      if (isGated || this.#waited(call) < (call.timeout ?? Infinity)) {
        lane.waiting.push(call);
        this.#expect(call);
      } else {
        late.push(call);
        this.#release(call.bytes + OVERHEAD);
      }
    }
    this.#follow();
    const reason = this.#isRunning ? 'behind earlier calls' : 'before start() was called';
    if (late.first)
      this.#fail(late, new HamokError('TimedOut', `not executed: timed out ${reason}`));
  }

  #fail(calls: Queue<Call>, error: HamokError): void {
    if (!calls.first) return;
    calls.first.error = error;
    this.#failing.append(calls);
    this.#requestTurn();
  }

  #reject(): void {
    for (let count = 0; this.#failing.first; count++) {
      if (count === MAX_REJECTED) return this.#requestTurn();
      const { task, error } = this.#failing.shift()!;
      if (this.#failing.first) this.#failing.first.error ??= error;
      task.failed(error!);
    }
    for (const resolve of this.#onRejected.splice(0)) resolve();
  }
}

const isUpTo = (last: number, { id, task }: Call): boolean => (task.origin ?? id) <= last;

/** A request begins with the kind of a collection, its name and a method. */
function laneOf(request: Value[]): 0 | 1 | 2 {
  // The calls that end a wait for a store must not wait behind it.
  if (request[0] === 'remoteMap') return request[2] === 'adopt' || request[2] === 'giveUp' ? 0 : 1;
  return request[0] === 'emitter' && (request[2] === 'publish' || request[2] === 'notify') ? 2 : 0;
}

function busy(): HamokError {
  const limit = `calls of ${MAX_WAITING_BYTES >> 20} MiB already wait for their turn`;
  return new HamokError('Busy', `not executed: ${limit}; await some before you make more`);
}
