// The data that a client follows, and what it owns.

import { type Change, eventOf } from '../protocol/changes.js';
import { type Follow, idOf, isWhole } from '../protocol/follow.js';
import type { Held, HeldJob } from '../protocol/held.js';
import { ALL_KEYS, type Key, keyOf, nameOf } from '../protocol/keys.js';
import type { DataMessage, Emission, PingId } from '../protocol/messages.js';
import type { Foreign } from '../protocol/shapes.js';
import type { Span } from '../protocol/spans.js';
import type { Index, Ticks } from '../protocol/wire.js';
import type { Certainty } from './lease.js';
import { type Loading, differences } from './loading.js';
import type { Outbox } from './outbox.js';
import { Table, type Version } from './table.js';

/** A lock request or a claim of this client. */
export interface OwnRequest extends Held {
  /** The name of its lock or job queue. */
  readonly name: string;
  /**
   * A claim shows its job once this ping has renewed the lease. Without that wait, a delayed update would start
   * an attempt that has expired.
   */
  readonly afterPong: PingId | undefined;
}

export class Mirror {
  /** By the names of their collections. */
  readonly tables = new Map<string, Table>();
  /** As of the last complete update. */
  readonly ownRequests = new Map<Index, OwnRequest>();
  /** The requests that may have changed or ended. The connection empties it. */
  readonly changedRequests = new Set<Index>();
  /** The number of updates. A listener gets the events of those that were applied after it was added. */
  updates = 0;
  /** Gets the keys whose items change, or whose follows begin or end. It must not read the mirror. */
  onChanged: ((name: string, keys: Span) => void) | undefined;
  readonly #outbox: Outbox;
  /** By the names of their collections, and by their indexes. An empty map stands for owned entries. */
  readonly #holdings = new Map<string, Map<Index, Held>>();
  /** The requests that this update has changed or ended, with the names of their collections. */
  readonly #touched = new Map<Index, string>();
  /** The claims whose jobs wait for a pong. */
  readonly #hidden = new Set<Index>();
  #loading: Loading | undefined;
  #lastVersion: Version = 0;

  constructor(outbox: Outbox) {
    this.#outbox = outbox;
  }

  /** Returns the follows in the order of their names. */
  follows(): Follow[] {
    const tables = [...this.tables].sort(([left], [right]) => (left < right ? -1 : 1));

    const follows: Follow[] = [];
    for (const [, table] of tables) {
      for (const { follow } of table.follows.values()) follows.push(follow);
    }
    return follows;
  }

  ownsSomething(): boolean {
    return this.#holdings.size > 0;
  }

  /** Returns the job of a claim, once the program may see it. */
  shownJob(claim: Index, certainty: Certainty): HeldJob | undefined {
    const own = this.ownRequests.get(claim);
    if (own?.afterPong === undefined || own.afterPong > certainty.renewed) return undefined;
    return own.job;
  }

  /** Reports that the owned entries have ended with the lease. Locks and jobs have their signals for that. */
  reportLostEntries(): void {
    for (const [name, held] of this.#holdings) {
      if (held.size === 0) this.#outbox.event({ type: 'OwnershipLost', name });
    }
  }

  forgetHoldings(): void {
    for (const name of this.#holdings.keys()) this.#removeHoldings(name);
  }

  /** Prepares the first update of a connection. */
  onConnected(): void {
    for (const table of this.tables.values()) table.onConnected();
  }

  apply(message: DataMessage): void {
    if (message.type !== 'Item' && message.type !== 'Unfollowed') this.#endContents();

    switch (message.type) {
      case 'Contents':
        this.#loading = { follow: message.follow, foreign: message.foreign, additions: [] };
        break;
      case 'Item':
        this.#loading?.additions.push(message.change);
        break;
      case 'Change':
        this.#change(message.name, message.change, message.foreign);
        break;
      case 'Unfollowed':
        this.#unfollow(message.follow);
        break;
      case 'Emitted':
        this.#deliver(message.emission);
        break;
      case 'Holdings':
        this.#applyHoldings(message.name, message.held, message.ended);
        break;
      case 'Detail':
        this.tables.get(message.name)?.applyDetail(message.detail);
        break;
      case 'Renewed':
        this.tables.get(message.name)?.onRenewed(message.key);
        break;
    }
  }

  /** Ends an update. New jobs whose deadlines are before `safeDeadline` wait for a pong. */
  complete(safeDeadline: Ticks | undefined, certainty: Certainty): void {
    this.#endContents();

    for (const [index, name] of this.#touched) {
      this.changedRequests.add(index);
      const held = this.#holdings.get(name)?.get(index);
      if (!held) {
        this.ownRequests.delete(index);
        continue;
      }

      let afterPong = this.ownRequests.get(index)?.afterPong;
      if (!held.job) {
        afterPong = undefined;
      } else if (afterPong === undefined) {
        const isSafe = safeDeadline !== undefined && held.job.deadline >= safeDeadline;
        afterPong = isSafe ? certainty.renewed : certainty.pingAtOnce();
        this.#hidden.add(index);
      }
      this.ownRequests.set(index, { ...held, name, afterPong });
    }
    this.#touched.clear();

    for (const claim of this.#hidden) {
      if ((this.ownRequests.get(claim)?.afterPong ?? 0) > certainty.renewed) continue;
      this.#hidden.delete(claim);
      this.changedRequests.add(claim);
    }
    this.updates += 1;
  }

  /** Replaces the holdings in a collection. With `ended`, the others than those and those in `held` remain. */
  #applyHoldings(name: string, held: Held[] | undefined, ended: Index[] | undefined): void {
    if (!held || !ended) this.#removeHoldings(name);
    if (!held) return;

    const holdings = this.#holdings.get(name) ?? new Map<Index, Held>();
    this.#holdings.set(name, holdings);
    for (const index of ended ?? []) {
      if (holdings.delete(index)) this.#touched.set(index, name);
    }
    for (const request of held) {
      holdings.set(request.index, request);
      this.#touched.set(request.index, name);
    }
  }

  #removeHoldings(name: string): void {
    for (const index of this.#holdings.get(name)?.keys() ?? []) this.#touched.set(index, name);
    this.#holdings.delete(name);
  }

  /** Applies only the differences, so that other follows of the same keys see no change. */
  #endContents(): void {
    if (!this.#loading) return;
    const { follow, foreign, additions } = this.#loading;
    this.#loading = undefined;

    const onChanged = (keys: Span): void => this.onChanged?.(follow.name, keys);
    const table = this.tables.get(follow.name) ?? new Table(() => this.#newVersion(), onChanged);
    this.tables.set(follow.name, table);
    table.foreign = foreign;

    if (table.follows.has(idOf(follow))) this.#outbox.event({ type: 'Missed', name: follow.name });
    const former = table.follow(follow);
    for (const change of differences(former, additions)) this.#change(follow.name, change, foreign);
    if (isWhole(follow)) table.reorder(additions);
  }

  #change(name: string, change: Change, foreign: Foreign): void {
    const table = this.tables.get(name);
    if (table) {
      table.foreign = foreign;
      table.change(change);
    }
    this.#emit(name, change);
  }

  #unfollow(follow: Follow): void {
    const { name } = follow;

    // A gateway ends a denied follow with empty contents. Those do not describe the keys of other follows.
    const loading = this.#loading;
    const isLoading = loading !== undefined && idOf(loading.follow) === idOf(follow);
    const isDenied = isLoading && loading.additions.length === 0;
    if (isDenied) this.#loading = undefined;
    this.#endContents();

    const table = this.tables.get(name);
    const removed = table?.unfollow(follow);
    if (removed && isDenied) {
      for (const change of differences(removed, [])) this.#emit(name, change);
    }
    if (table?.follows.size === 0) this.tables.delete(name);

    this.#outbox.event({ type: 'Unfollowed', follow });
  }

  #deliver({ emitter, event, payload, isForeign }: Emission): void {
    // The gateway compares only the beginning of the name.
    const follows = this.tables.get(emitter)?.follows;
    const isFollowed = (prefix: Key) => follows?.has(idOf({ name: emitter, prefix }));
    if (![ALL_KEYS, keyOf(event)].some(isFollowed)) return;

    if (isForeign) this.#outbox.event({ type: 'OtherShape', name: emitter });
    else this.#outbox.event({ type: 'Emitted', name: emitter, eventName: nameOf(event), payload });
  }

  #emit(name: string, change: Change): void {
    const event = eventOf(change);
    if (!event) return;

    const item = 'item' in change ? change.item : undefined;
    if (this.tables.get(name)?.isForeign(item)) this.#outbox.event({ type: 'OtherShape', name });
    else this.#outbox.event({ type: 'Changed', name, update: this.updates + 1, change: event });
  }

  #newVersion(): Version {
    this.#lastVersion += 1;
    return this.#lastVersion;
  }
}
