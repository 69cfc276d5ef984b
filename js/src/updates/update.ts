// Changes a value with a function of the application. `app/src/updates/` is the twin of this folder.

import type { Coder } from '../codec.js';
import { currentContext } from '../context.js';
import type { Host } from '../engine/driver.js';
import { HamokError } from '../error.js';
import { optionalSignal, requireFunction } from '../collections/arguments.js';
import { nothing } from '../collections/collection.js';
import type { SentResult } from '../collections/storing.js';
import { aborted, waitAtMost } from '../collections/waiting.js';
import { type Ending, bytesOfKey, isEqual } from './batch.js';
import { Line, type Waiting } from './line.js';
import type { Change, FurtherCalls, Subject } from './subject.js';

/** The lines of a node or a client, by collection and key. A line is listed until it is idle. */
interface Lines {
  readonly byKey: Map<string, Line>;
  waiting: number;
}

interface Outcome {
  readonly ending: Ending;
  readonly lacksRoom?: SentResult | undefined;
}

const linesOf = new WeakMap<Host, Lines>();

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

  const send = (): Promise<Outcome> => waitInLine(driver, subject, bound, signal);
  const unsaved = driver.unsaved?.track({ done: nothing, failed: nothing });
  try {
    return (await withRoom(send)) as R;
  } finally {
    unsaved?.done(undefined);
  }
}

/** Waits for the updates that have begun. Between its read and its commit, an update has no call that `close` would wait for. */
export async function finishUpdates(driver: Host, patienceInMs: number): Promise<void> {
  const lines = [...(linesOf.get(driver)?.byKey.values() ?? [])];
  if (lines.length === 0) return;
  await waitAtMost(driver, patienceInMs, Promise.all(lines.map((line) => line.finish())));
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

function waitInLine(
  driver: Host,
  subject: Subject,
  change: Change,
  signal: AbortSignal | undefined,
): Promise<Outcome> {
  if (signal?.aborted) throw aborted(signal, 'not-executed');

  const lines = linesOf.get(driver) ?? { byKey: new Map<string, Line>(), waiting: 0 };
  linesOf.set(driver, lines);

  const key = bytesOfKey(subject.kind === 'map' ? subject.keys[0]! : '');
  const name = `${key.join()} ${subject.id}`;
  const listed = lines.byKey.get(name);
  const line = listed ?? new Line(driver, subject.id, key, () => lines.byKey.delete(name));
  if (lines.waiting >= MAX_WAITING || line.updates.size >= MAX_WAITING_FOR_KEY) {
    throw new HamokError('Busy', 'too many updates are waiting');
  }

  return new Promise((resolve) => {
    const onAbort = (): void => line.abort(waiting, signal!);
    const end: Waiting['end'] = (ending, lacksRoom) => {
      if (!line.updates.delete(waiting)) return;
      lines.waiting -= 1;
      signal?.removeEventListener('abort', onAbort);
      resolve({ ending, lacksRoom });
    };

    const number = (line.lastNumber += 1);
    const waiting: Waiting = {
      number,
      subject,
      change,
      end,
      origin: driver.nextTask,
      isSent: false,
    };
    line.updates.add(waiting);
    lines.waiting += 1;
    signal?.addEventListener('abort', onAbort);

    if (listed) return;
    lines.byKey.set(name, line);
    line.step({ type: 'Look' });
  });
}

const MAX_WAITING = 65_536;
/** It leaves room for the updates of other keys. */
const MAX_WAITING_FOR_KEY = 16_384;
