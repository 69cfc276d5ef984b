import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { isPage, warn } from '../browser/protocol.js';
import { Hamok, HamokError, type HamokConfig } from '../index.js';
import { addressIn } from './addresses.js';
import { fingerprint, isSameProcess, type Card, type Profile } from './card.js';
import type { ServerConfig } from './config.js';
import { Endpoint, type Occupant } from './endpoint.js';
import { Folder } from './folder.js';
import { competes, conflict, inheritedId, secondGroup } from './identity.js';
import { Network } from './network.js';
import { split } from './sockets.js';
import { Survey } from './survey.js';
import { Watch } from './watch.js';

/**
 * Starts a server that forms one group with others in Node.js and in Rust (`hamok-tokio`).
 *
 * Await `waitUntilReady()` before you use its data. `close()` frees its address and its folder.
 * `stop()` keeps both, and ends all connections. After either, the process can exit.
 *
 * @example
 * const hamok = await startServer({
 *   address: '127.0.0.1:7401',
 *   seeds: ['127.0.0.1:7401', '127.0.0.1:7402', '127.0.0.1:7403'],
 *   dataDir: 'data/1',
 * });
 * await hamok.waitUntilReady();
 *
 * @throws A `HamokError` with the code `InvalidConfig`, `Unencrypted`, `Listen`, `FolderInUse`,
 * `Unsupported`, `StorageFailed`, `Damaged`, `CopiedData`, `SameAddress` or `SecondGroup`.
 */
export async function startServer(config: ServerConfig): Promise<Hamok> {
  const server = new Server(config);
  try {
    return await server.start();
  } catch (error) {
    await server.abandon();
    throw error;
  }
}

/** @internal */
export const servers = new WeakMap<Hamok, Server>();

/** How long a server waits until a competing process that is also starting has given up. */
const MAX_CONTEST = 10_000;
/** How long others are referred to a visitor. It exceeds the time between two surveys. */
const VISITOR_TIME = 8000;
const MAX_VISITORS = 64;
/** How long the group keeps a free seat for which no server arrives, in lock timeouts. */
const PATIENCE = 12;

/** Connects a node to the network and the disk. @internal */
export class Server implements Occupant {
  readonly network: Network;
  readonly endpoint: Endpoint;
  readonly report: (problem: HamokError) => void;
  /** A node without data is created after the first survey, which determines its id. */
  #hamok: Hamok | undefined;
  #watch: Watch | undefined;
  #folder: Folder | undefined;
  #id = randomId();
  readonly #process = randomId();
  readonly #seeds: string[];
  readonly #isAlone: boolean;
  /** Servers that no seed may lead to. The latest is first. */
  #visitors: { card: Card; at: number }[] = [];

  constructor(readonly config: ServerConfig) {
    const { address, seeds = [], listen = address } = config;
    [address, listen, ...seeds].forEach(split);
    this.#seeds = [...new Set(seeds)];
    this.#isAlone = seeds.every((seed) => seed === address);
    if (Boolean(config.dataDir) === Boolean(config.inMemory)) {
      throw new HamokError('InvalidConfig', 'set either `dataDir` or `inMemory`');
    }
    if (this.#isAlone && config.onlyFollower) {
      throw new HamokError('InvalidConfig', 'a server with `onlyFollower` needs other `seeds`');
    }
    this.report = config.onProblem ?? warn;
    this.network = new Network(config);
    this.endpoint = new Endpoint(this.network, this);
  }

  async start(): Promise<Hamok> {
    const { address, listen = address, dataDir } = this.config;
    const { host, port } = split(listen);
    this.endpoint.listener = await this.network.sockets.listen(
      host,
      [port, port],
      this.endpoint.accept,
    );
    if (dataDir) this.#folder = await Folder.open(dataDir, this.report);
    if (this.#folder?.isEmpty === false) this.#create(this.#folder.id);
    this.network.resume();
    const survey = await this.#claim();
    const hamok = this.#hamok ?? this.#create(inheritedId(survey) ?? this.#id);
    await this.#folder?.storeId(this.#id);

    this.network.endpoints.set(this.#id, this.endpoint);
    hamok.on('message', (message, to) => this.endpoint.send(message, to));
    hamok.on('members-changed', () => this.updateMembers(hamok));
    hamok.on('leader-changed', () => this.updateMembers(hamok));
    servers.set(hamok, this);
    this.#watch = new Watch(this, hamok, survey);
    hamok.start();
    return hamok;
  }

  /** Frees what a failed start has taken. */
  async abandon(): Promise<void> {
    this.#end();
    await (this.#hamok ?? this.#folder)?.close();
  }

  card(): Card {
    const { address } = this.config;
    const [status, { addresses }] = [this.#hamok?.status, this.network];
    const members = addresses.members();
    const stored = status?.members.find((member) => member.peerId === this.#id);
    const recent = this.#visitors.filter(({ at }) => performance.now() - at < VISITOR_TIME);
    const disks = members.map(([id]) => [id, addresses.hasDisk(id)]);
    const profile: Profile = {
      process: this.#process,
      pid: process.pid,
      isRunning: this.#watch !== undefined,
      data: status?.incarnation,
      starts: status?.starts ?? 1,
      isAtStoredAddress: stored !== undefined && addressIn(stored.metadata) === address,
      hasDisk: !this.config.inMemory,
      group: status?.groupId,
      hasLeader: status?.leaderId !== undefined,
      seeds: this.#seeds.map(fingerprint),
      founders: this.#watch?.founders ?? [],
      contacts: recent.map(({ card }) => card.address),
      disks: disks.filter((disk): disk is [string, boolean] => disk[1] !== undefined),
      progress: status && {
        index: Math.min(status.appliedIndex, status.durableIndex),
        isReady: status.ready && !status.halted,
      },
    };
    return { id: this.#id, address, hasGroup: profile.group !== undefined, members, profile };
  }

  deliver(message: Uint8Array): void {
    this.#hamok?.accept(message);
  }

  onVisit(card: Card): void {
    const others = this.#visitors.filter((visitor) => !isSameProcess(visitor.card, card));
    if (others.length === this.#visitors.length) this.#watch?.hurry();
    this.#visitors = [{ card, at: performance.now() }, ...others].slice(0, MAX_VISITORS);
  }

  onPeerEnded(id: string): void {
    this.#hamok?.peerEnded(id);
  }

  survey(): Promise<Survey> {
    const { address, listen = address } = this.config;
    const pages = this.#hamok?.status.members.filter(isPage).map((page) => page.peerId);
    return new Survey(this.network, this.card(), this.#seeds, pages ?? []).run(listen !== address);
  }

  /** Records the addresses, and marks the members that will not return once they are silent. */
  updateMembers(hamok: Hamok): void {
    const [{ members }, { addresses }] = [hamok.status, this.network];
    addresses.membersChanged(members);
    const known = addresses.members();
    const isDisplaced = (id: string) =>
      known.some(([other, address]) => other !== id && address === addresses.get(id));
    // Of an even number of voters, a dead one raises the majority, so it is removed soon.
    const isEven = members.filter((member) => member.voter).length % 2 === 0;
    const replaceable = members.flatMap((member) => {
      const { peerId, incarnation, voter } = member;
      // Servers of the first release do not report it. All usually run the same program.
      const hasDisk = !isPage(member) && (addresses.hasDisk(peerId) ?? !this.config.inMemory);
      const timeouts = voter && isEven && !hasDisk ? 1 : PATIENCE;
      const afterInMs = timeouts * (this.config.lockTimeoutInMs ?? 5000);
      return !hasDisk || isDisplaced(peerId) ? [{ peerId, incarnation, afterInMs }] : [];
    });
    hamok.setReplaceable(replaceable);
  }

  /** Takes the seat and the address, unless another process has precedence. */
  async #claim(): Promise<Survey> {
    for (const begun = performance.now(); ; await sleep(50)) {
      const survey = await this.survey();
      const { me, cards, deployment } = survey;
      // Only a folder that an operator has restored has a group at its first start.
      const isRestored = me.hasGroup && me.profile?.starts === 1;
      const problem = conflict(survey) ?? (isRestored && secondGroup(me, deployment));
      if (problem) throw problem;
      // A competitor may have completed its survey before this process listened.
      const isContested = cards.some((other) => competes(me, other));
      if (!isContested || performance.now() - begun > MAX_CONTEST) return survey;
    }
  }

  #create(peerId: string | undefined): Hamok {
    const metadata = Buffer.from(this.config.address);
    const config = {
      ...this.config,
      peerId,
      metadata,
      storage: this.#folder,
      found: this.#isAlone,
    };
    const hamok = new ServerNode(config, (runs) => this.#follow(runs));
    [this.#hamok, this.#id] = [hamok, hamok.localPeerId];
    this.network.addresses.membersChanged(hamok.status.members);
    hamok.on('close', () => this.#end());
    return hamok;
  }

  /** Uses the network while the node runs. The address remains reserved. */
  #follow(runs: boolean): void {
    if (runs) {
      this.endpoint.listener?.ref();
      this.network.resume();
      this.#watch?.resume();
    } else {
      this.endpoint.listener?.unref();
      this.#watch?.pause();
      this.network.pause();
    }
  }

  #end(): void {
    this.#follow(false);
    this.endpoint.close();
  }
}

class ServerNode extends Hamok {
  readonly #onRun: (runs: boolean) => void;

  constructor(config: HamokConfig, onRun: (runs: boolean) => void) {
    super(config);
    this.#onRun = onRun;
  }

  override start(): void {
    super.start();
    this.#onRun(this.run);
  }

  override stop(): void {
    super.stop();
    this.#onRun(this.run);
  }
}

function randomId(): string {
  return String(randomBytes(8).readBigUInt64LE());
}
