import { isBytes } from './bytes.js';
import { itemsOf, optionalFlag, requireObject } from './collections/arguments.js';
import { nothing } from './collections/collection.js';
import { HamokEmitter, type HamokEmitterConfig } from './collections/emitter.js';
import { HamokJobs, type HamokJobsConfig } from './collections/jobs.js';
import { HamokLeases, type HamokLeasesConfig } from './collections/leases.js';
import { HamokLock, type HamokLockConfig } from './collections/lock.js';
import { HamokMap, type HamokMapConfig } from './collections/map.js';
import { HamokQueue, type HamokQueueConfig } from './collections/queue.js';
import type { HamokRecordConfig, HamokRecordObject } from './collections/record.js';
import { HamokRecord } from './collections/record.js';
import {
  HamokRemoteMap,
  type HamokRemoteMapBuilderConfig,
  type PlainConfig,
  type RemoteConfig,
} from './collections/remote-map.js';
import { lackOfRoom } from './collections/room.js';
import { HamokSchedule, type HamokScheduleConfig } from './collections/schedule.js';
import { runTransaction } from './collections/storing.js';
import { finishUpdates } from './updates/update.js';
import { type HamokConfig, completed, requireId, settingsOf } from './config.js';
import { asyncDispose } from './disposal.js';
import { Driver } from './engine/driver.js';
import { errorOf } from './engine/instance.js';
import type { Value } from './engine/values.js';
import { HamokError, invalid, requireInteger } from './error.js';
import { EventEmitter, type EventMap } from './events.js';
import { isBeacon } from './group/beacon.js';
import type { HamokEvents } from './group/events.js';
import { Heartbeat } from './group/heartbeat.js';
import { type HamokJoinOptions, MAX_DELAY, Membership } from './group/membership.js';
import { type LogWriter, log, setLogWriter } from './logging.js';
import { type HamokCollection, type OnExists, Registry } from './registry.js';
import { requireStateLimit, watchStateSize } from './state-limit.js';
import { type HamokMember, type HamokState, type HamokStatus, statusOf } from './status.js';
import { traceMethods } from './traces.js';
import { type Call, type Transaction, type TransactionResult } from './transaction.js';
import { warningsOf } from './updates/warnings.js';

/** How long `close` waits for calls, and for jobs and locks that are in use. */
const PATIENCE_IN_MS = 5000;

/**
 * One member of a group that shares collections. It has no network: the application passes on its
 * `message` events, or uses `startServer` of `hamok/node`.
 *
 * Calls wait for their turn in order, and the node takes 256 in each turn of the event loop.
 *
 * - A waiting call does not time out while earlier calls get responses. Without any response, all fail after one
 *   timeout. Calls before the first `start()` wait for it, and time out without it.
 * - Once calls of 256 MiB wait, further ones fail with `Busy`.
 * - Remote maps and published events have their own queues. Locks and workers do not wait behind calls. But the
 *   release of a lock and the end of a job follow the earlier calls.
 *
 * After an outage or a rejoin:
 *
 * - Listeners, subscriptions and schedules continue, but events that were published meanwhile are lost.
 * - Workers and waits for a lock continue, or fail with `Removed`.
 * - The signals of guards and of running jobs are aborted.
 * - If the node has lost its owned entries or its `whenProcessEnds`, the map or schedule emits the error
 *   `OwnershipLost`, with the keys in `error.result`. Set those keys again if they are still yours.
 *
 * Without the option `storage`, each start is a new member, and the former member stays silent. Remove silent members
 * with `removeRemotePeerId` or the option `removeAfterInMs`. To end for good, await `leave()` and then `close()`.
 *
 * @example
 * const hamok = new Hamok({ found: true });
 * hamok.start();
 * const scores = hamok.createMap<string, number>({ mapId: 'scores' });
 * await scores.set('ada', 7);
 * await hamok.close();
 */
export class Hamok<AppData = Record<string, unknown>> extends EventEmitter<HamokEvents> {
  /** The id of this node: a number of 64 bits, in decimal. */
  readonly localPeerId: string;
  readonly #driver: Driver;
  readonly #timeout: number | undefined;
  readonly #config: Readonly<HamokConfig<AppData>>;
  readonly #membership: Membership;
  readonly #registry: Registry;
  readonly #heartbeat: Heartbeat;
  #members: ReadonlySet<string>;
  #closing: Promise<void> | undefined;

  static {
    const fails =
      /^(create|getOrCreate|wait|set|trans|join|leave|fetch|peerEnded|\w+RemotePeerId$)/;
    const names = Object.getOwnPropertyNames(this.prototype).filter((name) => fails.test(name));
    traceMethods(this, names as (keyof Hamok & string)[]);
  }

  /** Creates a node, or restores it from its storage. It does nothing before `start` or `join`. */
  constructor(config?: HamokConfig<AppData>);
  /** @internal For a server that has started. It selects the contacts of its node. */
  constructor(config: HamokConfig<AppData>, server: Driver);
  constructor(config: HamokConfig<AppData> = {}, server?: Driver) {
    super();
    this.#config = completed(config);
    this.#driver = server instanceof Driver ? server : new Driver(settingsOf(config));
    this.#driver.owner = {
      send: (message, to) => void this.emit('message', message, to),
      event: (name, argument) => this.#onEvent(name, argument),
      failed: (error) => {
        this.emit('error', error);
        this.close().catch(nothing);
      },
    };
    this.#timeout = this.#driver.timeout();
    this.#membership = new Membership(this, this.#driver, this.#config);
    this.#registry = new Registry(this.#driver);
    this.#heartbeat = new Heartbeat(this, this.#config.heartbeatInMs!);
    const { peerId, members } = statusOf(this.#driver.ask('status'));
    this.localPeerId = peerId;
    this.#members = this.#others(members);
    if (this.#driver !== server) this.#membership.useContacts();
    watchStateSize(this.#driver, this).catch(nothing);
  }

  /** @internal Creates the engine of a server. `hamok/node` reaches the code of this entry here. */
  static driverOf(config: HamokConfig, server: Value, module: WebAssembly.Module): Driver {
    return new Driver(settingsOf(config, server), module);
  }

  /** @internal Sets the writer in this entry's copy of `logging.ts`. */
  static setLogWriter(writer: LogWriter): void {
    setLogWriter(writer);
  }

  /** The options of this node, with the default times. */
  get config(): Readonly<HamokConfig<AppData>> {
    return this.#config;
  }

  /** The option `appData`, or an empty object. */
  get appData(): AppData {
    return this.#config.appData!;
  }

  /** The role, the members and the progress of this node. */
  get status(): HamokStatus {
    const status = statusOf(this.#driver.ask('status'));
    if (!status.problem || ['StoreFailing', 'UndecodableJobs'].includes(status.problem.code)) {
      status.problem =
        this.#membership.discovery.secondGroup() ?? status.problem ?? lackOfRoom(this.#driver);
    }

    const { conflicts, problem } = warningsOf(this.#driver);
    status.updateConflicts = conflicts;
    status.problem ??= problem;
    return status;
  }

  /** Resolves to this node when {@link waitUntilReady} does. */
  get ready(): Promise<this & void> {
    const ready = this.waitUntilReady().then(() => this as this & void);
    // A debugger may read the property.
    ready.catch(nothing);
    return ready;
  }

  /** The open collections of this node, by their ids. */
  get storages(): ReadonlyMap<string, HamokCollection> {
    return this.#registry.all();
  }

  /** The role of this node. */
  get state(): HamokState {
    return this.status.role;
  }

  /** Whether this node takes itself for the leader. To be sure of being the only one, use a lock. */
  get leader(): boolean {
    return this.state === 'leader';
  }

  /** The other members. Until the node has a group, the peers that were added. */
  get remotePeerIds(): ReadonlySet<string> {
    return new Set(this.status.members.length > 0 ? this.#members : this.#membership.contacts);
  }

  /** Whether the node is started. */
  get run(): boolean {
    return this.#driver.isRunning;
  }

  /** Whether {@link close} was called. */
  get closed(): boolean {
    return this.#closing !== undefined;
  }

  /**
   * Starts the node, or continues after {@link stop}. It emits nothing before it returns.
   *
   * A new node joins the group of its peers. If none of them has one, they found it once all run.
   * Without peers it waits for them, unless it has the option `found`.
   */
  start(): void {
    this.#driver.requireOpen();
    this.#changeRun('started', () => this.#driver.start());
  }

  /**
   * Ends all timers at once, so that the process can exit. Pending calls fail, guards are lost and
   * workers end. Local reads still work, and the node remains a member.
   */
  stop(): void {
    const error = new HamokError('Stopped', 'the node has stopped');
    this.#changeRun('stopped', () => this.#driver.stop(), error);
  }

  /**
   * Stops for good, and closes all collections and the storage.
   *
   * It first aborts the signals of guards. It waits for earlier calls until the group has not responded
   * for five seconds, and up to five seconds for running jobs and `withLock`. Then it asks the group to
   * release its locks and owned entries.
   *
   * The node remains a member, with its subscriptions; call {@link leave} first unless it will return
   * with its storage. A node that {@link join} has started and that has no storage leaves by itself.
   *
   * Calls that are made after it may fail with `Closed`, and no further pop begins.
   */
  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  /** Calls {@link close}, for `await using`. */
  [asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Queues a message of another node. Damaged messages, and those for other nodes, are ignored. */
  accept(message: Uint8Array): void {
    if (!isBytes(message)) throw invalid('message', 'a Uint8Array', message);
    if (isBeacon(message)) this.#membership.discovery.accept(message);
    else if (this.#driver.isRunning) this.#driver.command(message);
  }

  /**
   * Adds a node with which this one founds a group, or whose group it joins. Add all founders before
   * they exchange messages: nodes that do not know each other may found separate groups.
   */
  addRemotePeerId(peerId: string): void {
    if (requireId('peerId', peerId) === this.localPeerId) return;
    this.#membership.contacts.add(peerId);
    this.#membership.useContacts();
  }

  /** Forgets a peer, and removes it from the group for all nodes. */
  removeRemotePeerId(peerId: string): Promise<void> {
    if (this.#membership.contacts.delete(requireId('peerId', peerId)))
      this.#membership.useContacts();
    if (this.status.groupId === undefined) return Promise.resolve();
    return this.#membership.request(this.#timeout, 'changeMembers', [['remove', peerId]]);
  }

  /**
   * Starts a new node, and waits until it is a member and has the data of the group.
   *
   * Without peers and without a stored group, it finds other nodes through its messages. It founds a group with
   * them only if you set `founders`. If `join` fails, the node continues to search until it is stopped. Calls wait for `join`,
   * and their timeouts begin afterwards.
   *
   * After {@link start}, it only makes a node that was removed a member again.
   *
   * | before `join()`, the node | `join()` |
   * |---|---|
   * | is new, and has no peers | starts it, and sends messages whose receiver is `*`. It joins a group that replies. Otherwise it founds one once it has found all `founders`. |
   * | is new, and has `onlyFollower` | starts it. It waits for such a message of a voter, and never founds a group. |
   * | has peers from `addRemotePeerId`, or a stored group | starts it, and sends only to those peers or members. |
   *
   * Without a leader, it fails after `maxRetry + 1` times `fetchRemotePeerTimeoutInMs`, by default 20 seconds. A
   * node that has met a group founds none. If that group has ended, call `join({ founders })` again a few seconds
   * later.
   *
   * A voter that has searched continues to send one message per second to all nodes. Learners without peers and
   * the report of a second group need that. So neither works once all voters have restarted from their storage.
   *
   * Without a `storage`, a node that `join` has started leaves when it is closed. As leader, it gives the seat of
   * a silent voter to a new one, and removes members that are silent for ten seconds, down to `minVoters`. They
   * join again by themselves if they return.
   *
   * @example
   * await Promise.all(nodes.map((node) => node.join({ founders: nodes.length })));
   */
  join(options: HamokJoinOptions = {}): Promise<void> {
    return this.#membership.join(options);
  }

  /**
   * Removes this node from the group. The last voter cannot leave.
   *
   * A node that {@link join} has started also stops, until the next `join`. If it is the last voter, it
   * keeps the data, and the group pauses with it.
   */
  leave(): Promise<void> {
    return this.#membership.leave();
  }

  /**
   * Returns the other members, as the leader confirms them. Without a group, it returns the listed
   * peers, or else the running nodes that reply within the time.
   */
  async fetchRemotePeers(timeoutInMs = 3000): Promise<{ remotePeers: string[] }> {
    requireInteger('timeoutInMs', timeoutInMs, 1, MAX_DELAY);
    return { remotePeers: await this.#membership.fetchPeers(timeoutInMs) };
  }

  /** Makes this voter the leader, or the most up-to-date other one. */
  async transferLeadership(peerId?: string): Promise<void> {
    if (peerId !== undefined) requireId('peerId', peerId);
    await this.#membership.request(this.#timeout, 'transfer', peerId);
  }

  /** Sets the size, at most 512 MiB, above which the group refuses more data with `StateFull`. */
  async setStateLimit(bytes: number): Promise<void> {
    await this.#membership.request(this.#timeout, 'setStateLimit', requireStateLimit(bytes));
  }

  /** Waits until this node has a leader, which may be itself. By default, there is no time limit. */
  async waitUntilLeader(timeoutInMs = Infinity): Promise<void> {
    this.#driver.ticks('timeoutInMs', timeoutInMs);
    await this.#membership.waitUntilLeader(timeoutInMs);
  }

  /** Waits, without a time limit, until this node is a member and has the data of the group. */
  async waitUntilReady(): Promise<void> {
    await this.#driver.perform('ready', [], !this.run);
  }

  /** Waits until local reads see everything that was committed before this call, on any node. */
  waitUntilCommitHead(): Promise<void> {
    return this.#membership.request(this.#timeout, 'sync');
  }

  /**
   * Executes calls on maps, queues, records and job queues together, if all conditions hold.
   *
   * @example
   * const result = await hamok.transaction({
   *   conditions: [seats.conditions.lacks('4a')],
   *   calls: [seats.calls.set('4a', 'ada'), mails.calls.push('ada has seat 4a')],
   * });
   */
  transaction<const Calls extends readonly Call<unknown>[]>(
    transaction: Transaction<Calls>,
  ): Promise<TransactionResult<Calls>> {
    return runTransaction(this.#driver, this.#timeout, transaction);
  }

  /** Returns the map with this id. Each node has one object for an id at a time. */
  createMap<K, V>(config: HamokMapConfig<K, V>): HamokMap<K, V> {
    return this.#registry.create(HamokMap<K, V>, config);
  }

  /** Returns the queue with this id. */
  createQueue<T>(config: HamokQueueConfig<T>): HamokQueue<T> {
    return this.#registry.create(HamokQueue<T>, config);
  }

  /** Returns the record with this id. */
  createRecord<T extends HamokRecordObject>(config: HamokRecordConfig<T>): HamokRecord<T> {
    return this.#registry.create(HamokRecord<T>, config);
  }

  /** Returns the emitter with this id. `T` has the arguments of each event. */
  createEmitter<T extends EventMap<T>, M = unknown>(
    config: HamokEmitterConfig<T, M>,
  ): HamokEmitter<T, M> {
    return this.#registry.create(HamokEmitter<T, M>, config);
  }

  /** Returns the map with this id, whose entries are in a store with weaker guarantees. */
  createRemoteMap<K, V>(config: PlainConfig<K, V>): HamokRemoteMap<K, V>;
  /** Returns the map with this id, whose entries are in an external store. */
  createRemoteMap<K, V>(config: HamokRemoteMapBuilderConfig<K, V>): HamokRemoteMap<K, V>;
  createRemoteMap<K, V>(config: RemoteConfig<K, V>): HamokRemoteMap<K, V> {
    return this.#registry.create(HamokRemoteMap<K, V>, config);
  }

  /** Returns the lock with this id. */
  createLock<T = void>(config: HamokLockConfig<T>): HamokLock<T> {
    return this.#registry.create(HamokLock<T>, config);
  }

  /** Returns the job queue with this id. */
  createJobs<T, R = unknown>(config: HamokJobsConfig<T, R>): HamokJobs<T, R> {
    return this.#registry.create(HamokJobs<T, R>, config);
  }

  /** Returns the leases with this id. */
  createLeases<T>(config: HamokLeasesConfig<T>): HamokLeases<T> {
    return this.#registry.create(HamokLeases<T>, config);
  }

  /** Returns the schedule with this id. */
  createSchedule<K = string>(config: HamokScheduleConfig<K>): HamokSchedule<K> {
    return this.#registry.create(HamokSchedule<K>, config);
  }

  /** Returns the open object with this id, which keeps its options, or else calls {@link createMap}. */
  getOrCreateMap<K, V>(config: HamokMapConfig<K, V>, callback?: OnExists): HamokMap<K, V> {
    return this.#registry.getOrCreate(HamokMap<K, V>, config, 'mapId', callback);
  }

  /** Like {@link getOrCreateMap}, with {@link createQueue}. */
  getOrCreateQueue<T>(config: HamokQueueConfig<T>, callback?: OnExists): HamokQueue<T> {
    return this.#registry.getOrCreate(HamokQueue<T>, config, 'queueId', callback);
  }

  /** Like {@link getOrCreateMap}, with {@link createRecord}. */
  getOrCreateRecord<T extends HamokRecordObject>(
    config: HamokRecordConfig<T>,
    callback?: OnExists,
  ): HamokRecord<T> {
    return this.#registry.getOrCreate(HamokRecord<T>, config, 'recordId', callback);
  }

  /** Like {@link getOrCreateMap}, with {@link createEmitter}. */
  getOrCreateEmitter<T extends EventMap<T>, M = unknown>(
    config: HamokEmitterConfig<T, M>,
    callback?: OnExists,
  ): HamokEmitter<T, M> {
    return this.#registry.getOrCreate(HamokEmitter<T, M>, config, 'emitterId', callback);
  }

  /** Like {@link getOrCreateMap}, with {@link createRemoteMap}. */
  getOrCreateRemoteMap<K, V>(config: PlainConfig<K, V>, callback?: OnExists): HamokRemoteMap<K, V>;
  /** Like {@link getOrCreateMap}, with {@link createRemoteMap}. */
  getOrCreateRemoteMap<K, V>(
    config: HamokRemoteMapBuilderConfig<K, V>,
    callback?: OnExists,
  ): HamokRemoteMap<K, V>;
  getOrCreateRemoteMap<K, V>(
    config: RemoteConfig<K, V>,
    callback?: OnExists,
  ): HamokRemoteMap<K, V> {
    return this.#registry.getOrCreate(HamokRemoteMap<K, V>, config, 'mapId', callback);
  }

  /** Like {@link getOrCreateMap}, with {@link createLock}. */
  getOrCreateLock<T = void>(config: HamokLockConfig<T>, callback?: OnExists): HamokLock<T> {
    return this.#registry.getOrCreate(HamokLock<T>, config, 'lockId', callback);
  }

  /** Like {@link getOrCreateMap}, with {@link createJobs}. */
  getOrCreateJobs<T, R = unknown>(
    config: HamokJobsConfig<T, R>,
    callback?: OnExists,
  ): HamokJobs<T, R> {
    return this.#registry.getOrCreate(HamokJobs<T, R>, config, 'jobsId', callback);
  }

  /** Like {@link getOrCreateMap}, with {@link createLeases}. */
  getOrCreateLeases<T>(config: HamokLeasesConfig<T>, callback?: OnExists): HamokLeases<T> {
    return this.#registry.getOrCreate(HamokLeases<T>, config, 'leasesId', callback);
  }

  /** Like {@link getOrCreateMap}, with {@link createSchedule}. */
  getOrCreateSchedule<K = string>(
    config: HamokScheduleConfig<K>,
    callback?: OnExists,
  ): HamokSchedule<K> {
    return this.#registry.getOrCreate(HamokSchedule<K>, config, 'scheduleId', callback);
  }

  /**
   * For transports: replaces the peers. Without `mayFound`, a new node only joins their group. With
   * it and no peers, it founds one alone.
   */
  setContacts(peerIds: Iterable<string>, mayFound: boolean): void {
    const ids = itemsOf('peerIds', peerIds as string[]).map((id) =>
      requireId('each of peerIds', id),
    );
    this.#membership.mayFound = optionalFlag('mayFound', mayFound);
    this.#membership.contacts = new Set(ids);
    this.#membership.useContacts();
  }

  /**
   * For transports: sets the members that are not expected to return once they are silent. As leader,
   * this node gives their seats to new voters, or removes them after the time.
   */
  setReplaceable(
    members: Iterable<{ peerId: string; incarnation: string; afterInMs: number }>,
  ): void {
    const all = itemsOf('members', members).flatMap((member) => [
      requireId('peerId', requireObject('each of members', member).peerId),
      requireId('incarnation', member.incarnation),
      this.#driver.ticks('afterInMs', member.afterInMs),
    ]);
    this.#driver.tell('replaceable', all);
  }

  /** For transports: reports that a process has ended. If it led, the next election starts sooner. */
  peerEnded(peerId: string): void {
    requireId('peerId', peerId);
    if (this.run) this.#driver.command(['peerEnded', peerId]);
  }

  /** @internal */
  protected override listenersChanged(): void {
    this.#heartbeat.update();
  }

  #changeRun(event: 'started' | 'stopped', change: () => void, end?: HamokError): void {
    // It precedes the events of the first step.
    if (this.run !== (event === 'started')) void Promise.resolve().then(() => this.emit(event));
    change();
    this.#membership.onRun(end);
    this.#heartbeat.update();
  }

  #others(members: HamokMember[]): ReadonlySet<string> {
    return new Set(members.map(({ peerId }) => peerId).filter((id) => id !== this.localPeerId));
  }

  #onEvent(name: string, argument: Value): void {
    if (name === 'error') return void this.emit(name, errorOf(argument));
    if (name === 'members') this.#onMembers(this.status.members);
    else if (name === 'left') this.#membership.onLeft();
    else this.#announce(name, argument);
    if (name === 'state-changed') this.emit(argument as HamokState);
    this.#membership.onChange();
  }

  #announce(name: string, argument: Value): void {
    const level = name === 'state-changed' ? 'debug' : 'info';
    log(level, `hamok: node ${this.localPeerId}: ${name} ${argument ?? ''}`.trimEnd());
    this.emit(name as 'leader-changed', argument as string);
  }

  #onMembers(members: HamokMember[]): void {
    const [before, after] = [this.#members, this.#others(members)];
    this.#members = after;
    this.emit('members-changed', members);
    for (const id of after) if (!before.has(id)) this.#announce('remote-peer-joined', id);
    for (const id of before) if (!after.has(id)) this.#announce('remote-peer-left', id);
  }

  async #close(): Promise<void> {
    this.#driver.isClosing = true;
    await this.#windDown();
    try {
      let closed;
      const error = new HamokError('Closed', 'the node is closed');
      this.#changeRun('stopped', () => (closed = this.#driver.close()), error);
      await closed;
    } finally {
      for (const collection of [...this.#driver.receivers.values()]) collection.close();
      this.#driver.consumers.reportUntaken();
      this.emit('close');
    }
  }

  async #windDown(): Promise<void> {
    // It fails if the node is stopped, before or meanwhile.
    const release = (time: number) => this.#driver.perform('windDown', [time]).catch(nothing);
    let isReleased = false;
    let released: Promise<boolean> | undefined;
    const begin = () => (released ??= release(PATIENCE_IN_MS).then(() => (isReleased = true)));
    // Earlier calls may rely on the locks.
    this.#driver.afterWaiting(() => void begin());
    await Promise.all([
      this.#driver.finishCalls(PATIENCE_IN_MS),
      finishUpdates(this.#driver, PATIENCE_IN_MS),
    ]);
    await this.#driver.consumers.finish(PATIENCE_IN_MS);
    // Calls that have ended after the release may have written owned entries.
    await (isReleased ? release(0) : begin());
    await this.#membership.onClose();
  }
}
