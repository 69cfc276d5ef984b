// How a client knows that it still has its lease, and with it its locks and jobs.
//
// A client is certain for 7/13 of the lease's time, from when it *sent* a ping whose pong reports its present
// lease as open. `src/clients/client/lease.rs` has the proof.

import type { Moment } from './messages.js';
import type { Outbox } from './outbox.js';

export class Certainty {
  certainUntil = 0;
  /** As the last pong has reported it. */
  leaseTicks = Infinity;
  /** The number of the last ping that has renewed the lease. */
  renewed = 0;
  /** The unanswered pings, with the times at which they were sent. */
  pings: [number: number, sent: number][] = [];
  /** When the last renewal was asked for, and the committed time of its pong. */
  #clock: [sent: number, time: number] | undefined;
  #lastPing = 0;
  #nextPing = 0;

  /** Returns when the next ping is due. */
  pingIfDue(now: number, interval: number, outbox: Outbox): number {
    if (this.#nextPing <= now) {
      this.#nextPing = now + interval;
      this.pings.push([++this.#lastPing, now]);
      outbox.send('Ping', this.#lastPing);
    }
    return this.#nextPing;
  }

  /** Makes the next ping due, and returns its number. */
  pingAtOnce(): number {
    this.#nextPing = 0;
    return this.#lastPing + 1;
  }

  onPong(number: number, renewed: number[] | undefined, moment: Moment, tick: number): void {
    const sent = this.pings.find(([ping]) => ping === number)?.[1];
    this.pings = this.pings.filter(([ping]) => ping > number);
    if (sent === undefined || !renewed || renewed[0] !== moment[2]) return;
    this.leaseTicks = renewed[1]!;
    this.certainUntil = sent + Math.floor((this.leaseTicks * 7) / 13) * tick;
    this.renewed = number;
    this.#clock = [sent, moment[1]];
  }

  /** Returns the time of the group. It includes the time by which an update may have been delayed. */
  groupTime(now: number, [, committed]: Moment, tick: number): number {
    const [sent, time] = this.#clock ?? [now, 0];
    return Math.max(time + Math.floor((now - sent) / tick), committed);
  }

  forgetPings(): void {
    this.pings = [];
    this.pingAtOnce();
  }

  /** Ends the certainty, since the lease has changed or the clock has missed time. */
  reset(): void {
    this.certainUntil = 0;
    this.leaseTicks = Infinity;
    this.#clock = undefined;
    this.forgetPings();
  }
}
