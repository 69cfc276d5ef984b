import { compareBytes } from '../bytes.js';
import type { Coder } from '../codec.js';
import { asyncDispose } from '../disposal.js';
import type { Host, Receiver } from '../engine/driver.js';
import { errorOf } from '../engine/instance.js';
import type { Value } from '../engine/values.js';
import { HamokError, invalid, show } from '../error.js';
import { EventEmitter, type EventMap } from '../events.js';
import { run } from '../run.js';
import { traceMethods } from '../traces.js';
import { Call, Condition } from '../transaction.js';
import { warnOnce } from './arguments.js';
import { KINDS, type Kind, checkConfig } from './kinds.js';
import { type OnUndecodable, decodeItems } from './decoding.js';

/** The options of all collections. */
export interface CollectionConfig {
  /** The time after which a call fails. By default that of the {@link Hamok}. */
  requestTimeoutInMs?: number | undefined;
}

/** The limits of calls with many keys or values. */
export interface BulkConfig {
  /**
   * The most keys in one message. A call with more is executed in parts, and is not atomic. The
   * default, 0, sets no limit.
   */
  maxOutboundMessageKeys?: number | undefined;
  /** The same for values. */
  maxOutboundMessageValues?: number | undefined;
}

/** The option of maps, queues, records, locks and leases for reads of several items. */
export interface ReadConfig {
  /**
   * Lets such a read leave out the items that it cannot decode, and is called for each of them. By default,
   * the read fails with `Undecodable`. Reads of one item, and the results of changes, always fail.
   *
   * It applies to iteration, `getAll`, `readAll`, prefixes, ranges, `instance` and `holders`. `error.result` has
   * the bytes. Sizes, ranks and limits count all items. So a page of a range can be empty while `hasMore` is true;
   * continue at `firstRank + limit`.
   */
  onUndecodable?: ((error: HamokError) => void) | undefined;
}

/** The events of all collections. */
export interface CollectionEvents {
  /** This object was closed. */
  close: [];
  /**
   * Some changes have had no events, so read the collection again. This follows a restart, a snapshot, the reload of a client, an
   * import without events, and a result of a remote map that is too large for the log.
   */
  missed: [];
  /** A change could not be decoded, so its event is missing, or a task in the background failed. */
  error: [error: HamokError];
}

/** @internal What the rights of clients need of a collection. */
export interface Declared {
  id: string;
  kind: Kind;
  keyCodec?: unknown;
  valueCodec?: unknown;
  permits?: number | undefined;
}

/** Passes on a result that needs no decoding. */
export const same = <T>(result: T): T => result;
export const nothing = (): void => {};

/**
 * What all collections have in common.
 *
 * A collection is identified by its id, and exists in the group from its first change. Methods that
 * return a promise go through the group. All others read the state of this node, which may lag behind.
 *
 * A listener is not called for changes that local reads already showed when you added it. It gets all later changes.
 * A node that is far behind gets a snapshot, and its listeners then see the differences instead of each change. A node
 * that restarts from its storage emits no event for what it had stored. The event `missed` reports changes that have had no
 * events. If you cache the entries of a remote map, empty the cache after `missed`.
 *
 * Calls on several keys take an iterable object, and their results have the keys that you passed.
 */
export abstract class Collection<Events extends EventMap<Events>> extends EventEmitter<
  Events & CollectionEvents
> {
  static {
    traceMethods(this, ['drop']);
  }

  /** The name of the collection in the group. */
  readonly id: string;
  /** @internal */
  protected readonly driver: Host;
  /** @internal */
  readonly kind: Kind;
  /** @internal In ticks. */
  protected readonly timeout: number | undefined;
  readonly #declared: Declared;
  readonly #onUndecodable: OnUndecodable | undefined;
  #isClosed = false;
  #isContinuing = false;
  #isWatched = false;
  #needsChanges = false;
  #ready: Promise<unknown> | undefined;
  #created: Promise<void> | undefined;
  /** The call that creates the initial contents, until one has succeeded. */
  #create: Value[] | undefined;
  #creating: Promise<void> | undefined;

  /** @internal */
  constructor(driver: Host, kind: Kind, config: CollectionConfig & ReadConfig) {
    super();
    const id = checkConfig(kind, config);
    if (driver.receivers.has(id)) {
      const message = `this node already has a collection "${id}"; use that object, or close it`;
      throw new HamokError('AlreadyExists', message);
    }
    this.id = id;
    this.driver = driver;
    this.kind = kind;
    this.timeout = driver.timeout(config.requestTimeoutInMs);
    if (KINDS[kind].options.includes('onUndecodable')) this.#onUndecodable = config.onUndecodable;
    const { keyCodec, codec, valueCodec, permits } = config as Partial<Declared> & { codec?: 0 };
    this.#declared = {
      id,
      kind,
      keyCodec,
      valueCodec: kind === 'map' ? valueCodec : codec,
      permits,
    };
  }

  /** @internal */
  get declared(): Declared {
    return this.#declared;
  }

  /** Whether this object is closed. Its methods then fail. */
  get closed(): boolean {
    return this.#isClosed;
  }

  /**
   * Returns this object once this node is a member and has the data of the group, including the
   * initial contents. It waits for the start of the node, and has no time limit.
   */
  get ready(): Promise<this & void> {
    if (!this.#ready) {
      const arrived = this.driver.perform('ready', [], true);
      this.#ready = Promise.all([this.#created, arrived]).then(() => this);
      this.#ready.catch(() => (this.#ready = undefined));
    }
    // With `& void`, it can be assigned to a `Promise<void>`.
    return this.#ready as Promise<this & void>;
  }

  /** @internal For messages: `the map "scores"`. */
  get description(): string {
    return `the ${KINDS[this.kind].noun} "${this.id}"`;
  }

  /** Emits `close` and removes all listeners. The group keeps the contents, and the calls and updates that have begun continue. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.driver.receivers.delete(this.id);
    this.report('close');
    this.removeAllListeners();
  }

  /** Calls {@link close} at the end of an `await using`. */
  async [asyncDispose](): Promise<void> {
    this.close();
  }

  /** Removes the collection and its contents from the group. Returns whether it existed. */
  drop(): Promise<boolean> {
    return this.run(() => this.call('drop', [...this.modifiers()], same<boolean>));
  }

  /** @internal Ends a constructor. */
  protected register(initial?: Value[], remote?: Receiver['remote']): void {
    const sizes = ((initial?.at(-1) ?? []) as (string | Uint8Array)[]).map(
      (part) => part.length + 1,
    );
    if (sizes.reduce((sum, size) => sum + size, 0) > this.driver.maxEntryBytes) {
      const message = `the initial contents of "${this.id}" exceed maxEntryBytes; write them in parts`;
      throw new HamokError('TooLarge', message);
    }
    const event = (name: string, args: Value[]) => this.#receive(name, args);
    this.driver.receivers.set(this.id, {
      event,
      close: () => this.close(),
      ...(remote && { remote }),
    });
    if (!initial) return;
    this.#create = [this.kind, this.id, 'create', ...initial];
    this.#created = this.#initialize(undefined, true);
    this.#created.catch((error: HamokError) => {
      if (error.code !== 'Closed') this.report('error', error);
    });
  }

  /** @internal Returns the arguments for the listeners of `name`, about an event of this type. */
  protected abstract decodeEvent(name: string, args: Value[], type: string): unknown[];

  /** @internal Returns the names under which an event of the engine is emitted. */
  protected namesOf(type: string): string[] {
    return [type];
  }

  /** @internal Receives each change after {@link needChanges}, and `restored` after a snapshot. */
  protected onChanged(_type: string, _args: Value[]): void {}

  /** @internal Lets the engine report changes from now on, also without listeners. */
  protected needChanges(): void {
    this.#needsChanges = true;
    this.listenersChanged(true);
  }

  /** @internal Receives the keys that this node has owned, until the group ended its process. */
  protected onLost(_keys: Uint8Array[]): void {}

  /** @internal Receives a published event. */
  protected onEmitted(_event: string, _payload: Value): void {}

  /** @internal The first arguments of each call. */
  protected modifiers(): Value[] {
    return [];
  }

  /** @internal */
  protected call<R>(
    method: string,
    args: Value[],
    decode: (result: never) => R,
    kind: string = this.kind,
  ): Call<R> {
    this.requireOpen();
    return new Call([kind, this.id, method, ...args], decode, this.#prepare);
  }

  /** @internal */
  protected condition(method: string, ...args: Value[]): Condition {
    return new Condition([this.kind, this.id, method, ...args], this.#prepare);
  }

  /** @internal */
  protected run<R>(make: () => Call<R>): Promise<R> {
    return run(this.driver, this.timeout, make);
  }

  /** @internal Returns {@link run} for a method with several calls. Closing the node waits for all. */
  protected series(): <R>(make: () => Call<R>) => Promise<R> {
    this.requireOpen();
    const origin = this.driver.nextTask;
    return (make) => run(this.driver, this.timeout, this.continuing(make), { origin });
  }

  /** @internal Wraps a later step of a method that has begun. It still works after this object is closed. */
  protected continuing<Args extends unknown[], R>(
    step: (...args: Args) => R,
  ): (...args: Args) => R {
    return (...args) => {
      const wasContinuing = this.#isContinuing;
      this.#isContinuing = true;
      try {
        return step(...args);
      } finally {
        this.#isContinuing = wasContinuing;
      }
    };
  }

  /** @internal Executes one call for each `limit` items, and returns their results. */
  protected async runParts<R>(
    items: Value[][],
    limit: number,
    make: (part: Value[]) => Call<R>,
  ): Promise<R[]> {
    const [run, results] = [this.series(), [] as R[]];
    for (let done = 0; done === 0 || done < items.length; done += limit) {
      try {
        results.push(await run(() => make(items.slice(done, done + limit).flat())));
      } catch (cause) {
        const { outcome, message: reason } = cause as HamokError;
        if (done === 0 && (outcome !== 'executed' || items.length <= limit)) throw cause;
        const message = `executed for the first ${done} items, and no further than the next part: ${reason}`;
        throw new HamokError('Partial', message, 'unknown', { cause, result: results.flat() });
      }
    }
    return results;
  }

  /** @internal */
  protected local<T extends Value>(method: string, ...args: Value[]): T {
    this.requireOpen();
    return this.driver.ask('read', this.kind, this.id, method, ...args) as T;
  }

  /** @internal Decodes the result of a read of several items. See {@link ReadConfig}. */
  protected decodeItems<Item, T>(items: readonly Item[], decode: (item: Item) => T): T[] {
    return decodeItems(this.id, items, decode, this.#onUndecodable);
  }

  /** @internal Returns the bytes to compare with. Those are the stored ones if they have the value in another form. */
  protected expected<T>(key: Uint8Array | string, coder: Coder<T>, value: T): Uint8Array {
    const canonical = coder.encodeCanonical(value);
    // The node that has the store compares with `hasValue`.
    if (this.kind === 'remoteMap') return canonical;

    // The local copy may lag behind. The value then most likely has the form that a write gives it.
    const bytes = coder.encodeExisting(value);
    const matches = (stored: Uint8Array): boolean =>
      compareBytes(stored, bytes) !== 0 && coder.hasValue(stored, canonical);
    try {
      const stored = this.local<Uint8Array | undefined>('get', key);
      return stored && matches(stored) ? stored : bytes;
    } catch (error) {
      if ((error as HamokError).code !== 'NotFollowed') throw error;
      this.driver.expectUnfollowed?.({ kind: this.kind, name: this.id, key, bytes, matches });
      return bytes;
    }
  }

  /** @internal */
  protected requireOpen(): void {
    if (this.#isClosed && !this.#isContinuing)
      throw new HamokError('Closed', `the collection "${this.id}" is closed`);
  }

  /** @internal */
  protected report(name: string, ...args: unknown[]): void {
    this.emit(name as never, ...(args as never));
  }

  /** @internal */
  protected override listenersChanged(hasListeners: boolean): void {
    const hasAny = hasListeners || (this.#needsChanges && !this.#isClosed);
    // Another object may have the id by now.
    if (hasAny === this.#isWatched || (hasAny && this.#isClosed)) return;
    this.#isWatched = hasAny;
    if (hasAny || !this.#isClosed || !this.driver.receivers.has(this.id)) {
      this.driver.command([hasAny ? 'watch' : 'unwatch', this.id]);
    }
  }

  /** @internal */
  protected override listenerBegins(event: PropertyKey): number {
    if (event === 'close' || event === 'error' || event === 'missed') return 0;
    const { events } = KINDS[this.kind];
    if (!events.includes(event as string)) {
      warnOnce(
        `${this.description} never emits ${show(event)}; its events are ${events.join(', ')}`,
      );
    }
    // The engine applies several changes before the first of their events is emitted.
    return this.driver.ask('read', this.kind, this.id, 'applied') as number;
  }

  #receive(type: string, args: Value[]): void {
    this.driver.consumers.lines.get(this.id)?.wake();
    if (type === 'error') return this.report(type, errorOf(args[0]));
    try {
      if (type === 'emitted') return this.onEmitted(args[0] as string, args[1]);
      if (type === 'lost') {
        if (!this.driver.isWindingDown) this.onLost(args[0] as Uint8Array[]);
        return;
      }
      if (type === 'restored') this.onChanged(type, []);
      if (type === 'restored' || type === 'missed') return this.report('missed');
      const [index, [change, ...parts]] = args as [number, [string, ...Value[]]];
      this.onChanged(change, parts);
      for (const name of this.namesOf(change)) {
        if (this.listenerCount(name as never) === 0) continue;
        this.emitAt(index, name as never, this.decodeEvent(name, parts, change));
      }
    } catch (error) {
      this.report('error', error);
    }
  }

  // An earlier write would create the collection without the initial contents. So each call waits for
  // them, with its own timeout.
  readonly #prepare = (): Promise<void> | undefined => {
    if (this.#creating || !this.#create) return this.#creating;
    return (this.#creating = this.#initialize(this.timeout, false).then(
      () => void (this.#creating = undefined),
      ({ code, message }: HamokError) => {
        this.#creating = undefined;
        throw new HamokError(code, `not executed, since the initial contents failed: ${message}`);
      },
    ));
  };

  async #initialize(timeout: number | undefined, outlastsStop: boolean): Promise<void> {
    await this.driver.perform('call', [timeout, this.#create], outlastsStop);
    this.#create = undefined;
  }
}

/** Returns the most keys, and the most entries, in one call. */
export function limitsOf(config: BulkConfig): { keys: number; values: number } {
  const limit = (name: keyof BulkConfig) => {
    const value = config[name] ?? 0;
    if (typeof value === 'number' && value >= 0 && Math.floor(value) === value)
      return value || Infinity;
    throw invalid(name, 'a whole number', value);
  };
  return { keys: limit('maxOutboundMessageKeys'), values: limit('maxOutboundMessageValues') };
}

/**
 * Changes a value if `equals` accepts the current one. The group only compares bytes, so this reads
 * them first, and starts again if they change in between.
 */
export async function changeIf<Stored>(
  read: () => Promise<Stored | undefined>,
  equals: (stored: Stored) => boolean,
  change: (stored: Stored) => Promise<boolean>,
): Promise<boolean> {
  for (;;) {
    const stored = await read();
    if (stored === undefined || !equals(stored)) return false;
    if (await change(stored)) return true;
  }
}
