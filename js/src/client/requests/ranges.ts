// The calls of prefixes and ranges. `js/engine/src/ranges.rs` reads the same arguments for a member.

import { notForClients } from '../errors.js';
import { type WireVariant, asFlag } from '../protocol/wire.js';
import * as answers from './answers.js';
import type { CollectionCall } from './call.js';
import { type TypedRequest, command, query } from './typed.js';

export interface RangeQuery {
  /** The bytes with which all of its keys begin. */
  readonly prefix: Uint8Array;
  /** The lower boundary, also if the range is reversed. */
  readonly start: Boundary;
  readonly end: Boundary;
  readonly isReversed: boolean;
  readonly window: Window;
}

/** The place before or after all keys that begin with some bytes. */
export interface Boundary {
  readonly side: 'Before' | 'After';
  readonly prefix: Uint8Array;
}

/** The entries that are read. Ranks count from 0, in the direction of reading. */
export type Window =
  | { type: 'From'; rank: number; limit: number }
  | { type: 'After'; key: Uint8Array; limit: number }
  | { type: 'Around'; key: Uint8Array; distance: number };

type Bound = readonly [bytes: Uint8Array, isIncluded: boolean];

export function rangeRequest(call: CollectionCall): TypedRequest {
  if (call.method === 'deleteUpTo') {
    const prefix = call.args.bytes();
    const limit = call.args.number();
    return command(call.name, ['Prefix', ['Delete', prefix, limit]], asFlag);
  }

  const { start, end, isReversed, window } = rangeQueryOf(call);
  const range = [[start.side, start.prefix], [end.side, end.prefix], isReversed];
  return query(['Map', call.name, ['Range', [range, encodeWindow(window)]]], answers.page);
}

export function rangeQueryOf(call: CollectionCall): RangeQuery {
  const prefix = call.args.bytes();
  const [first, includesFirst] = call.args.optional<Bound>() ?? UNBOUNDED;
  const [last, includesLast] = call.args.optional<Bound>() ?? UNBOUNDED;
  const isReversed = call.args.flag();

  return {
    prefix,
    start: { side: includesFirst ? 'Before' : 'After', prefix: concat(prefix, first) },
    end: { side: includesLast ? 'After' : 'Before', prefix: concat(prefix, last) },
    isReversed,
    window: takeWindow(call),
  };
}

function takeWindow({ method, args }: CollectionCall): Window {
  switch (method) {
    case 'from':
      return { type: 'From', rank: args.number(), limit: args.number() };
    case 'after':
      return { type: 'After', key: args.bytes(), limit: args.number() };
    case 'around':
      return { type: 'Around', key: args.bytes(), distance: args.number() };
    default:
      throw notForClients();
  }
}

function encodeWindow(window: Window): WireVariant {
  switch (window.type) {
    case 'From':
      // The rank may be `Infinity`.
      return ['From', Math.min(window.rank, Number.MAX_SAFE_INTEGER), window.limit];
    case 'After':
      return ['After', window.key, window.limit];
    case 'Around':
      return ['Around', window.key, window.distance];
  }
}

function concat(prefix: Uint8Array, rest: Uint8Array): Uint8Array {
  return Uint8Array.from([...prefix, ...rest]);
}

const UNBOUNDED: Bound = [new Uint8Array(), true];
