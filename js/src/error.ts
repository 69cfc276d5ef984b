import { withoutSecrets } from './secrets.js';

/** Whether a call that has failed has taken effect. */
export type Outcome =
  /** It has not run and never will. It is safe to repeat it. */
  | 'not-executed'
  /** It may have run, or may still run. */
  | 'unknown'
  /** It has run, but its result could not be decoded, or its job has ended without one. */
  | 'executed';

/** The values of {@link HamokError.code}. Later releases may add others. */
export type ErrorCode =
  | 'Aborted'
  | 'AlreadyExists'
  | 'Busy'
  | 'Cancelled'
  | 'ClientRefused'
  | 'Closed'
  | 'CodecPanicked'
  | 'ConditionFailed'
  | 'CopiedData'
  | 'Crashed'
  | 'Damaged'
  | 'DataLost'
  | 'Declined'
  | 'Denied'
  | 'DiskStalled'
  | 'Expired'
  | 'Failed'
  | 'FolderInUse'
  | 'GroupTooOld'
  | 'Halted'
  | 'Incompatible'
  | 'InvalidArgument'
  | 'InvalidConfig'
  | 'JobFailed'
  | 'JobGone'
  | 'JobLost'
  | 'JoinRefused'
  | 'LeaseEnded'
  | 'LeasesOpen'
  | 'LeftOver'
  | 'Listen'
  | 'LockHeld'
  | 'LockLost'
  | 'MajorityLost'
  | 'Malformed'
  | 'MessageTooLarge'
  | 'Mismatch'
  | 'NeedsWholeMap'
  | 'NoGroup'
  | 'NoIndex'
  | 'NoLeader'
  | 'NoLock'
  | 'NoStore'
  | 'NotAMember'
  | 'NotAStruct'
  | 'NotAnExport'
  | 'NotFollowed'
  | 'NotForClients'
  | 'NotTransactional'
  | 'OperationsQueued'
  | 'OtherPermits'
  | 'OtherShape'
  | 'OtherKeys'
  | 'NeedsCodec'
  | 'OutOfService'
  | 'OutsideWindow'
  | 'Overloaded'
  | 'OwnershipLost'
  | 'Partial'
  | 'ProcessEnded'
  | 'Refused'
  | 'Released'
  | 'RemoteQueueFull'
  | 'Removed'
  | 'Replaced'
  | 'RequestAbandoned'
  | 'RequestExpired'
  | 'RequestFailed'
  | 'ReservedName'
  | 'ResultUnavailable'
  | 'ResultsFull'
  | 'SameAddress'
  | 'ScheduleFull'
  | 'SecondGroup'
  | 'SessionExpired'
  | 'SlowNetwork'
  | 'SnapshotRefused'
  | 'SnapshotTooLarge'
  | 'StateFull'
  | 'Stopped'
  | 'StorageFailed'
  | 'StoreFailed'
  | 'StoreFailing'
  | 'UndecodableJobs'
  | 'StoreRefused'
  | 'StoreUnavailable'
  | 'TimedOut'
  | 'TokenTooLong'
  | 'TooLarge'
  | 'TooManyItems'
  | 'TooManyLeases'
  | 'TooManyRequests'
  | 'TooManySteps'
  | 'TooSlow'
  | 'Transport'
  | 'Unanswered'
  | 'Unauthorized'
  | 'Unavailable'
  | 'UnclearRenewal'
  | 'Undecodable'
  | 'Unencodable'
  | 'Unencrypted'
  | 'UnknownField'
  | 'UnknownSize'
  | 'Unreadable'
  | 'UnreadableField'
  | 'Unsupported'
  | 'UpdatedKey'
  | 'UpdateStalled'
  | 'UserChanged'
  | 'Version'
  | 'Waiting'
  | 'Warning'
  | 'WrongGroup'
  | 'WrongKind'
  | 'WrongNode'
  | (string & {});

/**
 * Every error of this package.
 *
 * The message contains the beginning of a key, but no value. The stack has the frame of the caller. Beyond 1,000
 * calls per second, that only holds if the caller awaits the call. A wrong argument has the code
 * `InvalidArgument`. An unknown event, or an unknown option beside known ones, only causes a warning.
 */
export class HamokError extends Error {
  override readonly name = 'HamokError';
  /** Why it failed. The message has the details. */
  readonly code: ErrorCode;
  /** Whether the call has taken effect. */
  readonly outcome: Outcome;
  /**
   * What would otherwise be lost. For `Undecodable`, the encoded result, such as the bytes that
   * `pop` has removed. For `Partial`, the results of the parts that were executed. For
   * `OwnershipLost`, the keys. For `JobFailed`, the reason. For `ConditionFailed`, its position.
   * If the wait for an asked job fails, its ticket.
   */
  readonly result: unknown;
  /** The id of the collection whose method has failed. */
  declare readonly collection?: string;
  /** The name of the method that has failed. */
  declare readonly method?: string;

  constructor(
    code: ErrorCode,
    message: string,
    outcome: Outcome = 'not-executed',
    details: {
      cause?: unknown;
      result?: unknown;
      collection?: string | undefined;
      method?: string;
    } = {},
  ) {
    super(message, 'cause' in details ? { cause: details.cause } : undefined);
    this.code = code;
    this.outcome = outcome;
    this.result = details.result;
    if (details.collection !== undefined) this.collection = details.collection;
    if (details.method !== undefined) this.method = details.method;
  }
}

/**
 * Returns whether something is a {@link HamokError}. Unlike `instanceof`, it also accepts the errors of
 * another copy of this package.
 */
export function isHamokError(error: unknown): error is HamokError;
/** Returns whether something is a {@link HamokError} with this code. */
export function isHamokError<Code extends ErrorCode>(
  error: unknown,
  code: Code,
): error is HamokError & { code: Code };
export function isHamokError(error: unknown, code?: ErrorCode): boolean {
  const found = error as Partial<HamokError> | undefined;
  const isOurs = found?.name === 'HamokError' && typeof found.code === 'string';
  return isOurs && (code === undefined || found.code === code);
}

/** Returns a well-formed text for anything that was thrown. */
export function messageOf(error: unknown): string {
  try {
    const text = String(error instanceof Error ? (error.message ?? error.name) : error);
    return text.replace(/\p{Surrogate}/gu, '\ufffd');
  } catch {
    return 'an error without a message';
  }
}

/** Returns the message of another library, such as the client of a store, which may quote its password. */
export function reasonOf(cause: unknown): string {
  return withoutSecrets(messageOf(cause));
}

/** Reports the failure of a store or a storage. */
export function failureOf(code: ErrorCode, subject: string, cause: unknown): HamokError {
  const error = new HamokError(code, `${subject} has failed: ${reasonOf(cause)}`, 'unknown');
  // `console.log` and `util.inspect` do not call a getter.
  return Object.defineProperty(error, 'cause', { get: () => cause, configurable: true });
}

export function invalid(name: string, expected: string, found: unknown): HamokError {
  return new HamokError('InvalidArgument', `${name} must be ${expected}, but is ${show(found)}`);
}

/** Describes a value for a message. */
export function show(value: unknown): string {
  if (typeof value === 'string')
    return JSON.stringify(withoutSecrets(value.slice(0, 1000)).slice(0, 40));
  if (typeof value === 'function') return 'a function';
  if (typeof value !== 'object' || value === null) return String(value);
  return `an instance of ${value.constructor?.name ?? 'Object'}`;
}

export function requireText(name: string, value: unknown): string {
  if (typeof value !== 'string') throw invalid(name, 'a string', value);
  return value;
}

export function requireTime(name: string, value: unknown): number {
  if (typeof value === 'number' && value >= 0) return value;
  throw invalid(name, 'a number of milliseconds', value);
}

export function requireInteger(name: string, value: unknown, min: number, max: number): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) {
    return value;
  }
  throw invalid(name, `an integer from ${min} to ${max}`, value);
}

/** Returns as much of an error as the group stores for a job. Counting characters keeps the pairs of surrogates together. */
export function shortReason(reason: string): string {
  return [...reason].slice(0, 1000).join('');
}

export const OTHER_SHAPE =
  'it has the codec Postcard or another one of Rust; use the default codec there';
