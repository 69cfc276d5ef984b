import { Coder, type HamokCodec } from '../codec.js';
import { currentContext } from '../context.js';
import { asyncDispose } from '../disposal.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { HamokError, requireInteger } from '../error.js';
import { type Fence, fenceOf } from '../fence.js';
import { traceMethods, traced } from '../traces.js';
import type { Condition } from '../transaction.js';
import { optionalSignal, optionsOf, requireFunction } from './arguments.js';
import { Collection, type CollectionConfig, type ReadConfig } from './collection.js';
import { checkBeforeReading } from './signal.js';

/** The options of {@link Hamok.createLock}. */
export interface HamokLockConfig<T> extends CollectionConfig, ReadConfig {
  /** The name of the lock in the group. */
  lockId: string;
  /** How many may hold it at a time. Default 1. All nodes must use the same number. */
  permits?: number | undefined;
  /** For the values of holders. By default {@link cbor.any}. */
  codec?: HamokCodec<T> | undefined;
}

/** The events of a {@link HamokLock}. All nodes emit them in the same order. */
export interface HamokLockEvents<T> {
  acquired: [peerId: string, value: T];
  released: [peerId: string, value: T];
}

/** The options of waiting for a lock. */
export interface AcquireOptions {
  /** Ends the wait, with the code `Aborted`. For a time limit, use `AbortSignal.timeout`. */
  signal?: AbortSignal | undefined;
}

/**
 * A lock that this node holds. It needs no renewal, but it is lost if the node has no contact with
 * the group for half of `lockTimeoutInMs`, if its thread is blocked for that long, and if it stops.
 */
export interface LockGuard {
  /** Whether no other node can have the lock now. Check it before each action. */
  readonly held: boolean;
  /** The fence, as long as the lock is held. */
  readonly fence: Fence | undefined;
  /** Is aborted when the lock is lost or released. `aborted` is always the opposite of `held`. */
  readonly signal: AbortSignal;
  /** Lets a [transaction]{@link Hamok.transaction} run only while the group has this holder. */
  readonly condition: Condition;
  /** Releases the lock, and waits a few seconds for the group. It never fails, and may be repeated. */
  release(): Promise<void>;
  /** Calls {@link release} at the end of an `await using`. */
  [asyncDispose](): Promise<void>;
}

/** A lock with a queue. Each holder has a value that all nodes can read, such as its address. */
export class HamokLock<T = void> extends Collection<HamokLockEvents<T>> {
  static {
    traceMethods(this, ['holders', 'waiting', 'acquire', 'tryAcquire']);
  }

  /** The errors of the action are not traced, since they are not those of `withLock`. */
  readonly #acquireFor = traced(
    'withLock',
    async (action: unknown, options?: AcquireOptions & { value?: T }) => {
      requireFunction('action', action);
      const { value, signal } = optionsOf('options', options, ['signal', 'value']);
      return (await this.#request(value as T, true, signal))!;
    },
  );

  readonly #value: Coder<T>;
  readonly #permits: number;

  /** @internal */
  constructor(driver: Host, config: HamokLockConfig<T>) {
    super(driver, 'lock', config);
    this.#value = new Coder(config.codec, `a value of "${this.id}"`);
    this.#permits = requireInteger('permits', config.permits ?? 1, 1, 2 ** 32 - 1);
    this.register();
  }

  /** The holders, as this node knows them. Only a guard shows whether it is safe to act. */
  get holders(): { peerId: string; value: T }[] {
    const holders = this.local<[string, Uint8Array][]>('holders');
    return this.decodeItems(holders, ([peerId, value]) => ({
      peerId,
      value: this.#value.decode(value),
    }));
  }

  /** The number of requests that wait, as this node knows them. */
  get waiting(): number {
    return this.local('waiting');
  }

  /** Waits for the lock, without a time limit. A guard that is lost releases itself. */
  async acquire(value: T, options: AcquireOptions = {}): Promise<LockGuard> {
    return releasing((await this.#request(value, true, signalOf(options)))!);
  }

  /** Takes the lock if it is free. It waits `requestTimeoutInMs` for the group, but not for a holder. */
  async tryAcquire(value: T, options: AcquireOptions = {}): Promise<LockGuard | undefined> {
    const guard = await this.#request(value, false, signalOf(options));
    return guard && releasing(guard);
  }

  /** Waits for the lock, calls `action`, and releases the lock when that has ended. */
  async withLock<R>(
    action: (guard: LockGuard) => R | Promise<R>,
    ...[options]: undefined extends T
      ? [options?: AcquireOptions & { value?: T }]
      : [options: AcquireOptions & { value: T }]
  ): Promise<R> {
    const guard = await this.#acquireFor(action, options);
    try {
      return await action(guard);
    } finally {
      await guard.release();
    }
  }

  /** @internal */
  protected decodeEvent(_: string, [peerId, value]: Value[]): unknown[] {
    return [peerId, this.#value.decode(value)];
  }

  #request(value: T, waits: boolean, signal?: AbortSignal): Promise<LockGuard | undefined> {
    const { driver } = this;
    const lost = new AbortController();
    const context = currentContext();
    const abort = (error: HamokError) => context(() => lost.abort(error));
    const end = (code: string, message: string) => abort(new HamokError(code, message));
    const lose = () => end('LockLost', `another node may have the lock "${this.id}"`);
    let onRemoved: () => void;
    const removed = new Promise<void>((resolve) => (onRemoved = resolve));
    let onAbort: () => void;
    return new Promise<LockGuard | undefined>((resolve, reject) => {
      this.requireOpen();
      optionalSignal(signal);
      const aborted = () =>
        new HamokError('Aborted', 'the wait was aborted', 'not-executed', {
          cause: signal?.reason,
        });
      if (signal?.aborted) throw aborted();
      const release = () => {
        end('Released', 'the lock was released');
        driver.afterWaiting(() => driver.command(['end', id]));
        return removed;
      };
      const guard = (request: Value): LockGuard => {
        let fence: Value;
        checkBeforeReading(lost.signal, () => void ((fence = driver.ask('fence', id)) ?? lose()));
        return guardOf(lost.signal, () => fenceOf(fence), this.condition('held', request), release);
      };
      const limit = this.timeout && this.timeout * driver.tickInMs;
      const args = [this.id, this.#permits, this.#value.encode(value), waits, limit];
      const id = driver.begin('lock', args, {
        progress: ([report, request]) => {
          signal?.removeEventListener('abort', onAbort);
          if (report === 'held') resolve(guard(request));
          else lose();
        },
        done: () => (resolve(undefined), onRemoved()),
        failed: (error) => (reject(error), abort(error), onRemoved()),
      });
      signal?.addEventListener('abort', (onAbort = () => driver.cancel(id, aborted())));
    }).finally(() => onAbort && signal?.removeEventListener('abort', onAbort));
  }
}

/** To read the signal updates the fence. */
function guardOf(
  signal: AbortSignal,
  fence: () => Fence,
  condition: Condition,
  release: () => Promise<void>,
): LockGuard {
  return {
    get held() {
      return !signal.aborted;
    },
    get fence() {
      return signal.aborted ? undefined : fence();
    },
    signal,
    condition,
    release,
    [asyncDispose]: release,
  };
}

function signalOf(options: AcquireOptions): AbortSignal | undefined {
  return optionsOf('options', options, ['signal']).signal;
}

/** Otherwise the group could keep the lock for an application that has stopped using it. */
function releasing(guard: LockGuard): LockGuard {
  if (guard.signal.aborted) void guard.release();
  else guard.signal.addEventListener('abort', () => void guard.release(), { once: true });
  return guard;
}
