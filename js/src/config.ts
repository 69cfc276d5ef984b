import { isBytes } from './bytes.js';
import { optionalFlag, requireFunction, requireObject, warnOnce } from './collections/arguments.js';
import type { Value } from './engine/values.js';
import { HamokError, invalid, requireInteger } from './error.js';

/** The options of a {@link Hamok}. All nodes of a group should have the same times. */
export interface HamokConfig<AppData = Record<string, unknown>> {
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
   * Lets this node, as one of three voters, commit its writes by itself. They then take one round trip
   * to the leader instead of two, but a local read on the leader can miss them for a moment. Servers
   * and lobbies also do that without this option, once they measure a round trip of 5 ms.
   */
  followerCommit?: boolean | undefined;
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
  /**
   * The largest size of a call. Default 1 MiB, at most 16 MiB.
   *
   * That includes initial contents and an `import`.
   */
  maxEntryBytes?: number | undefined;
  /** The size of the log at which the node takes a snapshot. Default 8 MiB, or 64 MiB on a server with `clients`. */
  maxLogBytes?: number | undefined;
  /**
   * The first [limit]{@link Hamok.setStateLimit} of a group that this node founds. By default and at
   * most 512 MiB.
   */
  stateLimitInBytes?: number | undefined;
  /** The unit of time, to which all others are rounded up. Default 50, as in Rust. */
  tickInMs?: number | undefined;
  /**
   * The latest format version that the node accepts: at least 8, and by default that of this release. The
   * manual's page on upgrades says when to set it.
   */
  formatVersion?: number | undefined;
  /** The version of the types that the program stores. The group uses the lowest of all members. */
  schemaVersion?: number | undefined;
  /** Anything of the application. It stays on this node, as {@link Hamok.appData}. */
  appData?: AppData | undefined;
  /** @deprecated Has no effect. Use `electionTimeoutInMs`. */
  followerMaxIdleInMs?: number | undefined;
  /** @deprecated Has no effect. Use `maxLogBytes`. */
  logEntriesExpirationTimeInMs?: number | undefined;
  /** @deprecated Has no effect: `ready` waits until the data has arrived. */
  remoteStorageStateWaitingTimeoutInMs?: number | undefined;
  /** @deprecated Has no effect. Use `requestTimeoutInMs`. */
  ongoingRequestsSendingPeriodInMs?: number | undefined;
}

/** One file, or anything like it. `hamok/node` has one in a folder. */
export interface HamokStorage {
  /**
   * Returns the content, or `undefined` if nothing was written yet. The constructor calls it.
   *
   * The node reads the content in one piece, whereas `startServer` reads its folder in small pieces.
   */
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
  electionTimeoutInMs: number;
  maxEntryBytes: number;
}

/** @internal The 4 GiB of an engine contain the data, two snapshots and the log. */
export const MAX_STATE_BYTES = 512 << 20;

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
  stateLimitInBytes: ['state_limit', MAX_STATE_BYTES],
  formatVersion: ['newest_version', 9],
  schemaVersion: ['schema_version', 2 ** 32 - 1],
} as const;

const FLAGS = ['found', 'onlyFollower', 'followerCommit'] as const;
const OTHERS = ['peerId', 'metadata', 'storage', ...FLAGS, 'appData'] as const;
const OPTIONS = [
  'tickInMs',
  'requestTimeoutInMs',
  ...Object.keys({ ...TIMES, ...NUMBERS }),
  ...OTHERS,
];

/** To ignore these could lose data. */
const MISPLACED: Record<string, string> = {
  raftLogs: 'replaced by the option storage',
  initialLogEntries: 'replaced by the option storage',
  founders: 'passed to join()',
};

/**
 * @internal Checks the options, and adds the defaults. It leaves out all others, such as the private key
 * of a server.
 */
export function completed<AppData>(config: HamokConfig<AppData>): Readonly<HamokConfig<AppData>> {
  requireObject('config', config);
  const { peerId, metadata, storage, requestTimeoutInMs = 5000 } = config;
  if (peerId !== undefined) requireId('peerId', peerId);
  if (metadata !== undefined && !(isBytes(metadata) && metadata.length <= 1024)) {
    throw invalid('metadata', 'a Uint8Array of at most 1024 bytes', metadata);
  }
  for (const name of FLAGS) optionalFlag(name, config[name]);
  if (storage != null) requireStorage(storage);
  checkNames(config);
  const tickInMs = requireInteger('tickInMs', config.tickInMs ?? 50, 1, 60_000);
  const all: Record<string, unknown> = { tickInMs, requestTimeoutInMs };
  for (const [option, [, usual]] of Object.entries(TIMES)) {
    const time = config[option as keyof typeof TIMES] ?? usual;
    if (time !== undefined) all[option] = requireInteger(option, time, 1, 2 ** 32);
  }
  for (const [option, [, max]] of Object.entries(NUMBERS)) {
    const number = config[option as keyof typeof NUMBERS];
    if (number !== undefined) all[option] = requireInteger(option, number, 0, max);
  }
  for (const option of OTHERS) if (config[option] != null) all[option] = config[option];
  return Object.freeze({ appData: {} as AppData, ...all });
}

function requireStorage(storage: HamokStorage): void {
  requireFunction('storage.load', Object(storage).load);
  requireFunction('storage.write', storage.write);
  if (storage.close != null) requireFunction('storage.close', storage.close);
}

/** The object may have further purposes, so only a name that resembles an option causes a warning. */
function checkNames(config: object): void {
  const start = (name: string) => name.slice(0, 5).toLowerCase();
  for (const [name, value] of Object.entries(config)) {
    if (value === undefined || OPTIONS.includes(name)) continue;
    if (Object.hasOwn(MISPLACED, name)) throw invalid(name, MISPLACED[name]!, value);
    const meant = OPTIONS.find((option) => start(option) === start(name));
    if (meant) warnOnce(`the option ${name} is ignored; did you mean ${meant}?`);
  }
}

/** @internal */
export function settingsOf(given: HamokConfig<unknown>, server?: Value): DriverSettings {
  const config = completed(given);
  const { peerId, metadata = new Uint8Array(), storage } = config;
  const [tickInMs, requestTimeoutInMs] = [config.tickInMs!, config.requestTimeoutInMs!];
  const [id, incarnation, seed, nobody] = crypto.getRandomValues(new BigUint64Array(4));
  const fields: Value[] = [
    ...['id', peerId ?? `${id}`],
    ...['incarnation', `${incarnation}`, 'seed', `${seed}`, 'metadata', metadata],
    // A node needs a contact. `Hamok` replaces it before the first step.
    ...['bootstrap', ['join', [`${nobody}`], !config.onlyFollower]],
    ...['follower_commit', config.followerCommit ?? false],
    // So listeners also see the changes that only arrive in a snapshot.
    ...['report_differences', true],
    ...['store_executes_batches', true],
    // The option replaces it.
    ...['state_limit', MAX_STATE_BYTES],
    // For the calls that the engine repeats by itself.
    ...['request_timeout', Math.ceil(2500 / tickInMs)],
  ];
  for (const [option, [field]] of Object.entries({ ...TIMES, ...NUMBERS })) {
    const [number, unit] = [config[option as keyof typeof TIMES], option in TIMES ? tickInMs : 1];
    if (number !== undefined) fields.push(field, Math.ceil(number / unit));
  }
  const content = storage?.load();
  if (content !== undefined && !isBytes(content)) {
    throw invalid('the result of storage.load', 'a Uint8Array or undefined', content);
  }
  const engine = [fields, tickInMs * 1000, !!storage, content, peerId !== undefined, server];
  const { electionTimeoutInMs = 500, maxEntryBytes = 1 << 20 } = config;
  return { engine, storage, tickInMs, requestTimeoutInMs, electionTimeoutInMs, maxEntryBytes };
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
export function isId(id: unknown): id is string {
  return typeof id === 'string' && /^(0|[1-9]\d{0,19})$/.test(id) && BigInt(id) < 2n ** 64n;
}

/** @internal */
export function requireId(name: string, id: unknown): string {
  if (isId(id)) return id;
  throw invalid(name, 'a string with a decimal number of 64 bits, such as a localPeerId', id);
}
