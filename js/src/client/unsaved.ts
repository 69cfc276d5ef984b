// Tracks the changes of the application whose calls have not ended.

import type { Task } from '../engine/task.js';
import { callListener } from '../events.js';
import type { Connection } from './connection.js';
import { type Store, observe } from './store.js';

export class UnsavedChanges {
  readonly store: Store<boolean>;
  readonly #connection: Connection;
  readonly #tasks = new Set<Task>();

  constructor(connection: Connection) {
    this.#connection = connection;

    const getSnapshot = (): boolean => this.#tasks.size > 0;
    this.store = {
      getSnapshot,
      subscribe: (listener) => {
        const notify = (): void => callListener(listener, undefined, [getSnapshot()]);
        return observe(connection, getSnapshot, notify);
      },
    };
  }

  /** Counts a change until the returned task ends. That task passes its outcome on. */
  track(task: Task): Task {
    if (this.#tasks.size === 0) this.#connection.stepSoon();
    this.#tasks.add(task);

    return {
      ...task,
      done: (result) => {
        this.#forget(task);
        task.done(result);
      },
      failed: (error) => {
        this.#forget(task);
        task.failed(error);
      },
    };
  }

  #forget(task: Task): void {
    this.#tasks.delete(task);
    if (this.#tasks.size === 0) this.#connection.stepSoon();
  }
}
