import type { HamokError } from '../error.js';
import type { Value } from './values.js';

/** Something that the engine does for a while, such as a call. */
export interface Task extends TaskOptions {
  done(result: Value): void;
  failed(error: HamokError): void;
  progress?(report: Value[]): void;
  /** Whether it may wait for `start`, instead of failing while the node is stopped. */
  outlastsStop?: boolean;
  /** A call waits for this promise, and fails with its error. Later calls wait, too. */
  after?: Promise<void> | undefined;
}

export interface TaskOptions {
  /** If one method makes several calls in turn: the id of its first call. */
  origin?: number | undefined;
  /** Whether an update makes the call. Held calls may wait for that update, so it must pass them. */
  isOfUpdate?: boolean;
  /** On a client: withdraws the call. */
  signal?: AbortSignal | undefined;
  /** On a client: lets a call that is under way continue after the abort, and gets its result. */
  onLateResult?: ((result: Value) => void) | undefined;
  /** On a client: whether the call precedes the commands that wait to be sent. */
  overtakes?: boolean;
  /** On a client: whether a call without a timeout is repeated while its user is too fast. */
  waitsForRate?: boolean;
  /** On a client: whether the package makes the call by itself, so that it is no unsaved change. */
  isAutomatic?: boolean;
}
