// The shapes that calls and conditions state. `js/engine/src/handles.rs` has those of a member.

import type { NamedShape } from '../machine/request.js';
import { ALL_SHAPES_FROM_VERSION, MAP_SHAPE, VALUE_SHAPE } from '../protocol/shapes.js';
import type { CollectionCall } from './call.js';

/** Returns the shape that a call or a condition expects of its own collection, if it uses keys or values. */
export function ownShapes({ kind, name, method }: Omit<CollectionCall, 'args'>): NamedShape[] {
  if (METHODS_FOR_ANY_TYPES.includes(method)) return [];

  switch (kind) {
    case 'map':
    case 'counters':
    case 'range':
      return [{ name, shape: MAP_SHAPE, fromVersion: 0 }];
    case 'queue':
      return [{ name, shape: VALUE_SHAPE, fromVersion: 0 }];
    case 'jobs':
      return METHODS_OF_JOBS.includes(method) ? [{ name, shape: VALUE_SHAPE, fromVersion: 0 }] : [];
    default:
      if (!METHODS_OF_OTHER_KINDS[kind]?.includes(method)) return [];
      return [{ name, shape: VALUE_SHAPE, fromVersion: ALL_SHAPES_FROM_VERSION }];
  }
}

const METHODS_FOR_ANY_TYPES = ['clear', 'readSize', 'drop', 'missing'];
const METHODS_OF_JOBS = ['push', 'ask', 'request', 'answer', 'readResult', 'readRequest'];
const METHODS_OF_OTHER_KINDS: Record<string, string[]> = {
  record: ['set', 'insert', 'updateIf', 'create', 'read', 'readAll', 'equals'],
  emitter: ['publish', 'notify'],
  lock: ['acquire'],
  leases: ['open'],
  schedule: ['after', 'every', 'whenProcessEnds', 'whenLeaseEnds', 'cancel'],
};
