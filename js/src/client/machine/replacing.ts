// Lets a marked `set` replace the last one for its key, unless a call between them uses that key.
// `src/clients/client/calls/replacing.rs` has the same rules, and explains them.

import { asFollow, keysOf } from '../protocol/follow.js';
import { type Key, asKey } from '../protocol/keys.js';
import {
  type Boundary,
  type Span,
  WHOLE,
  contains,
  spanOfPrefix,
  spanOfRange,
} from '../protocol/spans.js';
import { asList } from '../protocol/wire.js';
import type { Pending } from './pending.js';

/** Some single keys of a map, or consecutive ones. */
type Keys = Key[] | Span;

/** The pending marked calls whose keys no later call uses. */
export class Replaceable {
  /** By the names of their maps, and by their keys. */
  readonly #calls = new Map<unknown, Map<Key, Pending>>();

  /** Takes each call of the program. Returns the one that it replaces if that has no number. */
  add(call: Pending): Pending | undefined {
    if (!call.request.isReplaceable) {
      if (this.#calls.size > 0) this.#onMethod(call.request.method);
      return undefined;
    }

    const { name, key } = targetOf(call);
    const calls = this.#calls.get(name) ?? new Map<Key, Pending>();
    const former = calls.get(key);
    this.#calls.set(name, calls.set(key, call));
    return former;
  }

  /** Removes a call that has ended. */
  forget(call: Pending): void {
    if (!call.request.isReplaceable) return;

    const { name, key } = targetOf(call);
    if (this.#calls.get(name)?.get(key) === call) this.#keep(name, [key]);
  }

  #onMethod([method, subject, command]: readonly unknown[]): void {
    switch (method) {
      case 'Command':
        this.#onCommand(subject, command);
        break;
      case 'Transaction': {
        const [conditions, commands] = subject as [unknown[][], unknown[][]];
        for (const [name, , condition] of conditions) this.#keep(name, keysIn(condition));
        for (const [name, part] of commands) this.#onCommand(name, part);
        break;
      }
      case 'Read': {
        const [kind, name, query] = asList(subject);
        if (kind === 'Map') this.#keep(name, keysIn(query));
        // After it, local reads can see any key.
        if (kind === 'Nothing') this.#calls.clear();
        break;
      }
      case 'Follow': {
        const follow = asFollow(subject);
        this.#keep(follow.name, keysOf(follow));
        break;
      }
      case 'Process':
        this.#calls.clear();
        break;
    }
  }

  #onCommand(name: unknown, command: unknown): void {
    const [kind] = asList(command);
    // A scheduled transaction and the end of a lease can change other collections.
    if (kind === 'Schedule' || kind === 'Lease') this.#calls.clear();
    else this.#keep(name, keysIn(command));
  }

  /** Prevents the replacement of the calls with these keys. */
  #keep(name: unknown, keys: Keys): void {
    const calls = this.#calls.get(name);
    if (!calls) return;

    const used = Array.isArray(keys)
      ? keys
      : [...calls.keys()].filter((key) => contains(keys, key));
    for (const key of used) calls.delete(key);
    if (calls.size === 0) this.#calls.delete(name);
  }
}

function targetOf(marked: Pending): { name: unknown; key: Key } {
  const [, name, command] = marked.request.method;
  const [key] = keysIn(command) as [Key];
  return { name, key };
}

/** Takes a command, a condition or the query of a map. Any variant without keys uses its whole collection. */
function keysIn(variant: unknown): Keys {
  const [name, first, second] = asList(variant);
  switch (name) {
    case 'Map':
      return keysIn(first);
    case 'ExpiringMap':
      return keysIn(second);
    case 'Set':
    case 'Insert':
      return asList(first).map(keyOfEntry);
    case 'Get':
    case 'Remove':
    case 'Delete':
      return asList(first).map(asKey);
    case 'UpdateIf':
    case 'RemoveIf':
    case 'Contains':
      return [keyOfEntry(first)];
    case 'Renew':
    case 'AddCbor':
    case 'HasKey':
    case 'Lacks':
      return [asKey(first)];
    case 'Prefix': {
      const [action, prefix] = asList(first);
      return action === 'Delete' ? spanOfPrefix(asKey(prefix)) : WHOLE;
    }
    case 'Range': {
      const [range] = asList(first);
      const [start, end] = asList(range);
      return spanOfRange({ start: asBoundary(start), end: asBoundary(end) });
    }
    default:
      return WHOLE;
  }
}

function keyOfEntry(entry: unknown): Key {
  const [key] = asList(entry);
  return asKey(key);
}

function asBoundary(boundary: unknown): Boundary {
  const [side, prefix] = asList(boundary);
  return { side: side as Boundary['side'], prefix: asKey(prefix) };
}
