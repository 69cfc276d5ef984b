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

/** The error keeps the whole result, since it may be the last copy of a value. */
export function executed({ code, message, cause }: HamokError, result: Value): HamokError {
  return new HamokError(code, `executed, but ${message}`, 'executed', { cause, result });
}
