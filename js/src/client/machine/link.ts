// When a client connects, and how long an attempt may take.
//
// Before each further attempt it waits for a random time, so that the clients of a failed member do not arrive
// together. The longest wait is short while its lease runs out, and otherwise depends on its need.
//
// Behind a load balancer, any attempt may reach the same frozen server again. So a client whose lease is running
// out is in a *hurry* once a server was silent: most attempts get little more time than successful ones have needed.

import { assert } from '../assert.js';
import type { Goodbye } from '../protocol/messages.js';
import type { Servers } from '../protocol/urls.js';
import { Addresses, type DrawBelow } from './addresses.js';
import type { ClientOutput } from './io.js';

export type Stage = 'Waiting' | 'Connecting' | 'Greeting' | 'Resuming' | 'Open';

/** The most urgent thing for which a client needs a connection. */
export type Need = 'Calls' | 'Follows' | 'Nothing';

/** What has happened since the client was last ready. */
class Outage {
  /** The lost connection, and the failed attempts. */
  failures = 0;
  /** Those of them in which the server was silent. */
  silences = 0;
  /** Those of them whose first update did not arrive in time. */
  lateUpdates = 0;
  /** The latest time at which the lease may still be open. */
  leaseUntil = 0;
}

export class Link {
  stage: Stage = 'Waiting';
  /** When the next attempt begins, or when this one is given up. */
  deadline = 0;
  /** When the stage began, or its time was restarted. */
  progress = 0;
  readonly addresses: Addresses;
  #outage = new Outage();
  /** The pause before the next attempt: a random part of a limit. */
  #wait = { limit: 0, thousandths: 0 };
  /** How long it took to open the last connection. */
  #lastOpening = 0;
  /** The longest time from `Hello` to `Welcome` so far. */
  #longestGreeting = 0;
  readonly #drawBelow: DrawBelow;

  constructor(servers: Servers, drawBelow: DrawBelow) {
    this.addresses = new Addresses(servers);
    this.#drawBelow = drawBelow;
  }

  /** Returns whether the gateway has accepted the token. Pings and updates need that. */
  isAdmitted(): boolean {
    return this.stage === 'Resuming' || this.stage === 'Open';
  }

  /** Ends the stage `Waiting` if its pause has passed. A new call shortens a pause that has begun. */
  connectIfDue(now: number, need: Need): ClientOutput | undefined {
    assert(this.stage === 'Waiting', 'one attempt runs at a time');
    const mayHaveLease = this.progress < this.#outage.leaseUntil;
    const longestWait = mayHaveLease ? LONGEST_WAIT_FOR_LEASE : LONGEST_WAIT[need];
    const limit = Math.min(this.#wait.limit, longestWait);
    this.deadline = this.progress + (limit / 1000) * this.#wait.thousandths;
    if (now < this.deadline) return undefined;

    this.enter('Connecting', now);
    return { type: 'Connect', url: this.addresses.next(this.#drawBelow) };
  }

  /** Makes the next attempt due. */
  connectAtOnce(): void {
    this.#wait.limit = 0;
  }

  /** Begins the next stage of an attempt, or restarts the time for an update. */
  enter(stage: Stage, now: number): void {
    const taken = now - this.progress;
    if (this.stage === 'Connecting') this.#lastOpening = taken;
    if (this.stage === 'Greeting') this.#longestGreeting = Math.max(this.#longestGreeting, taken);

    if (stage === 'Open') {
      this.#outage = new Outage();
      this.addresses.forgetOrder();
    }

    this.stage = stage;
    this.progress = now;
    this.deadline = now + this.#patience(now);
  }

  /** Draws the pause before the next attempt. `leaseTime` is 0 for a client without a lease. */
  onClosed(now: number, reason: Goodbye, leaseTime: number): void {
    assert(this.stage !== 'Waiting', 'only an attempt or a connection can end');

    const outage = this.#outage;
    const wasSilent = reason.name === 'TimedOut';
    if (this.stage === 'Open') outage.leaseUntil = now + leaseTime;
    if (wasSilent) outage.silences += 1;
    if (wasSilent && this.stage === 'Resuming') outage.lateUpdates += 1;

    // A silent server has already made the client wait.
    const doublings = wasSilent && this.#isInHurry(now) ? 0 : this.#rounds();
    this.#wait = { limit: FIRST_WAIT * 2 ** doublings, thousandths: 1 + this.#drawBelow(1000) };
    this.stage = 'Waiting';
    this.progress = now;
    outage.failures += 1;
  }

  /** Returns the time for the present stage. */
  #patience(now: number): number {
    const usual = this.#usualPatience();
    if (!this.#isInHurry(now)) {
      // If all members are overloaded, short attempts would only add to that.
      return Math.max(usual, PATIENCE * (1 + Math.min(this.#rounds(), MOST_EXTENSIONS)));
    }

    // The client may have moved to a slower network, so one early attempt gets the usual time.
    if (this.#outage.silences % HURRIED_ATTEMPTS === PATIENT_ATTEMPT) return usual;
    return Math.min(this.#shortPatience(), usual);
  }

  #usualPatience(): number {
    if (this.stage === 'Connecting') return OPENING_PATIENCE;
    if (this.stage === 'Greeting') return GREETING_PATIENCE;
    // Version 1 of the protocol has no pieces, so one large value may take longer on a slow link.
    return PATIENCE * 2 ** Math.min(this.#outage.lateUpdates, MOST_EXTENSIONS);
  }

  #shortPatience(): number {
    if (this.stage === 'Connecting') return Math.max(SHORTEST_OPENING, 2 * this.#lastOpening);
    if (this.stage === 'Greeting') return PATIENCE + this.#longestGreeting;
    return PATIENCE;
  }

  #isInHurry(now: number): boolean {
    return this.#outage.silences > 0 && now < this.#outage.leaseUntil;
  }

  /** Returns how often all addresses have failed. */
  #rounds(): number {
    return Math.floor(this.#outage.failures / this.addresses.count);
  }
}

/** How long the next frame of an update may take at first, and how often that time grows. */
const PATIENCE = 2000;
const MOST_EXTENSIONS = 3;
/** TCP, TLS and WebSocket take three round trips, and transfer the certificates. */
const OPENING_PATIENCE = 3000;
/** The longest token on a slow link, and the longest check. */
const GREETING_PATIENCE = 9000;

const SHORTEST_OPENING = 500;
/** In a hurry, the third of each ten attempts gets the usual time. */
const HURRIED_ATTEMPTS = 10;
const PATIENT_ATTEMPT = 3;

const FIRST_WAIT = 250;
const LONGEST_WAIT_FOR_LEASE = 1000;
const LONGEST_WAIT: Record<Need, number> = {
  Calls: 2000,
  Follows: 5000,
  Nothing: 30_000,
};
