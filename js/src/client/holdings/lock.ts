// Acquires a lock, reports its loss, and releases it.

import { nothing } from '../../collections/collection.js';
import { errorOf } from '../errors.js';
import type { Timeout } from '../machine/request.js';
import { notExecuted } from '../protocol/outcome.js';
import type { FenceValue, Holding } from './holding.js';
import type { Keeper } from './keeper.js';

export interface LockOptions {
  readonly permits: number;
  readonly value: Uint8Array;
  /** Whether it waits for other holders. */
  readonly waits: boolean;
  /** How long it waits for the group, if it does not wait for holders. */
  readonly timeout: Timeout;
}

/** Resolves once the request is removed, or was never made. */
export async function runLock(
  keeper: Keeper,
  holding: Holding,
  options: LockOptions,
): Promise<void> {
  const { permits, value, waits, timeout } = options;
  if (!waits && timeout !== Infinity) giveUpAfter(holding, timeout).catch(nothing);

  // A request that ends with the lease before it is granted is made again.
  while (!holding.isEnded) {
    const request = await keeper.request(holding, ['Acquire', value, waits, permits]);
    if (request === undefined) return;

    await holding.until(() => holding.isEnded || isHeld(holding) || holding.isRemoved());
    if (!holding.isEnded && isHeld(holding)) await hold(holding);
    await holding.remove();
  }
}

/** A request that arrives after this time is released. */
async function giveUpAfter(holding: Holding, timeout: Timeout): Promise<void> {
  const { connection } = holding;
  const deadline = connection.machine.deadlineOf(connection.now(), timeout);
  const timeLeft = (): number => connection.machine.calls.timeOf(deadline) - connection.now();
  const isDecided = (): boolean => holding.isHandedOut() || holding.isEnded;

  while (!isDecided() && timeLeft() > 0) await connection.until(isDecided, timeLeft());
  if (!isDecided()) holding.cancel(errorOf(notExecuted('TimedOut')));
}

/** Gives the application its guard, and waits until it releases that. */
async function hold(holding: Holding): Promise<void> {
  const { task } = holding;
  holding.currentFence = () => fenceOf(holding);
  task.progress?.(['held', holding.index]);

  await holding.until(() => holding.isEnded || !isHeld(holding));
  holding.isRevoked = true;
  if (!holding.isEnded) task.progress?.(['lost']);

  await holding.until(() => holding.isEnded);
  reportRelease(holding).catch(nothing);
}

/** Limits how long the application waits. The release then continues in the background. */
async function reportRelease(holding: Holding): Promise<void> {
  await holding.until(() => holding.isRemoved(), RELEASE_TIME);
  holding.task.done(undefined);
}

function isHeld(holding: Holding): boolean {
  return fenceOf(holding) !== undefined;
}

function fenceOf(holding: Holding): FenceValue | undefined {
  return holding.fenceAt(holding.ownRequest()?.grantedAt);
}

const RELEASE_TIME = 5000;
