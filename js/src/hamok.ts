import { isBytes } from './bytes.js';
import { nothing } from './collections/collection.js';
import { HamokEmitter, type HamokEmitterConfig } from './collections/emitter.js';
import { HamokJobs, type HamokJobsConfig } from './collections/jobs.js';
import { HamokLeases, type HamokLeasesConfig } from './collections/leases.js';
import { HamokLock, type HamokLockConfig } from './collections/lock.js';
import { HamokMap, type HamokMapConfig } from './collections/map.js';
import { HamokQueue, type HamokQueueConfig } from './collections/queue.js';
import {
  HamokRecord,
  type HamokRecordConfig,
  type HamokRecordObject,
} from './collections/record.js';
import { HamokRemoteMap, type HamokRemoteMapBuilderConfig } from './collections/remote-map.js';
import { HamokSchedule, type HamokScheduleConfig } from './collections/schedule.js';
import { type HamokConfig, requireId, settingsOf } from './config.js';
import { Driver } from './engine/driver.js';
import { errorOf } from './engine/instance.js';
import type { Value } from './engine/values.js';
import { type HamokError, invalid } from './error.js';
import { EventEmitter, type EventMap } from './events.js';
import { run } from './run.js';
import { type HamokMember, type HamokState, type HamokStatus, statusOf } from './status.js';
import { Call, type Transaction, type TransactionResult, callOf } from './transaction.js';

/** The events of a {@link Hamok}. */
export interface HamokEvents {
  /**
   * Pass the message to `accept` of the node `to`, or of all nodes. It may be lost, delayed, repeated
   * or reordered.
   */
  message: [message: Uint8Array, to: string];
  /** This node has another leader, or none. */
  'leader-changed': [leaderId: string | undefined];
  /** This node has another role. */
  'state-changed': [state: HamokState];
  /** This node has founded or found its group. */
  joined: [];
  /** This node was removed from its group. */
  left: [];
  'remote-peer-joined': [peerId: string];
  'remote-peer-left': [peerId: string];
  /** The members, their votes or their metadata have changed. */
  'members-changed': [members: HamokMember[]];
  /** A member does not respond. Only the leader emits this. */
  'no-heartbeat-from': [peerId: string];
  /** Something needs attention. If the node cannot continue, `close` follows. */
  error: [error: HamokError];
  close: [];
}

/** How long `close` waits for jobs and locks that are in use. */
const PATIENCE_IN_MS = 5000;

/**
 * One member of a group that shares collections. It has no network: the application passes on its
 * `message` events, or uses `startServer` of `hamok/node`.
 *
 * @example
 * const hamok = new Hamok({ found: true });
 * hamok.start();
 * const scores = hamok.createMap<string, number>({ mapId: 'scores' });
 * await scores.set('ada', 7);
 * await hamok.close();
 */
export class Hamok extends EventEmitter<HamokEvents> {
  /** The id of this node: a number of 64 bits, in decimal. */
  readonly localPeerId: string;
  readonly #driver: Driver;
  readonly #timeout: number | undefined;
  readonly #isLearner: boolean;
  readonly #foundsAlone: boolean;
  #contacts = new Set<string>();
  /** Once a transport has decided this, added peers do not change it. */
  #mayFound: boolean | undefined;
  #members: ReadonlySet<string>;
  #closing: Promise<void> | undefined;

  /** Creates a node, or restores it from its storage. It does nothing before {@link start}. */
  constructor(config?: HamokConfig);
  /** @internal For a server that has started. It selects the contacts of its node. */
  constructor(config: HamokConfig, server: Driver);
  constructor(config: HamokConfig = {}, server?: Driver) {
    super();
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
    this.#isLearner = !!config.onlyFollower;
    this.#foundsAlone = !!config.found;
    const { peerId, members } = statusOf(this.#driver.ask('status'));
    this.localPeerId = peerId;
    this.#members = this.#others(members);
    if (this.#driver !== server) this.#useContacts();
  }

  /** @internal Creates the engine of a server. `hamok/node` reaches the code of this entry here. */
  static driverOf(config: HamokConfig, server: Value, module: WebAssembly.Module): Driver {
    return new Driver(settingsOf(config, server), module);
  }

  /** The role, the members and the progress of this node. */
  get status(): HamokStatus {
    return statusOf(this.#driver.ask('status'));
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
    return new Set(this.status.members.length > 0 ? this.#members : this.#contacts);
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
    this.#driver.start();
  }

  /**
   * Ends all timers at once, so that the process can exit. Pending calls fail, guards are lost and
   * workers end. Local reads still work, and the node remains a member.
   */
  stop(): void {
    this.#driver.stop();
  }

  /**
   * Stops for good, and closes all collections and the storage. The node remains a member, with its
   * subscriptions; call
   * {@link leave} first unless it will return with its storage.
   *
   * It first aborts the signals of guards, waits up to five seconds for running jobs and `withLock`,
   * and asks the group to release its locks and owned entries.
   */
  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  /** Queues a message of another node. Damaged messages, and those for other nodes, are ignored. */
  accept(message: Uint8Array): void {
    if (!isBytes(message)) throw invalid('a message', 'a Uint8Array', message);
    if (this.#driver.isRunning) this.#driver.command(['receive', message]);
  }

  /**
   * Adds a node with which this one founds a group, or whose group it joins. Add all founders before
   * they exchange messages: nodes that do not know each other may found separate groups.
   */
  addRemotePeerId(peerId: string): void {
    if (requireId('a peer id', peerId) !== this.localPeerId) this.#contacts.add(peerId);
    this.#useContacts();
  }

  /** Forgets a peer, and removes it from the group for all nodes. */
  removeRemotePeerId(peerId: string): Promise<void> {
    if (this.#contacts.delete(requireId('a peer id', peerId))) this.#useContacts();
    if (this.status.groupId === undefined) return Promise.resolve();
    return this.#request('changeMembers', [['remove', peerId]]);
  }

  /** Makes a node that was removed a member again. */
  join(): Promise<void> {
    return this.#request('join', !this.#isLearner);
  }

  /** Removes this node from the group. The last voter cannot leave. */
  leave(): Promise<void> {
    return this.#request('leave');
  }

  /** Makes this voter the leader, or the most up-to-date other one. */
  transferLeadership(peerId?: string): Promise<void> {
    return this.#request('transfer', peerId);
  }

  /** Waits, without a time limit, until this node is a member and has the data of the group. */
  async waitUntilReady(): Promise<void> {
    await this.#driver.perform('ready', [], !this.run);
  }

  /** Waits until local reads see everything that was committed before this call, on any node. */
  waitUntilCommitHead(): Promise<void> {
    return this.#request('sync');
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
    return run(this.#driver, this.#timeout, () => callOf(transaction));
  }

  /** Returns the map with this id. Each node has one object for an id at a time. */
  createMap<K, V>(config: HamokMapConfig<K, V>): HamokMap<K, V> {
    return new HamokMap(this.#open(), config);
  }

  /** Returns the queue with this id. */
  createQueue<T>(config: HamokQueueConfig<T>): HamokQueue<T> {
    return new HamokQueue(this.#open(), config);
  }

  /** Returns the record with this id. */
  createRecord<T extends HamokRecordObject>(config: HamokRecordConfig<T>): HamokRecord<T> {
    return new HamokRecord(this.#open(), config);
  }

  /** Returns the emitter with this id. `T` has the arguments of each event. */
  createEmitter<T extends EventMap<T>, M = unknown>(
    config: HamokEmitterConfig<T, M>,
  ): HamokEmitter<T, M> {
    return new HamokEmitter(this.#open(), config);
  }

  /** Returns the map with this id, whose entries are in an external store. */
  createRemoteMap<K, V>(config: HamokRemoteMapBuilderConfig<K, V>): HamokRemoteMap<K, V> {
    return new HamokRemoteMap(this.#open(), config);
  }

  /** Returns the lock with this id. */
  createLock<T = void>(config: HamokLockConfig<T>): HamokLock<T> {
    return new HamokLock(this.#open(), config);
  }

  /** Returns the job queue with this id. */
  createJobs<T>(config: HamokJobsConfig<T>): HamokJobs<T> {
    return new HamokJobs(this.#open(), config);
  }

  /** Returns the leases with this id. */
  createLeases<T>(config: HamokLeasesConfig<T>): HamokLeases<T> {
    return new HamokLeases(this.#open(), config);
  }

  /** Returns the schedule with this id. */
  createSchedule<K = string>(config: HamokScheduleConfig<K>): HamokSchedule<K> {
    return new HamokSchedule(this.#open(), config);
  }

  /**
   * For transports: replaces the peers. Without `mayFound`, a new node only joins their group. With
   * it and no peers, it founds one alone.
   */
  setContacts(peerIds: Iterable<string>, mayFound: boolean): void {
    this.#contacts = new Set(Array.from(peerIds, (id) => requireId('a peer id', id)));
    this.#mayFound = mayFound;
    this.#useContacts();
  }

  /**
   * For transports: sets the members that are not expected to return once they are silent. As leader,
   * this node gives their seats to new voters, or removes them after the time.
   */
  setReplaceable(
    members: Iterable<{ peerId: string; incarnation: string; afterInMs: number }>,
  ): void {
    const ticks = (time: number) => this.#driver.ticks('afterInMs', time);
    const all = [...members].flatMap((it) => [it.peerId, it.incarnation, ticks(it.afterInMs)]);
    this.#driver.tell('replaceable', all);
  }

  /** For transports: reports that a process has ended. If it led, the next election starts sooner. */
  peerEnded(peerId: string): void {
    if (this.run) this.#driver.command(['peerEnded', requireId('a peer id', peerId)]);
  }

  #useContacts(): void {
    const mayFound = this.#mayFound ?? (this.#foundsAlone || this.#contacts.size > 0);
    this.#driver.tell('contacts', [...this.#contacts], mayFound && !this.#isLearner);
  }

  #open(): Driver {
    this.#driver.requireOpen();
    return this.#driver;
  }

  #request(method: string, ...args: Value[]): Promise<void> {
    return run(
      this.#driver,
      this.#timeout,
      () => new Call(['group', '', method, ...args], nothing),
    );
  }

  #others(members: HamokMember[]): ReadonlySet<string> {
    return new Set(members.map(({ peerId }) => peerId).filter((id) => id !== this.localPeerId));
  }

  #onEvent(name: string, argument: Value): void {
    if (name === 'error') this.emit(name, errorOf(argument));
    else if (name === 'members') this.#onMembers(this.status.members);
    else this.emit(name as 'leader-changed', argument as string);
  }

  #onMembers(members: HamokMember[]): void {
    const [before, after] = [this.#members, this.#others(members)];
    this.#members = after;
    this.emit('members-changed', members);
    for (const id of after) if (!before.has(id)) this.emit('remote-peer-joined', id);
    for (const id of before) if (!after.has(id)) this.emit('remote-peer-left', id);
  }

  async #close(): Promise<void> {
    // It fails if the node is stopped, before or meanwhile.
    await this.#driver.perform('windDown', [PATIENCE_IN_MS]).catch(nothing);
    try {
      await this.#driver.close();
    } finally {
      for (const collection of [...this.#driver.receivers.values()]) collection.close();
      this.emit('close');
    }
  }
}
