// When a line asks for a turn, pauses and warns. `src/collections/update/line/turns.rs` is its twin, and explains the rules.

import type { Cause, Facts, Guard, Output, Settings } from './io.js';
import { LONGEST_TURN, type Lease, Place } from './place.js';

/** What has happened since the line has last ended an update. */
interface Attempts {
  conflicts: number;
  lapses: number;
  losses: number;
  meetsWrites?: boolean;
  firstLoss?: number;
  loss?: Cause;
  pausedUntil?: number | undefined;
  warning?: Cause;
}

export class Turns {
  runTime = 0;
  commitTime = 0;
  readonly #settings: Settings;
  #turn: Place | 'NotRequested' | 'Lost' = 'NotRequested';
  #lastPlace = 0;
  #random: number;
  #isContested = false;
  #attempts: Attempts = { conflicts: 0, lapses: 0, losses: 0 };

  constructor(settings: Settings) {
    this.#settings = settings;
    this.#random = Math.max(settings.seed, 1);
  }

  advance(facts: Facts, isRunning: boolean, outputs: Output[]): void {
    const expiry = this.#place?.advance(facts, outputs);
    if (!expiry) return;

    this.#losePlace(outputs);
    if (expiry === 'TurnIsOver' && isRunning) this.#warn('LostTurn', outputs);
  }

  mayBegin(facts: Facts, outputs: Output[]): boolean {
    if (facts.now < (this.#attempts.pausedUntil ?? 0)) return false;
    this.#attempts.pausedUntil = undefined;

    if (this.#place) return this.#place.mayBegin(facts);
    if (this.#turn === 'Lost' || !this.#needsTurn(facts)) return true;

    this.#lastPlace = (this.#lastPlace + 1) >>> 0;
    this.#turn = new Place(this.#lastPlace, this.#lease, facts, outputs);
    return false;
  }

  get hasPlace(): boolean {
    return this.#place !== undefined;
  }

  awaitsTurn(facts: Facts): boolean {
    return this.hasPlace && facts.standing !== 'First';
  }

  get loss(): Cause | undefined {
    return this.#attempts.loss;
  }

  guard(facts: Facts): Guard {
    if (this.#place) return this.#place.guard;
    return this.#turn === 'Lost' || facts.isLimited ? 'None' : 'Yields';
  }

  timer(isWaiting: boolean): number | undefined {
    return this.#place ? this.#place.timer(isWaiting) : this.#attempts.pausedUntil;
  }

  onKept(facts: Facts, number: number): void {
    if (this.#place?.number === number) this.#place.onKept(facts);
  }

  onLapsed(number: number, outputs: Output[]): void {
    if (this.#place?.number !== number) return;
    this.#attempts.lapses = Math.min(MOST_DOUBLINGS, this.#attempts.lapses + 1);
    this.#losePlace(outputs);
  }

  onLockAnswered(facts: Facts, number: number): void {
    if (this.#place?.number === number) this.#place.onLockAnswered(facts);
  }

  onConflict(facts: Facts, hasYielded: boolean, outputs: Output[]): void {
    this.#isContested = true;
    const conflicts = hasYielded ? PATIENCE : Math.min(PATIENCE, this.#attempts.conflicts + 1);
    this.#attempts.conflicts = conflicts;

    if (this.#place) {
      const patience = this.#settings.electionTimeout;
      if (this.#place.triesAgain(facts, hasYielded, patience, outputs)) return;
      this.#attempts.conflicts = 0;
      this.#attempts.meetsWrites = true;
      this.#onLoss(facts, 'OtherWrites', outputs);
    } else if (this.#turn === 'Lost') {
      this.#attempts.conflicts = PATIENCE;
      this.#onLoss(facts, 'LostTurn', outputs);
    } else if (facts.isLimited && conflicts === PATIENCE) {
      this.#onLoss(facts, 'Limited', outputs);
    } else if (this.#attempts.meetsWrites && !hasYielded) {
      this.#onLoss(facts, 'OtherWrites', outputs);
    }
  }

  onServed(executed: Guard, outputs: Output[]): void {
    if (typeof executed === 'number') this.#turn = 'NotRequested';
    this.leave(outputs);

    if (this.#attempts.warning) outputs.push({ type: 'Recover' });
    this.#attempts = { conflicts: 0, lapses: 0, losses: 0 };
  }

  leave(outputs: Output[]): void {
    if (this.#place) outputs.push({ type: 'Leave', place: this.#place.number });
    this.#turn = 'NotRequested';
  }

  get #place(): Place | undefined {
    return this.#turn instanceof Place ? this.#turn : undefined;
  }

  get #lease(): Lease {
    const { electionTimeout } = this.#settings;
    const doubled = Math.min(LONGEST_TURN, electionTimeout * 2 ** this.#attempts.lapses);
    return {
      silence: Math.max(electionTimeout, doubled),
      runTime: Math.min(this.runTime, LONGEST_TURN),
    };
  }

  #needsTurn(facts: Facts): boolean {
    const isCostly = this.#isContested && this.runTime > this.commitTime;
    const hasLostPatience = this.#attempts.conflicts >= PATIENCE;
    return !facts.isLimited && (hasLostPatience || facts.seesQueue || isCostly);
  }

  #onLoss(facts: Facts, cause: Cause, outputs: Output[]): void {
    const attempts = this.#attempts;
    this.leave(outputs);
    attempts.loss = cause;

    const longest = FIRST_PAUSE << attempts.losses;
    attempts.pausedUntil = facts.now + longest / 2 + (this.#draw() % (longest / 2));
    attempts.losses = Math.min(MOST_DOUBLINGS, attempts.losses + 1);

    attempts.firstLoss ??= facts.now;
    if (facts.now >= attempts.firstLoss + WARNING_TIME) this.#warn(cause, outputs);
  }

  #losePlace(outputs: Output[]): void {
    this.leave(outputs);
    this.#turn = 'Lost';
  }

  #warn(cause: Cause, outputs: Output[]): void {
    if (this.#attempts.warning !== cause) outputs.push({ type: 'Warn', cause });
    this.#attempts.warning = cause;
  }

  #draw(): number {
    this.#random ^= this.#random << 13;
    this.#random ^= this.#random >>> 17;
    this.#random ^= this.#random << 5;
    return this.#random >>> 0;
  }
}

const PATIENCE = 3;
const FIRST_PAUSE = 100;
const MOST_DOUBLINGS = 5;
const WARNING_TIME = 2000;
