// The pending calls of a client. Each gets exactly one reply, and each command runs at most once.
//
// The client numbers its commands in one ordered session. After a temporary failure or a lost connection, a
// command is *held*: it keeps its number, but no copy of it is under way. No new command is sent meanwhile.
// `src/clients/client/calls.rs` has the same rules, and explains them.

import { assert } from '../assert.js';
import type { CallId, Moment, Terms } from '../protocol/messages.js';
import { type Outcome, done, isTemporary, notExecuted, unknown } from '../protocol/outcome.js';
import { type Index, asInteger } from '../protocol/wire.js';
import type { OnReply } from './io.js';
import type { Outbox } from './outbox.js';
import { type Deadline, type Lookup, Pending } from './pending.js';
import { Replaceable } from './replacing.js';
import type { Request } from './request.js';

interface Session {
  readonly id: Index;
  /** The number of the next command. */
  next: number;
}

/** Whether the next command without a number may follow in this step. */
type Sending = 'Continues' | 'Stops';

export class Calls {
  /** No default timeout ends earlier, since a transfer may have delayed its call. */
  earliestDefault = 0;
  readonly #outbox: Outbox;
  readonly #pending = new Map<CallId, Pending>();
  /** Those with a deadline. */
  readonly #timed = new Set<Pending>();
  readonly #byCallback = new Map<OnReply, Pending>();
  #lastId: CallId = 0;
  /** The commands without a number, in their order. */
  #unnumbered = new Set<Pending>();
  /** The last of those. If it ends without a number, it remains the last one until its turn. */
  #lastUnnumbered: Pending | undefined;
  readonly #replaceable = new Replaceable();
  /** In the order of their numbers. */
  readonly #numbered = new Set<Pending>();
  /** The numbered commands of which no copy is under way. */
  readonly #held = new Set<Pending>();
  /** The other calls that are not sent, in their order. They wait for all earlier commands. */
  #others = new Set<Pending>();
  /** Those that do not wait. */
  readonly #urgent = new Set<Pending>();
  /** How many calls other than commands are under way. */
  #sentOthers = 0;
  #session: Session | undefined;
  /** Whether the group has dropped the session. */
  #isSessionLost = false;
  /** The format version of the group, as of the last update. */
  #version = 0;
  /** The call that waits for the session or the lease that is being opened. */
  #openingFor: Pending | undefined;
  /** The end of the pause after a failed attempt. */
  #pausedUntil = 0;
  /** The last pause of the held commands. Zero once a command has got its result. */
  #pause = 0;
  #nextDeadline = Infinity;

  constructor(outbox: Outbox) {
    this.#outbox = outbox;
  }

  /** Returns whether no call is pending, apart from follows and waits for results. */
  isIdle(): boolean {
    for (const call of this.#pending.values()) {
      if (call.class !== 'Follow' && !call.awaitsJob()) return false;
    }
    return true;
  }

  /** Returns whether the program waits for a call. */
  hasRequests(): boolean {
    return this.#pending.size > (this.#openingFor ? 1 : 0);
  }

  /** Returns whether a pending call may have ended the lease. */
  endsLease(): boolean {
    return [...this.#pending.values()].some((call) => call.endsLease() && call.mayTakeEffect());
  }

  /** Returns the time at which a deadline passes, unless a transfer postpones it further. */
  timeOf({ at, isDefault }: Deadline): number {
    return isDefault ? Math.max(at, this.earliestDefault) : at;
  }

  nextTimer(now: number): number {
    if (this.#pausedUntil > now) return Math.min(this.#nextDeadline, this.#pausedUntil);
    return this.#nextDeadline;
  }

  add(request: Request, deadline: Deadline, onReply?: OnReply, lookup?: Lookup): void {
    this.#lastId += 1;
    const call = new Pending(this.#lastId, request, deadline, onReply);
    call.lookup = lookup;

    const former = onReply && this.#replaceable.add(call);
    if (former && this.#unnumbered.has(former)) this.#finish(former, notExecuted('Replaced'));

    this.#nextDeadline = Math.min(this.#nextDeadline, deadline.at);
    this.#pending.set(call.id, call);
    if (deadline.at < Infinity) this.#timed.add(call);
    if (onReply) this.#byCallback.set(onReply, call);
    this.#enqueue(call);
  }

  /** Sends everything that may be sent. */
  send(now: number, terms: Terms, moment: Moment): void {
    this.#version = moment.version;
    assert(this.#held.size <= this.#numbered.size, 'held commands are numbered');
    const isPaused = now < this.#pausedUntil;

    // The reply to a copy that is under way may still be a result.
    if (this.#isSessionLost && this.#held.size === this.#numbered.size) this.#leaveSession();

    if (!isPaused && !this.#isSessionLost) {
      this.#sendHeld(moment);
      if (this.#held.size === 0) this.#sendUnnumbered(terms, moment);
    }

    this.#sendOthers(now, terms);

    if (!isPaused) {
      for (const call of this.#urgent) this.#sendOther(call, now, terms);
    }
  }

  onReply(now: number, id: CallId, outcome: Outcome): void {
    const call = this.#pending.get(id);
    if (!call?.isSent) return;

    const isExpired = outcome.type === 'Unknown' && outcome.reason.name === 'SessionExpired';
    if (call.closesSession() && (isExpired || outcome.type === 'Done')) {
      this.#session = undefined;
      this.#finish(call, done('Nothing'));
      return;
    }

    if (call.class === 'Command' && (isExpired || isTemporary(outcome))) {
      // Without the session, this copy has not run. One that had would have got its result.
      if (isExpired) this.#isSessionLost = true;
      else if (outcome.type === 'Unknown') call.mayHaveRun = true;

      call.isSent = false;
      this.#held.add(call);

      // The pause doubles in each round, since all held commands are sent again.
      if (this.#held.size === 1) {
        this.#pause = Math.min(Math.max(2 * this.#pause, PAUSE), LONGEST_PAUSE);
      }
      this.#pausedUntil = now + Math.max(this.#pause, PAUSE);
      return;
    }
    if (call.class === 'Command') this.#pause = 0;

    this.#finish(call, outcome);
    if (call.class === 'Opening') this.#onOpened(now, outcome);
    if (call.lookup) this.#onLookedUp(now, call.lookup, outcome);
  }

  /** Prepares the calls that were under way for the next connection. */
  onDisconnected(): void {
    this.#sentOthers = 0;

    for (const call of this.#pending.values()) {
      if (!call.isSent) continue;

      call.isSent = false;
      call.mayHaveRun = call.hasEffect();
      this.#nextDeadline = Math.min(this.#nextDeadline, call.deadline.at);

      if (call.class === 'Command') this.#held.add(call);
      else if (call.class === 'Publish') this.#finish(call, unknown('TimedOut'));
      else this.#enqueue(call);
    }

    const inOrder = [...this.#others].sort((left, right) => left.id - right.id);
    this.#others = new Set(inOrder);
  }

  /** Ends the calls whose deadlines have passed. */
  endLate(now: number): void {
    if (now < this.#nextDeadline) return;

    this.#nextDeadline = Infinity;
    for (const call of this.#timed) {
      if (call.outlastsDeadline()) continue;

      const deadline = this.timeOf(call.deadline);
      if (deadline <= now) this.#giveUp(call, 'TimedOut');
      else this.#nextDeadline = Math.min(this.#nextDeadline, deadline);
    }
  }

  /** Returns whether a copy of the call with this callback waits for its reply. */
  isUnderWay(onReply: OnReply): boolean {
    const call = this.#byCallback.get(onReply);
    return call !== undefined && this.#numbered.has(call) && call.isSent;
  }

  /** Ends the call with this callback, if it is pending. No further copy is sent. */
  abort(onReply: OnReply): void {
    const call = this.#byCallback.get(onReply);
    if (call) this.#giveUp(call, 'Aborted');
  }

  endAll(reason: string): void {
    for (const call of this.#pending.values()) this.#giveUp(call, reason);
    this.#openingFor = undefined;
  }

  /** Ends the calls that have a timeout. The others begin a new opening if they need one. */
  onRefused(): void {
    for (const call of this.#pending.values()) {
      const keepsWaiting = call.deadline.at === Infinity && call.class !== 'Opening';
      if (!keepsWaiting) this.#giveUp(call, 'ClientRefused');
    }
    this.#openingFor = undefined;
  }

  #enqueue(call: Pending): void {
    const isUrgent =
      call.class === 'Renewal' || call.class === 'Opening' || call.lookup || call.request.overtakes;
    if (call.class === 'Command') this.#enqueueCommand(call);
    else if (isUrgent) this.#urgent.add(call);
    else this.#others.add(call);
  }

  #enqueueCommand(call: Pending): void {
    if (call.request.overtakes) this.#unnumbered = new Set([call, ...this.#unnumbered]);
    else this.#unnumbered.add(call);
    this.#lastUnnumbered = call;
  }

  /** Sends the held commands up to the first gap in their numbers. The group would skip the later ones. */
  #sendHeld(moment: Moment): void {
    const first = firstOf(this.#numbered)?.sequence;
    if (first === undefined) return;

    let next = first;
    for (const call of this.#numbered) {
      if (!this.#held.has(call) || call.sequence !== next) return;
      if (lacksLease(call, moment)) {
        this.#open('OpenOwnLease', call);
        return;
      }

      this.#held.delete(call);
      this.#sendCommand(call, next, first);
      next += 1;
    }
  }

  #sendUnnumbered(terms: Terms, moment: Moment): void {
    for (const call of this.#unnumbered) {
      if (this.#outbox.sender.isFull()) return;

      const sending = this.#sendNextCommand(call, terms, moment);
      if (sending === 'Stops') return;
    }
    if (!this.#outbox.sender.isFull()) this.#lastUnnumbered = undefined;
  }

  /** Marked calls leave a quarter of the window free until another command follows them. */
  #usableWindow(terms: Terms): number {
    const window = Math.min(terms.window, MAX_PENDING_CALLS);
    const last = this.#lastUnnumbered;
    const isMarked = last?.request.isReplaceable && this.#pending.has(last.id);
    return isMarked ? window - Math.floor(window / 4) : window;
  }

  /** Numbers and sends the first command without a number, or ends it. */
  #sendNextCommand(call: Pending, terms: Terms, moment: Moment): Sending {
    if (call.bytes > terms.maxEntryBytes) {
      this.#finish(call, notExecuted('TooLarge', call.bytes, terms.maxEntryBytes));
      return 'Continues';
    }

    const session = this.#session;
    const oldest = firstOf(this.#numbered);
    // Later commands wait for the next session.
    if (oldest?.closesSession()) return 'Stops';

    if (call.closesSession()) {
      if (!session) {
        this.#finish(call, done('Nothing'));
        return 'Continues';
      }
      // An earlier command may still need its kept result.
      if (oldest) return 'Stops';
    }

    if (!session) {
      this.#open('OpenOwnSession', call);
      return 'Stops';
    }

    const sequence = session.next;
    const first = oldest?.sequence ?? sequence;
    if (sequence - first >= this.#usableWindow(terms)) return 'Stops';
    if (lacksLease(call, moment)) {
      this.#open('OpenOwnLease', call);
      return 'Stops';
    }

    if (call.unresolved > 0) {
      this.#beginLookups();
      return 'Stops';
    }

    session.next += 1;
    if (call === this.#lastUnnumbered) this.#lastUnnumbered = undefined;
    this.#unnumbered.delete(call);
    this.#numbered.add(call);
    this.#sendCommand(call, sequence, first);
    return 'Continues';
  }

  /** Begins the lookups of the next few commands, so that those share a round trip. */
  #beginLookups(): void {
    let commands = 0;
    for (const command of this.#unnumbered) {
      const room = Math.max(MAX_LOOKUPS - this.#sentOthers - this.#urgent.size, 0);
      for (const comparison of command.unread.splice(0, room)) {
        const read: Request = { method: ['Read', comparison.query] };
        this.add(read, command.deadline, undefined, { command, comparison });
      }

      commands += 1;
      if (commands === MAX_LOOKUPS) break;
    }
  }

  #onLookedUp(now: number, { command, comparison }: Lookup, outcome: Outcome): void {
    const isResolved = command.resolve(comparison, outcome);
    if (!isResolved) this.#pausedUntil = now + PAUSE_AFTER_LOOKUP;
  }

  #sendCommand(call: Pending, sequence: number, answeredBelow: number): void {
    assert(this.#session !== undefined, 'a numbered command has a session');
    assert(!call.isSent, 'one copy of a command is under way at a time');

    call.sequence = sequence;
    const command = { session: this.#session.id, sequence, answeredBelow };
    const tooLarge = this.#outbox.call(call.message(this.#version, { command }));
    if (tooLarge) this.#finish(call, tooLarge);
    else call.isSent = true;
  }

  /** Sends the other calls that no pending command precedes. */
  #sendOthers(now: number, terms: Terms): void {
    const firstCommand = firstOf(this.#numbered) ?? firstOf(this.#unnumbered);
    // Earlier commands may be behind it.
    if (firstCommand?.request.overtakes) return;

    for (const call of this.#others) {
      if (this.#sentOthers >= MAX_PENDING_CALLS || this.#outbox.sender.isFull()) break;
      if (firstCommand && firstCommand.id < call.id) break;

      this.#sendOther(call, now, terms);
    }
  }

  #sendOther(call: Pending, now: number, terms: Terms): void {
    assert(!call.isSent, 'a waiting call is not under way');

    // A call without a deadline gets the default timeout of the group.
    const timeout = Math.floor(Math.max(this.timeOf(call.deadline) - now, 0) / terms.tickInMs);
    const tooLarge =
      call.bytes > terms.maxReadBytes
        ? notExecuted('TooLarge', call.bytes, terms.maxReadBytes)
        : this.#outbox.call(
            call.message(this.#version, Number.isSafeInteger(timeout) ? { timeout } : {}),
          );
    if (tooLarge) {
      this.#finish(call, tooLarge);
      if (call.lookup) this.#finish(call.lookup.command, tooLarge);
      return;
    }

    this.#others.delete(call);
    this.#urgent.delete(call);
    this.#sentOthers += 1;
    call.isSent = true;
  }

  /** Opens the session or the lease that a call needs, unless an opening is pending. */
  #open(method: 'OpenOwnSession' | 'OpenOwnLease', forCall: Pending): void {
    if (this.#openingFor) return;

    this.#openingFor = forCall;
    this.add({ method: [method] }, { at: Infinity, isDefault: false });
  }

  #onOpened(now: number, outcome: Outcome): void {
    const waiting = this.#openingFor;
    assert(waiting !== undefined, 'an opening is made for a call');
    this.#openingFor = undefined;

    if (outcome.type === 'Done') {
      // The update names a new lease, so only a session is taken from the answer.
      const { name, fields } = outcome.answer;
      if (name === 'Session') this.#session ??= { id: asInteger(fields[0]), next: 1 };
    } else if (outcome.type === 'Unknown' || isTemporary(outcome)) {
      this.#pausedUntil = now + PAUSE;
    } else {
      // The call that has waited for the opening fails with it.
      this.#finish(waiting, waiting.mayHaveRun ? unknown('TimedOut') : outcome);
    }
  }

  /** Continues in a new session with the commands of which no copy may have run. */
  #leaveSession(): void {
    this.#lastUnnumbered ??= [...this.#numbered].pop();
    for (const call of this.#numbered) {
      call.sequence = undefined;
      if (call.mayHaveRun) this.#finish(call, unknown('SessionExpired'));
    }

    this.#unnumbered = new Set([...this.#numbered, ...this.#unnumbered]);
    this.#numbered.clear();
    this.#held.clear();
    this.#session = undefined;
    this.#isSessionLost = false;
  }

  /** Ends a call without a reply of the gateway. */
  #giveUp(call: Pending, reason: string): void {
    this.#finish(call, call.mayTakeEffect() ? unknown(reason) : notExecuted(reason));
  }

  /** Removes a call, and replies to its request. */
  #finish(call: Pending, outcome: Outcome): void {
    // A call may have ended while it waited for an opening.
    if (!this.#pending.has(call.id)) return;

    this.#pending.delete(call.id);
    this.#timed.delete(call);
    if (call.onReply) this.#byCallback.delete(call.onReply);
    this.#replaceable.forget(call);
    if (call.class === 'Command') {
      this.#unnumbered.delete(call);
      this.#numbered.delete(call);
      this.#held.delete(call);
    } else if (call.isSent) {
      assert(this.#sentOthers > 0, 'sent calls are counted');
      this.#sentOthers -= 1;
    } else {
      this.#others.delete(call);
      this.#urgent.delete(call);
    }

    // That the last copy has not run proves nothing about an earlier one.
    const isUnknown = call.mayHaveRun && outcome.type === 'NotExecuted';
    if (call.onReply) this.#outbox.reply(call.onReply, isUnknown ? unknown('TimedOut') : outcome);
  }
}

function lacksLease(call: Pending, moment: Moment): boolean {
  return call.request.needsLease === true && moment.lease === undefined;
}

function firstOf(calls: Set<Pending>): Pending | undefined {
  const [first] = calls;
  return first;
}

const PAUSE = 20;
const LONGEST_PAUSE = 320;
/** At the default rate, a user earns the next lookups in this time. */
const PAUSE_AFTER_LOOKUP = 200;
const MAX_LOOKUPS = 16;
const MAX_PENDING_CALLS = 1024;
