// What the application follows. A follow lasts while it has a user.

import { nothing } from '../collections/collection.js';
import { type HamokError, isHamokError } from '../error.js';
import { Backoff } from './backoff.js';
import type { Connection } from './connection.js';
import { type Follow, encodeFollow, idOf } from './protocol/follow.js';
import { deferred } from './protocol/wire.js';
import { kindOf } from './calls/typed.js';

/** A follow, with the kind of its collection. */
export interface Subject extends Follow {
  readonly kind: string;
  /** Whether it waits for no earlier command. */
  readonly overtakes?: boolean;
}

/** The argument of a call of `follow`. */
export type Target = object;

/** The listeners of an emitter are one user. Each target and each listener of a store is another one. */
export type User = 'Subscription' | Target | StoreUser;

/** A listener of a store. */
export class StoreUser {
  isEnded = false;
  /** What it has begun to follow, by the result of `idOf`. */
  readonly subjects = new Map<string, Subject>();
  /** Is called when it is no longer a user of a follow. */
  onRemoved = nothing;

  constructor(
    /** Whether the snapshot shows a failure, so that no event needs to report it. */
    readonly showsErrors: boolean,
    /** Is called after each attempt to follow, with its error if it has failed. */
    readonly onAttempt: (error: HamokError | undefined) => void,
  ) {}
}

interface WantedFollow {
  readonly subject: Subject;
  readonly users: Set<User>;
  /** Resolves once the contents have arrived. */
  readonly started: Promise<void>;
  isActive: boolean;
}

export class Follows {
  readonly #connection: Connection;
  /** By the result of `idOf`. */
  readonly #wanted = new Map<string, WantedFollow>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Resolves once the contents have arrived. */
  add(subject: Subject, user: User): Promise<void> {
    const follow = this.#wanted.get(idOf(subject)) ?? this.#start(subject);
    follow.users.add(user);
    return follow.started;
  }

  /** Like `add`, and lists the subject for the end of the user. */
  async addForStore(subject: Subject, user: StoreUser): Promise<void> {
    user.subjects.set(idOf(subject), subject);
    if (!user.isEnded) await this.add(subject, user);
  }

  /** Follows again after each failure, until the user has ended. */
  async keep(subject: Subject, user: StoreUser): Promise<void> {
    const backoff = new Backoff(this.#connection);
    const isEnded = (): boolean => user.isEnded;

    while (!isEnded()) {
      try {
        await this.addForStore(subject, user);
      } catch (error) {
        user.onAttempt(error as HamokError);
        await backoff.wait(isEnded);
        continue;
      }

      user.onAttempt(undefined);
      backoff.reset();
      if (this.#wanted.get(idOf(subject))?.users.has(user)) {
        await new Promise<void>((resolve) => (user.onRemoved = resolve));
      }
    }
  }

  async delete(subject: Subject, user: User): Promise<void> {
    const follow = this.#wanted.get(idOf(subject));
    if (!follow) return;

    if (follow.users.delete(user) && user instanceof StoreUser) user.onRemoved();
    if (follow.users.size > 0) return;

    this.#wanted.delete(idOf(subject));
    await this.#send(subject);
  }

  /** Ends the follow of this target. If it has none, this ends those of all targets with the same keys. */
  async unfollow(subject: Subject, target: Target): Promise<void> {
    const users = this.#wanted.get(idOf(subject))?.users ?? new Set();
    const ended = users.has(target) ? [target] : [...users].filter(isTarget);
    await Promise.all(ended.map((user) => this.delete(subject, user)));
  }

  /** Removes a user from all follows of a collection. */
  async deleteAll(name: string, user: User): Promise<void> {
    const deletions: Promise<void>[] = [];
    for (const subject of this.#subjectsOf(user)) {
      if (subject.name === name) deletions.push(this.delete(subject, user));
    }
    await Promise.all(deletions);
  }

  /** Returns whether the server has ended a follow whose users need an event about that. */
  onUnfollowed(follow: Follow): boolean {
    const id = idOf(follow);
    const wanted = this.#wanted.get(id);
    if (!wanted?.isActive) return false;

    this.#wanted.delete(id);
    for (const user of wanted.users) {
      if (user instanceof StoreUser) user.onRemoved();
    }
    return ![...wanted.users].every((user) => user instanceof StoreUser && user.showsErrors);
  }

  #subjectsOf(user: User): Iterable<Subject> {
    if (user instanceof StoreUser) return user.subjects.values();
    return Array.from(this.#wanted.values(), ({ subject }) => subject);
  }

  #start(subject: Subject): WantedFollow {
    const id = idOf(subject);
    const onStarted = (): void => {
      follow.isActive = true;
    };
    const onFailed = (error: unknown): never => {
      // The program may have ended this follow, and begun another one.
      if (this.#wanted.get(id) === follow) this.#wanted.delete(id);
      throw error;
    };

    const started = this.#send(subject).then(onStarted, onFailed);
    const follow: WantedFollow = { subject, users: new Set(), started, isActive: false };
    this.#wanted.set(id, follow);
    return follow;
  }

  /** It asks for the state that is wanted when it is sent. So a repeated call cannot undo a later one. */
  async #send(subject: Subject): Promise<void> {
    const isWanted = deferred(() => this.#wanted.has(idOf(subject)));
    const method = ['Follow', encodeFollow(subject), kindOf(subject.kind), isWanted] as const;

    try {
      const { overtakes } = subject;
      await this.#connection.call({ method, overtakes, waitsForRate: true, decode: nothing });
    } catch (error) {
      // A follow changes nothing. Like those that have begun, it continues if the new user has the right.
      if (!isHamokError(error, 'UserChanged')) throw error;
      await this.#send(subject);
    }
  }
}

function isTarget(user: User): boolean {
  return typeof user === 'object' && !(user instanceof StoreUser);
}
