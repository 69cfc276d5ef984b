import { lookup } from 'node:dns/promises';
import { hasSeedsOf, isForeign, isInGroupOf, isSameProcess, type Card } from './card.js';
import type { Network } from './network.js';
import { split } from './sockets.js';

/** The time for a reply. It exceeds the time in which a member looks for a rival. */
const TIMEOUT = 3000;
/** The number of further connections to a seed that may lead to several servers. */
const SAMPLES = 6;
const MAX_ADDRESSES = 256;

/** One round of questions to the seeds, the members, and the servers that those name. */
export class Survey {
  /** The other processes that replied. */
  readonly cards: Card[] = [];
  /** The addresses at which this process replied. */
  readonly own = new Set<string>();
  readonly failures = new Map<string, Error>();
  readonly #replies = new Map<string, Card[]>();

  constructor(
    private readonly network: Network,
    readonly me: Card,
    readonly seeds: string[],
    /** The members that are not asked. */
    private readonly pages: string[],
  ) {}

  get otherSeeds(): string[] {
    return this.seeds.filter((seed) => seed !== this.me.address);
  }

  get silentSeeds(): string[] {
    return this.otherSeeds.filter((seed) => this.countAt(seed) === 0);
  }

  get atSeeds(): Card[] {
    return this.otherSeeds.flatMap((seed) => this.at(seed));
  }

  /** The processes to which the seeds lead, and those with the same seeds. */
  get deployment(): Card[] {
    return [...this.atSeeds, ...this.cards.filter((card) => hasSeedsOf(card, this.me))];
  }

  /** Returns the other processes that replied at an address. */
  at(address: string): Card[] {
    return this.#replies.get(address) ?? [];
  }

  countAt(address: string): number {
    return this.at(address).length + Number(this.own.has(address));
  }

  /** With `isForwarded`, the address of this server may lead elsewhere, so it is asked, too. */
  async run(isForwarded: boolean): Promise<this> {
    if (!isForwarded) this.#replies.set(this.me.address, []);
    const addresses = [this.me.address, ...this.seeds];
    await Promise.all([...addresses.map((it) => this.#ask(it)), this.#follow(this.me)]);
    return this;
  }

  async #follow({ members, profile }: Card): Promise<void> {
    const servers = members.filter(([id]) => !this.pages.includes(id));
    const addresses = [...servers.map(([, address]) => address), ...(profile?.contacts ?? [])];
    await Promise.all(addresses.map((address) => this.#ask(address)));
  }

  async #ask(address: string): Promise<void> {
    if (this.#replies.has(address) || this.#replies.size >= MAX_ADDRESSES) return;
    this.#replies.set(address, []);
    try {
      const targets = (await lookup(split(address).host, { all: true })).slice(0, MAX_ADDRESSES);
      // A load balancer has at most one address for each version of IP.
      await Promise.all(targets.map((it) => this.#dial(address, it.address, targets.length <= 2)));
    } catch (error) {
      this.failures.set(address, error as Error);
    }
  }

  async #dial(address: string, ip: string, mayRepeat: boolean): Promise<void> {
    const { me } = this;
    // Many networks drop the packets that a server sends to its own public address.
    const timeout = address === me.address ? TIMEOUT / 6 : TIMEOUT;
    const card = await this.network
      .ask(me, address, 'search', timeout, ip)
      .catch((error: Error) => void this.failures.set(address, error));
    if (!card) return;
    const [isSeed, steps] = [this.seeds.includes(address), new Array<Promise<void>>()];
    if (mayRepeat && isSeed && !me.hasGroup && card.address !== address) {
      steps.push(...Array.from({ length: SAMPLES }, () => this.#dial(address, ip, false)));
    }
    if (isSameProcess(card, me)) {
      this.own.add(address);
    } else {
      for (const cards of [this.cards, this.at(address)]) {
        if (!cards.some((other) => isSameProcess(other, card))) cards.push(card);
      }
      const isRelated = isSeed || hasSeedsOf(card, me) || isInGroupOf(card, me);
      if (isRelated && !isForeign(card, me)) steps.push(this.#follow(card));
    }
    await Promise.all(steps);
  }
}
