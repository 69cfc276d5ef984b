import {
  itemsOf,
  optionalFlag,
  optionsOf,
  requireFunction,
  requireObject,
} from '../collections/arguments.js';
import { nothing } from '../collections/collection.js';
import { type DecodedItems, cached } from '../collections/decoding.js';
import { HamokEmitter, type HamokEmitterConfig } from '../collections/emitter.js';
import { HamokJobs, type HamokJobsConfig } from '../collections/jobs.js';
import { MapKey } from '../collections/key.js';
import { HamokLeases, type HamokLeasesConfig } from '../collections/leases.js';
import { HamokLock, type HamokLockConfig } from '../collections/lock.js';
import { HamokMap, type HamokMapConfig } from '../collections/map.js';
import { HamokQueue, type HamokQueueConfig } from '../collections/queue.js';
import {
  HamokRecord,
  type HamokRecordConfig,
  type HamokRecordObject,
} from '../collections/record.js';
import { lackOfRoom } from '../collections/room.js';
import { HamokSchedule, type HamokScheduleConfig } from '../collections/schedule.js';
import { runTransaction } from '../collections/storing.js';
import { MapRange } from '../collections/range.js';
import { asyncDispose } from '../disposal.js';
import { type HamokError, invalid, requireInteger } from '../error.js';
import { EventEmitter, type EventMap } from '../events.js';
import type { HamokCollection } from '../registry.js';
import { run } from '../run.js';
import { traceMethods } from '../traces.js';
import { Call, type Transaction, type TransactionResult } from '../transaction.js';
import { ClientDriver } from './driver.js';
import { type Latest, type SourceOf, createLatest } from './latest.js';
import { type Presence, createPresence } from './presence.js';
import { absoluteUrl, isAllowedUrl, shownUrl } from './protocol/urls.js';
import type { ClientSocket } from './socket.js';
import { type Store, type StoreSource, type Watched, createStore, createWatch } from './store.js';
import { exactSubjectOf, subjectOf } from './subjects.js';
import type { Endpoints } from './transport.js';
import { warningsOf } from '../updates/warnings.js';

/** The options of a {@link HamokClient}. */
export interface HamokClientConfig {
  /**
   * The ports for clients of the servers, such as `wss://a.example.com:7501`, or a proxy: `wss://example.com/hamok`.
   * In a page, a path such as `/hamok` means the server of the page.
   *
   * The client also learns the addresses that servers advertise, and tries them after these. It uses `wss:` for
   * them if any of these URLs does. For a private CA in Node.js, name its file in the variable
   * `NODE_EXTRA_CA_CERTS`.
   */
  urls: readonly string[];
  /** Accepts `ws:` beyond loopback. Everyone who can read the traffic then gets the token. */
  allowUnencrypted?: boolean | undefined;
  /**
   * What the servers check. A function is called for each connection, and before the rights expire.
   * If it throws, the client calls it again later.
   */
  token: string | (() => string | Promise<string>);
  /** By default the global `WebSocket`. That of the package `ws` works, too. */
  WebSocket?: (new (url: string) => ClientSocket) | undefined;
  /**
   * The time after which a call fails. The default, 5,000, does not pass while a long transfer makes progress. With
   * `Infinity`, a call is repeated until its outcome is known. Either way, it takes effect at most once.
   *
   * The time begins when you make the call, also if it waits behind many others.
   */
  requestTimeoutInMs?: number | undefined;
  /** With `false`, the client has no socket and no timer until {@link HamokClient.start}. Use it to render on a server. */
  autoStart?: boolean | undefined;
}

/** The events of a {@link HamokClient}. */
export interface HamokClientEvents {
  /** The client has a connection, and has caught up. */
  connected: [];
  /**
   * A connection has ended, or an attempt has failed. The client connects again by itself.
   *
   * | `reason.code` | meaning |
   * |---|---|
   * | `Transport`, `TimedOut`, `Unavailable`, `Overloaded`, `TooSlow` | The connection, the server or the token function has failed. |
   * | `Expired` | The rights have expired or changed. The client calls the token function again, and loses no call and no change. |
   * | `Unauthorized`, `TokenTooLong`, `Denied` | The token is refused, or the user has exceeded a limit. |
   * | `Malformed`, `Incompatible` | The server violates the protocol, or has no version of it in common with the client. |
   * | `WrongGroup` | The servers now form another group. Reload the page. |
   */
  disconnected: [reason: HamokError];
  /** Precedes each `connected` but the first. Emitters have missed the events that were published meanwhile. */
  reconnected: [];
  /**
   * The lease of the client has ended. The group has removed its locks, claims and owned entries.
   *
   * A map or schedule in which the client has owned something emits the error `OwnershipLost`, without keys.
   */
  'lease-lost': [];
  /**
   * The servers have only refused the client for 10 s. It keeps trying, and reports each further refusal.
   *
   * Waiting calls fail with `ClientRefused`, unless their timeout is `Infinity`. So do `acquire`, `withLock`, `work`,
   * `nextValue`, `request`, `ask` and `resultOf`, unless the client's timeout is `Infinity`.
   * `follow`, `subscribe` and stores keep waiting, since they
   * have no timeout. A `watch` without data shows the refusal.
   */
  refused: [reason: HamokError];
  /**
   * The token belongs to another user than the last one, so the waiting calls fail with `UserChanged`.
   *
   * So do `acquire`, `withLock` and `work`. `follow`, `subscribe` and stores continue if the new user has the
   * right. The first connection is no change of the user: earlier calls run as the user of that connection.
   */
  'user-changed': [];
  /** A store cannot follow or read its data, or has left out an item that it cannot decode. Or a presence has failed. */
  error: [error: HamokError];
  close: [];
}

/** A collection, or a key, a prefix or a range of a map. */
export type Followable =
  | HamokCollection
  | MapKey<unknown>
  | Pick<MapRange<unknown, unknown>, 'size' | 'readSize' | 'readFrom'>;

/** The snapshot of a store: the fields of a record, the holders of a lock, the value of a key, or else all items. */
export type SnapshotOf<T> = T extends { instance: infer Fields }
  ? Readonly<Fields>
  : T extends { holders: (infer Holder)[] }
    ? readonly Holder[]
    : T extends Iterable<infer Item>
      ? readonly Item[]
      : T extends MapKey<infer Value>
        ? Value | undefined
        : never;

/**
 * Uses a group through one of its servers, without being a member. It gets only the data that it follows.
 *
 * It connects at once, and again whenever the connection is lost. Calls wait for a connection.
 *
 * Its collections differ from those of a member in these ways:
 *
 * - `import`, and `export` of a map, queue or record, fail with `NotForClients`.
 * - So do `timeLeftInMs`, `waiting`, `subscriptions` and the local reads of jobs and schedules, unless a trusted
 *   client follows the whole collection.
 * - The group does not list the subscriptions of a client, so they have no metadata, and `publish` does not wait
 *   for them.
 * - `ready` of a collection waits for the first connection, and does not follow it. `close` of a collection ends
 *   no follow.
 *
 * @example
 * const client = new HamokClient({ urls: ['wss://example.com:7501'], token });
 * const scores = await client.follow(client.createMap<string, number>({ mapId: 'scores' }));
 * await scores.set('ada', 7);
 */
export class HamokClient extends EventEmitter<HamokClientEvents> {
  static {
    traceMethods(this, ['transaction', 'waitUntilCommitHead']);
  }

  readonly #driver: ClientDriver;
  readonly #endpoints: Endpoints;
  /** By the receivers of the collections, since a later object with the same id may have other codecs. */
  readonly #decoded = new WeakMap<object, DecodedItems>();
  readonly #stores = new WeakMap<object, Store<unknown>>();
  #closing: Promise<void> | undefined;

  constructor(config: HamokClientConfig) {
    super();
    optionsOf('config', requireObject('config', config), OPTIONS);

    this.#endpoints = endpointsOf(config);
    this.#driver = new ClientDriver(this.#endpoints, config.requestTimeoutInMs, this);
    if (optionalFlag('autoStart', config.autoStart ?? true)) this.start();
  }

  /** Checks `urls` and `WebSocket`, and connects a client with `autoStart: false`. Further calls have no effect. */
  start(): void {
    this.#driver.requireOpen();
    requireUsable(this.#endpoints);
    this.#driver.connection.start();
  }

  /** Whether the client has a connection, and has caught up. Otherwise local reads may be outdated. */
  get connected(): boolean {
    return this.#driver.connection.isReady;
  }

  /** What keeps its calls waiting: the reason of `disconnected` after 5 s without a connection, `ResultsFull` or `UpdateConflicts`. */
  get problem(): { code: string; message: string } | undefined {
    const driver = this.#driver;
    return driver.connection.lastingFailure ?? lackOfRoom(driver) ?? warningsOf(driver).problem;
  }

  /** How many commits of its updates had no effect, because the value had changed or another process had its turn. */
  get updateConflicts(): number {
    return warningsOf(this.#driver).conflicts;
  }

  /**
   * A store whose snapshot is `true` while a change waits for its outcome. A reload of the page can lose such a change.
   *
   * A change is a call that writes to a collection, or a transaction. It counts until it succeeds or fails, so handle
   * its error, too. A job counts until it is pushed. Locks, published events, presences and initial contents do not count.
   *
   * @example
   * addEventListener('beforeunload', (event) => client.unsaved.getSnapshot() && event.preventDefault());
   */
  get unsaved(): Store<boolean> {
    return this.#driver.unsaved.store;
  }

  /** Whether {@link close} was called. */
  get closed(): boolean {
    return this.#closing !== undefined;
  }

  /**
   * Gets the contents of a collection, a prefix or a key, and from then on its changes. Local reads and events need
   * that. It waits for a connection without a time limit, and returns its argument.
   *
   * For a range, it loads the prefix in which the range lies. To load only the range, use {@link watch}. Listeners
   * get the contents as `insert` or `add` events. A local read of other data throws `NotFollowed`.
   *
   * A local read of a prefix or a range needs no index. The first one sorts the followed keys, and so does one
   * after many changes.
   */
  async follow<T extends Followable>(target: T): Promise<T> {
    await this.#driver.follows.add(subjectOf(target), target);
    return target;
  }

  /**
   * Ends a {@link follow}. The client drops the data, unless another follow or a store needs it.
   *
   * It ends the follow of the same object. For another object with the same keys, it ends all follows of those
   * keys.
   */
  async unfollow(target: Followable): Promise<void> {
    await this.#driver.follows.unfollow(subjectOf(target), target);
  }

  /**
   * Returns a new store with the status, the data and the error of a target. It follows only the target, while it has a
   * listener, and retries after a failure. Snapshots share their unchanged items, so do not modify those.
   *
   * | target | `data` |
   * |---|---|
   * | map, prefix, range | an array of `[key, value]` |
   * | `map.only(key)`, which needs no index | the value, or `undefined` |
   * | queue; leases | an array of the values; of `[lease, value]` |
   * | job queue | an array of the jobs, for a trusted client |
   * | record; lock | its `instance`; its `holders` |
   *
   * A change decodes only the changed items. `data` leaves out the items that the codecs cannot decode. The client
   * then emits an `error` with the code `Undecodable`, unless the collection has `onUndecodable`.
   *
   * After a failure, such as a missing right or index, the store retries after pauses that grow from 0.5 to 16
   * seconds, and at once on a new connection.
   *
   * @example
   * client.watch(scores).subscribe(({ data, error }) => show(error?.message ?? data));
   */
  watch<T extends Followable>(target: T): Store<Watched<SnapshotOf<T>>> {
    return createWatch(this.#exactSourceOf(target) as StoreSource<SnapshotOf<T>>);
  }

  /**
   * Like {@link watch}, for the last `count` entries of a prefix or a range, and all that are added after them. The
   * snapshot can load older ones. The map needs an index.
   *
   * The keys need `cbor.ascending`. For `cbor.descending`, pass the `reverse()` of the range.
   *
   * All loaded entries get their changes. If all of them are removed, the store loads older ones by itself. Each
   * load takes one of the client's follows. To need few, a load adds 50 entries or a quarter of the loaded ones,
   * whichever is more.
   *
   * After an outage, the store loads all entries that it has missed, and calls wait behind that transfer. If the
   * contents exceed the limits of a follow, the store begins again with the latest entries.
   *
   * @example
   * client.watchLatest(chat.prefix(room), 50).subscribe(({ data, loadOlder }) => show(data, loadOlder));
   */
  watchLatest<K, V>(range: MapRange<K, V>, count: number): Store<Latest<K, V>> {
    if (!(range instanceof MapRange)) throw invalid('the target', 'a prefix or a range', range);
    requireInteger('count', count, 1, Number.MAX_SAFE_INTEGER);

    const sourceOf = this.#exactSourceOf as SourceOf;
    return createLatest(range as MapRange<unknown, unknown>, count, sourceOf) as Store<
      Latest<K, V>
    >;
  }

  /**
   * Returns an object that keeps one owned entry in the map while this page is open.
   *
   * @example
   * client.presence(online).set([room, user, crypto.randomUUID()], 'active');
   */
  presence<K, V>(map: HamokMap<K, V>): Presence<K, V> {
    if (!(map instanceof HamokMap)) throw invalid('the target of a presence', 'a map', map);
    return createPresence(this.#driver, map as HamokMap<unknown, unknown>, this.#onError);
  }

  /**
   * Returns a store with only the data. Unlike {@link watch}, it decodes all items after each change.
   * Its snapshot is `undefined` until the contents have arrived. The same target has the same store.
   *
   * It loads the same data as {@link follow}. It retries after a failure, which the client emits as `error`.
   *
   * @example
   * const { subscribe, getSnapshot } = client.store(scores);
   * const entries = useSyncExternalStore(subscribe, getSnapshot) ?? [];
   */
  store<T extends Followable>(target: T): Store<SnapshotOf<T> | undefined>;
  /** Returns a new store, whose snapshot is the result of `read`. That may only read the target. */
  store<T extends Followable, R>(target: T, read: (target: T) => R): Store<R | undefined>;
  store(target: Followable, read?: (target: never) => unknown): Store<unknown> {
    if (read) return createStore(this.#sourceOf(target, requireFunction('read', read)));

    return cached(this.#stores, target, () => createStore(this.#sourceOf(target, snapshotOf)));
  }

  /** Executes calls on maps, queues, records and job queues together, if all conditions hold. */
  transaction<const Calls extends readonly Call<unknown>[]>(
    transaction: Transaction<Calls>,
  ): Promise<TransactionResult<Calls>> {
    return runTransaction(this.#driver, this.#driver.timeout(), transaction);
  }

  /** Waits until local reads see everything that was committed before this call. */
  waitUntilCommitHead(): Promise<void> {
    return run(this.#driver, this.#driver.timeout(), () => new Call(['', '', 'sync'], nothing));
  }

  /** Opens a new connection at once, for example to present a token with other rights. Calls and follows continue. */
  reconnect(): void {
    this.#driver.connection.reconnect();
  }

  /**
   * Closes the client and its collections for good.
   *
   * It aborts the signals of guards, and waits up to five seconds for calls, jobs and `withLock`. It begins no
   * further pop, and waits for earlier ones while the group responds. Then it asks the group to release its locks and
   * owned entries.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Calls {@link close}, for `await using`. */
  [asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Returns the map with this id. A client has one object for an id at a time. */
  createMap<K, V>(config: HamokMapConfig<K, V>): HamokMap<K, V> {
    return this.#create(HamokMap<K, V>, config);
  }

  /** Returns the queue with this id. */
  createQueue<T>(config: HamokQueueConfig<T>): HamokQueue<T> {
    return this.#create(HamokQueue<T>, config);
  }

  /** Returns the record with this id. */
  createRecord<T extends HamokRecordObject>(config: HamokRecordConfig<T>): HamokRecord<T> {
    return this.#create(HamokRecord<T>, config);
  }

  /** Returns the emitter with this id. */
  createEmitter<T extends EventMap<T>, M = unknown>(
    config: HamokEmitterConfig<T, M>,
  ): HamokEmitter<T, M> {
    return this.#create(HamokEmitter<T, M>, config);
  }

  /** Returns the lock with this id. */
  createLock<T = void>(config: HamokLockConfig<T>): HamokLock<T> {
    return this.#create(HamokLock<T>, config);
  }

  /** Returns the job queue with this id. */
  createJobs<T, R = unknown>(config: HamokJobsConfig<T, R>): HamokJobs<T, R> {
    return this.#create(HamokJobs<T, R>, config);
  }

  /** Returns the leases with this id. */
  createLeases<T>(config: HamokLeasesConfig<T>): HamokLeases<T> {
    return this.#create(HamokLeases<T>, config);
  }

  /** Returns the schedule with this id. */
  createSchedule<K = string>(config: HamokScheduleConfig<K>): HamokSchedule<K> {
    return this.#create(HamokSchedule<K>, config);
  }

  #create<T, Config>(Kind: new (driver: ClientDriver, config: Config) => T, config: Config): T {
    this.#driver.requireOpen();
    return new Kind(this.#driver, config);
  }

  #sourceOf(target: Followable, read: (target: never) => unknown): StoreSource<unknown> {
    return {
      connection: this.#driver.connection,
      follows: this.#driver.follows,
      subject: subjectOf(target),
      read: () => read(target as never),
      onError: this.#onError,
    };
  }

  readonly #exactSourceOf = (target: Followable): StoreSource<unknown> => {
    const subject = exactSubjectOf(target);
    const receiver = this.#driver.receivers.get(subject.name) ?? target;
    const decoded = cached(this.#decoded, receiver, () => new WeakMap());
    return { ...this.#sourceOf(target, snapshotOf), subject, decoded };
  };

  readonly #onError = (error: unknown): void => {
    if (!this.closed) this.emit('error', error as HamokError);
  };

  async #close(): Promise<void> {
    await this.#driver.close();

    for (const collection of [...this.#driver.receivers.values()]) collection.close();
    this.emit('close');
  }
}

function endpointsOf(config: HamokClientConfig): Endpoints {
  const { token, WebSocket = globalThis.WebSocket } = config;

  const urls = itemsOf('urls', config.urls).map((url) =>
    absoluteUrl(url, globalThis.location?.href),
  );
  const allowUnencrypted = optionalFlag('allowUnencrypted', config.allowUnencrypted);
  if (urls.length === 0) throw invalidUrl(undefined);

  if (typeof token !== 'string') requireFunction('a token that is no string', token);
  return { urls, allowUnencrypted, token, Socket: WebSocket };
}

/** These checks would fail on a server that only renders a page. */
function requireUsable(endpoints: Endpoints): void {
  for (const url of endpoints.urls) {
    if (!isAllowedUrl(url, endpoints)) throw invalidUrl(url);
  }
  requireFunction('the option WebSocket', endpoints.Socket);
}

function invalidUrl(url: string | undefined): HamokError {
  const expected = 'wss://, or ws:// on loopback or with allowUnencrypted, or a path in a page';
  return invalid('each URL', expected, typeof url === 'string' ? shownUrl(url) : url);
}

function snapshotOf(target: Iterable<unknown>): unknown {
  if (target instanceof HamokRecord) return target.instance;
  if (target instanceof HamokLock) return target.holders;
  if (target instanceof MapKey) return target.value;
  return [...target];
}

const OPTIONS = [
  'urls',
  'token',
  'WebSocket',
  'requestTimeoutInMs',
  'allowUnencrypted',
  'autoStart',
];
