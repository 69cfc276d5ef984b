// When and where a client connects. It is a port of `src/clients/client/link.rs`.

export const WAITING = 0;
export const CONNECTING = 1;
export const GREETING = 2;
export const RESUMING = 3;
export const OPEN = 4;

/** Returns a random whole number below the bound. */
export type Draw = (bound: number) => number;

/** How long each stage of an attempt may take at first. */
const PATIENCE = 2000;
const FIRST_WAIT = 250;
const LONGEST_WAIT = 30_000;
const LONGEST_WAIT_WITH_LEASE = 1000;

export class Link {
  stage = WAITING;
  /** When the next attempt begins, or when this one is given up. */
  deadline = 0;
  /** When the stage began, or a part of a long update arrived. */
  progress = 0;
  address: number;
  readonly #addresses: number;
  readonly #draw: Draw;
  /** The attempts since the client was last ready. */
  #failures = 0;
  /** Those of them whose first update did not arrive in time. */
  #lateUpdates = 0;

  constructor(addresses: number, draw: Draw) {
    this.#addresses = addresses;
    this.#draw = draw;
    this.address = draw(addresses);
  }

  enter(stage: number, now: number): void {
    if (stage === OPEN) this.#failures = this.#lateUpdates = 0;
    const forUpdate = stage === RESUMING ? 1 << Math.min(this.#lateUpdates, 3) : 1;
    this.stage = stage;
    this.progress = now;
    this.deadline = now + PATIENCE * Math.max(1 + this.#rounds(3), forUpdate);
  }

  onClosed(now: number, reason: string, hasLease: boolean): void {
    // The clients of a failed member spread over all others.
    const others = this.stage === OPEN ? this.#addresses - 1 : 1;
    this.address = (this.address + 1 + this.#draw(others)) % this.#addresses;
    if (this.stage === RESUMING && reason === 'TimedOut') this.#lateUpdates++;
    const longest = hasLease ? LONGEST_WAIT_WITH_LEASE : LONGEST_WAIT;
    const limit = Math.min(FIRST_WAIT << this.#rounds(7), longest);
    this.stage = WAITING;
    this.deadline = now + (limit / 1000) * (1 + this.#draw(1000));
    this.#failures++;
  }

  /** Returns how often all addresses have failed. */
  #rounds(most: number): number {
    return Math.min(Math.floor(this.#failures / this.#addresses), most);
  }
}
