// Decides what the waiting updates of one key do next. `src/collections/update/line/rounds.rs` is its twin, and explains the rules.

import type { Ending, Facts, Guard, Input, Output, Settings, Span, Verdict } from './io.js';
import { Stall } from './stall.js';
import { Turns } from './turns.js';

type Phase =
  | { readonly type: 'Waiting' }
  | { readonly type: 'Reading'; readonly batch: Span | undefined }
  | { readonly type: 'Running'; readonly since: number; readonly readThrough: number | undefined }
  | Committing;

interface Committing {
  readonly type: 'Committing';
  readonly since: number;
  readonly batch: Span;
  readonly guard: Guard;
}

/** No further function of a batch begins after this time. */
export const BATCH_TIME = 250;

export class Machine {
  readonly #isClient: boolean;
  readonly #turns: Turns;
  #phase: Phase = WAITING;
  #mostUpdates = MAX_BATCH;
  #isUnguarded = false;
  #stall: Stall | undefined;

  constructor(settings: Settings) {
    this.#isClient = settings.isClient;
    this.#turns = new Turns(settings);
  }

  /** If the outputs end updates, the driver must then step again with `Look`. */
  step(facts: Facts, input: Input): Output[] {
    const outputs: Output[] = [];
    this.#handle(facts, input, outputs);
    if (outputs.some((output) => output.type === 'End')) return outputs;

    this.#findStall(facts);
    if (this.#stall?.isOver(facts) && this.#mayGiveUp(facts, input.type)) {
      this.#cancel(outputs);
      this.#end(this.#stall.through, this.#turns.loss ?? 'HoldsUpCalls', 'None', outputs);
      return outputs;
    }

    if (this.#isDeserted(facts)) {
      this.#cancel(outputs);
      this.#isUnguarded = false;
      this.#turns.leave(outputs);
    }
    if (facts.first === undefined) {
      this.#turns.onServed('None', outputs);
      return outputs;
    }

    this.#turns.advance(facts, this.#phase.type === 'Running', outputs);
    if (this.#phase === WAITING && this.#turns.mayBegin(facts, outputs)) {
      if (this.#isClient) this.#read(undefined, outputs);
      else this.#run(facts, undefined, outputs);
    }
    const counts = this.#phase.type !== 'Committing' && !this.#turns.awaitsTurn(facts);
    this.#stall?.count(facts.now, counts);
    return outputs;
  }

  /** Returns the time of the next step, at the latest. `facts` are those of the last step. */
  timer(facts: Facts): number | undefined {
    const ofTurns = this.#turns.timer(this.#phase === WAITING) ?? Infinity;
    const stall = this.#mayGiveUp(facts, 'Look') ? this.#stall : undefined;
    const next = Math.min(ofTurns, stall?.timer(facts.timeout) ?? Infinity);
    return next < Infinity ? next : undefined;
  }

  #findStall(facts: Facts): void {
    const last = this.#turns.loss ? facts.last : facts.lastAwaited;
    if (last === undefined) this.#stall = undefined;
    else if (!this.#stall || this.#stall.through < (facts.first ?? 0))
      this.#stall = new Stall(last);
  }

  #mayGiveUp(facts: Facts, input: Input['type']): boolean {
    if (this.#phase.type === 'Committing') return false;
    if (this.#phase === WAITING) return !this.#turns.awaitsTurn(facts);
    return facts.lastAwaited !== undefined && input === 'Look';
  }

  #cancel(outputs: Output[]): void {
    if (this.#phase !== WAITING) outputs.push({ type: 'Cancel' });
    this.#phase = WAITING;
  }

  #isDeserted({ first }: Facts): boolean {
    if (first === undefined) return true;
    return this.#phase.type === 'Committing' && first > this.#phase.batch.last;
  }

  #handle(facts: Facts, input: Input, outputs: Output[]): void {
    const phase = this.#phase;
    switch (input.type) {
      case 'Look':
        return;
      case 'Kept':
        return this.#turns.onKept(facts, input.place);
      case 'Lapsed':
        return this.#turns.onLapsed(input.place, outputs);
      case 'LockAnswered':
        return this.#turns.onLockAnswered(facts, input.place);
      case 'Read':
        if (phase.type !== 'Reading') break;
        if (input.isBase && phase.batch)
          return this.#end(phase.batch.last, 'Read', 'None', outputs);

        this.#phase = WAITING;
        if ((facts.first ?? Infinity) <= input.through) this.#run(facts, input.through, outputs);
        return;
      case 'ReadFailed':
        return this.#end(input.through, 'Failed', 'None', outputs);
      case 'RanInVain':
        this.#phase = WAITING;
        return;
      case 'Ran':
        if (phase.type !== 'Running') break;
        this.#turns.runTime = facts.now - phase.since;
        if (input.writes) return this.#commit(facts, input.batch, outputs);
        return this.#confirm(input.batch, phase.readThrough, outputs);
      default:
        if (phase.type !== 'Committing') break;
        this.#phase = WAITING;
        this.#turns.commitTime = facts.now - phase.since;
        return this.#onVerdict(facts, input, phase, outputs);
    }
    throw new Error(`${input.type} is no answer in ${phase.type}`);
  }

  #onVerdict(
    facts: Facts,
    verdict: Verdict,
    { batch, guard }: Committing,
    outputs: Output[],
  ): void {
    switch (verdict.type) {
      case 'Committed':
        this.#grow();
        return this.#end(batch.last, 'Committed', guard, outputs);
      case 'Conflict':
      case 'Yielded':
        return this.#turns.onConflict(facts, verdict.type === 'Yielded', outputs);
      case 'Shorten':
        this.#mostUpdates = verdict.updates;
        return;
      case 'Rejected':
        if (verdict.isTooLarge && guard !== 'None') {
          this.#isUnguarded = true;
          this.#mostUpdates = 1;
          return;
        }
        this.#mostUpdates = Math.ceil(batch.count / 2);
        return this.#end(batch.first, 'Failed', 'None', outputs);
      case 'Failed':
        return this.#end(batch.last, 'Failed', 'None', outputs);
    }
  }

  #read(batch: Span | undefined, outputs: Output[]): void {
    this.#phase = { type: 'Reading', batch };
    outputs.push({ type: 'Read', isInTurn: this.#turns.hasPlace });
  }

  #run(facts: Facts, readThrough: number | undefined, outputs: Output[]): void {
    this.#phase = { type: 'Running', since: facts.now, readThrough };
    const isFromRead = readThrough !== undefined;
    outputs.push({ type: 'Run', mostUpdates: this.#mostUpdates, isFromRead });
  }

  #commit(facts: Facts, batch: Span, outputs: Output[]): void {
    const guard = this.#isUnguarded ? 'None' : this.#turns.guard(facts);
    this.#phase = { type: 'Committing', since: facts.now, batch, guard };
    outputs.push({ type: 'Commit', guard });
  }

  #confirm(batch: Span, readThrough: number | undefined, outputs: Output[]): void {
    this.#grow();

    const confirmed = Math.min(readThrough ?? 0, batch.last);
    if (confirmed >= batch.first) this.#end(confirmed, 'Read', 'None', outputs);
    if (confirmed < batch.last) this.#read(batch, outputs);
  }

  #end(through: number, ending: Ending, executed: Guard, outputs: Output[]): void {
    this.#phase = WAITING;
    this.#isUnguarded = false;
    this.#stall = undefined;
    this.#turns.onServed(executed, outputs);
    outputs.push({ type: 'End', through, ending });
  }

  #grow(): void {
    this.#mostUpdates = Math.min(MAX_BATCH, 2 * this.#mostUpdates);
  }
}

const WAITING: Phase = { type: 'Waiting' };
const MAX_BATCH = 1024;
