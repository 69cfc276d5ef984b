import type { Host } from './engine/driver.js';
import type { Task, TaskOptions } from './engine/task.js';
import type { Value } from './engine/values.js';
import { HamokError } from './error.js';
import { aborted } from './collections/waiting.js';
import type { Held } from './updates/order.js';
import { footprintOf, isRead } from './updates/overlap.js';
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
    const task = { done, failed, after, ...options };
    if (driver.order.isIdle || task.isOfUpdate || task.overtakes)
      driver.begin('call', [timeout, request], task);
    else beginInOrder(driver, timeout, request, task);
  });
}

/** Begins a call behind the earlier updates of its keys. */
function beginInOrder(
  driver: Host,
  timeout: number | undefined,
  request: Value[],
  task: Task,
): void {
  const footprint = footprintOf(request);
  if (!footprint) return void driver.begin('call', [timeout, request], task);

  const { order } = driver;
  const { signal, origin = driver.nextTask } = task;
  if (signal?.aborted) throw aborted(signal, 'not-executed');
  const requireSameUser = driver.bindToUser?.();
  let onEnded: (result: void) => void = () => {};
  const done = (result: Value): void => onEnded(task.done(result));
  const failed = (error: HamokError): void => onEnded(task.failed(error));

  let endWait = (): void => {};
  const held: Held = {
    footprint,
    isCommand: !isRead(request),
    timeoutInMs: driver.timeInMs(timeout),
    start: (waitedInMs) => {
      try {
        requireSameUser?.();
        driver.begin('call', [shortened(driver, timeout, waitedInMs), request], {
          ...task,
          done,
          failed,
          origin,
        });
        if (held.isCommand) order.commands += 1;
      } catch (error) {
        failed(error as HamokError);
      }
      endWait();
    },
    fail: (error) => {
      failed(error);
      endWait();
    },
  };
  if (!order.add(held)) return;

  const onAbort = (): void => order.withdraw(held, aborted(signal, 'not-executed'));
  const isChange = held.isCommand && !task.isAutomatic;
  const unsaved = isChange
    ? driver.unsaved?.track({ done: () => {}, failed: () => {} })
    : undefined;
  signal?.addEventListener('abort', onAbort);
  endWait = () => {
    signal?.removeEventListener('abort', onAbort);
    unsaved?.done(undefined);
  };
  order.track(new Promise((resolve) => (onEnded = resolve)));
}

/** Returns what is left of a timeout. The default one of a client, which is negative, remains. */
function shortened(
  driver: Host,
  timeout: number | undefined,
  waitedInMs: number,
): number | undefined {
  if (timeout === undefined || timeout < 0) return timeout;
  return Math.max(1, timeout - Math.floor(waitedInMs / driver.tickInMs));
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
