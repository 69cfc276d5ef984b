// Checks the arguments of collections, for callers that the compiler does not check.

import { isBytes } from '../bytes.js';
import type { HamokCodec } from '../codec.js';
import { invalid, requireText, show } from '../error.js';
import { log } from '../logging.js';

/** Several items. A string is iterable, too, but is more likely one key than several. */
export type Several<T> = Iterable<T> & object;

/** Returns the items of an iterable. */
export function itemsOf<T>(name: string, items: Several<T>): T[] {
  if (isIterable(items)) return Array.from(items);
  throw invalid(name, 'an array, a Set or another iterable object', items);
}

/** Returns the pairs of an iterable. */
export function entriesOf<K, V>(name: string, entries: Iterable<readonly [K, V]>) {
  if (!isIterable(entries)) {
    throw invalid(name, 'a Map or an array of [key, value], as from Object.entries', entries);
  }
  return Array.from(entries, (entry, i) => {
    if (Array.isArray(entry) && entry.length === 2) return entry as readonly [K, V];
    throw invalid(`${name}[${i}]`, 'an array [key, value]', entry);
  });
}

/** Returns the properties of an object that are not `undefined`. */
export function fieldsOf(name: string, object: unknown): [string, unknown][] {
  return Object.entries(requireObject(name, object)).filter((field) => field[1] !== undefined);
}

/**
 * Checks the names of options. As for the compiler, an object with only unknown ones is an error. Any
 * other object may have further purposes, so its unknown properties only cause a warning.
 */
export function optionsOf<T extends object>(
  name: string,
  options: T | undefined,
  known: readonly string[],
): Partial<T> {
  if (options == null) return {};
  const unknown = Object.keys(requireObject(name, options)).filter((key) => !known.includes(key));
  if (unknown.length === 0) return options;
  const expected = known.join(', ');
  if (!known.some((key) => key in options)) {
    throw invalid(`each name in ${name}`, `one of ${expected}`, unknown[0]);
  }
  warnOnce(`${show(unknown[0])} in ${name} is ignored; the known names are ${expected}`);
  return options;
}

/** Returns the codecs of the option `payloadsCodec`. */
export function codecsOf(codecs: unknown = {}): Map<string, HamokCodec<unknown>> {
  const name = 'payloadsCodec';
  const all = isIterable(codecs) ? entriesOf(name, codecs as []) : fieldsOf(name, codecs);
  for (const [key, codec] of all)
    optionalCodec(`${name}.${requireText(`a key of ${name}`, key)}`, codec);
  return new Map(all as []);
}

export function optionalCodec(name: string, codec: unknown): void {
  const { encode, decode } = (codec ?? {}) as Record<string, unknown>;
  if (codec == null || (typeof encode === 'function' && typeof decode === 'function')) return;
  throw invalid(name, 'an object with the functions encode and decode', codec);
}

export function optionalFlag(name: string, value: unknown): boolean {
  if (value == null || typeof value === 'boolean') return !!value;
  throw invalid(name, 'a boolean', value);
}

export function optionalSignal(signal: AbortSignal | undefined): AbortSignal | undefined {
  if (signal == null || typeof signal.addEventListener === 'function') return signal;
  throw invalid('signal', 'an AbortSignal', signal);
}

export function requireFunction<F>(name: string, value: F): F {
  if (typeof value === 'function') return value;
  throw invalid(name, 'a function', value);
}

export function requireObject<T>(name: string, value: T): T & object {
  const isPromise = typeof (value as { then?: unknown } | undefined)?.then === 'function';
  if (typeof value === 'object' && value && !isIterable(value) && !isPromise) return value;
  throw invalid(name, 'an object with properties', value);
}

/** Checks the id of a job or a lease. */
export function requireToken(name: string, value: unknown): string {
  if (typeof value === 'string' && /^\d+(-\d+)*$/.test(value)) return value;
  throw invalid(name, 'an id that the group has returned', value);
}

/** Returns the arguments of an `import`. */
export function importOf(data: unknown, eventing: unknown): [Uint8Array, boolean] {
  if (!isBytes(data)) throw invalid('data', 'the Uint8Array that export has returned', data);
  return [data, optionalFlag('eventing', eventing)];
}

const MAX_WARNINGS = 100;
const warned = new Set<string>();

export function warnOnce(message: string): void {
  if (warned.has(message) || warned.size === MAX_WARNINGS) return;
  warned.add(message);
  log('warn', `hamok: ${message}`);
}

function isIterable(value: unknown): boolean {
  return typeof value === 'object' && value !== null && Symbol.iterator in value;
}
