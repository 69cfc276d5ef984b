// How a server describes itself. `tokio/src/identity/card.rs` explains each field.

export interface Card {
  id: string;
  address: string;
  hasGroup: boolean;
  /** The ids and addresses of the members. */
  members: [string, string][];
  /** Servers of the first release send none. */
  profile?: Profile | undefined;
}

export interface Profile {
  process: string;
  pid: number;
  isRunning: boolean;
  data: string | undefined;
  starts: number;
  isAtStoredAddress: boolean;
  hasDisk: boolean;
  group: string | undefined;
  hasLeader: boolean;
  seeds: string[];
  founders: string[];
  contacts: string[];
  disks: [string, boolean][];
  rival?: string | undefined;
  /** It is sent, but not read. */
  progress?: { index: number; isReady: boolean } | undefined;
}

export function isSameProcess(one: Card, other: Card): boolean {
  if (one.profile || other.profile) return one.profile?.process === other.profile?.process;
  return one.id === other.id && one.address === other.address;
}

export function isRunning(card: Card): boolean {
  return card.profile?.isRunning ?? true;
}

/** Whether both have a group, and not the same one. */
export function isForeign(one: Card, other: Card): boolean {
  if (!one.hasGroup || !other.hasGroup) return false;
  if (one.profile && other.profile) return one.profile.group !== other.profile.group;
  // The first release does not name its group, and derives ids from addresses. So two groups have
  // one id in common if one has reused an address of the other.
  const lists = (card: Card, id: string) => card.members.some(([member]) => member === id);
  const common = one.members.filter(([id]) => lists(other, id)).length;
  const most = Math.max(one.members.length, other.members.length);
  return lists(one, one.id) && lists(other, other.id) && common < Math.min(most, 2);
}

export function isInGroupOf(one: Card, other: Card): boolean {
  return one.hasGroup && other.hasGroup && !isForeign(one, other);
}

export function hasSeatOf(other: Card, me: Card): boolean {
  // In the first release, a new server has the id of the first server at its address.
  const isDerived = !other.profile && !other.hasGroup;
  return other.id === me.id && !isForeign(other, me) && !isDerived;
}

/** Whether both list the same seeds, and are therefore meant to be in one group. */
export function hasSeedsOf(one: Card, other: Card): boolean {
  const seeds = one.profile?.seeds ?? [];
  return seeds.length > 0 && isSameSet(seeds, other.profile?.seeds ?? []);
}

export function isSameSet(one: string[], other: string[]): boolean {
  return one.length === other.length && one.every((item) => other.includes(item));
}

export function describe({ profile, address }: Card): string {
  return `${profile ? `process ${profile.pid}` : 'the process'} at ${address}`;
}

/** Returns the FNV-1a hash of an address. */
export function fingerprint(address: string): string {
  const step = (hash: bigint, byte: number) =>
    BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return String(Buffer.from(address).reduce(step, 0xcbf29ce484222325n));
}
