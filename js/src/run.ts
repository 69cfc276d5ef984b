import type { Driver } from './engine/driver.js';
import type { Value } from './engine/values.js';
import type { Call } from './transaction.js';

/** Executes a call. Whatever `make` throws rejects the promise. */
export function run<R>(
  driver: Driver,
  timeout: number | undefined,
  make: () => Call<R>,
): Promise<R> {
  return new Promise((resolve, failed) => {
    const call = make();
    const done = (result: Value) => {
      try {
        resolve(call.decode(result));
      } catch (error) {
        failed(error);
      }
    };
    const begin = () => driver.begin('call', [timeout, call.request], { done, failed });
    const prepared = call.prepare?.();
    if (prepared) prepared.then(begin).catch(failed);
    else begin();
  });
}
