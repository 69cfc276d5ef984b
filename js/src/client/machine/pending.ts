// One call of a client that has no outcome yet.

import type { CallId } from '../protocol/messages.js';
import { type Outcome, isTemporary, isTooFast } from '../protocol/outcome.js';
import type { Index, Ticks, WireVariant } from '../protocol/wire.js';
import { type Comparison, withStoredForm } from './comparisons.js';
import type { OnReply } from './io.js';
import { type Class, type Request, classOf, sizeOf } from './request.js';

/** The place of a command in its session. */
export interface CommandId {
  readonly session: Index;
  readonly sequence: number;
  /** The lowest number that has not ended. */
  readonly answeredBelow: number;
}

export interface Deadline {
  readonly at: number;
  /** Whether a long transfer postpones it. */
  readonly isDefault: boolean;
}

/** The read of a value that a command compares. */
export interface Lookup {
  readonly command: Pending;
  readonly comparison: Comparison;
}

export class Pending {
  /** Its position among all calls, and its id in frames. */
  readonly id: CallId;
  request: Request;
  readonly class: Class;
  bytes: number;
  readonly deadline: Deadline;
  /** Is missing for an opening and a lookup. */
  readonly onReply: OnReply | undefined;
  /** Its number in the session of the client, if it has one. */
  sequence: number | undefined;
  /** Whether a copy is under way on this connection. */
  isSent = false;
  /** Whether an earlier copy has an unknown outcome. */
  mayHaveRun = false;
  /** Is set if this call is a lookup. */
  lookup: Lookup | undefined;
  /** Its comparisons whose lookups have not begun. */
  readonly unread: Comparison[];
  /** How many of its comparisons lack the stored value. */
  unresolved: number;

  constructor(id: CallId, request: Request, deadline: Deadline, onReply: OnReply | undefined) {
    this.id = id;
    this.request = request;
    this.class = classOf(request);
    this.bytes = sizeOf(request);
    this.deadline = deadline;
    this.onReply = onReply;
    this.unread = [...(request.comparisons ?? [])];
    this.unresolved = this.unread.length;
  }

  /** Handles the outcome of one of its lookups. Returns false if that must be repeated. */
  resolve(comparison: Comparison, outcome: Outcome): boolean {
    if (isTemporary(outcome) || isTooFast(outcome)) {
      this.unread.push(comparison);
      return false;
    }

    const method = withStoredForm(this.request.method, comparison, outcome);
    this.request = { ...this.request, method };
    this.bytes = sizeOf(this.request);
    this.unresolved -= 1;
    return true;
  }

  endsLease(): boolean {
    const [method, command] = this.request.method;
    return method === 'Process' && (command as WireVariant)[0] === 'End';
  }

  closesSession(): boolean {
    const [method] = this.request.method;
    return method === 'CloseOwnSession';
  }

  awaitsJob(): boolean {
    const [method, query] = this.request.method;
    return method === 'Read' && (query as WireVariant)[0] === 'JobResult';
  }

  hasEffect(): boolean {
    return this.class === 'Command' || this.class === 'Publish';
  }

  /** Returns whether a copy may have taken effect, or may still do so. */
  mayTakeEffect(): boolean {
    return this.mayHaveRun || (this.isSent && this.hasEffect());
  }

  /** Returns whether it waits for its reply even after its deadline. */
  outlastsDeadline(): boolean {
    // The gateway reports who has received an event in time. Contents take as long as they take.
    return this.isSent && (this.class === 'Publish' || this.class === 'Follow');
  }

  /** Returns the message for one copy. Without a timeout, the gateway uses that of the group. */
  message(
    version: number,
    { command, timeout }: { command?: CommandId; timeout?: Ticks },
  ): WireVariant {
    const { method, shapes = [] } = this.request;
    const session = command ? [command.session, command.sequence, command.answeredBelow] : null;
    const known = shapes.filter(({ fromVersion }) => fromVersion <= version);
    const namedShapes = known.map(({ name, shape }) => [name, shape]);
    return ['Call', [this.id, session, timeout ?? null, namedShapes, method]];
  }
}
