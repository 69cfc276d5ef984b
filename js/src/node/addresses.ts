import type { HamokMember } from '../index.js';
import type { Card } from './card.js';
import { MAX_ADDRESS_BYTES } from './handshake.js';

interface Entry {
  address: string;
  /** The card with which a process was last accepted in this seat. */
  card?: Card;
  hasDisk?: boolean | undefined;
}

/** The most addresses that are kept of nodes that are not members. */
const MAX_STRANGERS = 256;

/** The addresses of nodes, from handshakes and from the configuration of the group. */
export class Addresses {
  readonly #known = new Map<string, Entry>();
  /** The members, and the addresses that they have published. */
  #members = new Map<string, string | undefined>();

  get(id: string): string | undefined {
    return this.#known.get(id)?.address;
  }

  hasDisk(id: string): boolean | undefined {
    return this.#known.get(id)?.hasDisk;
  }

  /** Returns the members whose addresses are known. */
  members(): [string, string][] {
    const all = [...this.#members.keys()].map((id) => [id, this.get(id)]);
    return all.filter((member): member is [string, string] => member[1] !== undefined);
  }

  /** Accepts a process in its seat, and records what it reports about other members. */
  learn(card: Card): void {
    this.#set(card.id, { address: card.address, card, hasDisk: card.profile?.hasDisk });
    for (const [id, address] of card.members) {
      if (!this.#known.has(id)) this.#set(id, { address });
    }
    for (const [id, hasDisk] of card.profile?.disks ?? []) {
      const entry = this.#known.get(id);
      if (entry) entry.hasDisk ??= hasDisk;
    }
  }

  /** Returns the address at which another process may run in the seat of this one. */
  otherHolder(card: Card): string | undefined {
    const entry = this.#known.get(card.id);
    const isOther = entry?.card && entry.card.profile?.process !== card.profile?.process;
    return isOther || entry?.address !== card.address ? entry?.address : undefined;
  }

  /** Records newly published addresses. Earlier ones may be older than those of handshakes. */
  membersChanged(members: readonly HamokMember[]): void {
    const before = this.#members;
    this.#members = new Map(members.map(({ peerId, metadata }) => [peerId, addressIn(metadata)]));
    for (const [id, address] of this.#members) {
      if (address && before.get(id) !== address) this.#set(id, { ...this.#known.get(id), address });
    }
  }

  #set(id: string, entry: Entry): void {
    this.#known.delete(id);
    this.#known.set(id, entry);
    for (const oldest of this.#known.keys()) {
      if (this.#known.size <= this.#members.size + MAX_STRANGERS) break;
      if (!this.#members.has(oldest)) this.#known.delete(oldest);
    }
  }
}

export function addressIn(metadata: Uint8Array): string | undefined {
  const text = Buffer.from(metadata).toString();
  return metadata.length <= MAX_ADDRESS_BYTES && !text.includes('\ufffd') ? text : undefined;
}
