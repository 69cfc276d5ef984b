// What the lease of a client owns in one collection.

import { isForeignShape } from './shapes.js';
import type { Index, Ticks } from './wire.js';
import {
  asAdded,
  asBytes,
  asId,
  asInteger,
  asList,
  asOptional,
  asText,
  asVariant,
  malformed,
} from './wire.js';

/** A lock request or a claim. */
export interface Held {
  readonly index: Index;
  /** Is set once a lock request holds its lock. */
  readonly grantedAt?: Index | undefined;
  /** Is set once a claim has a job. A worker claims one job at a time. */
  readonly job?: HeldJob | undefined;
}

/** What a job records about its push. */
export interface Origin {
  /** In the form of `js/engine/src/results.rs`. */
  readonly pusher: readonly [kind: string, user?: string | undefined];
  readonly isAsked: boolean;
}

export interface HeldJob extends Origin {
  readonly id: string;
  readonly value: Uint8Array;
  /** Includes this attempt. */
  readonly attempts: number;
  readonly deadline: Ticks;
}

/** Returns an empty list for owned entries, since a gateway does not list those. */
export function asHeldList(value: unknown): Held[] {
  const { name, fields } = asVariant(value);
  switch (name) {
    case 'Entries':
      return [];
    case 'Requests': {
      const [requests] = fields;
      return asList(requests).map(asLockRequest);
    }
    case 'Claims': {
      const [shape, claims] = fields;
      return asList(claims).map((claim) => asClaim(claim, shape));
    }
    default:
      throw malformed();
  }
}

/** A foreign value must not be misread, so it becomes undecodable. */
export function asJobValue(value: unknown, shape: unknown): Uint8Array {
  return isForeignShape(shape) ? new Uint8Array() : asBytes(value);
}

function asLockRequest(request: unknown): Held {
  const [index, , grantedAt] = asList(request);
  return { index: asInteger(index), grantedAt: asOptional(grantedAt, asInteger) };
}

function asClaim(claim: unknown, shape: unknown): Held {
  const [index, jobs] = asList(claim);
  const [firstJob] = asList(jobs).map((job) => asJob(job, shape));
  return { index: asInteger(index), job: firstJob };
}

function asJob(job: unknown, shape: unknown): HeldJob {
  const [id, value, attempts, deadline, origin] = asList(job);
  return {
    id: asId(id),
    value: asJobValue(value, shape),
    attempts: asInteger(attempts),
    deadline: asInteger(deadline),
    ...(asAdded(origin, asOrigin) ?? NO_ORIGIN),
  };
}

function asOrigin(origin: unknown): Origin {
  const [pusher, askedAt] = asList(origin);
  const { name, fields } = asVariant(pusher);
  const isAsked = asOptional(askedAt, asInteger) !== undefined;

  if (name === 'Limited') return { pusher: ['limited', asText(fields[0])], isAsked };
  if (name === 'Trusted') return { pusher: ['trusted', asOptional(fields[0], asText)], isAsked };
  return { ...NO_ORIGIN, isAsked };
}

const NO_ORIGIN: Origin = { pusher: ['unknown'], isAsked: false };
