// Waits for room in a job queue, and explains that wait. It only reads, so the log does not grow meanwhile.
// `app/src/jobs/room.rs` does that in Rust.

import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import type { HamokError } from '../error.js';
import { run } from '../run.js';
import { Call } from '../transaction.js';
import { Pause, delay, unlessAborted } from './waiting.js';

/** What needs room, as in the protocol of clients. */
export type RoomFor =
  | [name: 'Ask' | 'Request' | 'OwnResults']
  | [name: 'Result', receipt: Value, bytes: number]
  | [name: 'LongWait', receipt: Value];

interface Problem {
  code: string;
  message: string;
}

interface Shortage {
  readonly since: number;
  readonly problem: Problem;
}

/** The waits of each node or client that the group has refused, from the oldest to the latest. */
const shortagesByHost = new WeakMap<Host, Set<Shortage>>();

/** The room in one queue. */
export class Room {
  readonly driver: Host;
  readonly #jobsId: string;
  readonly #shortages: Set<Shortage>;

  constructor(driver: Host, jobsId: string) {
    this.driver = driver;
    this.#jobsId = jobsId;
    this.#shortages = shortagesByHost.get(driver) ?? new Set();
    shortagesByHost.set(driver, this.#shortages);
  }

  /** Returns nothing if there is room. Otherwise it returns the refusal, or why the read has failed. */
  check(
    subject: RoomFor,
    timeoutInMs = Infinity,
    signal?: AbortSignal,
  ): Promise<HamokError | undefined> {
    const call = new Call(['jobs', this.#jobsId, 'readRoom', ...subject], () => undefined);
    const timeout = this.driver.timeout(Math.max(timeoutInMs, 1));
    const read = unlessAborted(signal, () => run(this.driver, timeout, () => call, { signal }));
    return read.catch((error: HamokError) => error);
  }

  /** Returns when there is room, or when the read fails. Returns whether it has waited. */
  async wait(
    subject: RoomFor,
    signal: AbortSignal | undefined,
    until = Infinity,
  ): Promise<boolean> {
    let shortage: Shortage | undefined;

    try {
      for (let pauses = 0; performance.now() < until; pauses++) {
        const refusal = await this.check(subject, until - performance.now(), signal);
        if (refusal?.code === 'TooManyRequests') {
          // The wait for the user's earlier requests is no problem.
          if (shortage) this.#shortages.delete(shortage);
          shortage = undefined;
        } else if (refusal?.code === 'ResultsFull') {
          shortage ??= this.#list(refusal);
        } else {
          return pauses > 0;
        }

        const pause = delay(pauses, sharedInterval(LONGEST_PAUSE, this.#shortages.size));
        await new Pause(this.driver, Math.min(pause, until - performance.now()), signal).ended;
      }
      return true;
    } finally {
      if (shortage) this.#shortages.delete(shortage);
    }
  }

  #list(refusal: HamokError): Shortage {
    const message = `the jobs of a user wait in "${this.#jobsId}": ${refusal.message}`;
    const shortage = { since: performance.now(), problem: { code: refusal.code, message } };
    this.#shortages.add(shortage);
    return shortage;
  }
}

/** Returns the oldest shortage, unless it is as short as those of a burst. */
export function lackOfRoom(driver: Host): Problem | undefined {
  const [oldest] = shortagesByHost.get(driver) ?? [];
  return oldest && oldest.since + PATIENCE <= performance.now() ? oldest.problem : undefined;
}

/** Returns the time between the reads of one waiter, with which all of them together make a bounded number per second. */
export function sharedInterval(shortest: number, waiters: number): number {
  return Math.max(shortest, waiters * TIME_PER_READ);
}

const PATIENCE = 1000;
const LONGEST_PAUSE = 800;
const TIME_PER_READ = 25;
