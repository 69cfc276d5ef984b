/** Whether a call that has failed has taken effect. */
export type Outcome =
  /** It has not run and never will. It is safe to repeat it. */
  | 'not-executed'
  /** It may have run, or may still run. */
  | 'unknown'
  /** It has run, but its result could not be decoded. */
  | 'executed';

/** The most frequent values of {@link HamokError.code}. */
export type ErrorCode =
  | 'NoGroup'
  | 'NoLeader'
  | 'TimedOut'
  | 'Stopped'
  | 'Closed'
  | 'Aborted'
  | 'Removed'
  | 'TooLarge'
  | 'WrongKind'
  | 'OtherShape'
  | 'GroupTooOld'
  | 'Partial'
  | 'Unencodable'
  | 'Undecodable'
  | 'InvalidArgument'
  | 'InvalidConfig'
  | 'AlreadyExists'
  | (string & {});

/** Every error of this package. */
export class HamokError extends Error {
  override readonly name = 'HamokError';
  /** Why it failed. The message has the details. */
  readonly code: ErrorCode;
  /** Whether the call has taken effect. */
  readonly outcome: Outcome;
  /**
   * What would otherwise be lost. For `Undecodable`, the encoded result, such as the bytes that
   * `pop` has removed. For `Partial`, the results of the parts that were executed.
   */
  readonly result: unknown;

  constructor(
    code: ErrorCode,
    message: string,
    outcome: Outcome = 'not-executed',
    details: { cause?: unknown; result?: unknown } = {},
  ) {
    super(message, 'cause' in details ? { cause: details.cause } : undefined);
    this.code = code;
    this.outcome = outcome;
    this.result = details.result;
  }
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

/** Reports the failure of a store or a storage, whose client may put its password into an error. */
export function failureOf(code: ErrorCode, subject: string, cause: unknown): HamokError {
  const reason = messageOf(cause).replace(/:\/\/\S*[@?]\S*|, with args.*/gs, ' (not shown)');
  const error = new HamokError(code, `${subject} has failed: ${reason}`, 'unknown');
  // `console.log` and `util.inspect` do not call a getter.
  return Object.defineProperty(error, 'cause', { get: () => cause, configurable: true });
}

export function invalid(name: string, expected: string, found: unknown): HamokError {
  return new HamokError('InvalidArgument', `${name} must be ${expected}, but is ${show(found)}`);
}

/** Describes a value for a message. */
export function show(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.slice(0, 40));
  if (typeof value === 'function') return 'a function';
  if (typeof value !== 'object' || value === null) return String(value);
  return `an instance of ${value.constructor?.name ?? 'Object'}`;
}

export function requireText(name: string, value: unknown): string {
  if (typeof value !== 'string') throw invalid(name, 'a string', value);
  return value;
}

export function requireInteger(name: string, value: unknown, min: number, max: number): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) {
    return value;
  }
  throw invalid(name, `an integer from ${min} to ${max}`, value);
}
