// The updates of one key. It only carries out what its state machine decides. `app/src/updates/committer.rs` is its twin.

import type { Host } from '../engine/driver.js';
import { HamokError } from '../error.js';
import { run } from '../run.js';
import type { Call } from '../transaction.js';
import { nothing } from '../collections/collection.js';
import type { SentResult } from '../collections/storing.js';
import { aborted } from '../collections/waiting.js';
import { Batch, type Ending, isEqual } from './batch.js';
import { type Failure, commitOf, verdictOf } from './commit.js';
import type { Ending as End, Facts, Guard, Input, Output } from './machine/io.js';
import { BATCH_TIME, Machine } from './machine/rounds.js';
import type { OrderedLine } from './order.js';
import { bytesOfKey } from './overlap.js';
import { TurnQueue } from './queue.js';
import type { Change, Key, State, Subject } from './subject.js';
import { CAUSES, warningsOf } from './warnings.js';

export interface Waiting {
  readonly number: number;
  readonly subject: Subject;
  readonly change: Change;
  /** See `TaskOptions`. */
  readonly origin: number;
  /** `lacksRoom` is the result of a job within the update, if the group has refused that. */
  readonly end: (ending: Ending, lacksRoom?: SentResult) => void;
  isSent: boolean;
}

/** A batch whose functions have run. */
interface Proposal {
  readonly batch: Batch;
  readonly base: State;
  readonly endings: Map<Waiting, Ending>;
}

/** A call that waits for the updates up to a number. */
interface Awaiting {
  readonly through: number;
  readonly onEnded: () => void;
}

export class Line implements OrderedLine {
  readonly updates = new Set<Waiting>();
  lastNumber = 0;
  readonly #driver: Host;
  readonly #id: string;
  readonly #machine: Machine;
  readonly #queue: TurnQueue;
  readonly #onIdle: () => void;
  /** Code of the application runs within a step, and may cause further inputs. */
  readonly #inputs: Input[] = [];
  #isStepping = false;
  #isIdle = false;
  /** Counts the cancellations, after which the answer to an earlier call is ignored. */
  #round = 0;
  #reading: State = [];
  #proposal: Proposal | undefined;
  #failure: Failure | undefined;
  #timer: { readonly at: number; readonly task: number } | undefined;
  #afterStep: () => void = nothing;
  readonly #keys = new Set<Key>();
  readonly #awaiting = new Set<Awaiting>();
  #lastAwaited = 0;
  /** The commands of the application that have preceded its last request for a turn. */
  #commandsBeforePlace = 0;

  /** Calls `onIdle` at the moment at which the line has no update. */
  constructor(driver: Host, id: string, key: Uint8Array, onIdle: () => void) {
    this.#driver = driver;
    this.#id = id;
    this.#onIdle = onIdle;
    this.#queue = new TurnQueue(driver, id, key, (input) => this.step(input));
    this.#machine = new Machine({
      electionTimeout: driver.electionTimeoutInMs,
      isClient: driver.connection !== undefined,
      seed: Math.floor(Math.random() * 2 ** 32),
    });
  }

  get keys(): Uint8Array[] {
    return Array.from(this.#keys, bytesOfKey);
  }

  add(update: Waiting): void {
    const { kind, keys } = update.subject;
    const isFirst = this.lastNumber === 0;
    if (isFirst || kind === 'record') keys.forEach((key) => this.#keys.add(key));

    this.lastNumber = update.number;
    this.updates.add(update);
    if (isFirst) this.step(LOOK);
  }

  awaitUpdates(onEnded: () => void): (() => void) | undefined {
    if (this.updates.size === 0) return undefined;

    const awaiting = { through: this.lastNumber, onEnded };
    // A step may run functions, so it must not happen within the call.
    if (this.#awaiting.size === 0) queueMicrotask(() => this.step(LOOK));
    this.#awaiting.add(awaiting);
    this.#lastAwaited = awaiting.through;
    return () => void this.#awaiting.delete(awaiting);
  }

  step(input: Input): void {
    if (RESPONSES.includes(input.type)) this.#driver.order.onResponse();
    this.#inputs.push(input);
    if (this.#isStepping) return;

    this.#isStepping = true;
    while (this.#inputs.length > 0 && !this.#isIdle) this.#stepOnce(this.#inputs.shift()!);
    this.#isStepping = false;
    this.#afterStep();

    for (const awaiting of this.#awaiting) {
      if ((this.#first?.number ?? Infinity) <= awaiting.through) break;
      this.#awaiting.delete(awaiting);
      awaiting.onEnded();
    }
  }

  /** Resolves once the updates that wait now have ended, and their turn, too. */
  async finish(): Promise<void> {
    const { lastNumber } = this;
    await new Promise<void>((resolve) => {
      this.#afterStep = () => {
        if ((this.#first?.number ?? Infinity) > lastNumber) resolve();
      };
    });
    await this.#queue.left;
  }

  abort(update: Waiting, signal: AbortSignal): void {
    update.end({ error: aborted(signal, update.isSent ? 'unknown' : 'not-executed') });
    // The signal may have further updates, whose functions must not run in between.
    queueMicrotask(() => this.step(LOOK));
  }

  get #first(): Waiting | undefined {
    const [first] = this.updates;
    return first;
  }

  #stepOnce(input: Input): void {
    const facts = this.#facts();
    const outputs = this.#machine.step(facts, input);
    for (const output of outputs) this.#carryOut(output);

    if (outputs.some((output) => output.type === 'End')) {
      this.#inputs.unshift(LOOK);
    } else if (facts.first === undefined) {
      this.#isIdle = true;
      this.#queue.close();
      this.#onIdle();
    }
    this.#setTimer(this.#machine.timer(facts));
  }

  #facts(): Facts {
    const first = this.#first;
    const isAwaited = first && this.#awaiting.size > 0 && first.number <= this.#lastAwaited;
    return {
      now: now(),
      first: first?.number,
      last: first && this.lastNumber,
      lastAwaited: isAwaited ? this.#lastAwaited : undefined,
      timeout: this.#driver.timeInMs(first?.subject.timeout),
      isLimited: this.#driver.connection?.mayBeLimited ?? false,
      ...this.#queue.look(),
    };
  }

  #carryOut(output: Output): void {
    switch (output.type) {
      case 'Read':
        return this.#read(output.isInTurn);
      case 'Run':
        this.#inputs.unshift(this.#run(output.mostUpdates, output.isFromRead));
        return;
      case 'Commit':
        return this.#commit(output.guard);
      case 'Cancel':
        this.#round += 1;
        return;
      case 'End':
        return this.#end(output.through, this.#failureOf(output.ending));
      case 'Join':
        this.#commandsBeforePlace = this.#driver.order.commands;
        return this.#queue.join(output.place, output.lifetime);
      case 'Renew':
        return this.#queue.renew(output.place, output.lifetime);
      case 'Lock':
        return this.#queue.requestLock(output.place);
      case 'Leave':
        return this.#queue.leave(output.place);
      case 'Warn':
        return warningsOf(this.#driver).add(this, this.#id, output.cause);
      case 'Recover':
        return warningsOf(this.#driver).remove(this);
    }
  }

  #read(isInTurn: boolean): void {
    const begun = this.#firstOnes(Infinity);
    const [first] = begun;
    if (!first) return;

    const through = begun.at(-1)!.number;
    const onRead = (state: State): Input => {
      this.#reading = state;
      const base = this.#proposal?.base;
      const isBase = base?.every((value, at) => isEqual(value, state[at])) ?? false;
      return { type: 'Read', through, isBase };
    };
    const onFailed = (error: unknown): Input => {
      this.#failure = { error };
      return { type: 'ReadFailed', through };
    };
    // An update that has begun after a command must see it, and that may have been made since the request for the turn.
    const overtakes = isInTurn && this.#driver.order.commands === this.#commandsBeforePlace;
    this.#await(
      send(this.#driver, first, () => first.subject.read(), overtakes),
      onRead,
      onFailed,
    );
  }

  #run(mostUpdates: number, isFromRead: boolean): Input {
    const updates = this.#firstOnes(mostUpdates);
    const { subject } = updates[0]!;
    let base: State;
    try {
      base = isFromRead ? this.#reading : (subject.keys.map(subject.local) as State);
    } catch (error) {
      for (const update of updates) update.end({ error });
      return { type: 'RanInVain' };
    }

    const limit = this.#driver.connection?.maxEntryBytes ?? this.#driver.maxEntryBytes;
    const batch = new Batch(subject, base, limit);
    const endings = new Map<Waiting, Ending>();
    const end = now() + BATCH_TIME;
    for (const update of updates) {
      const ending = batch.apply(update.change);
      if (!ending) break;
      endings.set(update, ending);
      if (now() >= end) break;
    }

    // A function may have aborted an update.
    const ran = [...endings.keys()];
    if (!ran.every((update) => this.updates.has(update))) return { type: 'RanInVain' };

    this.#proposal = { batch, base, endings };
    const span = { first: ran[0]!.number, last: ran.at(-1)!.number, count: ran.length };
    return { type: 'Ran', batch: span, writes: !batch.isEmpty };
  }

  #commit(guard: Guard): void {
    const { batch, endings } = this.#proposal!;
    const updates = [...endings.keys()];
    const forTurns = this.#queue.guard(guard);

    const onReply = (reply: unknown): Input => {
      for (const update of updates) update.isSent = false;
      const { verdict, failure } = verdictOf(reply, batch, forTurns, updates.length);
      this.#failure = failure;
      if (verdict.type === 'Conflict' || verdict.type === 'Yielded') {
        warningsOf(this.#driver).conflicts += 1;
      }
      return verdict;
    };
    for (const update of updates) update.isSent = true;
    const sent = send(this.#driver, updates[0]!, () => commitOf(batch, forTurns), false);
    this.#await(sent, onReply, onReply);
  }

  #failureOf(ending: End): Failure | undefined {
    if (ending === 'Committed' || ending === 'Read') return undefined;
    if (ending === 'Failed') return this.#failure;

    const message = `not executed: the update of "${this.#id}" was given up, since ${CAUSES[ending]}`;
    return { error: new HamokError('UpdateStalled', message) };
  }

  #end(through: number, failure: Failure | undefined): void {
    for (const update of this.updates) {
      if (update.number > through) break;
      if (failure) update.end({ error: failure.error }, failure.lacksRoom);
      else update.end(this.#proposal!.endings.get(update)!);
    }
  }

  #await<R>(
    sent: Promise<R>,
    onResult: (result: R) => Input,
    onFailed: (error: unknown) => Input,
  ): void {
    const round = this.#round;
    const answer = <T>(convert: (value: T) => Input) => {
      return (value: T): void => {
        if (round === this.#round) this.step(convert(value));
      };
    };
    sent.then(answer(onResult), answer(onFailed));
  }

  #setTimer(at: number | undefined): void {
    const earlier = this.#timer;
    if (at === earlier?.at) return;
    this.#timer = undefined;
    if (earlier) this.#driver.cancel(earlier.task, REPLACED);
    if (at === undefined) return;

    const done = (): void => {
      if (this.#timer?.at === at) this.#timer = undefined;
      this.step(LOOK);
    };
    const failed = (error: HamokError): void => {
      if (error !== REPLACED) this.#onStopped(error);
    };
    try {
      const task = this.#driver.begin('sleep', [Math.max(at - now(), 0)], { done, failed });
      this.#timer = { at, task };
    } catch (error) {
      failed(error as HamokError);
    }
  }

  /** The call of a commit reports the outcome of its updates. */
  #onStopped({ code, message }: HamokError): void {
    const unsent = [...this.updates].filter((update) => !update.isSent);
    for (const update of unsent) update.end({ error: new HamokError(code, message) });
    if (unsent.length > 0) this.step(LOOK);
  }

  /** Returns the first updates, for as long as they have the same handle. */
  #firstOnes(most: number): Waiting[] {
    const first: Waiting[] = [];
    for (const update of this.updates) {
      const { collection, options } = (first[0] ?? update).subject;
      const hasSameHandle =
        collection === update.subject.collection && options === update.subject.options;
      if (!hasSameHandle || first.length === most) break;
      first.push(update);
    }
    return first;
  }
}

function send<R>(
  driver: Host,
  { subject, origin }: Waiting,
  make: () => Call<R>,
  overtakes: boolean,
): Promise<R> {
  return run(driver, subject.timeout, make, {
    origin,
    overtakes,
    waitsForRate: true,
    isOfUpdate: true,
  });
}

function now(): number {
  return Math.floor(performance.now());
}

const LOOK: Input = { type: 'Look' };
const RESPONSES = ['Read', 'Committed', 'Conflict', 'Yielded', 'Shorten', 'Rejected', 'Kept'];
const REPLACED = new HamokError('Cancelled', 'the timer has changed');
