// Signals that are right at any moment, also before the node has run again.

/**
 * Lets the signal call `check` before it is read. `check` aborts it if that is due. A timer alone would
 * be too late after code that has blocked the thread.
 */
export function checkBeforeReading(signal: AbortSignal, check: () => void): void {
  const prototype = Object.getPrototypeOf(signal) as AbortSignal;
  const read = (name: keyof AbortSignal): unknown => {
    if (!Reflect.get(prototype, 'aborted', signal)) check();
    return Reflect.get(prototype, name, signal);
  };
  Object.defineProperties(signal, {
    aborted: { get: () => read('aborted') },
    reason: { get: () => read('reason') },
    throwIfAborted: { value: () => (read('throwIfAborted') as () => void).call(signal) },
  });
}
