// Transactions, and the calls of schedules, which contain one.

import type { Value } from '../../engine/values.js';
import { HamokError } from '../../error.js';
import { notForClients } from '../errors.js';
import type { NamedShape } from '../machine/request.js';
import { type Wire, type WireVariant, asFlag } from '../protocol/wire.js';
import * as answers from './answers.js';
import { type Arguments, type CollectionCall, collectionCall } from './call.js';
import { ownShapes } from './shapes.js';
import type { ToTicks, TypedRequest } from './typed.js';
import { WITH_CLIENT, command, keyBytes, kindOf, receiptOf, withLease } from './typed.js';

/** Converts a call that is part of a transaction. */
export type Convert = (call: CollectionCall) => TypedRequest;

interface Transaction {
  readonly conditions: Wire[];
  readonly shapesOfConditions: NamedShape[];
  readonly commands: TypedRequest[];
}

/** When a scheduled transaction runs. It runs once if the period is 0. */
interface Timing {
  readonly expiry: WireVariant;
  readonly period: Wire;
}

export function transactionRequest(args: Arguments, convert: Convert): TypedRequest {
  const transaction = takeTransaction(args, convert);
  return {
    method: ['Transaction', encode(transaction)],
    shapes: shapesOf(transaction),
    needsLease: needsLease(transaction),
    decode: (field) => decodeResults(transaction, field),
  };
}

export function scheduleRequest(
  call: CollectionCall,
  toTicks: ToTicks,
  convert: Convert,
): TypedRequest {
  const { name, method, args } = call;
  const key = args.bytes();
  if (method === 'cancel') return command(name, ['Schedule', ['Cancel', key]], asFlag);

  const { expiry, period } = takeTiming(call, toTicks);
  const transaction = takeTransaction(args, convert);
  if (needsLease(transaction)) throw new HamokError('NotTransactional', 'it writes owned entries');

  return {
    ...command(name, ['Schedule', ['Set', key, expiry, period, encode(transaction)]], asFlag),
    shapes: shapesOf(transaction),
    needsLease: method === 'whenProcessEnds',
  };
}

function takeTiming({ method, args }: CollectionCall, toTicks: ToTicks): Timing {
  switch (method) {
    case 'after':
      return { expiry: ['After', toTicks(args.number())], period: 0 };
    case 'every': {
      const period = toTicks(Math.max(args.number(), 1));
      return { expiry: ['After', period], period };
    }
    case 'whenProcessEnds':
      return { expiry: WITH_CLIENT, period: 0 };
    case 'whenLeaseEnds':
      return { expiry: withLease(args.text()), period: 0 };
    default:
      throw notForClients();
  }
}

function takeTransaction(args: Arguments, convert: Convert): Transaction {
  const conditions = args.list().map(collectionCall);
  const calls = args.list().map(collectionCall);
  return {
    conditions: conditions.map((call) => [call.name, kindOf(call.kind), conditionOf(call)]),
    shapesOfConditions: conditions.flatMap(ownShapes),
    commands: calls.map(convert),
  };
}

/** Returns the variant of `ConditionKind`. */
function conditionOf({ method, args }: CollectionCall): WireVariant {
  switch (method) {
    case 'equals': {
      const key = keyBytes(args.next());
      return ['Contains', [key, args.bytes()]];
    }
    case 'has':
      return ['HasKey', keyBytes(args.next())];
    case 'lacks':
      return ['Lacks', keyBytes(args.next())];
    case 'missing':
      return ['Exists', false];
    case 'held':
      return ['Held', args.number()];
    case 'valid':
      return ['Claimed', receiptOf(args.text())];
    default:
      throw notForClients();
  }
}

/** Returns the struct `TransactionCommand`. Each of its commands has the fields of the method `Command`. */
function encode({ conditions, commands }: Transaction): Wire {
  const namedCommands = commands.map(({ method: [, ...fields] }) => fields);
  return [conditions, namedCommands];
}

/** Returns each shape once. */
function shapesOf(transaction: Transaction): NamedShape[] {
  const distinct = new Map<string, NamedShape>();
  const ofCommands = transaction.commands.flatMap(({ shapes = [] }) => shapes);
  for (const named of [...transaction.shapesOfConditions, ...ofCommands]) {
    distinct.set(`${named.name},${named.shape}`, named);
  }
  return [...distinct.values()];
}

function needsLease(transaction: Transaction): boolean {
  return transaction.commands.some((request) => request.needsLease);
}

/** Returns the result of each command, or the position of the condition that did not hold. */
function decodeResults(transaction: Transaction, field: unknown): Value {
  if (typeof field === 'number') return field;

  return transaction.commands.map((request, position) => {
    const fields = answers.resultAt(field, position);
    return request.decode(...fields) as Value;
  });
}
