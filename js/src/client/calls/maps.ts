// The calls of maps and of their counters. Their first arguments state when the written entries end.

import { canonical } from '../../cbor/any.js';
import { notForClients } from '../errors.js';
import { type WireVariant, asFlag, asInteger } from '../protocol/wire.js';
import * as answers from './answers.js';
import type { Arguments, CollectionCall } from './call.js';
import type { Decode, ToTicks, TypedRequest } from './typed.js';
import { WITH_CLIENT, command, entriesOf, forItems, query, withLease } from './typed.js';

/** When written entries end. Without one, they last until they are removed. */
type Ending = 'after' | 'unchanged' | 'owned' | 'lease';

/** Returns the request for a variant of `MapCommand`. */
type Write = (variant: WireVariant, decode: Decode) => TypedRequest;

export function mapRequest(call: CollectionCall, toTicks: ToTicks): TypedRequest {
  const { name, args } = call;
  const ending = args.optional<Ending>();
  const expiry = ending && expiryOf(ending, args, toTicks);

  const write: Write = (variant, decode) => {
    const onMap: WireVariant = expiry ? ['ExpiringMap', expiry, variant] : ['Map', variant];
    return { ...command(name, onMap, decode), needsLease: ending === 'owned' };
  };

  switch (call.method) {
    case 'read':
      return query(['Map', name, ['Get', [args.bytes()]]], answers.entryValue);
    case 'readAll': {
      const keys = args.list<Uint8Array>();
      return forItems(keys.length, query(['Map', name, ['Get', keys]], answers.entries));
    }
    case 'readSize':
      return query(['Map', name, ['Len']], asInteger);
    case 'create':
      return command(name, ['Create', ['Map', entriesOf(args.list())]], asFlag);
    case 'buildIndex':
      return command(name, ['Prefix', ['BuildIndex']], asFlag);
    case 'addInWindow':
      return addInWindow(call, toTicks);
    default:
      return writeRequest(call, write);
  }
}

function expiryOf(ending: Ending, args: Arguments, toTicks: ToTicks): WireVariant {
  switch (ending) {
    case 'after':
      return ['After', toTicks(args.number())];
    case 'unchanged':
      return ['Unchanged'];
    case 'owned':
      return WITH_CLIENT;
    case 'lease':
      return withLease(args.text());
  }
}

function writeRequest({ method, args }: CollectionCall, write: Write): TypedRequest {
  switch (method) {
    case 'set':
      return write(['Set', [takeEntry(args)]], answers.entryValue);
    case 'setLatest':
      return { ...write(['Set', [takeEntry(args)]], answers.entryValue), isReplaceable: true };
    case 'setAll': {
      const entries = entriesOf(args.list());
      return forItems(entries.length, write(['Set', entries], answers.entries));
    }
    case 'insert':
      return write(['Insert', [takeEntry(args)]], answers.entryValue);
    case 'insertAll': {
      const entries = entriesOf(args.list());
      return forItems(entries.length, write(['Insert', entries], answers.entries));
    }
    case 'updateIf': {
      const entry = takeEntry(args);
      const expected = args.bytes();
      return write(['UpdateIf', entry, expected], asFlag);
    }
    case 'removeAll': {
      const keys = args.list<Uint8Array>();
      return forItems(keys.length, write(['Remove', keys], answers.entries));
    }
    case 'removeIf':
      return write(['RemoveIf', takeEntry(args)], asFlag);
    case 'delete':
      return write(['Delete', [args.bytes()]], answers.hasKeys);
    case 'deleteAll': {
      const keys = args.list<Uint8Array>();
      return forItems(keys.length, write(['Delete', keys], answers.values));
    }
    case 'renew':
      return write(['Renew', args.bytes()], asFlag);
    case 'clear':
      return write(['Clear'], asInteger);
    case 'addWithin': {
      const key = args.bytes();
      const amount = BigInt(args.text());
      const min = BigInt(args.text());
      const max = BigInt(args.text());
      return write(['AddCbor', key, amount, [min, max]], answers.sum);
    }
    default:
      throw notForClients();
  }
}

/** Only the insertion sets an expiry, so later additions keep the end of the window. */
function addInWindow({ name, args }: CollectionCall, toTicks: ToTicks): TypedRequest {
  const key = args.bytes();
  const amount = BigInt(args.text());
  const window = toTicks(args.number());

  const begin = [
    name,
    ['ExpiringMap', ['After', window], ['Insert', [[key, canonical.encode(0)]]]],
  ];
  const add = [name, ['Map', ['AddCbor', key, amount, [MIN_I64, MAX_I64]]]];
  const commands = [begin, add];

  const decode: Decode = (results) => {
    const [entries] = answers.resultAt(results, commands.indexOf(add));
    return answers.sum(entries);
  };
  return { method: ['Transaction', [[], commands]], decode };
}

function takeEntry(args: Arguments): Uint8Array[] {
  const key = args.bytes();
  const value = args.bytes();
  return [key, value];
}

const MIN_I64 = -(2n ** 63n);
const MAX_I64 = 2n ** 63n - 1n;
