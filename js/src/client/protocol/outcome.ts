// The outcome of a call.

import { type Variant, asInteger, asVariant, malformed, variant } from './wire.js';

export type Outcome = Done | Failure;

export interface Done {
  readonly type: 'Done';
  readonly answer: Variant;
}

export interface Failure {
  readonly type: 'Refused' | 'NotExecuted' | 'Unknown';
  readonly reason: Variant;
  /** A gateway with version 2 of the protocol explains its denials. */
  readonly explanation?: Explanation | undefined;
}

export interface Explanation {
  readonly collection: string | undefined;
  /** What to change. */
  readonly advice: string | undefined;
}

export function done(answer: string, ...fields: unknown[]): Done {
  return { type: 'Done', answer: variant(answer, ...fields) };
}

export function notExecuted(reason: string, ...fields: unknown[]): Failure {
  return { type: 'NotExecuted', reason: variant(reason, ...fields) };
}

export function unknown(reason: string): Failure {
  return { type: 'Unknown', reason: variant(reason) };
}

/** Returns whether another attempt of a command may succeed. */
export function isTemporary(outcome: Outcome): boolean {
  if (outcome.type === 'NotExecuted') return TEMPORARY_REASONS.includes(outcome.reason.name);
  return outcome.type === 'Unknown' && outcome.reason.name === 'TimedOut';
}

/** Returns whether the call was denied because its user has exceeded the rate. */
export function isTooFast(outcome: Outcome): boolean {
  return outcome.type !== 'Done' && denialOf(outcome.reason) === 'TooFast';
}

/** Returns the name of the variant of `Denial`, if the reason has one. */
export function denialOf({ name, fields }: Variant): unknown {
  const [denial] = fields;
  return name === 'Denied' && Array.isArray(denial) ? denial[0] : undefined;
}

/** Accepts any value. An outcome that only a later release can decode fails only its call. */
export function asOutcome(value: unknown): Outcome {
  try {
    return asKnownOutcome(value);
  } catch {
    return unknown('ResultUnavailable');
  }
}

function asKnownOutcome(value: unknown): Outcome {
  const { name: type, fields } = asVariant(value);
  switch (type) {
    case 'Done': {
      const [, answer] = fields;
      return { type, answer: asAnswer(answer) };
    }
    case 'Refused': {
      const [, reason] = fields;
      return { type, reason: asVariant(reason) };
    }
    case 'NotExecuted':
    case 'Unknown': {
      const [reason] = fields;
      return { type, reason: asVariant(reason) };
    }
    default:
      throw malformed();
  }
}

/** The state machine uses only the answer `Session`. Each call checks the fields of its own answer. */
function asAnswer(value: unknown): Variant {
  const answer = asVariant(value);
  if (answer.name === 'Session') asInteger(answer.fields[0]);
  return answer;
}

const TEMPORARY_REASONS = ['Busy', 'NoGroup', 'NoLeader', 'TimedOut'];
