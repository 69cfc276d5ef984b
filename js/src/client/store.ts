// Followed data as a value for React and its like.

import { nothing } from '../collections/collection.js';
import { skippingUndecodable } from '../collections/undecodable.js';
import type { HamokError } from '../error.js';
import { callListener } from '../events.js';
import type { Connection, Watcher } from './connection.js';
import type { Follows, Subject } from './follows.js';
import type { Version } from './machine/table.js';

/** A value that changes, in the form of React's `useSyncExternalStore`. Both functions work unbound. */
export interface Store<T> {
  /** Calls the listener at once, and after each update that changes the value. Returns a function that ends it. */
  readonly subscribe: (listener: (snapshot: T) => void) => () => void;
  /** Returns the same object until the data changes. */
  readonly getSnapshot: () => T;
}

/** @internal */
export interface StoreSource<T> {
  readonly connection: Connection;
  readonly follows: Follows;
  readonly subject: Subject;
  /** Computes the snapshot from local reads of the subject. */
  readonly read: () => T;
  readonly onError: (error: unknown) => void;
}

/** @internal Returns a store that follows its subject while it has a listener. */
export function createStore<T>(source: StoreSource<T>): Store<T | undefined> {
  const state = new StoreState(source);
  // Vue may wrap a store in a proxy, which could not reach private fields.
  return {
    subscribe: (listener) => state.subscribe(listener),
    getSnapshot: () => state.snapshot(),
  };
}

type Listener<T> = (snapshot: T | undefined) => void;

class StoreState<T> {
  readonly #source: StoreSource<T>;
  #snapshot: T | undefined;
  #snapshotVersion: Version | undefined;

  constructor(source: StoreSource<T>) {
    this.#source = source;
  }

  snapshot(): T | undefined {
    const version = this.#version();
    if (version !== this.#snapshotVersion) {
      this.#snapshot = version === undefined ? undefined : this.#read();
      this.#snapshotVersion = version;
    }
    return this.#snapshot;
  }

  subscribe(listener: Listener<T>): () => void {
    const { connection, follows, subject, onError } = this.#source;

    let notifiedVersion = this.#version();
    const watcher: Watcher = () => {
      const version = this.#version();
      if (version === notifiedVersion) return;

      notifiedVersion = version;
      this.#notify(listener);
    };

    follows.add(subject, watcher).catch(onError);
    connection.watch(watcher);
    this.#notify(listener);

    return () => {
      connection.unwatch(watcher);
      // React may subscribe again at once. The data then need not be loaded again.
      queueMicrotask(() => {
        follows.delete(subject, watcher).catch(nothing);
      });
    };
  }

  /** Leaves out the items that cannot be decoded, and reports the first one. */
  #read(): T {
    let firstError: HamokError | undefined;
    const snapshot = skippingUndecodable(this.#source.read, (error) => {
      firstError ??= error;
    });

    // React asks for a snapshot while it renders, and a listener must not change its state then.
    if (firstError) queueMicrotask(() => this.#source.onError(firstError));
    return snapshot;
  }

  #notify(listener: Listener<T>): void {
    try {
      callListener(listener, undefined, [this.snapshot()]);
    } catch (error) {
      this.#source.onError(error);
    }
  }

  /** Returns nothing while the client lacks the contents. */
  #version(): Version | undefined {
    const { connection, subject } = this.#source;
    return connection.machine.mirror.tables.get(subject.name)?.versionOf(subject.prefix);
  }
}
