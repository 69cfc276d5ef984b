// The state machine of a client, without a socket or a clock. It is a port of `src/clients/client/mod.rs`, and
// `test/client/replay.test.ts` compares the two.
//
// Pass any number of inputs, call `step`, and carry out the outputs. Times are milliseconds that never decrease.

import { Calls } from './calls.js';
import { Certainty } from './lease.js';
import { CONNECTING, type Draw, GREETING, Link, OPEN, RESUMING, WAITING } from './link.js';
import { type Message, type Moment, type Part, type Terms, messagesOf } from './messages.js';
import { Mirror } from './mirror.js';
import { Outbox } from './outbox.js';
import { type Variant, bytesOf, check } from './wire.js';

const VERSION = 1;
/** A client pings this many times in the time of a lease. */
const PINGS = 5;

export class Machine {
  readonly outbox = new Outbox();
  readonly calls = new Calls(this.outbox);
  readonly mirror = new Mirror(this.outbox);
  readonly certainty = new Certainty();
  readonly link: Link;
  /** Those of the last gateway. */
  terms: Terms | undefined;
  /** That of the last update. */
  moment: Moment = [0, 0, undefined, 0];
  /** The update that is arriving. */
  #update: Message[] = [];

  constructor(addresses: number, draw: Draw) {
    this.link = new Link(addresses, draw);
  }

  /** Returns the time of the next step without inputs. */
  step(now: number): number {
    const { link, calls, certainty, outbox } = this;
    if (link.stage === OPEN && this.#update.length === 0) {
      const unanswered = certainty.pings[0]?.[1] ?? Infinity;
      link.deadline = Math.max(unanswered, link.progress) + this.#pingInterval();
    }
    if (link.deadline <= now) {
      if (link.stage !== WAITING) this.disconnect(now, ['TimedOut']);
      else {
        link.enter(CONNECTING, now);
        outbox.add('connect', link.address);
      }
    }
    calls.endLate(now);
    const ping =
      link.stage < RESUMING ? Infinity : certainty.pingIfDue(now, this.#pingInterval(), outbox);
    if (link.stage === OPEN) calls.send(now, this.terms!, this.moment);
    outbox.endFrame();
    const isConfirmed = this.mirror.holdings.size > 0 && now < certainty.certainUntil;
    const uncertainAt = isConfirmed ? certainty.certainUntil : Infinity;
    return Math.min(link.deadline, ping, uncertainAt, calls.nextTimer(now));
  }

  onOpened(now: number, token: string): void {
    if (this.link.stage !== CONNECTING) return;
    this.link.enter(GREETING, now);
    this.outbox.send('Hello', [VERSION], token);
  }

  /** Accepts any frame. */
  receive(now: number, frame: Uint8Array): void {
    if (this.link.stage === WAITING) return;
    // A long update may delay a pong. An update that fits into one frame is no excuse.
    const continues = this.#update.length > 0;
    try {
      for (const message of messagesOf(frame)) {
        const reason = this.#onMessage(now, message);
        if (reason) return this.disconnect(now, reason);
      }
    } catch {
      return this.disconnect(now, ['Malformed']);
    }
    if (continues || this.#update.length > 0) this.link.enter(this.link.stage, now);
  }

  /** Ends the connection. The client connects again by itself. */
  disconnect(now: number, reason: Variant): void {
    if (this.link.stage === WAITING) return;
    this.#update = [];
    this.outbox.add('close', reason);
    this.link.onClosed(now, reason[0], this.moment[2] !== undefined);
    this.certainty.forgetPings();
    this.calls.onDisconnected();
  }

  #pingInterval(): number {
    // Another gateway may have opened the lease, with a shorter time.
    const ticks = Math.min(this.terms!.leaseTicks, this.certainty.leaseTicks);
    return Math.max((ticks * this.terms!.tickInMs) / PINGS, 1);
  }

  /** Returns a reason to end the connection. */
  #onMessage(now: number, message: Message): Variant | void {
    if (message[0] === 'Bye') return message[1];
    if (message[0] === 'Welcome') return this.#resume(now, message[1]);
    check(this.link.stage >= RESUMING);
    if (message[0] === 'End') this.#apply(now, message[1]);
    else this.#update.push(message);
  }

  #resume(now: number, terms: Terms): Variant | void {
    check(this.link.stage === GREETING);
    // The ids of sessions and leases are log indexes. In another group, they belong to somebody else.
    if (this.terms && this.terms.group !== terms.group) return ['WrongGroup'];
    if (terms.version !== VERSION) return ['Incompatible'];
    this.terms = terms;
    this.link.enter(RESUMING, now);
    const follows = [...this.mirror.tables.keys()]
      .sort()
      .flatMap((name) =>
        Array.from(this.mirror.tables.get(name)!.follows.keys(), (it) => [name, bytesOf(it)]),
      );
    this.outbox.send('Resume', this.moment[0], follows, this.moment[2] ?? null);
  }

  /** Applies the update that has arrived. Emits its events, and then its replies. */
  #apply(now: number, moment: Moment): void {
    const { link, mirror, certainty } = this;
    check(moment[0] >= this.moment[0]);
    const [isFirst, hasOtherLease] = [link.stage === RESUMING, moment[2] !== this.moment[2]];
    if (hasOtherLease) certainty.reset();
    if (isFirst || hasOtherLease) mirror.forgetHoldings(hasOtherLease);
    this.moment = moment;
    const update = this.#update.splice(0);
    for (const it of update) {
      if (it[0] === 'Pong') certainty.onPong(it[1], it[2], moment, this.terms!.tickInMs);
      else if (it[0] !== 'Reply') mirror.apply(it as Part);
    }
    mirror.complete(certainty);
    if (isFirst) {
      link.enter(OPEN, now);
      this.outbox.add('ready');
    }
    for (const it of update) if (it[0] === 'Reply') this.calls.onReply(now, it[1], it[2]);
  }
}
