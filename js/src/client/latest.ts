// A store with the last entries of a range, which loads earlier ones on demand.
//
// Each *page* is one follow. Pages meet at a key, so no entry is missing or repeated, whatever is inserted or removed.

import { nothing } from '../collections/collection.js';
import type { MapRange, Page } from '../collections/range.js';
import type { HamokError } from '../error.js';
import { callListener } from '../events.js';
import { Backoff } from './backoff.js';
import { StoreUser } from './follows.js';
import { read } from './reads.js';
import { type CollectionCall, collectionCall } from './calls/call.js';
import { requestOf } from './calls/convert.js';
import {
  Contents,
  type Store,
  type StoreSource,
  type Watched,
  isSame,
  observe,
  watched,
} from './store.js';

/** The snapshot of {@link HamokClient.watchLatest}. It remains `ready` while older entries load. */
export type Latest<K, V> = Watched<readonly [K, V][]> & {
  /** Whether the range had further entries before `data` at the last load. */
  readonly hasOlder: boolean;
  readonly isLoadingOlder: boolean;
  /** Why the older entries have not arrived. The store keeps trying. */
  readonly olderError: HamokError | undefined;
  /** Adds older entries to `data`. It does nothing while some are loading, or if there are none. */
  readonly loadOlder: () => void;
};

type AnyRange = MapRange<unknown, unknown>;
type Entries = readonly [unknown, unknown][];
type Snapshot = Latest<unknown, unknown>;

/** @internal */
export type SourceOf = (range: AnyRange) => StoreSource<Entries>;

/** What the pages have together. */
interface Loaded {
  readonly range: AnyRange;
  readonly contents: Contents<Entries>;
  /** The rest of the whole range, unless that had no entries. */
  readonly older: AnyRange | undefined;
}

/** @internal */
export function createLatest(range: AnyRange, count: number, sourceOf: SourceOf): Store<Snapshot> {
  const { connection, subject } = sourceOf(range);
  const subscriptions = new Set<() => void>();
  let pages = new Pages(range, count, sourceOf);
  let snapshot = pages.snapshot();

  const getSnapshot = (): Snapshot => {
    const next = pages.snapshot();
    if (!isSame(next, snapshot)) snapshot = next;
    return snapshot;
  };

  const subscribe = (listener: (snapshot: Snapshot) => void): (() => void) => {
    const notify = (): void => callListener(listener, undefined, [getSnapshot()]);
    const stopObserving = observe(connection, getSnapshot, notify, subject);
    subscriptions.add(stopObserving);
    pages.start();

    return () => {
      subscriptions.delete(stopObserving);
      stopObserving();
      // React may subscribe again at once. The pages then remain.
      queueMicrotask(() => {
        if (subscriptions.size > 0) return;
        pages.end();
        pages = new Pages(range, count, sourceOf);
      });
    };
  };

  return { subscribe, getSnapshot };
}

/** The pages of a store, from its first listener until its last one has ended. */
class Pages {
  readonly #range: AnyRange;
  readonly #count: number;
  readonly #sourceOf: SourceOf;
  readonly #source: StoreSource<Entries>;
  readonly #user = new StoreUser(true, nothing);
  #isStarted = false;
  #loaded: Loaded | undefined;
  #wantsOlder = false;
  #error: HamokError | undefined;

  constructor(range: AnyRange, count: number, sourceOf: SourceOf) {
    this.#range = range;
    this.#count = count;
    this.#sourceOf = sourceOf;
    this.#source = sourceOf(range);
  }

  start(): void {
    if (this.#isStarted) return;

    this.#isStarted = true;
    // The loop only fails once the client is closed.
    this.#keep().catch(nothing);
  }

  end(): void {
    this.#user.isEnded = true;
    this.#discard();
  }

  snapshot(): Snapshot {
    const failure = this.#source.connection.refusal ?? this.#error;
    return {
      ...watched(this.#loaded?.contents, failure),
      hasOlder: this.#loaded?.older !== undefined,
      isLoadingOlder: this.#wantsOlder,
      olderError: this.#wantsOlder ? failure : undefined,
      loadOlder: this.#loadOlder,
    };
  }

  readonly #loadOlder = (): void => {
    this.#wantsOlder = this.#loaded?.older !== undefined;
    this.#onChanged();
  };

  #onChanged(): void {
    this.#source.connection.wakeKeys(this.#source.subject);
  }

  async #keep(): Promise<void> {
    const { connection, subject } = this.#source;
    const backoff = new Backoff(connection);
    const isEnded = (): boolean => this.#user.isEnded;

    while (!isEnded()) {
      // The server has ended a follow. The last page may have grown too large, so this begins again.
      if (this.#lacksPage()) this.#discard();

      try {
        this.#loaded = await this.#loadPage();
      } catch (error) {
        this.#error = error as HamokError;
        this.#onChanged();
        await backoff.wait(isEnded);
        continue;
      }

      this.#wantsOlder = false;
      this.#error = undefined;
      backoff.reset();
      this.#onChanged();

      await new Promise<void>((resolve) => {
        const stop = connection.watchKeys(subject, () => {
          if (!isEnded() && !this.#lacksPage() && !this.#needsOlder()) return;
          stop();
          resolve();
        });
      });
    }
  }

  async #loadPage(): Promise<Loaded> {
    const rest = this.#loaded?.older ?? this.#range;
    // A limited client has 64 follows by default, so the pages of a long list must grow.
    const size = Math.max(this.#count, Math.floor(this.#size() / 4));
    const lastOlder = await this.#readKey(rest.reverse(), size);

    const { earlier: older, later: page } = split(rest, lastOlder);
    await this.#source.follows.addForStore(this.#sourceOf(page).subject, this.#user);

    const range = split(this.#range, lastOlder).later;
    return { range, contents: new Contents(this.#sourceOf(range)), older };
  }

  /** Reads the key at a rank. It decodes nothing, so that an unreadable entry cannot block the others. */
  async #readKey(range: AnyRange, rank: number): Promise<Uint8Array | undefined> {
    const { connection } = this.#source;
    const request = { ...requestOf(callFrom(range, rank), connection.toTicks), waitsForRate: true };

    const [[entry]] = (await connection.call(request)) as Page;
    return entry?.[0];
  }

  /** Counts the loaded entries, including unreadable ones. Unlike the range, this also works if its map is closed. */
  #size(): number {
    if (!this.#loaded) return 0;

    const [, , total] = read(
      this.#source.connection.machine,
      callFrom(this.#loaded.range, 0),
    ) as Page;
    return total;
  }

  #lacksPage(): boolean {
    return this.#loaded?.contents.version() === undefined;
  }

  /** If all loaded entries were removed, older ones are the latest. */
  #needsOlder(): boolean {
    const { data, hasOlder } = this.snapshot();
    return this.#wantsOlder || (hasOlder && data?.length === 0 && this.#size() === 0);
  }

  #discard(): void {
    this.#loaded = undefined;
    this.#wantsOlder = false;
    this.#onChanged();
    this.#source.follows.deleteAll(this.#range.id, this.#user).catch(nothing);
  }
}

/** Returns the read of one entry. */
function callFrom({ id, selection }: AnyRange, rank: number): CollectionCall {
  return collectionCall(['range', id, 'from', ...selection, rank, 1]);
}

/** Divides a range after a key, in the direction of the range. Without a key, all entries are later ones. */
function split(
  range: AnyRange,
  key: Uint8Array | undefined,
): { earlier?: AnyRange; later: AnyRange } {
  if (!key) return { later: range };

  const [prefix, first, last, isReversed] = range.selection;
  const bound = key.subarray(prefix.length);
  const lower = range.select([prefix, first, [bound, !isReversed], isReversed]);
  const upper = range.select([prefix, [bound, isReversed], last, isReversed]);
  return isReversed ? { earlier: upper, later: lower } : { earlier: lower, later: upper };
}
