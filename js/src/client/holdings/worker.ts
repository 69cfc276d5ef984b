// Claims one job, and extends its attempt while the application executes it.

import { type HamokError, shortReason } from '../../error.js';
import type { HeldJob } from '../protocol/held.js';
import { type Index, type Wire, type WireVariant, deferred } from '../protocol/wire.js';
import type { FenceValue, Holding } from './holding.js';
import type { Keeper } from './keeper.js';

/** Executes one job, unless the worker is stopped first. */
export async function runWorker(keeper: Keeper, holding: Holding): Promise<void> {
  const { connection } = holding;
  const waits = true;
  const time = deferred(() => connection.toTicks(ATTEMPT_TIME));

  while (!holding.isEnded) {
    const claim = await keeper.request(holding, ['Claim', WORKER_LIMIT, time, waits]);
    if (claim === undefined) return;

    const hasJob = (): boolean => usableJob(holding, claim) !== undefined;
    await holding.until(() => holding.isEnded || hasJob() || holding.isRemoved());

    const job = holding.isEnded ? undefined : usableJob(holding, claim);
    let lastCommand: WireVariant | undefined;
    if (job) lastCommand = await new Attempt(holding, claim, job).run(keeper);

    const removed = holding.remove(lastCommand);
    // The rights of a limited client may permit no further claim until the last one has ended.
    if (!connection.mayBeLimited) holding.claimNext?.();
    await removed;
  }
}

function usableJob(holding: Holding, claim: Index): HeldJob | undefined {
  const { mirror, certainty } = holding.connection.machine;
  return holding.isCertain() ? mirror.shownJob(claim, certainty) : undefined;
}

class Attempt {
  readonly #holding: Holding;
  readonly #claim: Index;
  readonly #job: HeldJob;
  #validUntil = 0;
  #extendAt = 0;
  #isExtending = false;

  constructor(holding: Holding, claim: Index, job: HeldJob) {
    this.#holding = holding;
    this.#claim = claim;
    this.#job = job;

    const now = holding.connection.now();
    this.#setDeadlines(now, this.#timeLeft(job, now));
  }

  /** Returns the command that ends the attempt, or nothing if the attempt does not count. */
  async run(keeper: Keeper): Promise<WireVariant | undefined> {
    const holding = this.#holding;
    const fence = this.#fence();
    if (!fence) return undefined;

    this.#handOut(fence);
    while (!this.#isOver()) {
      const { connection } = holding;
      await holding.until(() => this.#isOver(), this.#extendAt - connection.now());
      if (this.#isOver()) break;

      // The attempt may end before the group has answered.
      const sentAt = connection.now();
      void this.#extend(sentAt);
      await holding.until(() => !this.#isExtending || this.#isOver(), this.#validUntil - sentAt);
    }

    const result = holding.jobResult;
    const isLost = result === undefined;
    holding.isRevoked = true;
    holding.task.progress?.(['over', isLost]);

    if (result === true) return ['Complete', this.#receipt()];
    // The closing may be the cause of a failure, since it takes the locks of the job.
    if (isLost || keeper.isWindingDown) return undefined;
    return this.#retry(result);
  }

  #handOut(fence: FenceValue): void {
    const holding = this.#holding;
    holding.isEnded = true;
    holding.currentFence = () => (holding.isRemoved() ? undefined : this.#fence());

    const { id, value, attempts, pusher, isAsked } = this.#job;
    const receipt = `${this.#claim}-${id}`;
    holding.task.progress?.(['job', id, value, attempts, fence, receipt, pusher, isAsked]);
  }

  async #extend(sentAt: number): Promise<void> {
    const holding = this.#holding;

    // The group gives an attempt years once its result waits for room.
    const job = holding.ownRequest()?.job;
    if (job && this.#timeLeft(job, sentAt) > 2 * ATTEMPT_TIME)
      return this.#setDeadlines(sentAt, ATTEMPT_TIME);

    const ticks = holding.connection.toTicks(ATTEMPT_TIME);
    this.#isExtending = true;
    try {
      const isExtended = await holding.call(['Extend', this.#receipt(), ticks]);
      if (isExtended) this.#setDeadlines(sentAt, ATTEMPT_TIME);
      else holding.isRevoked = true;
    } catch (error) {
      // After an unknown outcome, the extension is still due, so it is repeated.
      if ((error as HamokError).outcome !== 'unknown') holding.isRevoked = true;
    }

    this.#isExtending = false;
    holding.wake();
  }

  #timeLeft(job: HeldJob, now: number): number {
    const { certainty, moment, terms } = this.#holding.connection.machine;
    return (job.deadline - certainty.groupTime(now, moment, terms.tickInMs)) * terms.tickInMs;
  }

  /** Uses only half of the time, since the clocks of the group may be faster than this one. */
  #setDeadlines(start: number, timeLeft: number): void {
    this.#validUntil = start + timeLeft / 2;
    this.#extendAt = start + Math.min(timeLeft / 4, EXTENSION_INTERVAL);
  }

  #isOver(): boolean {
    return this.#holding.jobResult !== undefined || this.#fence() === undefined;
  }

  #fence(): FenceValue | undefined {
    const now = this.#holding.connection.now();
    return now < this.#validUntil ? this.#holding.fenceAt(this.#claim) : undefined;
  }

  #retry(reason: string): WireVariant {
    const delay = Math.min(FIRST_DELAY * 2 ** (this.#job.attempts - 1), LONGEST_DELAY);
    return ['Retry', this.#receipt(), this.#holding.connection.toTicks(delay), shortReason(reason)];
  }

  #receipt(): Wire {
    return [this.#claim, BigInt(this.#job.id)];
  }
}

/** Asks for one job, but none of a user whose results wait for room. */
const WORKER_LIMIT = 0;

/**
 * How long an attempt lasts without an extension. The job or an extension may wait behind a long transfer, and the
 * lease returns the jobs of a silent client.
 */
const ATTEMPT_TIME = 1_200_000;
const EXTENSION_INTERVAL = 7500;

/** The delay before a failed job runs again. It doubles up to the longest one. */
const FIRST_DELAY = 1000;
const LONGEST_DELAY = 60_000;
