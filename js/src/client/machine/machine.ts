// The state machine of a client, without a socket or a clock. This folder mirrors `src/clients/client/`, and
// `test/client/replay.test.ts` compares the two.
//
// - `link.ts` and `addresses.ts` decide when and where to connect, and `pieces.ts` divides large frames.
// - `renewal.ts` and `refusals.ts` handle tokens that expire or fail.
// - `calls.ts` orders and repeats the calls, and `mirror.ts` has the followed data.
// - `lease.ts` decides whether the client can use its locks and jobs.

import { utf8 } from '../../bytes.js';
import { assert } from '../assert.js';
import { encodeFollow } from '../protocol/follow.js';
import type { Key } from '../protocol/keys.js';
import type { CallId, Goodbye, Moment, Terms } from '../protocol/messages.js';
import type { ToClient, UpdateMessage } from '../protocol/messages.js';
import { MAX_TOKEN_BYTES, VERSION, VERSIONS, messagesOf } from '../protocol/messages.js';
import type { Explanation } from '../protocol/outcome.js';
import { type Ticks, malformed, variant } from '../protocol/wire.js';
import type { Servers } from '../protocol/urls.js';
import type { DrawBelow } from './addresses.js';
import { Calls } from './calls.js';
import type { ClientInput } from './io.js';
import { Certainty } from './lease.js';
import { Link, type Need } from './link.js';
import { Mirror } from './mirror.js';
import { Outbox } from './outbox.js';
import type { Deadline } from './pending.js';
import { Receiver } from './pieces.js';
import { Refusals } from './refusals.js';
import { TokenRenewal } from './renewal.js';
import type { Timeout } from './request.js';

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
  /** How often the user has changed. A call that waits outside of this machine must compare it. */
  userChanges = 0;
  readonly #link: Link;
  readonly #defaultTimeout: number;
  #terms: Terms | undefined;
  /** The update that is arriving. */
  #update: UpdateMessage[] = [];
  #receiver = new Receiver();
  /** When a long transfer last made progress, in either direction. */
  #transferredAt = 0;
  /** The last user that a gateway has named. */
  #user: Key | undefined;
  #renewal = new TokenRenewal();
  readonly #refusals = new Refusals();
  #wasReady = false;

  constructor(servers: Servers, defaultTimeout: number, drawBelow: DrawBelow) {
    this.#link = new Link(servers, drawBelow);
    this.#defaultTimeout = defaultTimeout;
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

  get hasTerms(): boolean {
    return this.#terms !== undefined;
  }

  deadlineOf(now: number, timeout: Timeout): Deadline {
    const isDefault = timeout === 'Default';
    return { at: now + (isDefault ? this.#defaultTimeout : timeout), isDefault };
  }

  /** Accepts any input. */
  accept(now: number, input: ClientInput): void {
    switch (input.type) {
      case 'Opened':
        return this.#onOpened(now, input.token);
      case 'Token':
        return this.#onToken(input.token);
      case 'Received':
        return this.#onReceived(now, input.frame);
      case 'Closed':
        return this.#onClosed(now, input.reason);
      case 'Request':
        return this.calls.add(input.request, this.deadlineOf(now, input.timeout), input.onReply);
      case 'Abort':
        return this.calls.abort(input.onReply);
      case 'Resumed':
        return this.certainty.reset();
      case 'Reconnect':
        return this.#onReconnect(now);
    }
  }

  /** Does what is due after the inputs of a step. Returns the time of the next step without inputs. */
  advance(now: number): number {
    const link = this.#link;

    if (this.#waitsForPongs()) link.deadline = this.#pongDeadline();
    if (link.deadline <= now && link.stage !== 'Waiting') {
      this.#disconnect(now, variant('TimedOut'));
    }

    this.calls.endLate(now);
    if (link.stage === 'Waiting') {
      const connect = link.connectIfDue(now, this.#need());
      if (connect) this.outbox.push(connect);
    }

    let nextStep = link.deadline;
    if (this.#mayOvertake()) nextStep = Math.min(nextStep, this.#sendOvertaking(now));
    if (link.stage === 'Open') this.calls.send(now, this.terms, this.moment);
    this.outbox.flush(now);

    const isConfirmed = this.mirror.ownsSomething() && now < this.certainty.until;
    if (isConfirmed) nextStep = Math.min(nextStep, this.certainty.until);
    return Math.min(nextStep, this.calls.nextTimer(now));
  }

  /** Ends all calls, and the use of locks and jobs. Do not call `advance` afterwards. */
  close(): void {
    this.calls.endAll('Closed');
    this.certainty.reset();
  }

  /** Returns whether no ping can arrive before `Resume`. */
  #mayOvertake(): boolean {
    return this.isReady || (this.#link.stage === 'Resuming' && !this.outbox.sender.hasWaiting());
  }

  /** Acknowledges, pings, and asks for a token. Returns when the next of those is due. */
  #sendOvertaking(now: number): number {
    const pieces = this.#receiver.takeAck();
    if (pieces !== undefined) this.outbox.overtake(['Ack', pieces]);

    const needsToken = this.#renewal.askIfDue(now);
    if (needsToken) this.outbox.push({ type: 'TokenNeeded' });

    const nextPing = this.certainty.pingIfDue(now, this.#pingInterval(), this.outbox);
    return Math.min(nextPing, this.#renewal.askAt);
  }

  #leaseTime(): number {
    const { leaseTime: offered, tickInMs } = this.terms;
    // Another gateway may have opened the lease, with a shorter time.
    return Math.min(offered, this.certainty.leaseTime ?? offered) * tickInMs;
  }

  #pingInterval(): number {
    return Math.max(this.#leaseTime() / PINGS, SHORTEST_INTERVAL);
  }

  /** Returns whether pongs are the sign of life. Otherwise the link has a time for each stage or frame. */
  #waitsForPongs(): boolean {
    return this.#isReceiving() ? this.outbox.sender.usesPieces : this.isReady;
  }

  /** A transfer excuses only a short delay, since a server without a majority can still send and acknowledge. */
  #pongDeadline(): number {
    const sentAt = this.certainty.unansweredSince();
    if (sentAt === undefined) return Infinity;

    const since = Math.max(sentAt, this.#link.progress);
    const excused = Math.min(Math.max(this.#transferredAt, since), since + LONGEST_QUEUEING);
    return excused + this.#pingInterval();
  }

  /** Returns whether an update has begun, and is not complete. */
  #isReceiving(): boolean {
    return this.#update.length > 0 || this.#receiver.hasPart();
  }

  #need(): Need {
    if (this.calls.hasRequests() || this.#refusals.isUndecided() || !this.#wasReady) return 'Calls';

    // A client follows what its lease owns. The lease can outlast its TTL while the group has no leader.
    const follows = this.mirror.tables.size > 0 || this.moment.lease !== undefined;
    return follows ? 'Follows' : 'Nothing';
  }

  #onOpened(now: number, token: string): void {
    if (this.#link.stage !== 'Connecting') return;
    if (isTooLong(token)) {
      this.#disconnect(now, variant('TokenTooLong'));
      return;
    }

    this.#link.enter('Greeting', now);
    this.outbox.send(['Hello', VERSIONS, token]);
  }

  /** A token that is too long is reported by the next connection. Until then, the old rights hold. */
  #onToken(token: string): void {
    if (!this.outbox.sender.usesPieces || !this.#mayOvertake() || isTooLong(token)) return;

    const isUseful = this.#renewal.onToken(token);
    if (isUseful) this.outbox.overtake(['Renew', token]);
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

  /** Returns the reason if the connection must end. The methods that it calls throw if a message is malformed. */
  #receive(now: number, frame: Uint8Array): Goodbye | undefined {
    const wasReceiving = this.#isReceiving();

    try {
      for (const message of messagesOf(frame)) {
        if (message.type === 'Bye') return message.reason;

        if (message.type === 'Welcome') {
          const goodbye = this.#resume(now, message.terms);
          if (goodbye) return goodbye;
        } else {
          this.#onMessage(now, message);
        }
      }
    } catch {
      return MALFORMED;
    }

    // A long update may delay a pong or a reply. An update that fits into one frame is no excuse.
    if (wasReceiving || this.#isReceiving()) {
      this.#onTransfer(now);
      const beginsFirst = this.#link.stage === 'Resuming' && !wasReceiving;
      if (beginsFirst || !this.outbox.sender.usesPieces) this.#link.enter(this.#link.stage, now);
    }
    return undefined;
  }

  #onMessage(now: number, message: ToClient): void {
    if (!this.#link.isAdmitted()) throw malformed();

    switch (message.type) {
      case 'Welcome':
      case 'Bye':
        throw malformed();
      case 'Piece':
        return this.#onPiece(now, message.bytes, message.isLast);
      case 'Ack':
        return this.#onAck(now, message.pieces);
      case 'EarlyPong':
        return this.certainty.onEarlyPong(message.pong, this.moment, this.terms.tickInMs);
      case 'Admitted':
        return this.#onAdmitted(now, message.user, message.validFor);
      case 'Addresses':
        return this.#link.addresses.learn(message.addresses);
      case 'End':
        return this.#apply(now, message.moment);
      default:
        this.#update.push(message);
    }
  }

  #onPiece(now: number, bytes: Uint8Array, isLast: boolean): void {
    const frame = this.#receiver.onPiece(bytes, isLast);
    if (!frame) return;

    for (const message of messagesOf(frame)) {
      if (message.type === 'Piece') throw malformed();
      this.#onMessage(now, message);
    }
  }

  #onAck(now: number, pieces: number): void {
    const { sender } = this.outbox;
    sender.onAck(now, pieces);
    if (sender.hasWaiting() || sender.hasUnacknowledged()) this.#onTransfer(now);

    // The first update waits for the end of a long `Resume`.
    if (this.#link.stage === 'Resuming') this.#link.enter('Resuming', now);
  }

  /** Records that a long transfer has made progress. */
  #onTransfer(now: number): void {
    this.#transferredAt = now;
    this.calls.earliestDefault = now + this.#defaultTimeout;
  }

  /** This message precedes the first update, so no call was sent with the rights of the new user. */
  #onAdmitted(now: number, user: Key, validFor: Ticks): void {
    if (this.#user !== undefined && this.#user !== user) {
      this.userChanges += 1;
      this.outbox.event({ type: 'UserChanged' });
      this.calls.endAll('UserChanged');
    }

    this.#user = user;
    this.#renewal.onAdmitted(now, validFor * this.terms.tickInMs);
  }

  #resume(now: number, terms: Terms): Goodbye | undefined {
    if (this.#link.stage !== 'Greeting') return MALFORMED;
    // The ids of sessions and leases are log indexes. In another group, they belong to somebody else.
    if (this.#terms && this.#terms.group !== terms.group) return variant('WrongGroup');
    if (!VERSIONS.includes(terms.version)) return variant('Incompatible');

    this.#terms = terms;
    this.outbox.maxCallBytes = terms.maxReadBytes;
    this.outbox.sender.usesPieces = terms.version === VERSION;
    this.#refusals.reset();
    this.#link.enter('Resuming', now);

    const follows = this.mirror.follows().map(encodeFollow);
    const takesParts = terms.version === VERSION ? [true] : [];
    this.outbox.send([
      'Resume',
      this.moment.index,
      follows,
      this.moment.lease ?? null,
      ...takesParts,
    ]);
    return undefined;
  }

  /** Applies the update that has arrived. Emits its events, and then its replies. */
  #apply(now: number, moment: Moment): void {
    if (moment.index < this.moment.index) throw malformed();

    const isFirst = this.#link.stage === 'Resuming';
    if (isFirst) this.mirror.onConnected();
    if (isFirst && this.#wasReady) this.outbox.event({ type: 'Reconnected' });

    const hasOtherLease = moment.lease !== this.moment.lease;
    if (hasOtherLease) this.#onOtherLease();
    // In both cases, the gateway sends all holdings again.
    if (isFirst || hasOtherLease) this.mirror.forgetHoldings();
    this.moment = moment;

    const update = this.#update;
    this.#update = [];
    for (const message of update) {
      if (message.type === 'Pong') {
        this.certainty.onPong(message.pong, moment, this.terms.tickInMs);
      } else if (message.type !== 'Reply' && message.type !== 'Explanation') {
        this.mirror.apply(message);
      }
    }
    const safeDeadline = this.certainty.safeDeadline(now, moment, this.terms.tickInMs);
    this.mirror.complete(safeDeadline, this.certainty);

    if (isFirst) {
      this.#wasReady = true;
      this.#link.enter('Open', now);
      this.outbox.push({ type: 'Ready' });
    }
    this.#passReplies(now, update);
  }

  #onOtherLease(): void {
    this.certainty.reset();
    if (this.moment.lease !== undefined && !this.calls.endsLease()) {
      this.outbox.event({ type: 'LeaseLost' });
    }
    this.mirror.reportLostEntries();
  }

  /** The explanation of a denial precedes its reply. */
  #passReplies(now: number, update: readonly UpdateMessage[]): void {
    const explanations = new Map<CallId, Explanation>();

    for (const message of update) {
      if (message.type === 'Explanation') explanations.set(message.id, message.explanation);
      if (message.type !== 'Reply') continue;

      const { id, outcome } = message;
      const explanation = explanations.get(id);
      this.calls.onReply(now, id, outcome.type === 'Done' ? outcome : { ...outcome, explanation });
    }
  }

  #disconnect(now: number, reason: Goodbye): void {
    this.#update = [];
    this.#receiver = new Receiver();
    this.#renewal = new TokenRenewal();
    this.outbox.close(reason);

    this.#link.onClosed(now, reason, this.moment.lease === undefined ? 0 : this.#leaseTime());
    this.certainty.forgetPings();
    this.calls.onDisconnected();

    const isRefused = this.#refusals.onClosed(now, reason);
    if (isRefused) {
      this.outbox.event({ type: 'Refused', reason });
      this.calls.onRefused();
    }
  }
}

function isTooLong(token: string): boolean {
  return utf8(token).length > MAX_TOKEN_BYTES;
}

const MALFORMED: Goodbye = variant('Malformed');

/** A client pings this many times in the time of a lease. */
const PINGS = 5;
const SHORTEST_INTERVAL = 1;
/** How long a ping and its pong may wait behind the windows of both directions. */
const LONGEST_QUEUEING = 3000;
