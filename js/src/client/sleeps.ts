// The tasks of a client that wait for a time. Each has its own timer, so that thousands of them cost a step nothing.

import type { Task } from '../engine/task.js';
import type { HamokError } from '../error.js';

interface Sleep {
  readonly task: Task;
  readonly timer: ReturnType<typeof setTimeout>;
}

export class Sleeps {
  /** By the ids of their tasks. */
  readonly #sleeps = new Map<number, Sleep>();

  begin(taskId: number, milliseconds: number, task: Task): void {
    const timer = setTimeout(() => this.#take(taskId)?.done(undefined), milliseconds);
    this.#sleeps.set(taskId, { task, timer });
  }

  cancel(taskId: number, error: HamokError): void {
    this.#take(taskId)?.failed(error);
  }

  cancelAll(error: HamokError): void {
    for (const taskId of this.#sleeps.keys()) this.cancel(taskId, error);
  }

  #take(taskId: number): Task | undefined {
    const sleep = this.#sleeps.get(taskId);
    if (!sleep) return undefined;

    this.#sleeps.delete(taskId);
    clearTimeout(sleep.timer);
    return sleep.task;
  }
}
