// Reads the parts of a collection that its contents and changes do not describe. Only trusted clients get them.

import type { Value } from '../../engine/values.js';
import { asPeerId, describeFailure } from './changes.js';
import { asJobValue } from './held.js';
import { type Key, asKey, nameOf } from './keys.js';
import type { Index, Ticks } from './wire.js';
import { asBytes, asFlag, asId, asInteger, asList, asOptional, asVariant } from './wire.js';

export type Detail =
  /** All details follow. */
  | { type: 'Begin' }
  /** The deadlines of the last connection still hold. */
  | { type: 'Continued' }
  | { type: 'Emptied'; kind: string }
  | { type: 'Job'; id: string; job: JobDetail | undefined }
  | { type: 'Request'; request: Index; exists: boolean }
  | { type: 'Scheduled'; key: Key; exists: boolean }
  | { type: 'LeaseEnded'; key: Key }
  | { type: 'Subscription'; subscription: Subscription }
  | { type: 'Expires'; key: Key; deadline: Ticks }
  /** No local read of this package needs it. */
  | { type: 'Unused' };

export interface JobDetail {
  readonly value: Uint8Array;
  /** As `JobStatus` names it. */
  readonly state: string;
  readonly attempts: number;
  readonly failure: string | undefined;
  /** What local reads return, as for an `Item`. */
  encoded?: Value;
}

export interface Subscription {
  readonly event: string;
  readonly peerId: string;
  readonly metadata: Uint8Array;
}

export function asDetail(value: unknown): Detail {
  const { name: type, fields } = asVariant(value);
  const [first, second] = fields;
  switch (type) {
    case 'Begin':
    case 'Continued':
      return { type };
    case 'Emptied':
      return { type, kind: asVariant(first).name };
    case 'Job':
      return { type, id: asId(first), job: asOptional(second, asJob) };
    case 'Request':
      return { type, request: asInteger(first), exists: second !== null };
    case 'Scheduled':
      return { type, key: asKey(first), exists: asFlag(second) };
    case 'LeaseEnded':
      return { type, key: asList(first).map(asId).join('-') };
    case 'Subscription':
      return { type, subscription: asSubscription(fields) };
    case 'Expires':
      return { type, key: asKey(first), deadline: asInteger(second) };
    default:
      return { type: 'Unused' };
  }
}

function asJob(job: unknown): JobDetail {
  const [value, shape, attempts, state] = asList(job);
  const { name, fields } = asVariant(state);
  return {
    value: asJobValue(value, shape),
    state: name === 'Claimed' ? 'running' : name.toLowerCase(),
    attempts: asInteger(attempts),
    failure: name === 'Failed' ? describeFailure(fields[0]) : undefined,
  };
}

function asSubscription([event, subscriber, metadata]: readonly unknown[]): Subscription {
  return {
    event: nameOf(asBytes(event)),
    peerId: asPeerId(subscriber),
    metadata: asBytes(metadata),
  };
}
