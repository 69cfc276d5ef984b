// Keeps the stores of `AsyncLocalStorage` for code that a node calls later.
//
// An import of `node:async_hooks` would break the bundlers of pages, so this finds it through `process`.

/** Calls a function in a context that was captured earlier. */
export type Context = <R>(action: () => R) => R;

const Resource = globalThis.process?.getBuiltinModule?.('node:async_hooks').AsyncResource;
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
