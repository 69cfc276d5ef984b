// How a node gets into its group, and out of it.
//
// A node that `join` has started is *managed*: as in the original library, `join` and `leave` start and
// stop it, and its group does not keep a seat for it after it has ended.

import { optionsOf } from '../collections/arguments.js';
import { nothing } from '../collections/collection.js';
import type { HamokConfig } from '../config.js';
import type { Driver } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { HamokError, invalid, requireInteger } from '../error.js';
import { run } from '../run.js';
import { type HamokMember, type HamokStatus, statusOf } from '../status.js';
import { Call } from '../transaction.js';
import { Discovery } from './discovery.js';
import type { HamokEvents } from './events.js';

/** The options of {@link Hamok.join}. They apply to a node that `join` starts. */
export interface HamokJoinOptions {
  /**
   * The number of **all** voters that found the group, including this one. None of them founds it before
   * it has found all others, so parts of a network cannot found two groups. One member is still enough
   * to join a group that exists. Without this option or listed peers, a node only joins a group.
   */
  founders?: number | undefined;
  /** The time of one attempt. Default 5,000. */
  fetchRemotePeerTimeoutInMs?: number | undefined;
  /** The number of further attempts before `join` fails. Default 3. With -1, it waits for ever. */
  maxRetry?: number | undefined;
}

interface Node {
  start(): void;
  stop(): void;
  emit<Name extends keyof HamokEvents>(event: Name, ...args: HamokEvents[Name]): unknown;
}

/** The longest delay of `setTimeout`. */
export const MAX_DELAY = 2 ** 31 - 1;
/** How long `close` tries to leave. */
const LEAVE_IN_MS = 2000;
/** The silence after which a managed leader without a storage removes a member. */
const SILENCE_IN_MS = 10_000;

/** @internal */
export class Membership {
  readonly discovery: Discovery;
  /** The peers that the application has listed. */
  contacts = new Set<string>();
  /** Once a transport has decided this, added peers do not change it. */
  mayFound: boolean | undefined;
  readonly #node: Node;
  readonly #driver: Driver;
  readonly #config: HamokConfig<unknown>;
  /** Each is called when the node has a leader, or with the reason why it has stopped. */
  readonly #leaderWaits = new Set<(error?: HamokError) => void>();
  #hasStarted: boolean;
  #isManaged = false;
  #isLeaving = false;
  #hasLeft = false;
  /** What the last event has reported about a managed node. */
  #presence: 'in' | 'rejoining' | 'left' | undefined;

  constructor(node: Node, driver: Driver, config: HamokConfig<unknown>) {
    [this.#node, this.#driver, this.#config] = [node, driver, config];
    this.#hasStarted = driver.isRunning;
    const discoverer = {
      get status(): HamokStatus {
        return statusOf(driver.ask('status'));
      },
      get isRunning(): boolean {
        return driver.isRunning;
      },
      send: (message: Uint8Array, to: string) => void node.emit('message', message, to),
      useContacts: () => this.useContacts(),
      report: (error: HamokError) => void node.emit('error', error),
    };
    const { peerId } = discoverer.status;
    this.discovery = new Discovery(discoverer, peerId, config.electionTimeoutInMs!);
  }

  get #status(): HamokStatus {
    return statusOf(this.#driver.ask('status'));
  }

  /** Whether the application or a transport selects the peers. */
  get #hasPeers(): boolean {
    return this.contacts.size > 0 || this.mayFound !== undefined;
  }

  /** Passes the listed and the discovered peers to the engine. */
  useContacts(): void {
    const { discovery, contacts } = this;
    const searches = discovery.hasSearch && this.#status.groupId === undefined;
    if (searches && this.#hasPeers) discovery.endSearch();
    const found = discovery.contacts();
    const mayFound = discovery.hasSearch
      ? found.mayFound
      : (this.mayFound ?? (!!this.#config.found || contacts.size > 0));
    const ids = [...new Set([...contacts, ...found.ids])];
    this.#driver.tell('contacts', ids, mayFound && !this.#config.onlyFollower);
  }

  /** The node has started, stopped or closed. */
  onRun(end?: HamokError): void {
    this.#hasStarted ||= this.#driver.isRunning;
    this.#hasLeft &&= !this.#driver.isRunning;
    this.discovery.update();
    if (end) for (const wait of [...this.#leaderWaits]) wait(end);
    else this.#endLeaderWaits();
  }

  /** The leader or the members have changed. */
  onChange(): void {
    this.#endLeaderWaits();
    if (!this.#isManaged || !this.#driver.isRunning) return;
    const { leaderId, membership, members } = this.#status;
    if (!this.#config.storage) this.#offerSeats(members);
    const isIn = leaderId !== undefined && (membership === 'voter' || membership === 'learner');
    const before = this.#presence;
    if (this.#isLeaving) return;
    if (isIn) {
      this.#presence = 'in';
      if (before && before !== 'in') this.#node.emit('joined');
    } else if (before === 'in' && membership !== 'removed') {
      this.#presence = 'rejoining';
      this.#node.emit('rejoining');
    }
  }

  /** Emits `left` once, whether `leave` or the notification of the group comes first. */
  onLeft(): void {
    if (this.#presence === 'left') return;
    if (this.#isManaged) this.#presence = 'left';
    this.#node.emit('left');
  }

  request(timeout: number | undefined, method: string, ...args: Value[]): Promise<void> {
    return run(this.#driver, timeout, () => new Call(['group', '', method, ...args], nothing));
  }

  async join(options: HamokJoinOptions): Promise<void> {
    const { founders, limit } = joinSettingsOf(options);
    const { found, onlyFollower } = this.#config;
    this.#driver.requireOpen();
    const isFirst = !this.#hasStarted;
    const isNew = isFirst && this.#status.groupId === undefined;
    if (isNew && this.contacts.size > 0 && (founders ?? 0) > this.contacts.size + 1) {
      throw invalid('founders', 'at most the number of listed peers plus one', founders);
    }
    this.#isManaged ||= isFirst;
    if (!this.#isManaged) return this.request(this.#driver.timeout(), 'join', !onlyFollower);
    const hasGroup = this.#status.groupId !== undefined;
    if (!hasGroup && !this.#hasPeers && (isFirst || this.discovery.hasSearch)) {
      this.discovery.search(
        onlyFollower ? 'learner' : 'voter',
        founders ?? (found ? 1 : undefined),
      );
      this.useContacts();
    }
    this.#driver.holdCalls(!hasGroup);
    this.#node.start();
    if (hasGroup) await this.request(this.#driver.timeout(limit), 'join', !onlyFollower);
    await this.#becomeReady(limit).finally(() => this.#driver.holdCalls(false));
    this.onChange();
  }

  async leave(): Promise<void> {
    this.#driver.requireOpen();
    const hasGroup = this.#status.groupId !== undefined;
    if (!hasGroup && !this.#hasStarted) return;
    if (!this.#isManaged) return this.request(this.#driver.timeout(), 'leave');
    if (this.#hasLeft && !this.#driver.isRunning) return;
    if (hasGroup) await this.#resign(this.#driver.timeout());
    this.#node.stop();
    this.#hasLeft = true;
    this.onLeft();
    // The engine reports the first group of a node.
    if (!hasGroup) this.#presence = undefined;
  }

  /** Frees the seat of a managed node that cannot return. */
  async onClose(): Promise<void> {
    if (!this.#isManaged || this.#config.storage || !this.#driver.isRunning) return;
    if (this.#status.members.length < 2) return;
    await this.#resign(this.#driver.timeout(LEAVE_IN_MS)).catch(nothing);
  }

  waitUntilLeader(limit: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#driver.requireOpen();
      const late = () => end(new HamokError('TimedOut', `there is no leader after ${limit} ms`));
      const timer = limit > 0 && limit <= MAX_DELAY ? setTimeout(late, limit) : undefined;
      const end = (error?: HamokError) => {
        clearTimeout(timer);
        this.#leaderWaits.delete(end);
        if (error) reject(error);
        else resolve();
      };
      this.#leaderWaits.add(end);
      this.#endLeaderWaits();
    });
  }

  async fetchPeers(limit: number): Promise<string[]> {
    this.#driver.requireOpen();
    if (this.#status.groupId !== undefined) {
      await this.request(this.#driver.timeout(limit), 'sync');
      const { members, peerId } = this.#status;
      return members.map((member) => member.peerId).filter((id) => id !== peerId);
    }
    if (this.#hasPeers || (this.#hasStarted && !this.#isManaged)) return [...this.contacts];
    let end: HamokError | undefined;
    const onEnd = (error?: HamokError) => (end ??= error);
    this.#leaderWaits.add(onEnd);
    const ids = await this.discovery.survey(limit, !this.#config.onlyFollower, () => !!end);
    this.#leaderWaits.delete(onEnd);
    if (end) throw end;
    return ids;
  }

  /** Fails if there is no leader after the time. To receive the data may take longer. */
  #becomeReady(limit: number): Promise<unknown> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    return new Promise((done, failed) => {
      const id = this.#driver.begin('ready', [], { done, failed });
      const check = () => (this.#status.leaderId ? wait() : this.#driver.cancel(id, late()));
      const wait = () => void (timer = setTimeout(check, Math.min(limit, MAX_DELAY)));
      const late = () => {
        const { groupId, problem } = this.#status;
        const reason = (groupId ? undefined : this.discovery.obstacle()) ?? problem?.message;
        const message = `not joined after ${limit} ms: ${reason ?? 'the peers do not respond'}`;
        return new HamokError(groupId ? 'NoLeader' : 'NoGroup', message, 'unknown');
      };
      if (limit < Infinity) wait();
    }).finally(() => clearTimeout(timer));
  }

  /** Leaves the group. Its last voter remains a member. */
  async #resign(timeout: number | undefined): Promise<void> {
    this.#isLeaving = true;
    this.#driver.holdCalls(false);
    try {
      await this.request(timeout, 'leave');
    } catch (error) {
      if (!(error as HamokError).message.includes('would have no voters')) throw error;
      // Other voters that are leaving need this one until their change is committed.
      await this.request(timeout, 'changeMembers', []);
    } finally {
      this.#isLeaving = false;
    }
  }

  /** A mistake is safe: a member that was removed for its silence joins again by itself. */
  #offerSeats(members: HamokMember[]): void {
    const ticks = this.#driver.ticks('silence', this.#config.removeAfterInMs ?? SILENCE_IN_MS);
    const all = members.flatMap(({ peerId, incarnation }) => [peerId, incarnation, ticks]);
    this.#driver.tell('replaceable', all);
  }

  #endLeaderWaits(): void {
    if (this.#leaderWaits.size === 0 || !this.#driver.isRunning || !this.#status.leaderId) return;
    for (const wait of [...this.#leaderWaits]) wait();
  }
}

function joinSettingsOf(options: HamokJoinOptions): {
  founders?: number | undefined;
  limit: number;
} {
  const given = optionsOf('options', options, [
    'founders',
    'fetchRemotePeerTimeoutInMs',
    'maxRetry',
  ]);
  const { founders, fetchRemotePeerTimeoutInMs: time = 5000, maxRetry = 3 } = given;
  if (founders !== undefined) requireInteger('founders', founders, 1, 63);
  requireInteger('fetchRemotePeerTimeoutInMs', time, 1, MAX_DELAY);
  if (maxRetry !== Infinity) requireInteger('maxRetry', maxRetry, -1, Number.MAX_SAFE_INTEGER);
  return { founders, limit: maxRetry < 0 ? Infinity : time * (maxRetry + 1) };
}
