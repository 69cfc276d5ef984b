import { isBytes } from './bytes.js';
import type { Value } from './engine/values.js';
import { HamokError, invalid, requireInteger } from './error.js';

/** The options of a {@link Hamok}. All nodes of a group should have the same times. */
export interface HamokConfig {
  /** A number of 64 bits, in decimal. By default the stored id, or a random one. */
  peerId?: string | undefined;
  /** Up to 1 KiB that all members can read, such as the address of this node. */
  metadata?: Uint8Array | undefined;
  /** Where the node keeps its log. Without it, the node is a new member at each start. */
  storage?: HamokStorage | undefined;
  /**
   * Lets `start` found a group of one if the node has no group and no known peer. Set it only for a
   * new group: at a restart, a node that has lost its storage would found a second one.
   */
  found?: boolean | undefined;
  /** Joins as a learner, which receives all data and can make all calls, but never votes or leads. */
  onlyFollower?: boolean | undefined;
  /**
   * The time after which a call fails. Default 5,000. With `Infinity` or 0, a call is repeated until
   * its outcome is known. Either way, it takes effect at most once.
   */
  requestTimeoutInMs?: number | undefined;
  /** The shortest time without a leader before a node starts an election. Default 500. */
  electionTimeoutInMs?: number | undefined;
  /** The time between two heartbeats of a leader. Default 100. */
  heartbeatInMs?: number | undefined;
  /**
   * The time after which a silent member loses its locks, jobs and owned entries. It stops using
   * them after half of this time. Fixed when the group is founded. Default 5,000.
   */
  lockTimeoutInMs?: number | undefined;
  /** The time after which this node, as leader, makes a silent voter a learner. Default never. */
  demoteAfterInMs?: number | undefined;
  /**
   * The time after which this node, as leader, removes a silent member. The member joins again by
   * itself if it returns. Default never.
   */
  removeAfterInMs?: number | undefined;
  /** The number of voters that such demotions and removals leave. Default 3. */
  minVoters?: number | undefined;
  /** The largest size of a call. Default 1 MiB, at most 16 MiB. */
  maxEntryBytes?: number | undefined;
  /** The size of the log at which the node takes a snapshot. Default 8 MiB. */
  maxLogBytes?: number | undefined;
  /** The unit of time, to which all others are rounded up. Default 50, as in Rust. */
  tickInMs?: number | undefined;
  /** The latest format version that the node accepts. 1 keeps the group open to servers of 0.1.0. */
  formatVersion?: number | undefined;
  /** The version of the types that the program stores. The group uses the lowest of all members. */
  schemaVersion?: number | undefined;
}

/** One file, or anything like it. `hamok/node` has one in a folder. */
export interface HamokStorage {
  /** Returns the content, or `undefined` if nothing was written yet. The constructor calls it. */
  load(): Uint8Array | undefined;
  /**
   * Appends the bytes, or replaces the whole content atomically. Resolves when that is durable.
   * There is one write at a time. If one fails, the node emits `error` and closes.
   */
  write(bytes: Uint8Array, replace: boolean): Promise<void>;
  /** Is called by `Hamok.close`, after the last write. */
  close?(): Promise<void> | void;
}

/** @internal */
export interface DriverSettings {
  /** The arguments of `Engine::new`. */
  engine: Value;
  storage: HamokStorage | undefined;
  tickInMs: number;
  requestTimeoutInMs: number;
  maxEntryBytes: number;
}

/** The field of `hamok::Config` for each option, and its default. */
const TIMES = {
  electionTimeoutInMs: ['election_timeout', 500],
  heartbeatInMs: ['heartbeat_interval', 100],
  lockTimeoutInMs: ['lock_timeout', 5000],
  demoteAfterInMs: ['demote_after'],
  removeAfterInMs: ['remove_after'],
} as const;

/** The field of `hamok::Config` for each option, and its largest value. */
const NUMBERS = {
  minVoters: ['min_voters', 63],
  maxEntryBytes: ['max_entry_bytes', 16 << 20],
  maxLogBytes: ['max_log_bytes', 1 << 30],
  formatVersion: ['newest_version', 3],
  schemaVersion: ['schema_version', 2 ** 32 - 1],
} as const;

/** @internal */
export function settingsOf(config: HamokConfig, server?: Value): DriverSettings {
  const { peerId, metadata = new Uint8Array(), storage, requestTimeoutInMs = 5000 } = config;
  const tickInMs = requireInteger('tickInMs', config.tickInMs ?? 50, 1, 60_000);
  if (!isBytes(metadata)) throw invalid('metadata', 'a Uint8Array', metadata);
  const [id, incarnation, seed, nobody] = crypto.getRandomValues(new BigUint64Array(4));
  const fields: Value[] = [
    ...['id', peerId === undefined ? `${id}` : requireId('peerId', peerId)],
    ...['incarnation', `${incarnation}`, 'seed', `${seed}`, 'metadata', metadata],
    // A node needs a contact. `Hamok` replaces it before the first step.
    ...['bootstrap', ['join', [`${nobody}`], !config.onlyFollower]],
    // So listeners also see the changes that only arrive in a snapshot.
    ...['report_differences', true],
    // For the calls that the engine repeats by itself.
    ...['request_timeout', Math.ceil(2500 / tickInMs)],
  ];
  for (const [option, [field, usual]] of Object.entries(TIMES)) {
    const time = config[option as keyof typeof TIMES] ?? usual;
    if (time === undefined) continue;
    fields.push(field, Math.ceil(requireInteger(option, time, 1, 2 ** 32) / tickInMs));
  }
  for (const [option, [field, max]] of Object.entries(NUMBERS)) {
    const number = config[option as keyof typeof NUMBERS];
    if (number !== undefined) fields.push(field, requireInteger(option, number, 0, max));
  }
  const engine = [
    fields,
    tickInMs * 1000,
    !!storage,
    storage?.load(),
    peerId !== undefined,
    server,
  ];
  const { maxEntryBytes = 1 << 20 } = config;
  return { engine, storage, tickInMs, requestTimeoutInMs, maxEntryBytes };
}

/** @internal Puts the names of the options into an error of the engine. */
export function explained(error: HamokError, { tickInMs }: DriverSettings): HamokError {
  if (error.code !== 'InvalidConfig') return error;
  let message = error.message.replace(
    /(timeout|interval|after) \((\d+)\)/g,
    (_, name, ticks) => `${name} (${ticks * tickInMs})`,
  );
  for (const [option, [field]] of Object.entries({ ...TIMES, ...NUMBERS })) {
    message = message.replaceAll(field, option);
  }
  return new HamokError(error.code, message);
}

/** @internal */
export function requireId(name: string, id: unknown): string {
  if (typeof id === 'string' && /^(0|[1-9]\d{0,19})$/.test(id) && BigInt(id) < 2n ** 64n) return id;
  throw invalid(name, 'a string with a decimal number of 64 bits, such as a localPeerId', id);
}
