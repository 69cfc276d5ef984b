import type { Host } from './engine/driver.js';
import type { TaskOptions } from './engine/task.js';
import type { Value } from './engine/values.js';
import { HamokError } from './error.js';
import type { Call } from './transaction.js';

/** Executes a call. Whatever `make` throws rejects the promise. */
export function run<R>(
  driver: Host,
  timeout: number | undefined,
  make: () => Call<R>,
  options?: TaskOptions,
): Promise<R> {
  return new Promise((resolve, failed) => {
    // The closures must not keep the request, since very many calls may wait.
    const { request, decode, prepare } = make();
    if (driver.isClosing && pops(request)) {
      driver.requireOpen();
      // A loop around this failure must not keep the closing from running.
      setTimeout(() => failed(new HamokError('Closed', 'no pop begins after close()')), 0);
      return;
    }

    const done = (result: Value) => {
      try {
        resolve(decode(result));
      } catch (error) {
        failed(executed(error as HamokError, result));
      }
    };
    const after = prepare?.();
    // If `begin` throws, nothing else handles its failure.
    after?.catch(() => {});
    driver.begin('call', [timeout, request], { done, failed, after, ...options });
  });
}

/** Returns whether a request removes values from a queue, so that its result has their only copy. */
export function pops([kind, , method, , calls]: readonly Value[]): boolean {
  if (method === 'transaction') return (calls as Value[][]).some(pops);
  return kind === 'queue' && (method === 'pop' || method === 'popMany');
}

/** The error keeps the whole result, since it may be the last copy of a value. */
export function executed({ code, message, cause }: HamokError, result: Value): HamokError {
  return new HamokError(code, `executed, but ${message}`, 'executed', { cause, result });
}
