// Finds the ids of other nodes. The engine then founds or joins a group as it does with listed peers.
//
// A voter that searches sends a beacon to all nodes in each round, and other nodes reply. The beacon
// lists the voters that its sender has found. The engine may found a group once that list has been
// the same for a while, and all of them publish it. A list only grows unless a node is silent for
// long, so two connected nodes never found two groups.
//
// Afterwards the voter sends beacons less often. So learners find the group, and so does a second one.

import { HamokError } from '../error.js';
import type { HamokStatus } from '../status.js';
import { ALL, type Beacon, decodeBeacon, encodeBeacon } from './beacon.js';

/** The node whose peers are found. */
export interface Discoverer {
  readonly status: HamokStatus;
  readonly isRunning: boolean;
  send(message: Uint8Array, to: string): void;
  /** {@link Discovery.contacts} may have changed. */
  useContacts(): void;
  report(error: HamokError): void;
}

interface Peer extends Beacon {
  /** When the first beacon with this group has arrived, and when the last one. */
  firstAt: number;
  lastAt: number;
}

interface Search {
  readonly as: 'voter' | 'learner';
  /** The number of all founders. Without it, this node founds no group. */
  size: number | undefined;
  /** The searching voters, including this node. */
  voters: string[];
  /** The rounds since `voters` has changed. Unlike time, they do not pass while the thread is blocked. */
  quietRounds: number;
  /** That group may only be cut off, so this node never founds another one. */
  hasMetGroup: boolean;
}

const ROUNDS_PER_ELECTION = 5;
/** The rounds before a founding, and between two beacons of a member. */
const QUIET_ROUNDS = 10;
/** The rounds after which a silent node is forgotten. */
const MEMORY_ROUNDS = 40;
const MAX_MEMBERS = 63;

export class Discovery {
  readonly #node: Discoverer;
  readonly #id: string;
  readonly #roundInMs: number;
  readonly #peers = new Map<string, Peer>();
  /** The ids that each running {@link survey} has collected. */
  readonly #surveys = new Set<Set<string>>();
  #search: Search | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #reportedGroups: (string | undefined)[] = [];

  constructor(node: Discoverer, id: string, electionTimeoutInMs: number) {
    this.#node = node;
    this.#id = id;
    this.#roundInMs = electionTimeoutInMs / ROUNDS_PER_ELECTION;
  }

  /** Whether this node searches for its group, or has found it in that way. */
  get hasSearch(): boolean {
    return this.#search !== undefined;
  }

  /** Begins to search at the next {@link update}. A later call only changes the number of founders. */
  search(as: Search['as'], size: number | undefined): void {
    this.#search ??= { as, size, voters: [], quietRounds: 0, hasMetGroup: false };
    this.#search.size = size ?? this.#search.size;
    // All founders cannot be searching while they have a group, so a silent one has ended.
    if (size) this.#search.hasMetGroup = this.#recentPeers().some((peer) => peer.groupId);
  }

  endSearch(): void {
    this.#search = undefined;
    this.update();
  }

  /** Starts or ends the rounds, after the node has started or stopped. */
  update(): void {
    if (this.#node.isRunning && this.#search?.as === 'voter') {
      this.#timer ??= setTimeout(this.#round, 0);
      return;
    }
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#search) this.#search.quietRounds = 0;
  }

  /** Returns the nodes that the engine asks, and whether it may found a group with them. */
  contacts(): { ids: string[]; mayFound: boolean } {
    const [search, peers] = [this.#search, this.#recentPeers()];
    if (!search) return { ids: [], mayFound: false };
    const group = this.#node.status.groupId ?? peers.find((peer) => peer.groupId)?.groupId;
    if (group !== undefined) {
      const members = peers.filter((peer) => peer.groupId === group);
      return { ids: members.map((peer) => peer.from), mayFound: false };
    }
    const founders = this.#founders();
    const ids = founders.filter((id) => id !== this.#id);
    const agrees = (id: string) => `${this.#peers.get(id)?.founders}` === `${founders}`;
    const isQuiet = search.quietRounds >= QUIET_ROUNDS;
    const mayFound = isQuiet && ids.length < founders.length && ids.every(agrees);
    return { ids: mayFound ? ids : [], mayFound };
  }

  /** Describes why a search has not led to a group yet. */
  obstacle(): string | undefined {
    const search = this.#search;
    if (!search) return undefined;
    if (search.hasMetGroup) return 'a group exists, but has not admitted this node';
    if (search.as === 'learner') return 'a learner needs a voter that has called join(), or a peer';
    const { size, voters } = search;
    if (!size) {
      const advice = 'to found one, pass the number of all founding voters: join({ founders: 3 })';
      return `no group has replied to the messages for "${ALL}"; ${advice}`;
    }
    if (voters.length < size) return `${voters.length} of ${size} founders were found`;
    return `the founders ${voters.join(', ')} do not all reach each other`;
  }

  /** Returns the problem while another group is in reach. */
  secondGroup(): { code: string; message: string } | undefined {
    const [peer] = this.#strangers();
    return peer && { code: 'SecondGroup', message: describeStranger(peer) };
  }

  /** Returns the nodes that send a beacon within this time. With `asks`, it requests them. */
  async survey(timeInMs: number, asks: boolean, isOver: () => boolean): Promise<string[]> {
    const found = new Set<string>();
    this.#surveys.add(found);
    await undefined;
    for (let left = timeInMs; left > 0 && !isOver(); left -= this.#roundInMs) {
      if (asks && this.#timer === undefined) this.#send(ALL);
      await new Promise((resolve) => setTimeout(resolve, Math.min(left, this.#roundInMs)));
    }
    this.#surveys.delete(found);
    return [...found];
  }

  accept(message: Uint8Array): void {
    const beacon = decodeBeacon(message);
    if (!beacon || beacon.from === this.#id || ![ALL, this.#id].includes(beacon.to)) return;
    for (const found of this.#surveys) found.add(beacon.from);
    // `accept` of a node emits nothing before it returns.
    void Promise.resolve().then(() => this.#node.isRunning && this.#receive(beacon));
  }

  #receive(beacon: Beacon): void {
    const { from, to, groupId } = beacon;
    const earlier = this.#recentPeers().find((peer) => peer.from === from);
    const lastAt = performance.now();
    const firstAt = earlier && earlier.groupId === groupId ? earlier.firstAt : lastAt;
    this.#peers.set(from, { ...beacon, firstAt, lastAt });
    if (this.#search) this.#search.hasMetGroup ||= groupId !== undefined;
    this.#followPeers();
    const ours = this.#groupId();
    const isKnown = ours === undefined ? this.#timer !== undefined : ours === groupId;
    if (to === ALL && !isKnown) this.#send(from);
    this.#reportStrangers();
  }

  readonly #round = (): void => {
    const rounds = this.#node.status.groupId === undefined ? 1 : QUIET_ROUNDS;
    this.#timer = setTimeout(this.#round, rounds * this.#roundInMs);
    if (this.#search) this.#search.quietRounds++;
    this.#followPeers();
    this.#send(ALL);
  };

  /** The engine stops founding with one list before this node publishes another one. */
  #followPeers(): void {
    const search = this.#search;
    if (!search) return;
    const others = this.#recentPeers().filter((peer) => peer.searchesAs === 'voter');
    const voters = [this.#id, ...others.map((peer) => peer.from)].sort().slice(0, MAX_MEMBERS);
    if (`${voters}` !== `${search.voters}`) [search.voters, search.quietRounds] = [voters, 0];
    this.#node.useContacts();
  }

  #founders(): string[] {
    const search = this.#search;
    if (search?.as !== 'voter' || search.hasMetGroup || !search.size) return [];
    return search.voters.length >= search.size ? search.voters : [];
  }

  #send(to: string): void {
    const [from, groupId] = [this.#id, this.#groupId()];
    const searches = this.#node.isRunning && this.#node.status.groupId === undefined;
    const searchesAs = searches ? this.#search?.as : undefined;
    const founders = searches ? this.#founders() : [];
    this.#node.send(encodeBeacon({ from, to, groupId, searchesAs, founders }), to);
  }

  /** The group of a removed node may have ended. */
  #groupId(): string | undefined {
    const { groupId, membership } = this.#node.status;
    return membership === 'removed' ? undefined : groupId;
  }

  #recentPeers(): Peer[] {
    const oldest = performance.now() - MEMORY_ROUNDS * this.#roundInMs;
    for (const [id, { lastAt }] of this.#peers) if (lastAt < oldest) this.#peers.delete(id);
    return [...this.#peers.values()];
  }

  /** Returns the members of other groups. The late beacons of a group that has ended stop too soon. */
  #strangers(): Peer[] {
    const ours = this.#peers.size > 0 ? this.#groupId() : undefined;
    if (ours === undefined) return [];
    const persists = (peer: Peer) => peer.lastAt - peer.firstAt >= QUIET_ROUNDS * this.#roundInMs;
    return this.#recentPeers().filter((peer) => (peer.groupId ?? ours) !== ours && persists(peer));
  }

  #reportStrangers(): void {
    const [strangers, reported] = [this.#strangers(), this.#reportedGroups];
    this.#reportedGroups = strangers.map((peer) => peer.groupId);
    for (const peer of strangers) {
      if (reported.includes(peer.groupId)) continue;
      reported.push(peer.groupId);
      this.#node.report(new HamokError('SecondGroup', describeStranger(peer), 'unknown'));
    }
  }
}

function describeStranger({ from, groupId }: Peer): string {
  return (
    `node ${from} belongs to a second group, ${groupId}, with other data; close the nodes of one ` +
    'group and let them join as new ones, and count all voters in `founders` to prevent this'
  );
}
