// Runs the state machine of a client with a transport and a clock.
//
// Browsers delay the timers of a hidden tab, but not its messages. The gateway sends updates regularly, and each
// one causes a step. So pings, and everything else that is due, do not depend on the timer.

import { aborted } from '../collections/waiting.js';
import { Clock } from '../engine/time.js';
import type { Value } from '../engine/values.js';
import type { HamokError } from '../error.js';
import { closed, disconnection, errorOf } from './errors.js';
import type { ClientEvent, ClientInput, ClientOutput } from './machine/io.js';
import { Machine } from './machine/machine.js';
import type { Timeout } from './machine/request.js';
import { SpanIndex } from './machine/span-index.js';
import { type Follow, keysOf } from './protocol/follow.js';
import type { Goodbye } from './protocol/messages.js';
import {
  type Outcome,
  done,
  isTemporary,
  isTooFast,
  notExecuted,
  unknown,
} from './protocol/outcome.js';
import { type Span, WHOLE } from './protocol/spans.js';
import { type Index, deferred } from './protocol/wire.js';
import { type ToTicks, type TypedRequest, decodeAnswer } from './calls/typed.js';
import { type Endpoints, Transport } from './transport.js';
import { type Trigger, type Watcher, Watchers } from './watchers.js';

/** What the application learns of a connection, apart from replies. */
export type Report =
  { type: 'Connected' } | { type: 'Disconnected'; reason: Goodbye } | ClientEvent;

export type { Watcher };

export class Connection {
  readonly machine: Machine;
  /** How often the client has become ready. */
  admissions = 0;
  /** Is set from the report `Refused` until the client is ready. */
  refusal: HamokError | undefined;
  readonly #transport: Transport;
  readonly #onReport: (report: Report) => void;
  readonly #watchers: Watchers;
  /** Those that only run after a change of their keys, or of the admission of the client. */
  readonly #keyWatchers = new SpanIndex<Watcher>();
  /** Those of them that run after the next step. */
  readonly #woken = new Set<Watcher>();
  /** Exists from the start on. It reads the date, which Next.js can forbid while a server renders a page. */
  #clock: Clock | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** Since when the client is not ready, and why its last attempt has failed. */
  #outage: { since: number; reason: Goodbye } | undefined;
  #isStepQueued = false;
  #isClosed = false;

  constructor(endpoints: Endpoints, onReport: (report: Report) => void) {
    this.machine = new Machine(endpoints, DEFAULT_TIMEOUT_IN_MS, drawBelow);
    this.#transport = new Transport(endpoints, (input) => this.#accept(input));
    this.#watchers = new Watchers(this.machine);
    this.#onReport = onReport;
    this.machine.mirror.onChanged = (name, keys) => this.#wake(within(name, keys));
  }

  /** Until this call, the connection has no socket and no timer. */
  start(): void {
    this.#clock ??= new Clock((now) => this.#accept({ type: 'Resumed' }, now));
    this.stepSoon();
  }

  get isStarted(): boolean {
    return this.#clock !== undefined;
  }

  /** Whether the client is connected, and has caught up. */
  get isReady(): boolean {
    return !this.#isClosed && this.machine.isReady;
  }

  /** It is true until the client has connected. */
  get mayBeLimited(): boolean {
    return !this.machine.hasTerms || this.machine.terms.window <= LIMITED_WINDOW;
  }

  /** The size of the largest command. Only known once the client has connected. */
  get maxEntryBytes(): number {
    return this.machine.terms.maxEntryBytes;
  }

  /** Why the last attempt has failed, if the outage is longer than a change to another server. */
  get lastingFailure(): HamokError | undefined {
    const outage = this.#outage;
    return outage && outage.since + LASTING_OUTAGE <= this.now()
      ? disconnection(outage.reason)
      : undefined;
  }

  /** The length of a tick is only known once the client is connected. */
  readonly toTicks: ToTicks = (milliseconds) =>
    deferred(() => {
      const ticks = Math.ceil(milliseconds / this.machine.terms.tickInMs);
      return Math.min(ticks, Number.MAX_SAFE_INTEGER);
    });

  /** Returns the monotonic time. If it detects that the machine has slept, it ends the certainty. */
  now(): number {
    return this.#clock?.now() ?? performance.now();
  }

  requireOpen(): void {
    if (this.#isClosed) throw closed();
  }

  /** Returns a function that throws if the user has changed since this call. */
  bindToUser(): () => void {
    const { userChanges } = this.machine;
    return () => {
      if (this.machine.userChanges !== userChanges) throw errorOf(notExecuted('UserChanged'));
    };
  }

  /** Without a timeout, it repeats the call until its outcome is known. */
  async call(request: TypedRequest, timeout: Timeout = Infinity): Promise<Value> {
    this.requireOpen();
    if (request.isEmpty) return resultOf(request, done('Values', []));

    const requireSameUser = this.bindToUser();
    let outcome = await this.#attempt(request, timeout);
    let pause = FIRST_PAUSE;
    while (timeout === Infinity && mayRepeat(request, outcome)) {
      await this.sleep(pause);
      requireSameUser();
      pause = Math.min(2 * pause, LONGEST_PAUSE);
      outcome = await this.#attempt(request, timeout);
    }
    return resultOf(request, outcome);
  }

  /**
   * Waits for a step after which the condition holds, or for the time. It fails once the client is closed.
   *
   * With a request as its trigger, the condition is only checked after a change of that request or of the certainty, or after `wakeRequest`.
   */
  until(holds: () => boolean, milliseconds = Infinity, trigger: Trigger = 'Step'): Promise<void> {
    if (this.#isClosed) return Promise.reject(closed());

    const deadline = this.now() + milliseconds;
    return new Promise((resolve, reject) => {
      const watcher: Watcher = () => {
        if (this.#isClosed) {
          remove();
          reject(closed());
        } else if (holds() || this.now() >= deadline) {
          remove();
          resolve();
        }
      };

      const remove = this.#watchers.add(watcher, trigger, deadline);
      this.stepSoon();
    });
  }

  /** Waits for the first step after this time. It fails once the client is closed. */
  sleep(milliseconds: number): Promise<void> {
    return this.until(() => false, milliseconds, 'Nothing');
  }

  /** Calls a watcher after each step. Returns a function that ends that. */
  watch(watcher: Watcher): () => void {
    return this.#watchers.add(watcher, 'Step');
  }

  /** Calls a watcher after the next step, and then after those that concern these keys. Returns a function that ends that. */
  watchKeys(follow: Follow, watcher: Watcher): () => void {
    const remove = this.#keyWatchers.add(within(follow.name, keysOf(follow)), watcher);
    this.#woken.add(watcher);
    return () => {
      remove();
      this.#woken.delete(watcher);
    };
  }

  /** Like `stepSoon`, for the watchers of these keys. */
  wakeKeys(follow: Follow): void {
    this.#wake(within(follow.name, keysOf(follow)));
    this.stepSoon();
  }

  /** Queues a step, which also checks the conditions of a request. */
  wakeRequest(request: Index | undefined): void {
    if (request !== undefined) this.#watchers.wake(request);
    this.stepSoon();
  }

  /** Queues a step. Call it after a change that a watcher may be waiting for. */
  stepSoon(): void {
    if (this.#isStepQueued) return;

    this.#isStepQueued = true;
    queueMicrotask(() => {
      this.#isStepQueued = false;
      this.#step();
    });
  }

  /** Opens a new connection at once, with a new token. */
  reconnect(): void {
    this.#transport.tokens.forget();
    this.#accept({ type: 'Reconnect' });
  }

  close(): void {
    this.#isClosed = true;
    this.machine.close();
    this.#transport.close();
    this.#step();
  }

  #wake(keys: Span): void {
    for (const watcher of this.#keyWatchers.find(keys)) this.#woken.add(watcher);
  }

  #attempt(request: TypedRequest, timeout: Timeout): Promise<Outcome> {
    const { signal } = request;
    if (signal?.aborted) throw aborted(signal, 'not-executed');

    return new Promise((resolve) => {
      let isLate = false;
      const onReply = (outcome: Outcome): void => {
        signal?.removeEventListener('abort', onAbort);
        if (isLate) passOnLate(request, outcome);
        else resolve(outcome);
      };
      const onAbort = (): void => {
        isLate = request.onLateResult !== undefined && this.machine.calls.isUnderWay(onReply);
        if (isLate) resolve(unknown('Aborted'));
        else this.#accept({ type: 'Abort', onReply });
      };

      signal?.addEventListener('abort', onAbort);
      this.#accept({ type: 'Request', request, timeout, onReply });
    });
  }

  #accept(input: ClientInput, now = this.now()): void {
    this.machine.accept(now, input);
    this.stepSoon();
  }

  #step(): void {
    if (!this.isStarted && !this.#isClosed) {
      // An aborted or a replaced call ends even before the start.
      for (const output of this.machine.outbox.take()) this.#carryOut(output);
      return;
    }

    const now = this.now();
    const nextStep = this.#isClosed ? Infinity : this.machine.advance(now);

    for (const output of this.machine.outbox.take()) {
      if (!this.#isClosed || output.type === 'Reply') this.#carryOut(output);
    }

    const nextCheck = this.#watchers.run(now, this.#isClosed);
    for (const watcher of [...this.#woken]) {
      if (this.#woken.delete(watcher)) watcher();
    }

    clearTimeout(this.#timer);
    if (this.#isClosed) return;

    const wait = Math.min(Math.ceil(Math.min(nextStep, nextCheck) - now), LONGEST_TIMER);
    this.#timer = setTimeout(() => this.#step(), wait);
  }

  #carryOut(output: ClientOutput): void {
    switch (output.type) {
      case 'Connect':
        this.#transport.connect(output.url);
        break;
      case 'Send':
        this.#transport.send(output.frame);
        break;
      case 'Close':
        this.#transport.close();
        this.#outage = { since: this.#outage?.since ?? this.now(), reason: output.reason };
        this.#onReport({ type: 'Disconnected', reason: output.reason });
        break;
      case 'Ready':
        this.admissions += 1;
        this.refusal = undefined;
        this.#outage = undefined;
        this.#wake(WHOLE);
        this.#transport.tokens.forget();
        this.#onReport({ type: 'Connected' });
        break;
      case 'TokenNeeded':
        this.#transport.renewToken();
        break;
      case 'Reply':
        output.onReply(output.outcome);
        break;
      case 'Event':
        if (output.event.type === 'Refused') {
          this.refusal = disconnection(output.event.reason);
          this.#wake(WHOLE);
        }
        this.#onReport(output.event);
        break;
    }
  }
}

/** Places the keys of a collection among those of all others. No quoted name begins with another one. */
function within(name: string, { start, end }: Span): Span {
  const quoted = JSON.stringify(name);
  // Even an empty range must meet itself.
  return { start: quoted + start, end: quoted + (end > start ? end : `${start}\0`) };
}

/** Returns whether a call has had no effect, and may succeed later. */
function mayRepeat(request: TypedRequest, outcome: Outcome): boolean {
  if (request.waitsForRate && isTooFast(outcome)) return true;
  return outcome.type === 'NotExecuted' && isTemporary(outcome);
}

function resultOf(request: TypedRequest, outcome: Outcome): Value {
  if (outcome.type !== 'Done') throw errorOf(outcome, request);

  try {
    return decodeAnswer(request, outcome.answer) as Value;
  } catch {
    throw errorOf(unknown('ResultUnavailable'));
  }
}

function passOnLate(request: TypedRequest, outcome: Outcome): void {
  try {
    request.onLateResult?.(resultOf(request, outcome));
  } catch {
    // The caller already has its error.
  }
}

function drawBelow(bound: number): number {
  return Math.floor(Math.random() * bound);
}

/** Only a trusted client has a larger window. */
const LIMITED_WINDOW = 16;

export const DEFAULT_TIMEOUT_IN_MS = 5000;
const LASTING_OUTAGE = 5000;

/** The pause before a call is repeated. It doubles up to the longest one. */
const FIRST_PAUSE = 100;
const LONGEST_PAUSE = 800;

const LONGEST_TIMER = 60_000;
