// Keeps one owned entry in a map while a page is open.

import type { Purpose } from '../cbor/purpose.js';
import { Coder, type HamokCodec } from '../codec.js';
import { nothing } from '../collections/collection.js';
import type { HamokMap } from '../collections/map.js';
import type { Host } from '../engine/driver.js';
import type { TaskOptions } from '../engine/task.js';
import type { HamokError } from '../error.js';
import { callListener } from '../events.js';
import { run } from '../run.js';
import { Call, callOf } from '../transaction.js';
import { Backoff } from './backoff.js';
import type { Connection } from './connection.js';
import { errorOf } from './errors.js';
import { type Key, keyOf } from './protocol/keys.js';
import { notExecuted } from './protocol/outcome.js';
import { spanOfKey } from './protocol/spans.js';
import { type Store, observe } from './store.js';

/**
 * One owned entry. It is removed when the user leaves the page, and written again when the page returns or has
 * lost its lease. The snapshot is the error of the last write. Without a listener, the client emits that error.
 *
 * After a change of the user, the snapshot is `UserChanged`, and nothing is written until `leave` or another key.
 *
 * When the tab is closed or reloaded, or navigates away, the entry is removed at once, ahead of waiting calls. If
 * that removal is lost, or many other calls are under way, the entry ends with the lease. Calls of `setLatest`
 * alone leave room for the removal. The entry also ends with the lease if the page crashes, is frozen or is
 * offline.
 *
 * A denied write is retried like the follow of a store. If the client follows the key, it also restores an entry
 * that another process has removed. So tabs can share one key, but the user then disappears for a round trip when
 * one of them closes.
 */
export interface Presence<K, V> extends Store<HamokError | undefined> {
  /** Replaces the entry, also one with another key. Only the latest entry is sent, at most 20 times per second. */
  readonly set: (key: K, value: V) => void;
  /** Removes the entry until the next `set`. */
  readonly leave: () => void;
}

/** @internal */
export interface PresenceHost extends Host {
  readonly connection: Connection;
  /** Those whose loops are running. */
  readonly presences: Set<PresenceState>;
}

type AnyMap = HamokMap<unknown, unknown>;

interface Entry {
  readonly key: Key;
  readonly value: string;
  readonly write: Call<unknown>;
  readonly removal: Call<unknown>;
}

/** @internal */
export function createPresence(
  host: PresenceHost,
  map: AnyMap,
  onError: (error: HamokError) => void,
): Presence<unknown, unknown> {
  const subscriptions = new Set<() => void>();
  const state = new PresenceState(host, map, (error) => {
    if (subscriptions.size === 0) onError(error);
  });
  const getSnapshot = (): HamokError | undefined => state.error;

  return {
    set: (key, value) => state.set(entryOf(map, key, value)),
    leave: () => state.leave(),
    getSnapshot,
    subscribe: (listener) => {
      const notify = (): void => callListener(listener, undefined, [state.error]);
      const stopObserving = observe(host.connection, getSnapshot, notify);
      subscriptions.add(stopObserving);

      return () => {
        subscriptions.delete(stopObserving);
        stopObserving();
      };
    },
  };
}

/** @internal */
export class PresenceState {
  error: HamokError | undefined;
  readonly #host: PresenceHost;
  readonly #map: AnyMap;
  readonly #onError: (error: HamokError) => void;
  #wanted: Entry | undefined;
  /** The entry that the group may have. Its key is that of `#wanted`. */
  #sent: Entry | undefined;
  #isOutdated = false;
  readonly #pendingWrites = new Set<AbortController>();
  /** Whether the page is being unloaded, or is in the back-forward cache. */
  #isAway = false;

  constructor(host: PresenceHost, map: AnyMap, onError: (error: HamokError) => void) {
    this.#host = host;
    this.#map = map;
    this.#onError = onError;
  }

  set(entry: Entry): void {
    if (entry.key !== this.#wanted?.key) this.leave();
    if (entry.value === this.#wanted?.value) return;

    this.#wanted = entry;
    this.writeAgain();
    // The loop only fails once the client is closed.
    if (!this.#host.presences.has(this)) this.#keepEntry().catch(nothing);
  }

  leave(): void {
    this.#remove();
    this.#wanted = undefined;
    this.error = undefined;
    this.#host.connection.stepSoon();
  }

  writeAgain(): void {
    this.#isOutdated = true;
    this.#host.connection.stepSoon();
  }

  /** The new user neither writes nor removes the entry. It ends with the lease of the former user. */
  onUserChanged(): void {
    this.#release();
    if (this.#wanted) this.error = errorOf(notExecuted('UserChanged'));
  }

  /** Returns whether `OwnershipLost` would only reach the console, although this presence repairs the loss. */
  handlesLossIn(name: string): boolean {
    return name === this.#map.id && this.#map.listenerCount('error') === 0;
  }

  async #keepEntry(): Promise<void> {
    const { connection, presences } = this.#host;
    const backoff = new Backoff(connection);
    presences.add(this);
    for (const type of PAGE_EVENTS) globalThis.addEventListener?.(type, this.#onPageEvent);

    try {
      while (this.#wanted) {
        if (!this.#isDue(this.#wanted)) {
          await connection.until(() => !this.#wanted || this.#isDue(this.#wanted));
          continue;
        }

        // The next write does not wait for the reply, so that a cursor moves smoothly at any latency.
        const written = this.#write(this.#wanted);
        if (this.error) await written;
        if (this.error) await backoff.wait(() => !this.error);
        else backoff.reset();
        await connection.sleep(PAUSE);
      }
    } finally {
      for (const type of PAGE_EVENTS) globalThis.removeEventListener?.(type, this.#onPageEvent);
      presences.delete(this);
      this.#isAway = false;
    }
  }

  #isDue({ key }: Entry): boolean {
    const { connection, isRunning } = this.#host;
    if (this.#isAway || !isRunning || !connection.isReady) return false;
    if (this.error?.code === 'UserChanged') return false;

    // Another tab with the same key may have owned the entry, and ended.
    const table = connection.machine.mirror.tables.get(this.#map.id);
    const isMissing = table !== undefined && table.covers(spanOfKey(key)) && !table.items.has(key);
    return this.#isOutdated || (isMissing && this.#pendingWrites.size === 0);
  }

  async #write(entry: Entry): Promise<void> {
    this.#isOutdated = false;
    this.#sent = entry;
    const write = new AbortController();
    const { signal } = write;
    this.#pendingWrites.add(write);

    try {
      await this.#call(entry.write, { signal });
      this.error = undefined;
    } catch (thrown) {
      const error = thrown as HamokError;
      if (signal.aborted || error.code === 'Replaced') return;

      this.#isOutdated = true;
      if (error.message === this.error?.message) return;

      this.error = error;
      this.#onError(error);
    } finally {
      this.#pendingWrites.delete(write);
      this.#host.connection.stepSoon();
    }
  }

  /** It does not wait for a pending write, since an unloading page gets no reply. Calls keep their order. */
  #remove(): void {
    const removal = this.#release();
    // It fails if the client has lost its right or is closed. Both end the lease, and with it the entry.
    if (removal) this.#call(removal).catch(nothing);
  }

  /** Withdraws the pending writes. Returns the removal of the entry, unless another presence has the same key. */
  #release(): Call<unknown> | undefined {
    for (const write of this.#pendingWrites) write.abort();

    const sent = this.#sent;
    this.#sent = undefined;
    if (!sent) return undefined;

    for (const other of this.#host.presences) {
      if (other.#map === this.#map && other.#sent?.key === sent.key) {
        other.writeAgain();
        return undefined;
      }
    }
    return sent.removal;
  }

  /** The window may have room for only one command. So that command removes the entries of all presences. */
  #leavePage(): void {
    const calls: Call<unknown>[] = [];
    for (const presence of this.#host.presences) {
      presence.#isAway = true;
      // A denied removal would fail the whole transaction.
      if (presence.error) presence.#remove();

      const removal = presence.#release();
      if (removal) calls.push(removal);
    }

    if (calls.length > 0) this.#call(callOf({ calls }), { overtakes: true }).catch(nothing);
  }

  /** It has no timeout. Otherwise a short outage could lose a removal, while the lease continues. */
  #call({ request, prepare }: Call<unknown>, options?: TaskOptions): Promise<void> {
    const call = new Call(request, nothing, prepare);
    return run(this.#host, undefined, () => call, { ...options, isAutomatic: true });
  }

  readonly #onPageEvent = ({ type }: Event): void => {
    this.#isAway = type === 'pagehide';
    if (this.#isAway) this.#leavePage();
    else this.writeAgain();
  };
}

function entryOf(map: AnyMap, key: unknown, value: unknown): Entry {
  // These calls check the key and the value.
  const write = map.latestCall(key, value, { owned: true });
  const removal = map.calls.delete(key);

  const { keyCodec, valueCodec } = map.declared;
  const encode = (codec: unknown, purpose: Purpose, part: unknown): string =>
    keyOf(new Coder(codec as HamokCodec<unknown>, map.description, purpose).encode(part));
  return {
    key: encode(keyCodec, 'Key', key),
    value: encode(valueCodec, 'Value', value),
    write,
    removal,
  };
}

const PAGE_EVENTS = ['pagehide', 'pageshow'];
/** Between two writes. That uses at most a fifth of the default rate of a user. */
const PAUSE = 50;
