// Tells `close` whether a job or the handler of a value awaits it. `app/src/support/work.rs` does that in Rust.
//
// It needs `AsyncLocalStorage`, which browsers lack.

interface Work {
  /** Identifies its node or client. */
  readonly owner: object;
  /** Lets `close` continue without it. It may be called late, and several times. */
  readonly excuse: () => void;
}

const Storage = globalThis.process?.getBuiltinModule?.('node:async_hooks').AsyncLocalStorage;
/** A job may run a consumer, so there can be several. */
const running = Storage && new Storage<readonly Work[]>();

export function runWork<R>(work: Work, action: () => R): R {
  return running ? running.run([...(running.getStore() ?? []), work], action) : action();
}

/** Returns `closed`. Work that awaits it is excused. Work that only begins the closing is not, since it continues. */
export function excusingCaller(owner: object, closed: Promise<void>): Promise<void> {
  const callers = running?.getStore()?.filter((work) => work.owner === owner) ?? [];
  return callers.length === 0 ? closed : excusing(callers, closed);
}

function excusing<T>(callers: readonly Work[], promise: Promise<T>): Promise<T> {
  return {
    [Symbol.toStringTag]: 'Promise',
    then: (onDone, onFailed) => {
      // `await` passes two built-in functions. After `then(exit)`, the work continues.
      if (isBuiltIn(onDone) && isBuiltIn(onFailed)) {
        for (const caller of callers) caller.excuse();
      }
      return excusing(callers, promise.then(onDone, onFailed));
    },
    catch: (onFailed) => excusing(callers, promise.catch(onFailed)),
    finally: (onEnded) => excusing(callers, promise.finally(onEnded)),
  };
}

function isBuiltIn(callback: unknown): boolean {
  return (
    typeof callback === 'function' &&
    callback.toString() === 'function () { [native code] }' &&
    callback.name === ''
  );
}
