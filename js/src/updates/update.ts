// Changes a value with a function of the application. `app/src/updates/` is the twin of this folder.

import type { Coder } from '../codec.js';
import { currentContext } from '../context.js';
import type { Host } from '../engine/driver.js';
import { HamokError } from '../error.js';
import { optionalSignal, requireFunction } from '../collections/arguments.js';
import { nothing } from '../collections/collection.js';
import type { SentResult } from '../collections/storing.js';
import { aborted, waitAtMost } from '../collections/waiting.js';
import { type Ending, isEqual } from './batch.js';
import { Line, type Waiting } from './line.js';
import { type Held, type OrderedLine, nameOfKey } from './order.js';
import { bytesOfKey } from './overlap.js';
import type { Change, FurtherCalls, Subject } from './subject.js';

interface Outcome {
  readonly ending: Ending;
  readonly lacksRoom?: SentResult | undefined;
}

export async function update<R>(
  driver: Host,
  subject: Subject,
  change: Change<R>,
  signal: AbortSignal | undefined,
): Promise<R> {
  optionalSignal(signal);
  const context = currentContext();
  const requireSameUser = driver.bindToUser?.();
  const bound: Change = (state, also) => {
    requireSameUser?.();
    return context(() => change(state, also));
  };

  const send = (): Promise<Outcome> => waitInOrder(driver, subject, bound, signal);
  const unsaved = driver.unsaved?.track({ done: nothing, failed: nothing });
  try {
    return (await withRoom(send)) as R;
  } finally {
    unsaved?.done(undefined);
  }
}

/** Waits for the updates that have begun, and the calls behind them. They may have no call that `close` would wait for. */
export async function finishUpdates(driver: Host, patienceInMs: number): Promise<void> {
  const { lines, unfinished } = driver.order;
  const all = [...lines.values()].flatMap((ofCollection) => [...ofCollection.values()]);
  const ends = [...all.map((line) => line.finish()), ...unfinished];
  if (ends.length > 0) await waitAtMost(driver, patienceInMs, Promise.allSettled(ends));
}

/** While the result of a job waits for room, its update is outside the line. So it delays no other user. */
async function withRoom(send: () => Promise<Outcome>): Promise<unknown> {
  const first = await send();
  if (!first.lacksRoom) return resultOf(first);

  // `store` begins with a call, whose outcome is already known.
  const known = [first];
  const again = async (): Promise<unknown> => resultOf(known.pop() ?? (await send()));
  return first.lacksRoom.storing.store(first.lacksRoom, again);
}

/** Returns a function that refuses a promise as the result. */
export function synchronous<T, R>(
  change: (value: T, also: FurtherCalls) => R,
): (value: T, also: FurtherCalls) => R {
  requireFunction('change', change);

  return (value, also) => {
    const result = change(value, also);
    const promise = result as PromiseLike<unknown> | undefined;
    if (typeof promise?.then !== 'function') return result;

    promise.then(undefined, nothing);
    throw new HamokError('InvalidArgument', 'the function must not be async, or return a promise');
  };
}

/**
 * Encodes the value that a function has left. An unchanged value keeps its bytes, which may have fields that the codec lacks. A
 * codec may store `undefined`, and the function has not removed such a value.
 */
export function encodeUpdated<V>(
  coder: Coder<V>,
  stored: Uint8Array | undefined,
  before: V | undefined,
  after: V | undefined,
): Uint8Array | undefined {
  if (after === undefined) return before === undefined ? stored : undefined;

  const encoded = coder.encodeUpdate(after);
  if (stored && before !== undefined) {
    // The function may have changed `before` in place.
    const unchanged = (): Uint8Array => coder.encodeExisting(coder.decode(stored), 'Update');
    if (isEqual(encoded, stored) || isEqual(encoded, unchanged())) return stored;
  }

  try {
    coder.decode(encoded);
  } catch (cause) {
    throw new HamokError(
      'Unencodable',
      'the codec could not read the new value again',
      'not-executed',
      { cause },
    );
  }
  return encoded;
}

function resultOf({ ending }: Outcome): unknown {
  if ('error' in ending) throw ending.error;
  return ending.result;
}

function waitInOrder(
  driver: Host,
  subject: Subject,
  change: Change,
  signal: AbortSignal | undefined,
): Promise<Outcome> {
  if (signal?.aborted) throw aborted(signal, 'not-executed');
  const { order } = driver;
  if (order.updates >= MAX_WAITING) throw busy();

  const origin = driver.nextTask;
  const join = (): Promise<Outcome> => waitInLine(driver, { subject, change, origin }, signal);
  if (!order.holdsCommands) return join();

  const result = new Promise<Outcome>((resolve, reject) => {
    const onAbort = (): void => order.withdraw(held, aborted(signal, 'not-executed'));
    const leave = (): void => {
      order.updates -= 1;
      signal?.removeEventListener('abort', onAbort);
    };
    const held: Held = {
      footprint: [],
      isCommand: false,
      timeoutInMs: driver.timeInMs(subject.timeout),
      start: () => {
        leave();
        resolve(join());
      },
      fail: (error) => {
        leave();
        reject(error);
      },
    };

    order.updates += 1;
    signal?.addEventListener('abort', onAbort);
    order.add(held);
  });
  order.track(result);
  return result;
}

function waitInLine(
  driver: Host,
  update: Pick<Waiting, 'subject' | 'change' | 'origin'>,
  signal: AbortSignal | undefined,
): Promise<Outcome> {
  return new Promise((resolve) => {
    if (signal?.aborted) throw aborted(signal, 'not-executed');
    const line = lineOf(driver, update.subject);
    if (line.updates.size >= MAX_WAITING_FOR_KEY) throw busy();

    const onAbort = (): void => line.abort(waiting, signal!);
    const end: Waiting['end'] = (ending, lacksRoom) => {
      if (!line.updates.delete(waiting)) return;
      driver.order.updates -= 1;
      signal?.removeEventListener('abort', onAbort);
      resolve({ ending, lacksRoom });
    };

    const { subject, change, origin } = update;
    const waiting: Waiting = {
      number: line.lastNumber + 1,
      subject,
      change,
      origin,
      end,
      isSent: false,
    };
    driver.order.updates += 1;
    signal?.addEventListener('abort', onAbort);
    line.add(waiting);
  });
}

function lineOf(driver: Host, { kind, id, keys }: Subject): Line {
  const { lines } = driver.order;
  const ofCollection = lines.get(id) ?? new Map<string, OrderedLine>();
  const key = bytesOfKey(kind === 'map' ? keys[0]! : '');
  const name = nameOfKey(key);
  const listed = ofCollection.get(name);
  if (listed instanceof Line) return listed;

  const line = new Line(driver, id, key, () => {
    ofCollection.delete(name);
    if (ofCollection.size === 0) lines.delete(id);
  });
  lines.set(id, ofCollection.set(name, line));
  return line;
}

function busy(): HamokError {
  return new HamokError('Busy', 'too many updates are waiting');
}

const MAX_WAITING = 65_536;
/** It leaves room for the updates of other keys. */
const MAX_WAITING_FOR_KEY = 16_384;
