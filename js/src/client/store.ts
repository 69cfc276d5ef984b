// Followed data as a value for React and its like.

import { nothing } from '../collections/collection.js';
import { type DecodedItems, withDecoding } from '../collections/decoding.js';
import { HamokError } from '../error.js';
import { callListener } from '../events.js';
import type { Connection, Watcher } from './connection.js';
import { type Follows, StoreUser, type Subject } from './follows.js';
import type { Version } from './machine/table.js';
import { keysOf } from './protocol/follow.js';

/** A value that changes, in the form of React's `useSyncExternalStore`. Both functions work unbound. */
export interface Store<T> {
  /** Calls the listener at once, and after each update that changes the value. Returns a function that ends it. */
  readonly subscribe: (listener: (snapshot: T) => void) => () => void;
  /** Returns the same object until the data changes. */
  readonly getSnapshot: () => T;
}

/** The snapshot of {@link HamokClient.watch}. It remains `ready` while the client is disconnected. */
export type Watched<T> =
  | { readonly status: 'loading'; readonly data?: undefined; readonly error?: undefined }
  | { readonly status: 'ready'; readonly data: T; readonly error?: undefined }
  | { readonly status: 'failed'; readonly data?: undefined; readonly error: HamokError };

/** @internal */
export interface StoreSource<T> {
  readonly connection: Connection;
  readonly follows: Follows;
  readonly subject: Subject;
  /** Computes the snapshot from local reads of the subject. */
  readonly read: () => T;
  readonly decoded?: DecodedItems;
  readonly onError: (error: unknown) => void;
}

/** @internal Returns a store with only the data. It reports its failures to `onError`. */
export function createStore<T>(source: StoreSource<T>): Store<T | undefined> {
  const contents = new Contents(source);

  const subscribe = (listener: (snapshot: T | undefined) => void): (() => void) => {
    let lastError: HamokError | undefined;
    const user = new StoreUser(false, (error) => {
      if (error && error.code !== lastError?.code) source.onError(error);
      lastError = error;
    });

    const notify = (): void => {
      try {
        callListener(listener, undefined, [contents.read()]);
      } catch (error) {
        source.onError(error);
      }
    };
    return follow(source, user, () => contents.version(), notify);
  };

  return { subscribe, getSnapshot: () => contents.read() };
}

/** @internal Returns a store whose snapshots show its failures. */
export function createWatch<T>(source: StoreSource<T>): Store<Watched<T>> {
  const contents = new Contents(source);
  let snapshot: Watched<T> = { status: 'loading' };
  let followError: HamokError | undefined;

  const getSnapshot = (): Watched<T> => {
    const next = watched(contents, source.connection.refusal ?? followError);
    if (!isSame(next, snapshot)) snapshot = next;
    return snapshot;
  };

  const subscribe = (listener: (snapshot: Watched<T>) => void): (() => void) => {
    const user = new StoreUser(true, (error) => {
      if (error !== followError) source.connection.wakeKeys(source.subject);
      followError = error;
    });
    const notify = (): void => callListener(listener, undefined, [getSnapshot()]);
    return follow(source, user, getSnapshot, notify);
  };

  return { subscribe, getSnapshot };
}

/**
 * @internal Calls `notify` at once, and after each step that changes the state. Returns a function that ends that.
 * With a subject, the state depends only on its keys, and on the admission of the client.
 */
export function observe(
  connection: Connection,
  state: () => unknown,
  notify: () => void,
  subject?: Subject,
): () => void {
  let notified = state();
  const watcher: Watcher = () => {
    const current = state();
    if (current === notified) return;

    notified = current;
    notify();
  };

  const stop = subject ? connection.watchKeys(subject, watcher) : connection.watch(watcher);
  notify();
  return stop;
}

/** Like `observe`, and follows the subject meanwhile. */
function follow(
  source: StoreSource<unknown>,
  user: StoreUser,
  state: () => unknown,
  notify: () => void,
): () => void {
  const { connection, follows, subject } = source;
  follows.keep(subject, user).catch(nothing);
  const stopObserving = observe(connection, state, notify, subject);

  return () => {
    stopObserving();
    user.isEnded = true;
    // React may subscribe again at once. The data then need not be loaded again.
    queueMicrotask(() => {
      follows.deleteAll(subject.name, user).catch(nothing);
    });
  };
}

/** @internal Compares the fields of two snapshots. Each attempt has another error, so their messages decide. */
export function isSame<T extends object>(next: T, former: T): boolean {
  const comparable = (field: unknown): unknown =>
    field instanceof HamokError ? field.message : field;
  const names = Object.keys(next) as (keyof T)[];
  return names.every((name) => Object.is(comparable(next[name]), comparable(former[name])));
}

/** @internal */
export function watched<T>(
  contents: Contents<T> | undefined,
  failure: HamokError | undefined,
): Watched<T> {
  try {
    if (contents?.version() !== undefined) return { status: 'ready', data: contents.read() as T };
  } catch (error) {
    return { status: 'failed', error: error as HamokError };
  }
  return failure ? { status: 'failed', error: failure } : { status: 'loading' };
}

/** @internal The decoded data of a subject. */
export class Contents<T> {
  readonly #source: StoreSource<T>;
  #data: T | undefined;
  #dataVersion: Version | undefined;

  constructor(source: StoreSource<T>) {
    this.#source = source;
  }

  read(): T | undefined {
    const version = this.version();
    if (version === this.#dataVersion) return this.#data;

    // The version also changes with the keys that are followed, but lie outside of a range.
    const data = version === undefined ? undefined : this.#decode();
    const isUnchanged = this.#source.decoded && hasSameItems(data, this.#data);
    if (!isUnchanged) this.#data = data;
    this.#dataVersion = version;
    return this.#data;
  }

  /** Returns nothing while the client lacks the contents. */
  version(): Version | undefined {
    const { connection, subject } = this.#source;
    return connection.machine.mirror.tables.get(subject.name)?.versionOf(keysOf(subject));
  }

  /** Leaves out the items that cannot be decoded, and reports the first one. */
  #decode(): T {
    const { read, decoded, onError } = this.#source;

    let firstError: HamokError | undefined;
    const onUndecodable = (error: HamokError): void => {
      firstError ??= error;
    };
    const data = withDecoding({ onUndecodable, decoded }, read);

    // React asks for a snapshot while it renders, and a listener must not change its state then.
    if (firstError) queueMicrotask(() => onError(firstError));
    return data;
  }
}

function hasSameItems(left: unknown, right: unknown): boolean {
  if (!Array.isArray(left) || !Array.isArray(right)) return false;
  return left.length === right.length && left.every((item, at) => Object.is(item, right[at]));
}
