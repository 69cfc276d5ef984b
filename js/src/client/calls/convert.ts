// Converts the calls of collections to those of the protocol. `js/engine/src/calls.rs` does that for a member.

import { nothing } from '../../collections/collection.js';
import { notForClients } from '../errors.js';
import { asFlag } from '../protocol/wire.js';
import type { CollectionCall } from './call.js';
import {
  emitterRequest,
  jobsRequest,
  leasesRequest,
  queueRequest,
  recordRequest,
} from './collections.js';
import { mapRequest } from './maps.js';
import { rangeRequest } from './ranges.js';
import { ownShapes } from './shapes.js';
import { type Convert, scheduleRequest, transactionRequest } from './transactions.js';
import { type ToTicks, type TypedRequest, command, kindOf, query } from './typed.js';

/** After its reply, the mirror includes all commands that have completed before it. */
export const SYNC: TypedRequest = query(['Nothing'], nothing);

/** Throws if only a member can make the call, or if an id in it is invalid. */
export function requestOf(call: CollectionCall, toTicks: ToTicks): TypedRequest {
  const request = convertByKind(call, toTicks);
  const own = ownShapes(call);
  return own.length === 0 ? request : { ...request, shapes: [...(request.shapes ?? []), ...own] };
}

function convertByKind(call: CollectionCall, toTicks: ToTicks): TypedRequest {
  const convert: Convert = (part) => requestOf(part, toTicks);

  if (call.method === 'sync') return SYNC;
  if (call.method === 'transaction') return transactionRequest(call.args, convert);
  if (call.method === 'drop') return command(call.name, ['Drop', kindOf(call.kind)], asFlag);
  if (call.method === 'dropIfEmpty') {
    return command(call.name, ['DropIfEmpty', kindOf(call.kind)], asFlag);
  }

  switch (call.kind) {
    case 'map':
    case 'counters':
      return mapRequest(call, toTicks);
    case 'range':
      return rangeRequest(call);
    case 'queue':
      return queueRequest(call);
    case 'record':
      return recordRequest(call);
    case 'emitter':
      return emitterRequest(call);
    case 'jobs':
      return jobsRequest(call, toTicks);
    case 'leases':
      return leasesRequest(call, toTicks);
    case 'schedule':
      return scheduleRequest(call, toTicks, convert);
    default:
      throw notForClients();
  }
}
