// Adds the collection, the method, its key and the frames of the caller to the errors of a call.

import { HamokError, show } from './error.js';

type Method = (this: object, ...args: unknown[]) => unknown;

/** The first argument of these methods is a value, which may be large or secret. */
const TAKES_VALUE =
  /(^|\.)(push|request|ask|submit|open|acquire|tryAcquire|import|\w+Instance\w*|(set|insert)All)$/;

/** A stack costs half as much as a write. Later calls only get the frames of callers that await. */
const STACKS_PER_SECOND = 1000;
const budget = { left: STACKS_PER_SECOND, since: 0 };

/** The messages of errors before they got the name of a call. */
const reasons = new WeakMap<HamokError, string>();

/** Applies {@link traced} to these methods and getters of a class. */
export function traceMethods<T>(type: { prototype: T }, names: (keyof T & string)[]): void {
  for (const name of names) {
    const found = Object.getOwnPropertyDescriptor(type.prototype, name)!;
    const part = found.get ? 'get' : 'value';
    Object.defineProperty(type.prototype, name, { [part]: traced(name, found[part] as Method) });
  }
}

/** Applies {@link traced} to an object of functions, such as the `calls` of a collection. */
export function traceAll<T extends object>(owner: object, name: string, functions: T): T {
  const trace = ([key, it]: [string, Method]) => [key, traced(`${name}.${key}`, it).bind(owner)];
  return Object.fromEntries(Object.entries(functions).map(trace)) as T;
}

/** Returns a method whose {@link HamokError}s describe its call. */
export function traced<M extends (...args: never[]) => unknown>(name: string, method: M): M {
  const showsArgument = !TAKES_VALUE.test(name);
  const replacement: Method = function (...args) {
    const first = showsArgument ? args[0] : undefined;
    let result: unknown;
    try {
      result = Reflect.apply(method, this, args);
    } catch (error) {
      throw described(error, this, name, first);
    }
    if (!(result instanceof Promise)) return result;
    const caller = hasBudget() ? new Error() : undefined;
    // V8 adds the functions that await a promise to an error that is created in its continuation.
    return result.catch((error: unknown) => {
      throw described(error, this, name, first, caller);
    });
  };
  return Object.defineProperty(replacement, 'name', { value: name }) as unknown as M;
}

function hasBudget(): boolean {
  if (budget.left === 0) {
    const now = performance.now();
    if (Math.abs(now - budget.since) < 1000) return false;
    [budget.left, budget.since] = [STACKS_PER_SECOND, now];
  }
  return budget.left-- > 0;
}

/** Returns a copy, since several calls may fail with the same object. */
function described(error: unknown, owner: object, name: string, first: unknown, caller?: Error) {
  if (!(error instanceof HamokError)) return error;
  const { id, description } = owner as { id?: string; description?: string };
  const reason = reasons.get(error) ?? error.message;
  const call = `${name}(${argument(first)})${description ? ` on ${description}` : ''}`;
  const copy = new HamokError(error.code, `${call}: ${reason}`, error.outcome, {
    result: error.result,
    collection: id ?? error.collection,
    method: name,
  });
  const cause = Object.getOwnPropertyDescriptor(error, 'cause');
  if (cause) Object.defineProperty(copy, 'cause', cause);
  reasons.set(copy, reason);
  // Only V8 begins a stack with the name and the message.
  if (caller?.stack) copy.stack = caller.stack.replace(/^Error.*/, () => String(copy));
  return copy;
}

/** Describes a key, a list of keys, or the collections of a transaction. */
function argument(value: unknown): string {
  if (value === undefined) return '';
  if (isPrimitive(value)) return show(value);
  if (Array.isArray(value) && value.every(isPrimitive)) {
    return `[${value.slice(0, 4).map(show).join(', ')}${value.length > 4 ? ', …' : ''}]`;
  }
  const { conditions, calls } = value as Record<string, unknown>;
  const parts = [conditions, calls].flat() as ({ request?: unknown[] } | undefined)[];
  return (
    [...new Set(parts.flatMap((part) => part?.request?.[1] ?? []))].map(show).join(', ') || '…'
  );
}

const isPrimitive = (value: unknown): boolean => Object(value) !== value;
