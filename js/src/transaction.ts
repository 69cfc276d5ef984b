import { optionsOf, requireObject } from './collections/arguments.js';
import type { Value } from './engine/values.js';
import { invalid } from './error.js';

/** @internal Returns a promise while a collection still lacks its initial contents. */
export type Prepare = () => Promise<void> | undefined;

/** A change that is not made yet, with a result of type `R`. The `calls` of collections return it. */
export class Call<R> {
  /** @internal */
  readonly request: Value[];
  /** @internal */
  readonly prepare: Prepare | undefined;
  /** @internal */
  readonly decode: (result: Value) => R;
  /** Only a type, which distinguishes calls with different results. */
  declare protected readonly result: R;

  /** @internal */
  constructor(request: Value[], decode: (result: never) => R, prepare?: Prepare) {
    this.request = request;
    this.decode = decode as (result: Value) => R;
    this.prepare = prepare;
  }
}

/** What a transaction requires. The `conditions` of collections return it. */
export class Condition {
  /** @internal */
  readonly request: Value[];
  /** @internal */
  readonly prepare: Prepare;
  /** Only a type, which distinguishes conditions from other objects. */
  declare protected readonly isCondition: true;

  /** @internal */
  constructor(request: Value[], prepare: Prepare) {
    this.request = request;
    this.prepare = prepare;
  }
}

/** Calls that the group executes together, and only if all conditions hold. */
export interface Transaction<Calls extends readonly Call<unknown>[] = readonly Call<unknown>[]> {
  conditions?: readonly Condition[] | undefined;
  calls: Calls;
}

/** The result of each call, or the position of the first condition that did not hold. */
export type TransactionResult<Calls extends readonly Call<unknown>[]> =
  | {
      committed: true;
      results: { -readonly [I in keyof Calls]: Calls[I] extends Call<infer R> ? R : never };
    }
  | { committed: false; failedCondition: number };

/** @internal Returns the arguments for the engine. */
export function partsOf(transaction: Transaction): Value[] {
  optionsOf('the transaction', requireObject('the transaction', transaction), [
    'conditions',
    'calls',
  ]);
  const { conditions = [], calls } = transaction;
  const requests = (name: string, parts: readonly unknown[], kind: Function): Value[] => {
    if (!Array.isArray(parts)) throw invalid(name, 'an array', parts);
    return parts.map((part) => {
      if (part instanceof kind) return (part as Condition).request;
      throw invalid(`each of the ${name}`, `from the \`${name}\` of a collection`, part);
    });
  };
  return [requests('conditions', conditions, Condition), requests('calls', calls, Call)];
}

/** @internal */
export function prepareOf(
  ...parts: (readonly { prepare: Prepare | undefined }[] | undefined)[]
): Prepare {
  const all = parts.flatMap((part) => part ?? []).map((part) => part.prepare);
  return () => {
    const waits = all.flatMap((prepare) => prepare?.() ?? []);
    return waits.length > 0 ? Promise.all(waits).then(() => {}) : undefined;
  };
}

/** @internal */
export function callOf<Calls extends readonly Call<unknown>[]>(
  transaction: Transaction<Calls>,
): Call<TransactionResult<Calls>> {
  const request = ['group', '', 'transaction', ...partsOf(transaction)];
  const decoders = transaction.calls.map((call) => call.decode);
  const decode = (results: number | Value[]) =>
    typeof results === 'number'
      ? { committed: false, failedCondition: results }
      : { committed: true, results: decoders.map((decode, i) => decode(results[i])) };
  const prepare = prepareOf(transaction.conditions, transaction.calls);
  return new Call(request, decode as () => TransactionResult<Calls>, prepare);
}
