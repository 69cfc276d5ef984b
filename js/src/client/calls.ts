// The pending calls of a client. It is a port of `src/clients/client/calls.rs`, which explains why each command
// runs at most once and in order.
//
// A command with a number is *held* while no copy of it is under way.

import { isBytes } from '../bytes.js';
import type { Moment, Terms } from './messages.js';
import type { Outbox, Reply } from './outbox.js';
import type { Outcome, Wire } from './wire.js';

export interface Request {
  /** The variant `Method`. */
  method: [string, ...Wire[]];
  shapes?: Wire[];
  /** Whether it creates something that belongs to this client. */
  needsLease?: boolean;
}

interface Pending extends Request {
  /** Its position among all calls, and its id in frames. */
  key: number;
  isCommand: boolean;
  /** Is missing for the opening of the session or the lease. */
  reply: Reply | undefined;
  deadline: number;
  sequence?: number | undefined;
  /** Whether a copy is under way on this connection. */
  isSent?: boolean;
  /** Whether an earlier copy has an unknown outcome. */
  mayHaveRun?: boolean;
}

const PAUSE = 20;
const MAX_PENDING_CALLS = 1024;
/** The first format version in which a client can close its session. */
const CLOSES_FROM_VERSION = 5;
const TIMED_OUT: Outcome = ['Unknown', 'TimedOut'];

export class Calls {
  readonly pending = new Map<number, Pending>();
  readonly #outbox: Outbox;
  #lastKey = 0;
  #unnumbered = new Set<Pending>();
  readonly #numbered = new Set<Pending>();
  /** The other calls that are not sent. They wait for all earlier commands. */
  #others = new Set<Pending>();
  /** Those that do not wait. */
  readonly #urgent = new Set<Pending>();
  #sentOthers = 0;
  #session: number | undefined;
  #nextSequence = 1;
  #isSessionLost = false;
  /** The call that waits for the session or the lease that is being opened. */
  #openingFor: Pending | undefined;
  #pausedUntil = 0;
  #nextDeadline = Infinity;

  constructor(outbox: Outbox) {
    this.#outbox = outbox;
  }

  nextTimer(now: number): number {
    return Math.min(this.#nextDeadline, this.#pausedUntil > now ? this.#pausedUntil : Infinity);
  }

  add(request: Request, deadline: number, reply?: Reply): void {
    const isCommand = /^(Command|Transaction|Process|CloseOwnSession)$/.test(request.method[0]);
    const call = { ...request, key: ++this.#lastKey, isCommand, reply, deadline };
    this.#nextDeadline = Math.min(this.#nextDeadline, deadline);
    this.pending.set(call.key, call);
    this.#enqueue(call);
  }

  /** Sends everything that may be sent. */
  send(now: number, terms: Terms, moment: Moment): void {
    const numbered = [...this.#numbered];
    if (this.#isSessionLost && !numbered.some((it) => it.isSent)) this.#leaveSession();
    const isPaused = this.#pausedUntil > now;
    if (!isPaused && !this.#isSessionLost) this.#sendCommands(terms, moment);
    const firstCommand = (first(this.#numbered) ?? first(this.#unnumbered))?.key ?? Infinity;
    for (const call of this.#others) {
      if (call.key > firstCommand || this.#sentOthers >= MAX_PENDING_CALLS) break;
      this.#sendOther(call, now, terms);
    }
    if (!isPaused) for (const call of this.#urgent) this.#sendOther(call, now, terms);
  }

  onReply(now: number, key: number, outcome: Outcome): void {
    const call = this.pending.get(key);
    if (!call?.isSent) return;
    const [kind, name, value] = outcome;
    const isExpired = kind === 'Unknown' && name === 'SessionExpired';
    if (closesSession(call) && (isExpired || kind === 'Done')) {
      this.#session = undefined;
      this.#nextSequence = 1;
      return this.#finish(call, ['Done', 'Nothing']);
    }
    if (call.isCommand && (isTemporary(outcome) || isExpired)) {
      // Without the session, this copy has not run. One that had would have got its result.
      call.mayHaveRun ||= !isExpired && kind === 'Unknown';
      call.isSent = false;
      this.#isSessionLost ||= isExpired;
      this.#pausedUntil = now + PAUSE;
      return;
    }
    this.#finish(call, outcome);
    if (call.reply) return;
    const waiting = this.#openingFor!;
    this.#openingFor = undefined;
    if (kind === 'Done') {
      if (name === 'Session') this.#session ??= value as number;
    } else if (kind === 'Unknown' || isTemporary(outcome)) this.#pausedUntil = now + PAUSE;
    else this.#finish(waiting, waiting.mayHaveRun ? TIMED_OUT : outcome);
  }

  onDisconnected(): void {
    this.#sentOthers = 0;
    for (const call of this.pending.values()) {
      if (!call.isSent) continue;
      call.isSent = false;
      call.mayHaveRun = hasEffect(call);
      this.#nextDeadline = Math.min(this.#nextDeadline, call.deadline);
      if (call.method[0] === 'Publish') this.#finish(call, TIMED_OUT);
      else if (!call.isCommand) this.#enqueue(call);
    }
    this.#others = new Set([...this.#others].sort((a, b) => a.key - b.key));
  }

  endLate(now: number): void {
    if (now < this.#nextDeadline) return;
    this.#nextDeadline = Infinity;
    for (const call of this.pending.values()) {
      // The gateway reports who has received an event in time. Contents take as long as they take.
      if (call.isSent && /^(Publish|Follow)$/.test(call.method[0])) continue;
      if (call.deadline <= now) this.giveUp(call, 'TimedOut');
      else this.#nextDeadline = Math.min(this.#nextDeadline, call.deadline);
    }
  }

  giveUp(call: Pending, reason: string): void {
    const mayRun = call.mayHaveRun || (call.isSent && hasEffect(call));
    this.#finish(call, [mayRun ? 'Unknown' : 'NotExecuted', reason]);
  }

  #enqueue(call: Pending): void {
    const [method, query] = call.method;
    const isUrgent = !call.reply || (method === 'Read' && (query as Wire[])[0] === 'Lease');
    (call.isCommand ? this.#unnumbered : isUrgent ? this.#urgent : this.#others).add(call);
  }

  #sendCommands(terms: Terms, moment: Moment): void {
    const [, , lease, version] = moment;
    const hasLease = lease !== undefined;
    const answeredBelow = first(this.#numbered)?.sequence ?? this.#nextSequence;
    const send = (call: Pending) =>
      this.#sendCopy(call, [this.#session!, call.sequence!, answeredBelow], null);
    // The held commands up to the first gap in their numbers. The group would skip the later ones.
    let next = answeredBelow;
    for (const call of this.#numbered) {
      if (call.isSent || call.sequence !== next++ || !this.#hasOwner(call, hasLease)) break;
      send(call);
    }
    if ([...this.#numbered].some((it) => !it.isSent)) return;
    for (const call of this.#unnumbered) {
      if (this.#refuseIfLarger(call, terms.maxEntryBytes)) continue;

      // Later commands wait for the next session.
      if (closesSession(first(this.#numbered))) return;
      if (closesSession(call)) {
        if (this.#session === undefined || version < CLOSES_FROM_VERSION) {
          this.#finish(call, ['Done', 'Nothing']);
          continue;
        }
        // An earlier command may still need its kept result.
        if (this.#numbered.size > 0) return;
      }

      if (this.#session === undefined) return this.#open('OpenOwnSession', call);
      const isFull =
        this.#nextSequence - answeredBelow >= Math.min(terms.window, MAX_PENDING_CALLS);
      if (isFull || !this.#hasOwner(call, hasLease)) return;
      call.sequence = this.#nextSequence++;
      this.#unnumbered.delete(call);
      this.#numbered.add(call);
      send(call);
    }
  }

  #sendOther(call: Pending, now: number, terms: Terms): void {
    if (this.#refuseIfLarger(call, terms.maxReadBytes)) return;
    const left = Math.floor(Math.max(call.deadline - now, 0) / terms.tickInMs);
    this.#others.delete(call);
    this.#urgent.delete(call);
    this.#sentOthers++;
    this.#sendCopy(call, null, Number.isSafeInteger(left) ? left : null);
  }

  #sendCopy(call: Pending, session: Wire, timeout: Wire): void {
    call.isSent = true;
    this.#outbox.send('Call', [call.key, session, timeout, call.shapes ?? [], call.method]);
  }

  /** A frame that no gateway accepts would end each connection. */
  #refuseIfLarger(call: Pending, limit: number): boolean {
    const name = call.method[1];
    const size = sizeOf(call.method) + (typeof name === 'string' ? name.length : 0);
    if (size > limit) this.#finish(call, ['NotExecuted', 'TooLarge', size, limit]);
    return size > limit;
  }

  /** Returns whether a call has the lease that it needs. Otherwise opens one. */
  #hasOwner(call: Pending, hasLease: boolean): boolean {
    if (hasLease || !call.needsLease) return true;
    this.#open('OpenOwnLease', call);
    return false;
  }

  #open(method: string, call: Pending): void {
    if (!this.#openingFor) this.add({ method: [method] }, Infinity);
    this.#openingFor ??= call;
  }

  /** Continues in a new session with the commands of which no copy may have run. */
  #leaveSession(): void {
    for (const call of this.#numbered) {
      if (call.mayHaveRun) this.#finish(call, ['Unknown', 'SessionExpired']);
    }
    this.#unnumbered = new Set([...this.#numbered, ...this.#unnumbered]);
    this.#numbered.clear();
    this.#session = undefined;
    this.#nextSequence = 1;
    this.#isSessionLost = false;
  }

  #finish(call: Pending, outcome: Outcome): void {
    if (!this.pending.delete(call.key)) return;
    for (const set of [this.#unnumbered, this.#numbered, this.#others, this.#urgent]) {
      set.delete(call);
    }
    if (!call.isCommand && call.isSent) this.#sentOthers--;
    const isUnknown = call.mayHaveRun && outcome[0] === 'NotExecuted';
    if (call.reply) this.#outbox.add('reply', call.reply, isUnknown ? TIMED_OUT : outcome);
  }
}

/** Returns whether another attempt of a command may succeed. */
export const isTemporary = ([kind, name]: Outcome): boolean =>
  kind === 'NotExecuted'
    ? /^(Busy|NoGroup|NoLeader|TimedOut)$/.test(name)
    : kind === 'Unknown' && name === 'TimedOut';

const hasEffect = (call: Pending): boolean => call.isCommand || call.method[0] === 'Publish';

const closesSession = (call?: Pending): boolean => call?.method[0] === 'CloseOwnSession';

const first = ([call]: Set<Pending>): Pending | undefined => call;

/** Returns the size of the keys and values. */
function sizeOf(value: Wire): number {
  if (isBytes(value)) return value.length;
  return Array.isArray(value) ? value.reduce((sum: number, it: Wire) => sum + sizeOf(it), 0) : 0;
}
