// Pushes jobs that have results, and waits for those, on a member or a client. `app/src/services/waits.rs` and
// `app/src/services/requesting.rs` do that in Rust.
//
// A caller waits here between its calls, so it takes no place from a call that can run.

import type { Coder } from '../codec.js';
import type { Host, ResultReads } from '../engine/driver.js';
import type { Task } from '../engine/task.js';
import type { Value } from '../engine/values.js';
import { HamokError } from '../error.js';
import { type Place, Places } from '../places.js';
import { executed, run } from '../run.js';
import type { Call } from '../transaction.js';
import { nothing } from './collection.js';
import { type Room, sharedInterval } from './room.js';
import { Pause, aborted, delay, pauseFor, unlessAborted } from './waiting.js';

/** What a read of a result returns. Only a request expires, and it fails without a reason. */
export type JobResult =
  | [state: 'pending' | 'unanswered' | 'gone' | 'expired']
  | [state: 'answered', result: Uint8Array]
  | [state: 'failed', reason?: string];

type ReadMethod = 'readResult' | 'readRequest';

/** The calls of a job queue on a ticket. */
export interface TicketCalls {
  read(method: ReadMethod, ticket: string, waitInTicks: number): Call<JobResult>;
  forget(ticket: string): Call<boolean>;
}

/** One wait for the end of a job. */
interface Wait {
  readonly ticket: string;
  readonly signal: AbortSignal | undefined;
  /** A gateway may delay the read for this time. */
  readonly read: (waitInMs: number) => Promise<JobResult>;
}

/** A push that is repeated while the group has no room for it. */
interface Push {
  readonly signal: AbortSignal | undefined;
  /** No attempt begins from this time on, as `performance.now()` counts. */
  readonly until: number;
  readonly kind: 'Ask' | 'Request';
  readonly attempt: () => Promise<string>;
}

export class Results<R> {
  readonly #driver: Host;
  readonly #coder: Coder<R>;
  readonly #calls: TicketCalls;
  /** On a member: the pauses between two reads, by the ids of their jobs. */
  readonly #pauses = new Map<Value, Set<Pause>>();
  /** Requests have other limits than asked jobs. */
  readonly #repeatedPushes = {
    Ask: new Places(MAX_REPEATED_PUSHES),
    Request: new Places(MAX_REPEATED_PUSHES),
  };
  readonly #room: Room;
  /** The callers that wait for the end of a job. */
  #callers = 0;
  /** Ends the checks for a lack of room, when the last of them has its result. */
  #explaining: AbortController | undefined;

  constructor(room: Room, coder: Coder<R>, calls: TicketCalls) {
    this.#room = room;
    this.#driver = room.driver;
    this.#coder = coder;
    this.#calls = calls;
  }

  /** Pushes an asked job, and returns its ticket. */
  ask(push: Call<string>, signal: AbortSignal | undefined): Promise<string> {
    const attempt = () => this.#push(push, Infinity, signal);
    return this.#pushWhenThereIsRoom({ signal, until: Infinity, kind: 'Ask', attempt });
  }

  async resultOf(ticket: string, signal: AbortSignal | undefined): Promise<R> {
    const [state, result] = await this.#readUntilEnded('readResult', ticket, signal);

    if (state === 'answered') return this.#decode(result);
    if (state === 'unanswered') throw unanswered('answer');
    if (state === 'failed') {
      throw new HamokError('JobFailed', `the job has failed: ${result}`, 'executed', { result });
    }
    throw new HamokError('JobGone', GONE, 'unknown');
  }

  /** Pushes a request, and returns its result. `push` gets the ticks until the deadline. */
  async request(
    push: (deadline: number) => Call<string>,
    deadlineInMs: number,
    signal: AbortSignal | undefined,
  ): Promise<R> {
    const deadline = performance.now() + deadlineInMs;
    const attempt = () => {
      const timeLeft = Math.max(deadline - performance.now(), 1);
      const call = push(this.#driver.ticks('a time', timeLeft));
      return this.#push(call, timeLeft, signal, this.#forget);
    };
    // A push without time for its reply would turn a certain outcome into an unknown one.
    const until = deadline - Math.min(deadlineInMs / 10, TIME_FOR_REPLY);
    const ticket = await this.#pushWhenThereIsRoom({ signal, until, kind: 'Request', attempt });

    const ended = this.#readUntilEnded('readRequest', ticket, signal);
    const [state, result] = await ended.finally(() => this.#forget(ticket));

    if (state === 'answered') return this.#decode(result);
    if (state === 'unanswered') throw unanswered('serve');
    if (state === 'failed') throw new HamokError('RequestFailed', FAILED, 'executed');
    if (state === 'expired') {
      const refusal = await this.#room.check(['OwnResults'], TIME_FOR_REPLY, signal);
      if (refusal?.code === 'ResultsFull')
        throw expired('the results of this user leave no room', refusal);
      throw new HamokError('RequestExpired', 'no worker has got the request before its deadline');
    }
    throw new HamokError('RequestAbandoned', ABANDONED, 'unknown');
  }

  /** Lets the waits for a job read again, or else all waits. */
  wake(job?: Value): void {
    for (const id of job === undefined ? this.#pauses.keys() : [job]) {
      for (const pause of this.#pauses.get(id) ?? []) pause.end();
    }
  }

  /** If the push completes after an abort, `onLate` gets its ticket. */
  #push(
    call: Call<string>,
    timeoutInMs: number,
    signal: AbortSignal | undefined,
    onLate?: (ticket: string) => void,
  ): Promise<string> {
    const driver = this.#driver;
    const onLateResult = onLate as ((result: Value) => void) | undefined;
    const push = () =>
      run(driver, driver.timeout(timeoutInMs), () => call, { signal, onLateResult });

    return driver.withdrawsCalls ? push() : unlessAborted(signal, push, onLate);
  }

  async #pushWhenThereIsRoom({ signal, until, kind, attempt }: Push): Promise<string> {
    const requireSameUser = this.#driver.bindToUser?.();
    const line = this.#repeatedPushes[kind];
    const waitsAfter = kind === 'Ask' ? FULL : BUSY;
    let place: Place | undefined;
    let unsaved: Task | undefined;
    let pauses = 0;
    let cause: HamokError | undefined;

    try {
      while (performance.now() < until) {
        try {
          return await attempt();
        } catch (error) {
          cause = error as HamokError;
          if (cause.outcome !== 'not-executed' || !waitsAfter.includes(cause.code)) throw error;
        }

        unsaved ??= this.#driver.unsaved?.track({ done: nothing, failed: nothing });
        place ??= line.join();
        const longest = place.isGranted ? delay(pauses++) : Infinity;
        await pauseFor(this.#driver, place, Math.min(longest, until - performance.now()), signal);
        if (REFUSALS.includes(cause.code)) await this.#room.wait([kind], signal, until);
        if (signal?.aborted) throw aborted(signal, 'not-executed');
        requireSameUser?.();
      }
    } finally {
      if (place) line.leave(place);
      unsaved?.done(undefined);
    }

    if (this.#driver.connection?.isReady === false) throw expired('this client is offline', cause);
    throw expired(cause ? `its push was ${cause.message}` : 'it had no time', cause);
  }

  /** Lets the status name a lack of room that delays the jobs of this process. */
  async #explainDelays(signal: AbortSignal): Promise<void> {
    while (await new Pause(this.#driver, ROOM_INTERVAL, signal).ended) {
      await this.#room.wait(['OwnResults'], signal);
    }
  }

  #addCaller(): void {
    this.#callers += 1;
    if (this.#callers > 1) return;

    this.#explaining = new AbortController();
    // It only fails if the node has ended, and then the callers fail, too.
    this.#explainDelays(this.#explaining.signal).catch(nothing);
  }

  #removeCaller(): void {
    this.#callers -= 1;
    // Without a reason, each abort would create an error.
    if (this.#callers === 0) this.#explaining?.abort(null);
  }

  async #readUntilEnded(
    method: ReadMethod,
    ticket: string,
    signal: AbortSignal | undefined,
  ): Promise<JobResult> {
    const driver = this.#driver;
    const requireSameUser = driver.bindToUser?.();
    const read = async (waitInMs: number): Promise<JobResult> => {
      requireSameUser?.();
      if (signal?.aborted) throw aborted(signal, 'unknown');
      const ticks = driver.ticks('a time', waitInMs);
      return run(driver, undefined, () => this.#calls.read(method, ticket, ticks));
    };

    const wait = { ticket, signal, read };
    const reads = driver.resultReads;
    this.#addCaller();
    try {
      return await unlessAborted(signal, () =>
        reads ? this.#waitOnClient(wait, reads) : this.#waitOnMember(wait),
      );
    } catch (error) {
      const { code, message, cause } = error as HamokError;
      if (code === 'InvalidArgument') throw error;

      // The job exists, so it is not safe to push it again. The outcome of the read is irrelevant.
      const reason = message.replace('not executed: ', '');
      const text = `the job was pushed, but the wait for its result has failed: ${reason}`;
      const result = method === 'readResult' ? ticket : undefined;
      throw new HamokError(code, text, 'unknown', { cause, result });
    } finally {
      this.#removeCaller();
    }
  }

  /** Reads again after each change of the job. */
  async #waitOnMember({ ticket, signal, read }: Wait): Promise<JobResult> {
    const [job] = ticket.split('-');

    for (;;) {
      // The pause begins first, so that a change during the read ends it.
      const pause = new Pause(this.#driver, sharedInterval(WAIT, this.#callers), signal);
      const pauses = this.#pauses.get(job) ?? new Set();
      this.#pauses.set(job, pauses.add(pause));

      try {
        const result = await read(0);
        if (result[0] !== 'pending') return result;
        await pause.ended;
      } finally {
        pause.end();
        pauses.delete(pause);
        if (pauses.size === 0) this.#pauses.delete(job);
      }
    }
  }

  /** Waits in the gateway once it has a place for that, and polls until then. */
  async #waitOnClient({ signal, read }: Wait, { long, polls }: ResultReads): Promise<JobResult> {
    const begun = performance.now();
    const place = long.join();

    try {
      for (;;) {
        const isLong = place.isGranted;
        const result = await (isLong ? read(WAIT) : inTurn(polls, () => read(0)));
        if (result[0] !== 'pending') return result;
        if (place.isGranted) continue;

        // The polls of all old waits together leave most of a limited user's rate to its other calls.
        const longest = sharedInterval(WAIT, long.waiting);
        const age = Math.max(performance.now() - begun, FIRST_POLL);
        await pauseFor(this.#driver, place, Math.min(age, longest), signal);
      }
    } finally {
      long.leave(place);
    }
  }

  /** If this fails, the request or its outcome expires. */
  readonly #forget = (ticket: string): void => {
    run(this.#driver, undefined, () => this.#calls.forget(ticket)).catch(() => {});
  };

  #decode(result: Uint8Array): R {
    try {
      return this.#coder.decode(result);
    } catch (error) {
      throw executed(error as HamokError, result);
    }
  }
}

/** Runs an action with one of the places. */
async function inTurn<T>(places: Places, action: () => Promise<T>): Promise<T> {
  const place = places.join();
  try {
    if (!place.isGranted) await new Promise<void>((resolve) => (place.onGranted = resolve));
    return await action();
  } finally {
    places.leave(place);
  }
}

function expired(reason: string, cause: HamokError | undefined): HamokError {
  const message = `the request has not begun before its deadline: ${reason}`;
  return new HamokError('RequestExpired', message, 'not-executed', { cause });
}

function unanswered(method: string): HamokError {
  const message = `the job was completed without a result; let its workers call ${method}()`;
  return new HamokError('Unanswered', message, 'executed');
}

const WAIT = 10_000;
const TIME_FOR_REPLY = 3000;
const FIRST_POLL = 100;
const ROOM_INTERVAL = 3000;
const MAX_REPEATED_PUSHES = 16;

// The codes after which a push has not run, and a later one may.
const FULL = ['ResultsFull'];
const REFUSALS = [...FULL, 'TooManyRequests'];
const BUSY = [...REFUSALS, 'Busy', 'DiskStalled', 'NoGroup', 'NoLeader', 'TimedOut'];

const GONE = 'the job was removed, its result is no longer kept, or it belongs to another user';
const FAILED = "the request has failed; the worker's log has the reason";
const ABANDONED = 'the request has ended without an outcome, and may have run';
