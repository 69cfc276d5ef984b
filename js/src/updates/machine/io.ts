// What the state machine of a line gets and returns. `src/collections/update/line/io.rs` describes each part.

export interface Settings {
  readonly electionTimeout: number;
  readonly isClient: boolean;
  readonly seed: number;
}

export interface Facts {
  readonly now: number;
  readonly first: number | undefined;
  readonly last: number | undefined;
  readonly lastAwaited: number | undefined;
  readonly timeout: number;
  readonly seesQueue: boolean;
  readonly standing: Standing;
  readonly isLimited: boolean;
}

export type Standing = 'Unseen' | 'Behind' | 'First';

export interface Span {
  readonly first: number;
  readonly last: number;
  readonly count: number;
}

/** The answer to a commit. */
export type Verdict =
  | { readonly type: 'Committed' | 'Conflict' | 'Yielded' | 'Failed' }
  | { readonly type: 'Shorten'; readonly updates: number }
  | { readonly type: 'Rejected'; readonly isTooLarge: boolean };

export type Input =
  | Verdict
  | { readonly type: 'Look' | 'RanInVain' }
  | { readonly type: 'Read'; readonly through: number; readonly isBase: boolean }
  | { readonly type: 'ReadFailed'; readonly through: number }
  | { readonly type: 'Ran'; readonly batch: Span; readonly writes: boolean }
  | { readonly type: 'Kept' | 'Lapsed' | 'LockAnswered'; readonly place: number };

export type Output =
  | { readonly type: 'Cancel' | 'Recover' }
  | { readonly type: 'Read'; readonly isInTurn: boolean }
  | { readonly type: 'Run'; readonly mostUpdates: number; readonly isFromRead: boolean }
  | { readonly type: 'Commit'; readonly guard: Guard }
  | { readonly type: 'End'; readonly through: number; readonly ending: Ending }
  | { readonly type: 'Join' | 'Renew'; readonly place: number; readonly lifetime: number }
  | { readonly type: 'Lock' | 'Leave'; readonly place: number }
  | { readonly type: 'Warn'; readonly cause: Cause };

/** A number is the place whose turn the commit ends. */
export type Guard = 'None' | 'Yields' | number;

/** With a cause, the updates are given up. */
export type Ending = 'Committed' | 'Read' | 'Failed' | Cause;

export type Cause = 'OtherWrites' | 'Limited' | 'LostTurn' | 'HoldsUpCalls';
