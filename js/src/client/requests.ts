// Converts the calls of collections, `[kind, name, method, ...arguments]`, to those of the protocol.
// `js/engine/src/calls.rs` does the same for a member.

import { utf8 } from '../bytes.js';
import { any } from '../cbor/any.js';
import { nothing } from '../collections/collection.js';
import type { Value } from '../engine/values.js';
import { HamokError } from '../error.js';
import type { Request } from './calls.js';
import { type Wire, bytes, flag, id, integer, list, pair, variant } from './wire.js';

/** Takes the fields of the answer. */
type Decode = (first?: unknown, second?: unknown) => Value | void;

export interface Converted extends Request {
  decode: Decode;
  /** Whether it has nothing to do, so that it is not sent. Its answer is an empty list. */
  isEmpty?: boolean;
  /** Whether it is repeated while its user exceeds the rate. Only calls whose order does not matter may be. */
  waitsForRate?: boolean;
}

/** Converts milliseconds to the ticks of the group. */
export type Time = (milliseconds: number) => Wire;

type Arguments = Value[] & Wire[];
type Command = [string, ...Wire[]];
/** A command, or a query with the kind of its collection. */
type Made = [command: Command, decode: Decode, isQuery?: boolean] | undefined;

const entries = (answer: unknown) => list(answer).map(pair);
const values = (answer: unknown) => list(answer).map(bytes);
const firstValue = (answer: unknown) => entries(answer)[0]?.[1];
const front = (answer: unknown) => values(answer)[0];

export const kindOf = (kind: string): Wire => [kind[0]!.toUpperCase() + kind.slice(1)];

export const notForClients = (): HamokError =>
  new HamokError('NotForClients', 'only a member of the group can do this');

export function requestOf([kind, name, method, ...rest]: Value[], time: Time): Converted {
  const args = rest as Arguments;
  const [a, b] = args;
  if (method === 'sync') return { method: ['Read', ['Nothing']], decode: nothing };
  if (method === 'transaction') {
    const parts = transactionOf(a, b, time);
    return { ...parts, method: ['Transaction', parts.method] };
  }
  if (method === 'publish' || method === 'notify') {
    const event = [name as string, utf8(a as string), b!, method === 'publish'];
    const decode =
      method === 'publish' ? (...ids: unknown[]) => ids.map((it) => list(it).map(id)) : integer;
    return { method: ['Publish', event], decode };
  }
  if (kind === 'schedule' && method !== 'cancel' && method !== 'drop') {
    const parts = transactionOf(args.at(-2), args.at(-1), time);
    if (parts.needsLease) throw new HamokError('NotTransactional', 'it writes owned entries');
    const needsLease = method === 'whenProcessEnds';
    const ticks = (): Wire => time(Math.max(b as number, method === 'every' ? 1 : 0));
    const expiry = typeof b === 'number' ? ['After', ticks()] : ownerOf(needsLease ? undefined : b);
    const command = ['Set', a!, expiry, method === 'every' ? ticks() : 0, parts.method];
    const set: Command = ['Command', name as string, ['Schedule', command]];
    return { method: set, shapes: parts.shapes, needsLease, decode: flag };
  }
  const made: Made =
    method === 'drop'
      ? [['Drop', kindOf(kind as string)], flag]
      : /^(map|counters)$/.test(kind as string)
        ? onMap(name as string, method, args, time)
        : (onOther(`${kind}.${method}`, args) ?? onTimed(`${kind}.${method}`, args, time));
  if (!made) throw notForClients();
  const [[first, ...fields], decode, isQuery] = made;
  const [inner, items] = fields.at(-1) as Wire[];
  const hasTypes = !/^(clear|readSize|drop)$/.test(method as string);
  const isMap = /^(map|counters|range)$/.test(kind as string);
  const hasShape = isMap || kind === 'queue' || (kind === 'jobs' && method === 'push');
  const transaction = first === 'Transaction';
  return {
    method: isQuery
      ? ['Read', [first, name as string, ...fields]]
      : transaction
        ? made[0]
        : ['Command', name as string, made[0]],
    shapes: hasTypes && hasShape ? [[name as string, isMap ? 'CBOR => CBOR' : 'CBOR']] : [],
    needsLease: isMap && a === 'owned',
    isEmpty: !transaction && (inner === 'Pop' ? !items : Array.isArray(items) && !items.length),
    decode,
  };
}

function onMap(name: string, method: Value, args: Arguments, time: Time): Made {
  const ends = args.shift();
  let expiry: Wire | undefined;
  if (ends === 'after') expiry = ['After', time(args.shift() as number)];
  else if (ends === 'unchanged') expiry = ['Unchanged'];
  else if (ends) expiry = ownerOf(ends === 'lease' ? args.shift() : undefined);
  const write = (decode: Decode, ...command: Wire[]): Made => [
    expiry ? ['ExpiringMap', expiry, command] : ['Map', command],
    decode,
  ];
  const [a, b, c, d] = args as [Wire, Wire, Wire, Wire];
  const sum = (answer: unknown) => firstValue(answer) && `${any.decode(firstValue(answer)!)}`;
  const big = (number: Wire) => BigInt(number as string);
  switch (method) {
    case 'set':
      return write(firstValue, 'Set', [[a, b]]);
    case 'setAll':
      return write(entries, 'Set', pairsOf(a));
    case 'insert':
      return write(firstValue, 'Insert', [[a, b]]);
    case 'insertAll':
      return write(entries, 'Insert', pairsOf(a));
    case 'updateIf':
      return write(flag, 'UpdateIf', [a, b], c);
    case 'removeAll':
      return write(entries, 'Remove', a);
    case 'removeIf':
      return write(flag, 'RemoveIf', [a, b]);
    case 'delete':
      return write((keys) => !!front(keys), 'Delete', [a]);
    case 'deleteAll':
      return write(values, 'Delete', a);
    case 'renew':
      return write(flag, 'Renew', a);
    case 'clear':
      return write(integer, 'Clear');
    case 'addWithin':
      return write(sum, 'AddCbor', a, big(b), [big(c), big(d)]);
    case 'addInWindow': {
      const begin = ['ExpiringMap', ['After', time(c as number)], ['Insert', [[a, any.encode(0)]]]];
      const add = ['Map', ['AddCbor', a, big(b), [-(2n ** 63n), 2n ** 63n - 1n]]];
      const commands = [begin, add].map((it) => [name, it]);
      return [['Transaction', [[], commands]], (results) => sum(variant(list(results)[1])[1])];
    }
    case 'create':
      return [['Create', ['Map', pairsOf(a)]], flag];
    case 'buildIndex':
      return [['Prefix', ['BuildIndex']], flag];
    case 'read':
      return [['Map', ['Get', [a]]], firstValue, true];
    case 'readAll':
      return [['Map', ['Get', a]], entries, true];
    case 'readSize':
      return [['Map', ['Len']], integer, true];
  }
}

function onOther(method: string, args: Arguments): Made {
  const [a, b, c, d, e] = args as [Wire, Wire, Wire, Wire, Wire];
  const field = () => utf8(a as string);
  switch (method) {
    case 'range.deleteUpTo':
      return [['Prefix', ['Delete', a, b]], flag];
    case 'range.from':
    case 'range.after':
    case 'range.around': {
      const rank = typeof e === 'number' ? Math.min(e, Number.MAX_SAFE_INTEGER) : e;
      const window = [...(kindOf(method.slice(6)) as Wire[]), rank, args[5]!];
      return [['Map', ['Range', [[...boundariesOf(args), d], window]]], pageOf, true];
    }
    case 'queue.push':
      return [['Queue', ['Push', a]], nothing];
    case 'queue.pop':
      return [['Queue', ['Pop', 1]], front];
    case 'queue.popMany':
      return [['Queue', ['Pop', a]], values];
    case 'queue.clear':
      return [['Queue', ['Clear']], integer];
    case 'queue.readFront':
      return [['Queue', ['Front']], front, true];
    case 'queue.readSize':
      return [['Queue', ['Len']], integer, true];
    case 'record.set':
      return [['Record', ['Set', [field(), b]]], firstValue];
    case 'record.insert':
      return [['Record', ['Insert', [[field(), b]]]], firstValue];
    case 'record.updateIf':
      return [['Record', ['UpdateIf', [[field(), b]], [[field(), c]]]], flag];
    case 'record.delete':
      return [['Record', ['Delete', field()]], flag];
    case 'record.clear':
      return [['Record', ['Clear']], integer];
    case 'record.create':
      return [['Create', ['Record', pairsOf(a)]], flag];
    case 'record.read':
      return [['Record', ['Get', [field()]]], firstValue, true];
    case 'emitter.hasSubscribers':
      return [['Emitter', ['HasSubscribers', field()]], flag, true];
  }
}

function onTimed(method: string, args: Arguments, time: Time): Made {
  const [a, b, c, d, e] = args as [Wire, Wire, Wire, Wire, Wire];
  switch (method) {
    case 'jobs.push':
      return [['Jobs', ['Push', a, [b ? time(b as number) : 0, c ?? 0, d ?? 5, e ?? null]]], id];
    case 'jobs.complete':
      return [['Jobs', ['Complete', numbersOf(a, 2)]], flag];
    case 'jobs.remove':
      return [['Jobs', ['Remove', ...numbersOf(a, 1)]], flag];
    case 'jobs.retryFailed':
      return [['Jobs', ['RetryFailed', ...numbersOf(a, 1)]], flag];
    case 'leases.open':
      return [['Lease', ['Open', a, time(b as number)]], leaseOf];
    case 'leases.renew':
      return [['Lease', numbersOf(a, 2)], flag, true];
    case 'leases.end':
      return [['Lease', ['End', numbersOf(a, 2)]], flag];
    case 'schedule.cancel':
      return [['Schedule', ['Cancel', a]], flag];
  }
}

/** Its `method` is the struct `TransactionCommand`. */
function transactionOf(conditions: Value, calls: Value, time: Time) {
  const parts = (calls as Value[][]).map((call) => requestOf(call, time));
  const shapes = new Map(parts.flatMap((it) => it.shapes!).map((it) => [`${it}`, it]));
  const decodeAll = (results: unknown) =>
    parts.map(({ decode }, i) => decode(variant(list(results)[i])[1]) as Value);
  return {
    method: [(conditions as Arguments[]).map(conditionOf), parts.map((it) => it.method.slice(1))],
    shapes: [...shapes.values()],
    needsLease: parts.some((it) => it.needsLease),
    // A number is the position of the condition that did not hold.
    decode: (answer: unknown) => (typeof answer === 'number' ? answer : decodeAll(answer)),
  };
}

function conditionOf([kind, name, method, a, b]: Arguments): Wire {
  const key = kind === 'record' ? utf8(a as string) : a!;
  const condition =
    method === 'equals'
      ? ['Contains', [key, b!]]
      : method === 'valid'
        ? ['Claimed', numbersOf(key, 2)]
        : [method === 'has' ? 'HasKey' : method === 'held' ? 'Held' : 'Lacks', key];
  return [name!, kindOf(kind as string), condition];
}

/** Returns where a range starts and ends. Each is before or after the keys that begin with some bytes. */
export function boundariesOf([prefix, ...bounds]: Value[]): [string, Uint8Array][] {
  return [true, false].map((isStart, i) => {
    const [bound, isIncluded] = (bounds[i] ?? [[], true]) as [Uint8Array, boolean];
    const start = Uint8Array.from([...(prefix as Uint8Array), ...bound]);
    return [isStart === isIncluded ? 'Before' : 'After', start];
  });
}

/** The last entry has the rank of the first one and the total, as little-endian numbers. */
function pageOf(answer: unknown): Value {
  const found = entries(answer);
  const numbers = found.pop()!.map((it) => it.reduceRight((sum, byte) => sum * 256 + byte, 0));
  return [found, ...numbers];
}

/** The answer has the two numbers of a lease, with seven bits in each byte. */
function leaseOf(answer: unknown): string {
  const numbers = [];
  let [number, shift] = [0n, 0n];
  for (const byte of front(answer)!) {
    number |= BigInt(byte & 127) << shift;
    shift += 7n;
    if (byte > 127) continue;
    numbers.push(number);
    number = shift = 0n;
  }
  return numbers.join('-');
}

const ownerOf = (lease: unknown): Wire => [
  'WithOwner',
  lease ? ['Lease', numbersOf(lease, 2)] : null,
];

/** Returns the numbers in the id of a job, an attempt or a lease. */
function numbersOf(token: unknown, count: number): bigint[] {
  const numbers = (token as string).split('-').map(BigInt);
  if (numbers.length === count && numbers.every((it) => it < 2n ** 64n)) return numbers;
  throw new HamokError('InvalidArgument', 'expected an id that the group has returned');
}

/** Takes keys and values in turn. The keys of a record are strings. */
function pairsOf(flat: Wire): Wire[] {
  return (flat as Wire[]).flatMap((key, i, all) =>
    i % 2 ? [] : [[typeof key === 'string' ? utf8(key) : key, all[i + 1]!]],
  );
}
