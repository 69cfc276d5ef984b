// The calls of queues, records, emitters, job queues and leases.

import { utf8 } from '../../bytes.js';
import { nothing } from '../../collections/collection.js';
import { notForClients } from '../errors.js';
import { type Wire, type WireVariant, asFlag, asId, asInteger } from '../protocol/wire.js';
import * as answers from './answers.js';
import type { Arguments, CollectionCall } from './call.js';
import type { ToTicks, TypedRequest } from './typed.js';
import {
  command,
  entriesOf,
  forItems,
  jobOf,
  leaseOf,
  query,
  receiptOf,
  ticketOf,
} from './typed.js';

export function queueRequest({ name, method, args }: CollectionCall): TypedRequest {
  switch (method) {
    case 'push': {
      const values = args.list<Uint8Array>();
      return forItems(values.length, command(name, ['Queue', ['Push', values]], nothing));
    }
    case 'pop':
      return command(name, ['Queue', ['Pop', 1]], answers.firstValue);
    case 'popMany': {
      const count = args.number();
      return forItems(count, command(name, ['Queue', ['Pop', count]], answers.values));
    }
    case 'clear':
      return command(name, ['Queue', ['Clear']], asInteger);
    case 'readFront':
      return query(['Queue', name, ['Front']], answers.firstValue);
    case 'readSize':
      return query(['Queue', name, ['Len']], asInteger);
    default:
      throw notForClients();
  }
}

export function recordRequest({ name, method, args }: CollectionCall): TypedRequest {
  switch (method) {
    case 'set': {
      const field = utf8(args.text());
      return command(name, ['Record', ['Set', [field, args.bytes()]]], answers.entryValue);
    }
    case 'insert': {
      const field = utf8(args.text());
      return command(name, ['Record', ['Insert', [[field, args.bytes()]]]], answers.entryValue);
    }
    case 'updateIf': {
      const field = utf8(args.text());
      const written = [field, args.bytes()];
      const expected = [field, args.bytes()];
      return command(name, ['Record', ['UpdateIf', [written], [expected]]], asFlag);
    }
    case 'delete':
      return command(name, ['Record', ['Delete', utf8(args.text())]], asFlag);
    case 'clear':
      return command(name, ['Record', ['Clear']], asInteger);
    case 'create':
      return command(name, ['Create', ['Record', entriesOf(args.list())]], asFlag);
    case 'read':
      return query(['Record', name, ['Get', [utf8(args.text())]]], answers.entryValue);
    case 'readAll':
      return query(['Record', name, ['Get', args.list<Uint8Array>()]], answers.entries);
    default:
      throw notForClients();
  }
}

export function emitterRequest({ name, method, args }: CollectionCall): TypedRequest {
  switch (method) {
    case 'publish':
    case 'notify': {
      const event = utf8(args.text());
      const payload = args.bytes();
      const isAnswered = method === 'publish';
      const decode = isAnswered ? answers.delivery : asInteger;
      return { method: ['Publish', [name, event, payload, isAnswered]], decode };
    }
    case 'hasSubscribers':
      return query(['Emitter', name, ['HasSubscribers', utf8(args.text())]], asFlag);
    default:
      throw notForClients();
  }
}

export function jobsRequest(
  { name, method, args }: CollectionCall,
  toTicks: ToTicks,
): TypedRequest {
  switch (method) {
    case 'push':
      return command(name, ['Jobs', ['Push', ...newJob(args, toTicks)]], asId);
    case 'ask':
      return command(name, ['Jobs', ['Ask', ...newJob(args, toTicks)]], answers.ticket);
    case 'request': {
      const deadline = toTicks(args.number());
      const push: WireVariant = ['Request', ...newJob(args, toTicks), deadline];
      return command(name, ['Jobs', push], answers.ticket);
    }
    case 'forget': {
      const forget = command(name, ['Jobs', ['Forget', ticketOf(args.text())]], asFlag);
      return { ...forget, waitsForRate: true };
    }
    case 'readRoom':
      return query(['JobRoom', name, roomFor(args)], nothing);
    case 'answer':
      return command(name, ['Jobs', ['Answer', receiptOf(args.text()), args.bytes()]], asFlag);
    case 'readResult':
    case 'readRequest': {
      const ticket = ticketOf(args.text());
      const wait = toTicks(args.number());
      const read = query(['JobResult', name, [ticket, wait]], answers.jobResult);
      return { ...read, decodesName: true, waitsForRate: true };
    }
    case 'complete':
      return command(name, ['Jobs', ['Complete', receiptOf(args.text())]], asFlag);
    case 'decline':
      return command(name, ['Jobs', ['Decline', receiptOf(args.text()), args.text()]], asFlag);
    case 'remove':
      return command(name, ['Jobs', ['Remove', jobOf(args.text())]], asFlag);
    case 'retryFailed':
      return command(name, ['Jobs', ['RetryFailed', jobOf(args.text())]], asFlag);
    default:
      throw notForClients();
  }
}

function roomFor(args: Arguments): WireVariant {
  const subject = args.text();
  if (subject === 'Result') return [subject, receiptOf(args.text()), args.number()];
  return subject === 'LongWait' ? [subject, receiptOf(args.text())] : [subject];
}

/** Takes the value and the options of a job. */
function newJob(args: Arguments, toTicks: ToTicks): [value: Wire, options: Wire] {
  const value = args.bytes();
  const delay = toTicks(args.optional<number>() ?? 0);
  const priority = args.optional<number>() ?? 0;
  const maxAttempts = args.optional<number>() ?? DEFAULT_ATTEMPTS;
  const orderingKey = args.optional<string>() ?? null;
  return [value, [delay, priority, maxAttempts, orderingKey]];
}

export function leasesRequest(
  { name, method, args }: CollectionCall,
  toTicks: ToTicks,
): TypedRequest {
  switch (method) {
    case 'open': {
      const value = args.bytes();
      const time = toTicks(args.number());
      return command(name, ['Lease', ['Open', value, time]], answers.lease);
    }
    case 'renew':
      return query(['Lease', name, leaseOf(args.text())], asFlag);
    case 'end':
      return command(name, ['Lease', ['End', leaseOf(args.text())]], asFlag);
    default:
      throw notForClients();
  }
}

const DEFAULT_ATTEMPTS = 5;
