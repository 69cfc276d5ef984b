import type { HamokError } from '../error.js';
import type { Value } from './values.js';

/** Something that the engine does for a while, such as a call. */
export interface Task {
  done(result: Value): void;
  failed(error: HamokError): void;
  progress?(report: Value[]): void;
  /** Whether it may wait for `start`, instead of failing while the node is stopped. */
  outlastsStop?: boolean;
  /** A call waits for this promise, and fails with its error. Later calls wait, too. */
  after?: Promise<void> | undefined;
  /** If one method makes several calls in turn: the id of its first call. */
  origin?: number | undefined;
}
