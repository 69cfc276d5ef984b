// Keeps the stores of `AsyncLocalStorage` for code that a node calls later.
//
// An import of `node:async_hooks` would break the bundlers of pages, so this finds it through `process`.

import type { AsyncResource } from 'node:async_hooks';
import type { EventEmitter } from 'node:events';

/** Calls a function in a context that was captured earlier. */
export type Context = <R>(action: () => R) => R;

const Resource = findResource();
const noContext: Context = (action) => action();

/** Captures the context of the caller. */
export function currentContext(): Context {
  if (!Resource) return noContext;
  const captured = new Resource('hamok');
  return (action) => captured.runInAsyncScope(isolated, undefined, action) as never;
}

/** With a resource for each call, `enterWith` in one call does not affect the next one. */
function isolated(action: () => unknown): unknown {
  return new Resource!('hamok').runInAsyncScope(action);
}

function findResource(): typeof AsyncResource | undefined {
  try {
    const { process } = globalThis;
    if (process.getBuiltinModule) return process.getBuiltinModule('node:async_hooks').AsyncResource;
    // Before Node.js 20.16: `process` is an `EventEmitter`, which has a subclass of `AsyncResource`.
    const emitter = Object.getPrototypeOf(Object.getPrototypeOf(process)) as object;
    const { EventEmitterAsyncResource } = emitter.constructor as typeof EventEmitter;
    const { asyncResource } = new EventEmitterAsyncResource({ name: 'hamok' });
    return Object.getPrototypeOf(asyncResource.constructor) as typeof AsyncResource;
  } catch {
    return undefined;
  }
}
