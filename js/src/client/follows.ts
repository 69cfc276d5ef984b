// What the application follows. A follow lasts while it has a user: a call of `follow`, or a store.

import { nothing } from '../collections/collection.js';
import { callListener } from '../events.js';
import type { Connection } from './connection.js';
import { kindOf } from './requests.js';
import { bytesOf } from './wire.js';

/** A value that changes, in the form of React's `useSyncExternalStore`. Both functions work unbound. */
export interface Store<T> {
  /** Calls the listener at once, and after each update that changes the value. Returns a function that ends it. */
  readonly subscribe: (listener: (snapshot: T) => void) => () => void;
  /** Returns the same object until the data changes. */
  readonly getSnapshot: () => T;
}

/** @internal */
export type Subject = [kind: string, name: string, prefix: string];

interface Follow {
  readonly subject: Subject;
  readonly users: Set<unknown>;
  readonly started: Promise<unknown>;
  isActive?: boolean;
}

/** @internal */
export class Follows {
  readonly #connection: Connection;
  readonly #all = new Map<string, Follow>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Resolves once the contents have arrived. */
  add(subject: Subject, user?: unknown): Promise<unknown> {
    const key = keyOf(subject);
    const follow: Follow = this.#all.get(key) ?? {
      subject,
      users: new Set(),
      started: this.#send(subject).then(
        () => (follow.isActive = true),
        (error: unknown) => {
          if (this.#all.get(key) === follow) this.#all.delete(key);
          throw error;
        },
      ),
    };
    this.#all.set(key, follow);
    follow.users.add(user);
    return follow.started;
  }

  async delete(subject: Subject, user?: unknown): Promise<void> {
    const users = this.#all.get(keyOf(subject))?.users;
    if (!users?.delete(user) || users.size > 0) return;
    this.#all.delete(keyOf(subject));
    await this.#send(subject);
  }

  /** Ends the follows of a collection, except for those of stores. */
  deleteAll(name: string): Promise<unknown> {
    const subjects = Array.from(this.#all.values(), (it) => it.subject);
    return Promise.all(subjects.filter((it) => it[1] === name).map((it) => this.delete(it)));
  }

  /** Returns whether the server has ended a follow that is in use. */
  onUnfollowed(name: string, prefix: string): boolean {
    const key = keyOf(['', name, prefix]);
    return !!this.#all.get(key)?.isActive && this.#all.delete(key);
  }

  /** Returns a store that follows its subject while it has a listener. */
  store<T>(
    subject: Subject,
    read: () => T,
    onError: (error: unknown) => void,
  ): Store<T | undefined> {
    const { machine, watchers } = this.#connection;
    const [, name, prefix] = subject;
    const versionOf = () => machine.mirror.tables.get(name)?.versionOf(prefix);
    let [version, snapshot]: [number?, T?] = [];
    const getSnapshot = () => {
      const current = versionOf();
      if (current !== version) snapshot = current === undefined ? undefined : read();
      version = current;
      return snapshot;
    };
    const subscribe = (listener: (snapshot: T | undefined) => void) => {
      let seen: number | undefined = -1;
      const watcher = () => {
        if (seen === (seen = versionOf()) || !watchers.has(watcher)) return;
        try {
          callListener(listener, undefined, [getSnapshot()]);
        } catch (error) {
          onError(error);
        }
      };
      this.add(subject, watcher).catch(onError);
      watchers.set(watcher, Infinity);
      watcher();
      return () => {
        watchers.delete(watcher);
        // React may subscribe again at once. The data then need not be loaded again.
        queueMicrotask(() => void this.delete(subject, watcher).catch(nothing));
      };
    };
    return { subscribe, getSnapshot };
  }

  /** It asks for the state that is wanted when it is sent. So a repeated call cannot undo a later one. */
  #send(subject: Subject): Promise<unknown> {
    const [kind, name, prefix] = subject;
    const isWanted = { toJSON: () => this.#all.has(keyOf(subject)) };
    const follow = [name, bytesOf(prefix)];
    return this.#connection.call({
      method: ['Follow', follow, kindOf(kind), isWanted],
      waitsForRate: true,
      decode: nothing,
    });
  }
}

const keyOf = ([, name, prefix]: Subject): string => `${name.length} ${name}${prefix}`;
