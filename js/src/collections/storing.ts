// Stores the result of a worker's job, alone or in a transaction of its function. `app/src/jobs/storing.rs` is its twin.
//
// A refused result joins the line for its user and its size. The first one in a line waits for room, and is only then sent again.
// Meanwhile the group gives workers no further job of that user.

import type { Host } from '../engine/driver.js';
import type { HamokError } from '../error.js';
import { type Place, Places } from '../places.js';
import { run } from '../run.js';
import { type Call, type Transaction, type TransactionResult, callOf } from '../transaction.js';
import type { Room } from './room.js';
import { Pause, delay, pauseFor } from './waiting.js';
import type { Attempt } from './worker.js';

/** Gets the size of a result when it begins to wait for room, and nothing when that wait ends. */
export type OnUnstored = (bytes: number | undefined) => void;

/** The result within a call. */
export interface SentResult {
  readonly storing: Storing;
  readonly attempt: Attempt;
  readonly bytes: number;
  readonly onUnstored: OnUnstored | undefined;
  /** Whether another call of its transaction also needs room for a result. */
  readonly sharesRefusal?: boolean;
}

export const sentResults = new WeakMap<Call<unknown>, SentResult>();

/** Executes a transaction. One with the result of a job waits for room. */
export function runTransaction<Calls extends readonly Call<unknown>[]>(
  driver: Host,
  timeout: number | undefined,
  transaction: Transaction<Calls>,
): Promise<TransactionResult<Calls>> {
  let call: Call<TransactionResult<Calls>> | undefined;
  const send = () => run(driver, timeout, () => (call ??= callOf(transaction)));

  // `callOf` reports invalid arguments.
  const calls: Call<unknown>[] = Array.isArray(transaction?.calls) ? transaction.calls : [];
  const result = sentResultOf(calls);
  return result ? result.storing.store(result, send) : send();
}

/** Returns the result of a job among the calls of a transaction. */
export function sentResultOf(calls: readonly Call<unknown>[]): SentResult | undefined {
  const result = calls.map((part) => sentResults.get(part)).find(Boolean);
  return result && { ...result, sharesRefusal: calls.filter(needsRoom).length > 1 };
}

function needsRoom(call: Call<unknown> | undefined): boolean {
  const [kind, , method] = call?.request ?? [];
  return kind === 'jobs' && (method === 'answer' || method === 'ask');
}

/** The results of one queue. */
export class Storing {
  readonly #room: Room;
  /** By their pushers and rough sizes. A small result may have room before a large one. */
  readonly #lines = new Map<string, Places>();

  constructor(room: Room) {
    this.#room = room;
  }

  /** Waits for room after `ResultsFull`. It throws the refusal if the attempt ends meanwhile. */
  async store<T>(result: SentResult, send: () => Promise<T>): Promise<T> {
    const { driver } = this.#room;
    const { pusher, receipt, signal } = result.attempt;
    let turn: Turn | undefined;
    let hasOtherCause = false;

    try {
      for (let pauses = 0; ; pauses++) {
        try {
          return await this.#sendWhenAdmitted(send, signal);
        } catch (refusal) {
          if (hasOtherCause || (refusal as HamokError).code !== 'ResultsFull') throw refusal;

          if (turn) {
            // Another result has taken the room, or the check for it has failed.
            await new Pause(driver, delay(pauses, LONGEST_PAUSE), signal).ended;
          } else {
            turn = this.#joinLine(`${Math.clz32(result.bytes)} ${String(pusher)}`);
            result.onUnstored?.(result.bytes);
            if (!turn.place.isGranted) await pauseFor(driver, turn.place, Infinity, signal);
          }

          const hasWaited = await this.#room.wait(['Result', receipt, result.bytes], signal);
          hasOtherCause = result.sharesRefusal === true && !hasWaited;
          if (signal.aborted) throw refusal;
        }
      }
    } finally {
      if (turn) {
        turn.leave();
        result.onUnstored?.(undefined);
      }
    }
  }

  /** Repeats a call while too many bytes of other calls wait. */
  async #sendWhenAdmitted<T>(send: () => Promise<T>, signal: AbortSignal): Promise<T> {
    for (let pauses = 0; ; pauses++) {
      try {
        return await send();
      } catch (error) {
        if ((error as HamokError).code !== 'Busy') throw error;
        await new Pause(this.#room.driver, delay(pauses), signal).ended;
        if (signal.aborted) throw error;
      }
    }
  }

  #joinLine(key: string): Turn {
    const line = this.#lines.get(key) ?? new Places(1);
    this.#lines.set(key, line);

    const place = line.join();
    const leave = (): void => {
      if (place.isGranted && line.waiting === 0) this.#lines.delete(key);
      line.leave(place);
    };
    return { place, leave };
  }
}

interface Turn {
  readonly place: Place;
  leave(): void;
}

const LONGEST_PAUSE = 10_000;
