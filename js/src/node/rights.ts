// Describes rights for `engine/src/server/clients.rs`, and keeps their declared types.

import { check } from '../browser/protocol.js';
import { encodeFor } from '../cbor/purpose.js';
import type { Type } from '../cbor/type.js';
import type { Declared } from '../collections/collection.js';
import type { Value } from '../engine/values.js';
import type { HamokCollection, HamokEmitter, HamokJobs, HamokLock, HamokMap } from '../index.js';
import type { HamokQueue, JobOptions, MapPrefix } from '../index.js';
import { cbor } from '../index.js';
import { type TypeChecks, type UnknownFields, isOwnForm } from './value-check.js';

/** The most entries, values, jobs, requests, claims or lock requests that a right lets a client create. */
export interface Quota {
  /** Calls that are pending together can exceed it. `Infinity` sets no limit. */
  atMost: number;
}

/** How the entries of a client must end. Use one of these for anonymous users, so that their entries do not pile up. */
export interface Ending {
  /** The client must write with `owned`. */
  owned?: boolean | undefined;
  /** The client must write with at most this `expiresInMs`. `add` needs exactly this one. */
  expiresInMs?: number | undefined;
}

/** The limits of a user on one server. They count all connections of the user. */
export interface UserLimits {
  /** Default 16. */
  connections?: number | undefined;
  /** The most follows of each connection. Default 64. */
  follows?: number | undefined;
  /**
   * The calls, keys or values per second. Twice as many can come at once. Default 100. Each also permits at least
   * 2 KiB. Further commands and events wait, and further reads are denied.
   */
  rate?: number | undefined;
  /** The size of the names, keys and values in one call. Default 16 KiB. */
  callBytes?: number | undefined;
  /** The size of the contents of a follow, and of what waits for a connection. Default 4 MiB. */
  waitingBytes?: number | undefined;
}

const LIMITS = ['connections', 'follows', 'rate', 'callBytes', 'waitingBytes'] as const;
const ENDING = ['owned', 'expiresInMs'];
const JOB_OPTIONS = ['delayInMs', 'priority', 'maxAttempts', 'orderingKey'];
const MAX_U32 = 2 ** 32 - 1;
/** Only the value `undefined`: that of a lock without a codec. */
const NOTHING: Type<unknown> = {
  ...cbor.any,
  decode: (bytes: Uint8Array) => check(cbor.any.decode(bytes) === undefined, 'it', 'undefined'),
};

type Ticks = (milliseconds: number) => number;

interface Grant {
  right: string;
  of: Declared;
  /** The bytes with which the keys begin. */
  prefix: Uint8Array;
  atMost?: number;
  key?: Type<unknown>;
  value?: Type<unknown>;
  options?: (ticks: Ticks) => Value[];
}

interface State {
  user: string;
  isTrusted: boolean;
  isUnavailable: boolean;
  validity: number;
  limits: UserLimits;
  unknownFields: UnknownFields;
  grants: Grant[];
}

/**
 * What a client may do. Each method returns new rights.
 *
 * The options of the server's collection decide, whatever those of the client are. To accept keys or
 * values, it needs codecs from `cbor`.
 *
 * A key must have exactly the bytes that the codec writes. A value may lack optional fields, or have its fields in
 * another order, at any depth. So open pages keep working after a release. An encoding that Rust may not read is
 * denied with `WrongType`, such as a repeated field or an integer for a float.
 *
 * @example
 * Rights.user('ada')
 *   .read(cursors.prefix('kitchen'))
 *   .writeKey(cursors, ['kitchen', 'ada'], { owned: true })
 *   .request(inbox, { atMost: 100 })
 *   .validFor(900_000);
 */
export class Rights {
  readonly #state: State;

  private constructor(state: State) {
    this.#state = state;
  }

  /**
   * Returns the rights of a limited client, which permit nothing yet. The clients of a name share their
   * limits, and can use each other's sessions and locks.
   */
  static user(name: string): Rights {
    const user = requireText(name);
    return new Rights({
      user,
      isTrusted: false,
      isUnavailable: false,
      validity: Infinity,
      limits: {},
      unknownFields: 'WithoutValues',
      grants: [],
    });
  }

  /**
   * Returns the rights of a client that can read and change all data. It cannot change the group.
   *
   * A token needs the same name on all servers. `hamok serve` and `ClientPort::new` use `''`.
   */
  static trusted(name: string): Rights {
    return Rights.user(name).#with({ isTrusted: true });
  }

  /**
   * Returns the result for a token that cannot be checked now, for example while a database is down. The client
   * tries again, and does not count it as a refusal.
   */
  static unavailable(): Rights {
    return Rights.user('').#with({ isUnavailable: true });
  }

  /** @internal */
  get isUnavailable(): boolean {
    return this.#state.isUnavailable;
  }

  /** Permits follows, reads and conditions on a collection, or on a prefix of a map. */
  read<K, V>(target: HamokCollection | MapPrefix<K, V>): Rights {
    const kinds = ['map', 'queue', 'record', 'emitter', 'remoteMap', 'lock', 'jobs'];
    return this.#grant(grantOf('read', target, kinds));
  }

  /** Permits to read, write and remove the entries of a map or of a prefix. */
  write<K, V>(keys: HamokMap<K, V> | MapPrefix<K, V>, options: Quota & Ending): Rights {
    return this.#grant({ ...onKeys('write', keys, options), ...quotaOf(options, ENDING) });
  }

  /** Like {@link write}, for one key. */
  writeKey<K, V>(map: HamokMap<K, V>, key: K, options: Ending = {}): Rights {
    const grant = onKeys('write', map, requireOptions(options, ENDING));
    check(grant.prefix.length === 0, 'the target of writeKey', 'a whole map');
    // In CBOR, no other key begins with these bytes.
    return this.#grant({ ...grant, prefix: encodeFor('Key', grant.key!, key) });
  }

  /** Permits to read counters and to add to them. A client can reach any sum, so declare `cbor.bigI64`. */
  add<K, V>(keys: HamokMap<K, V> | MapPrefix<K, V>, options: Quota & Ending): Rights {
    const grant = { ...onKeys('add', keys, options), ...quotaOf(options, ENDING) };
    const fits = (sum: bigint) => isOwnForm(grant.value!, cbor.bigI64.encode(sum));
    const name = `for the right to add, valueCodec of "${grant.of.id}"`;
    check(fits(-(2n ** 63n)) && fits(2n ** 63n - 1n), name, 'cbor.bigI64');
    return this.#grant(grant);
  }

  /** Permits to push to a queue or a job queue. Jobs get these options, and not those of the client. */
  push<T, R = unknown>(
    queue: HamokQueue<T> | HamokJobs<T, R>,
    options: Quota & JobOptions,
  ): Rights {
    return this.#grant(onItems(grantOf('push', queue, ['queue', 'jobs']), options));
  }

  /**
   * Permits to make [requests]{@link HamokJobs.request}, while this user has `atMost` of them in the queue. Further
   * ones wait. The requests of other users do not count. Requests get these options, and not those of the client.
   */
  request<T, R = unknown>(jobs: HamokJobs<T, R>, options: Quota & JobOptions): Rights {
    return this.#grant(onItems(grantOf('request', jobs, ['jobs']), options));
  }

  /** Permits to pop values from a queue. */
  pop<T>(queue: HamokQueue<T>): Rights {
    return this.#grant(grantOf('pop', queue, ['queue']));
  }

  /**
   * Permits to publish all events of an emitter. In its `payloadsCodec`, all must have the same codec.
   *
   * A client can send that type under any name, so do not subscribe to other events of this emitter.
   */
  publish(emitter: HamokCollection & Pick<HamokEmitter<object>, 'payloadsCodec'>): Rights {
    const grant = grantOf('publish', emitter, ['emitter']);
    const [codec, ...others] = new Set(emitter.payloadsCodec.values());
    const name = `for the right to publish, payloadsCodec of "${grant.of.id}"`;
    check(others.length === 0, name, 'the same for all events; use one emitter for each type');
    return this.#grant({ ...grant, value: typeOf(grant.of, 'payloadsCodec', codec) });
  }

  /** Permits each connection to have `atMost` requests. A lock without a codec accepts no value. */
  lock<T>(lock: HamokLock<T>, options: Quota): Rights {
    const grant = { ...grantOf('lock', lock, ['lock']), ...quotaOf(options, []) };
    const { valueCodec, permits } = grant.of;
    const value = valueCodec ? typeOf(grant.of, 'codec', valueCodec) : NOTHING;
    return this.#grant({ ...grant, value, options: () => [permits ?? 1] });
  }

  /** Permits each connection to run `atMost` jobs at a time. */
  work<T, R = unknown>(jobs: HamokJobs<T, R>, options: Quota): Rights {
    return this.#grant({ ...grantOf('work', jobs, ['jobs']), ...quotaOf(options, []) });
  }

  /**
   * Accepts values with fields that the structs of this server lack, as a server in Rust does. A page of another
   * release may write those. They are stored with any type. By default, such a field must be `null`.
   *
   * A later release that declares such a field may be unable to decode it. The field must not contain a `Date`, a
   * `Set`, a `Map` or `undefined`.
   */
  allowUnknownFields(): Rights {
    return this.#with({ unknownFields: 'WithValues' });
  }

  /** Lets the server close the connection after this time, unless the client has renewed its token. */
  validFor(timeInMs: number): Rights {
    return this.#with({ validity: requireNumber('timeInMs', timeInMs, 0, Infinity) });
  }

  /** Changes the limits of a limited client. The latest connection of a user determines them. */
  limits(limits: UserLimits): Rights {
    requireOptions(limits, LIMITS);
    for (const name of LIMITS) requireNumber(name, limits[name] ?? 0, 0, MAX_U32);
    const given = Object.entries(limits).filter(([, it]) => it !== undefined);
    return this.#with({ limits: { ...this.#state.limits, ...Object.fromEntries(given) } });
  }

  /** @internal Adds the declared types to those of the connection. */
  describe(ticks: Ticks, types: TypeChecks): Value {
    const { user, isTrusted, validity, limits, grants, unknownFields } = this.#state;
    const described = grants.map(
      ({ prefix, right, of, atMost = Infinity, options, key, value }) => [
        types.positionOf({ key, value, unknownFields }),
        ...[prefix, right, of.kind, of.id, atMost],
        ...(options?.(ticks) ?? []),
      ],
    );
    return [user, isTrusted, validity, LIMITS.map((it) => limits[it] ?? undefined), described];
  }

  #grant(grant: Grant): Rights {
    return this.#with({ grants: [...this.#state.grants, grant] });
  }

  #with(change: Partial<State>): Rights {
    return new Rights({ ...this.#state, ...change });
  }
}

/** A range is no target, since a right cannot have its bounds. */
function grantOf(right: string, target: unknown, kinds: string[]): Grant {
  const { declared, start } = (target ?? {}) as { declared?: Declared; start?: Uint8Array };
  const expected = `one of ${kinds.join(', ').replace(/^map/, 'map, prefix')}`;
  check(declared && kinds.includes(declared.kind), `the target of the right to ${right}`, expected);
  return { right, of: declared!, prefix: start ?? new Uint8Array() };
}

function onKeys(right: string, target: unknown, ending: Ending | undefined): Grant {
  const grant = grantOf(right, target, ['map']);
  const [{ of }, { owned = false, expiresInMs }] = [grant, ending ?? {}];
  check(typeof owned === 'boolean', 'owned', 'true or false');
  if (expiresInMs !== undefined) requireNumber('expiresInMs', expiresInMs, 0, Infinity);
  check(!owned || expiresInMs === undefined, 'expiresInMs', 'undefined together with owned');
  const options = (ticks: Ticks) =>
    expiresInMs === undefined ? [owned ? 'owned' : undefined] : ['after', ticks(expiresInMs)];
  const key = typeOf(of, 'keyCodec', of.keyCodec);
  return { ...grant, key, value: typeOf(of, 'valueCodec', of.valueCodec), options };
}

/** Adds the quota and the type of new values or jobs, and the options of those jobs. */
function onItems(grant: Grant, options: Quota & JobOptions): Grant {
  const quota = quotaOf(options, grant.of.kind === 'jobs' ? JOB_OPTIONS : []);
  const { delayInMs = 0, priority, maxAttempts, orderingKey } = options;
  requireNumber('delayInMs', delayInMs, 0, Infinity);
  requireNumber('priority', priority ?? 0, 0, 255);
  requireNumber('maxAttempts', maxAttempts ?? 1, 1, MAX_U32);
  requireText(orderingKey ?? '', 'orderingKey');

  const rest = [priority, maxAttempts, orderingKey].map((it) => it ?? undefined);
  const value = typeOf(grant.of, 'codec', grant.of.valueCodec);
  const ofJobs = (ticks: Ticks) => [ticks(delayInMs) || undefined, ...rest];
  return { ...grant, ...quota, value, options: ofJobs };
}

/** The default codec accepts any value, and another codec may have no CBOR, whose depth the engine checks. */
function typeOf({ id }: Declared, option: string, codec: unknown): Type<unknown> {
  check(
    typeof (codec as Type<unknown> | undefined)?.read === 'function',
    `to check what clients write, ${option} of "${id}"`,
    'a type from `cbor`, such as cbor.string; cbor.any accepts all values',
  );
  return codec as Type<unknown>;
}

function quotaOf(options: Quota, others: readonly string[]): Quota {
  const { atMost } = requireOptions(options, ['atMost', ...others]);
  return { atMost: requireNumber('atMost', atMost, 0, Infinity) };
}

/** An option with a wrong name would permit more than the program intends. */
function requireOptions<T extends object>(options: T, known: readonly string[]): T {
  const isValid = typeof options === 'object' && options !== null;
  const expected = `an object with no other properties than ${known.join(', ')}`;
  check(isValid && Object.keys(options).every((it) => known.includes(it)), 'options', expected);
  return options;
}

function requireNumber(name: string, value: number, min: number, max: number): number {
  const holds = typeof value === 'number' && value >= min && value <= max;
  check(holds, name, `a number from ${min} to ${max}`);
  return value;
}

/** @internal */
export function requireText(text: string, name = 'the name of a user'): string {
  check(typeof text === 'string' && !/\p{Surrogate}/u.test(text), name, 'a well-formed string');
  return text;
}
