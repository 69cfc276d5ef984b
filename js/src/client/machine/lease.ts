// How a client knows that it still has its lease, and with it its locks and jobs.
//
// A client is certain for 7/13 of the lease's time, from when it *sent* a ping whose pong reports its present
// lease as open. `src/clients/client/lease.rs` has the proof.

import { assert } from '../assert.js';
import type { Moment, PingId, Pong } from '../protocol/messages.js';
import type { Ticks } from '../protocol/wire.js';
import type { Outbox } from './outbox.js';

interface SentPing {
  readonly id: PingId;
  readonly sentAt: number;
}

/** Relates the clock of the client to that of the group, as of the last renewal. */
interface ClockReading {
  /** When its ping was sent. */
  readonly sentAt: number;
  /** The committed time of its pong. */
  readonly groupTime: Ticks;
}

export class Certainty {
  until = 0;
  /** As the last pong has reported it. */
  leaseTime: Ticks | undefined;
  /** The last ping whose ordinary pong has renewed the lease. */
  renewed: PingId = 0;
  #clock: ClockReading | undefined;
  /** The pings without an ordinary pong. */
  #unanswered: SentPing[] = [];
  /** The last ping that has got an early pong. */
  #answeredEarly: PingId = 0;
  #lastPing: PingId = 0;
  #nextPingAt = 0;

  /** Returns when the next ping is due. */
  pingIfDue(now: number, interval: number, outbox: Outbox): number {
    if (this.#nextPingAt <= now) {
      this.#lastPing += 1;
      this.#nextPingAt = now + interval;
      this.#unanswered.push({ id: this.#lastPing, sentAt: now });
      outbox.overtake(['Ping', this.#lastPing]);
    }
    return this.#nextPingAt;
  }

  /** Makes the next ping due, and returns its id. */
  pingAtOnce(): PingId {
    this.#nextPingAt = 0;
    return this.#lastPing + 1;
  }

  /** Returns the earliest deadline with which a new job in the update of `moment` needs no further pong. */
  safeDeadline(now: number, moment: Moment, tickInMs: number): Ticks | undefined {
    if (!this.#clock || this.leaseTime === undefined) return undefined;

    const isRecent = now < this.#clock.sentAt + certainFor(this.leaseTime, tickInMs);
    return isRecent ? moment.time + this.leaseTime * LONG_ATTEMPT : undefined;
  }

  unansweredSince(): number | undefined {
    return this.#unanswered.find((ping) => ping.id > this.#answeredEarly)?.sentAt;
  }

  /** Handles a pong that has overtaken its update. It proves nothing about the holdings, so it shows no job. */
  onEarlyPong({ id, renewed }: Pong, moment: Moment, tickInMs: number): void {
    const answered = this.#unanswered.find((ping) => ping.id === id);
    if (!answered) return;

    this.#answeredEarly = Math.max(this.#answeredEarly, id);
    if (renewed && renewed.lease === moment.lease) this.#extend(answered, renewed.time, tickInMs);
  }

  onPong({ id, renewed }: Pong, moment: Moment, tickInMs: number): void {
    // A gateway answers only the newest ping that it has, so the earlier ones get no pong.
    const answered = this.#unanswered.find((ping) => ping.id === id);
    this.#unanswered = this.#unanswered.filter((ping) => ping.id > id);
    if (!answered || !renewed || renewed.lease !== moment.lease) return;

    assert(id > this.renewed, 'unanswered pings are later than answered ones');
    this.#extend(answered, renewed.time, tickInMs);
    this.renewed = id;
    this.#clock = { sentAt: answered.sentAt, groupTime: moment.time };
  }

  /**
   * Returns the time of the group, for the deadlines of jobs. An update may have been delayed, so it also
   * counts the time since the last renewal was asked for.
   */
  groupTime(now: number, moment: Moment, tickInMs: number): Ticks {
    if (!this.#clock) return moment.time;

    const passed: Ticks = Math.floor((now - this.#clock.sentAt) / tickInMs);
    return Math.max(this.#clock.groupTime + passed, moment.time);
  }

  forgetPings(): void {
    this.#unanswered = [];
    this.pingAtOnce();
  }

  /** Ends the certainty, since the lease has changed or the clock has missed time. */
  reset(): void {
    this.until = 0;
    this.leaseTime = undefined;
    this.#clock = undefined;
    this.forgetPings();
  }

  /** The early pong of a later ping may have arrived first. */
  #extend(ping: SentPing, leaseTime: Ticks, tickInMs: number): void {
    this.until = Math.max(this.until, ping.sentAt + certainFor(leaseTime, tickInMs));
    this.leaseTime = leaseTime;
  }
}

function certainFor(leaseTime: Ticks, tickInMs: number): number {
  return Math.floor((leaseTime * 7) / 13) * tickInMs;
}

/** The time that a long attempt has left, in times of the lease. */
const LONG_ATTEMPT = 20;
