// A request of the program, in the terms of the protocol.

import { isBytes } from '../../bytes.js';
import type { Wire, WireVariant } from '../protocol/wire.js';
import type { Comparison } from './comparisons.js';

export interface Request {
  /** The variant `Method`. */
  readonly method: WireVariant;
  readonly shapes?: readonly NamedShape[];
  /** Whether it creates something that belongs to this client. */
  readonly needsLease?: boolean;
  /** Whether it is a `set` that a later one may replace. */
  readonly isReplaceable?: boolean;
  /** Whether a read or a follow precedes all commands, and a command those without a number. Rust lacks the latter, which only a page that leaves needs. */
  readonly overtakes?: boolean | undefined;
  /** The values that it expects of keys that the client does not follow. */
  readonly comparisons?: readonly Comparison[];
}

/** The default timeout does not pass while a long transfer makes progress. */
export type Timeout = number | 'Default';

/** The shape that a request expects of a collection. */
export interface NamedShape {
  readonly name: string;
  readonly shape: string;
  /** The first format version in which this kind of collection has a shape. */
  readonly fromVersion: number;
}

/** How a call is ordered and repeated. */
export type Class =
  /** A command in the session of the client. */
  | 'Command'
  | 'Read'
  /** The renewal of a lease, which waits for no earlier command. */
  | 'Renewal'
  | 'Follow'
  /** It must not be repeated. */
  | 'Publish'
  /** Opens the session or the lease of the client. */
  | 'Opening';

export function classOf(request: Request): Class {
  const [method, query] = request.method;
  switch (method) {
    case 'Command':
    case 'Transaction':
    case 'Process':
    case 'CloseOwnSession':
      return 'Command';
    case 'OpenOwnSession':
    case 'OpenOwnLease':
      return 'Opening';
    case 'Follow':
    case 'Publish':
      return method;
    default: {
      const [subject] = query as WireVariant;
      return subject === 'Lease' ? 'Renewal' : 'Read';
    }
  }
}

/** Returns whether it is the command `Request` of a job queue. */
export function pushesRequest(request: Request): boolean {
  const [method, , command] = request.method;
  if (method !== 'Command') return false;

  const [kind, variant] = command as WireVariant;
  return kind === 'Jobs' && (variant as WireVariant)[0] === 'Request';
}

/** Returns the size of the keys and values, and of the name of a command's collection. */
export function sizeOf(request: Request): number {
  const [, name] = request.method;
  const nameSize = typeof name === 'string' ? name.length : 0;
  return nameSize + bytesIn(request.method);
}

function bytesIn(value: Wire): number {
  if (isBytes(value)) return value.length;
  if (!Array.isArray(value)) return 0;

  let sum = 0;
  for (const element of value) sum += bytesIn(element);
  return sum;
}
