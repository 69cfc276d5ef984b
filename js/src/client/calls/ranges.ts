// The calls of prefixes and ranges. `js/engine/src/ranges.rs` reads the same arguments for a member.

import { notForClients } from '../errors.js';
import { bytesOf, keyOf } from '../protocol/keys.js';
import type { Boundaries, Boundary } from '../protocol/spans.js';
import { type WireVariant, asFlag } from '../protocol/wire.js';
import * as answers from './answers.js';
import type { Arguments, CollectionCall } from './call.js';
import { type TypedRequest, command, query } from './typed.js';

export interface RangeQuery extends Boundaries {
  readonly isReversed: boolean;
  readonly window: Window;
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
  const range = [encodeBoundary(start), encodeBoundary(end), isReversed];
  return query(['Map', call.name, ['Range', [range, encodeWindow(window)]]], answers.page);
}

export function rangeQueryOf(call: CollectionCall): RangeQuery {
  const boundaries = takeBoundaries(call.args);
  const isReversed = call.args.flag();
  return { ...boundaries, isReversed, window: takeWindow(call) };
}

export function takeBoundaries(args: Arguments): Boundaries {
  const prefix = keyOf(args.bytes());
  const [first, includesFirst] = args.optional<Bound>() ?? UNBOUNDED;
  const [last, includesLast] = args.optional<Bound>() ?? UNBOUNDED;

  return {
    start: { side: includesFirst ? 'Before' : 'After', prefix: prefix + keyOf(first) },
    end: { side: includesLast ? 'After' : 'Before', prefix: prefix + keyOf(last) },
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

function encodeBoundary({ side, prefix }: Boundary): WireVariant {
  return [side, bytesOf(prefix)];
}

const UNBOUNDED: Bound = [new Uint8Array(), true];
