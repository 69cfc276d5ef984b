// The state machine of a client, without a socket or a clock. This folder mirrors `src/clients/client/`, and
// `test/client/replay.test.ts` compares the two.
//
// `link.ts` decides when and where to connect, `calls.ts` orders and repeats the calls, `mirror.ts` has the
// followed data, and `lease.ts` decides whether the client can use its locks and jobs.

import { assert } from '../assert.js';
import { bytesOf } from '../protocol/keys.js';
import type { Goodbye, Moment, Terms, ToClient, UpdateMessage } from '../protocol/messages.js';
import { VERSION, messagesOf } from '../protocol/messages.js';
import { variant } from '../protocol/wire.js';
import { Calls } from './calls.js';
import type { ClientInput } from './io.js';
import { Certainty } from './lease.js';
import { type DrawBelow, Link } from './link.js';
import { Mirror } from './mirror.js';
import { Outbox } from './outbox.js';

/**
 * Pass any number of inputs to `accept`, call `advance`, and carry out what the outbox has. Times are
 * milliseconds that never decrease.
 */
export class Machine {
  readonly outbox = new Outbox();
  readonly calls = new Calls(this.outbox);
  readonly mirror = new Mirror(this.outbox);
  readonly certainty = new Certainty();
  /** That of the last update. */
  moment: Moment = { index: 0, time: 0, lease: undefined, version: 0 };
  readonly #link: Link;
  #terms: Terms | undefined;
  /** The update that is arriving. */
  #update: UpdateMessage[] = [];

  constructor(addresses: number, drawBelow: DrawBelow) {
    this.#link = new Link(addresses, drawBelow);
  }

  /** Whether the client is connected, and has caught up. */
  get isReady(): boolean {
    return this.#link.stage === 'Open';
  }

  /** Those of the last gateway. Read them only once a gateway has accepted the client. */
  get terms(): Terms {
    assert(this.#terms !== undefined, 'an accepted client has terms');
    return this.#terms;
  }

  /** Accepts any input. */
  accept(now: number, input: ClientInput): void {
    switch (input.type) {
      case 'Opened':
        return this.#onOpened(now, input.token);
      case 'Received':
        return this.#onReceived(now, input.frame);
      case 'Closed':
        return this.#onClosed(now, input.reason);
      case 'Request':
        return this.calls.add(input.request, now + input.timeout, input.onReply);
      case 'Resumed':
        return this.certainty.reset();
      case 'Reconnect':
        return this.#onReconnect(now);
    }
  }

  /** Does what is due after the inputs of a step. Returns the time of the next step without inputs. */
  advance(now: number): number {
    const link = this.#link;

    // While an update is arriving, each of its frames sets the deadline instead.
    if (link.stage === 'Open' && this.#update.length === 0) link.deadline = this.#pongDeadline();
    if (link.deadline <= now && link.stage !== 'Waiting') {
      this.#disconnect(now, variant('TimedOut'));
    }

    const connect = link.connectIfDue(now);
    if (connect) this.outbox.push(connect);
    this.calls.endLate(now);

    let nextStep = link.deadline;
    if (link.isAdmitted()) {
      const nextPing = this.certainty.pingIfDue(now, this.#pingInterval(), this.outbox);
      nextStep = Math.min(nextStep, nextPing);
    }
    if (link.stage === 'Open') this.calls.send(now, this.terms, this.moment);
    this.outbox.endFrame();

    const isConfirmed = this.mirror.ownsSomething() && now < this.certainty.until;
    if (isConfirmed) nextStep = Math.min(nextStep, this.certainty.until);
    return Math.min(nextStep, this.calls.nextTimer(now));
  }

  /** Ends all calls, and the use of locks and jobs. Do not call `advance` afterwards. */
  close(): void {
    this.calls.endAll('Closed');
    this.certainty.reset();
  }

  #pingInterval(): number {
    const { leaseTime: offered, tickInMs } = this.terms;
    // Another gateway may have opened the lease, with a shorter time.
    const time = Math.min(offered, this.certainty.leaseTime ?? offered);
    return Math.max((time * tickInMs) / PINGS, SHORTEST_INTERVAL);
  }

  #pongDeadline(): number {
    const sentAt = this.certainty.unansweredSince();
    if (sentAt === undefined) return Infinity;
    return Math.max(sentAt, this.#link.progress) + this.#pingInterval();
  }

  #onOpened(now: number, token: string): void {
    if (this.#link.stage !== 'Connecting') return;

    this.#link.enter('Greeting', now);
    this.outbox.send(['Hello', [VERSION], token]);
  }

  #onReceived(now: number, frame: Uint8Array): void {
    if (this.#link.stage === 'Waiting') return;

    const goodbye = this.#receive(now, frame);
    if (goodbye) this.#disconnect(now, goodbye);
  }

  #onClosed(now: number, reason: string): void {
    if (this.#link.stage !== 'Waiting') this.#disconnect(now, variant('Transport', reason));
  }

  #onReconnect(now: number): void {
    this.#onClosed(now, 'reconnect() was called');
    this.#link.connectAtOnce();
  }

  /** Returns the reason if the connection must end. So do the methods that it calls. */
  #receive(now: number, frame: Uint8Array): Goodbye | undefined {
    const continuesUpdate = this.#update.length > 0;

    try {
      for (const message of messagesOf(frame)) {
        const goodbye = this.#onMessage(now, message);
        if (goodbye) return goodbye;
      }
    } catch {
      return MALFORMED;
    }

    // A long update may delay a pong. An update that fits into one frame is no excuse.
    if (continuesUpdate || this.#update.length > 0) this.#link.enter(this.#link.stage, now);
    return undefined;
  }

  #onMessage(now: number, message: ToClient): Goodbye | undefined {
    if (message.type === 'Bye') return message.reason;
    if (message.type === 'Welcome') return this.#resume(now, message.terms);
    if (!this.#link.isAdmitted()) return MALFORMED;
    if (message.type === 'End') return this.#apply(now, message.moment);

    this.#update.push(message);
    return undefined;
  }

  #resume(now: number, terms: Terms): Goodbye | undefined {
    if (this.#link.stage !== 'Greeting') return MALFORMED;
    // The ids of sessions and leases are log indexes. In another group, they belong to somebody else.
    if (this.#terms && this.#terms.group !== terms.group) return variant('WrongGroup');
    if (terms.version !== VERSION) return variant('Incompatible');

    this.#terms = terms;
    this.#link.enter('Resuming', now);

    const follows = this.mirror.follows().map(({ name, prefix }) => [name, bytesOf(prefix)]);
    this.outbox.send(['Resume', this.moment.index, follows, this.moment.lease ?? null]);
    return undefined;
  }

  /** Applies the update that has arrived. Emits its events, and then its replies. */
  #apply(now: number, moment: Moment): Goodbye | undefined {
    if (moment.index < this.moment.index) return MALFORMED;

    const isFirst = this.#link.stage === 'Resuming';
    const hasOtherLease = moment.lease !== this.moment.lease;
    if (hasOtherLease) {
      this.certainty.reset();
      this.mirror.reportLostEntries();
    }
    // In both cases, the gateway sends all holdings again.
    if (isFirst || hasOtherLease) this.mirror.forgetHoldings();
    this.moment = moment;

    const update = this.#update;
    this.#update = [];
    for (const message of update) {
      if (message.type === 'Pong') {
        this.certainty.onPong(message.id, message.renewed, moment, this.terms.tickInMs);
      } else if (message.type !== 'Reply') {
        this.mirror.apply(message);
      }
    }
    this.mirror.complete(this.certainty);

    if (isFirst) {
      this.#link.enter('Open', now);
      this.outbox.push({ type: 'Ready' });
    }
    for (const message of update) {
      if (message.type === 'Reply') this.calls.onReply(now, message.id, message.outcome);
    }
    return undefined;
  }

  #disconnect(now: number, reason: Goodbye): void {
    this.#update = [];
    this.outbox.close(reason);
    this.#link.onClosed(now, reason, this.moment.lease !== undefined);
    this.certainty.forgetPings();
    this.calls.onDisconnected();
  }
}

const MALFORMED: Goodbye = variant('Malformed');

/** A client pings this many times in the time of a lease. */
const PINGS = 5;
const SHORTEST_INTERVAL = 1;
