import { Coder, type HamokCodec, type SomeCodec } from '../codec.js';
import { type Context, currentContext } from '../context.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { HamokError, invalid, requireText } from '../error.js';
import { type EventEmitter, type EventMap, callListener } from '../events.js';
import { traceMethods, traced } from '../traces.js';
import type { Call } from '../transaction.js';
import { codecsOf, itemsOf, optionalFlag, requireFunction, requireObject } from './arguments.js';
import { type BulkConfig, Collection, type CollectionConfig } from './collection.js';
import { nothing, same } from './collection.js';
import { SUBSCRIPTION_EVENTS } from './kinds.js';

type Name<T> = keyof T & string;
type Listener = (...args: never[]) => unknown;

/** The options of {@link Hamok.createEmitter}. `T` has the arguments of each event. */
export interface HamokEmitterConfig<T, M> extends CollectionConfig, BulkConfig {
  /** The name of the emitter in the group. */
  emitterId: string;
  /**
   * For events, the codecs of their array of arguments, such as a {@link cbor.tuple}. Other events
   * have {@link cbor.any}.
   */
  payloadsCodec?:
    ReadonlyMap<Name<T>, SomeCodec> | { [E in Name<T>]?: HamokCodec<T[E]> } | undefined;
  /** By default {@link cbor.any}. */
  metadataCodec?: HamokCodec<M> | undefined;
  /** Has no effect: the group always removes the subscriptions of a former member. */
  autoClean?: boolean | undefined;
}

/** The changes of the subscriptions. For the published events, use `subscribe`. */
export interface HamokEmitterEvents<T, M> {
  subscribed: [event: Name<T>, peerId: string, metadata: M];
  unsubscribed: [event: Name<T>, peerId: string, metadata: M];
  'metadata-updated': [event: Name<T>, peerId: string, metadata: M];
}

/** The events of {@link Subscriptions}. */
export interface SubscriptionEvents<T, M> {
  added: [event: Name<T>, peerId: string, metadata: M];
  removed: [event: Name<T>, peerId: string, metadata: M];
  updated: [event: Name<T>, peerId: string, metadata: M, oldMetadata: M];
  /** The same as `added`. */
  'add-peer': [event: Name<T>, peerId: string, metadata: M];
  /** The same as `removed`. */
  'remove-peer': [event: Name<T>, peerId: string, metadata: M];
}

/** An array of the subscriptions at one time. Its further methods concern the current ones. */
export type Subscriptions<T, M> = { event: Name<T>; peerId: string; metadata: M }[] &
  Pick<EventEmitter<SubscriptionEvents<T, M>>, 'on' | 'once' | 'off'> & {
    /** Returns the metadata of each subscriber of an event, or `undefined` if it has none. */
    getEventPeersMap(event: Name<T>): Map<string, M> | undefined;
  };

/** What {@link HamokEmitter.export} returns. */
export interface HamokEmitterSnapshot<M = unknown> {
  emitterId: string;
  subscriptions: { event: string; subscribers: { peerId: string; metaData: M }[] }[];
}

/** The failures of a call while its node is out of contact, or no member. */
const TEMPORARY = /^(NoGroup|NoLeader|TimedOut|Busy|Stopped|Removed|NotAMember)$/;

/** A subscription of this node. */
interface Own {
  readonly listeners: Map<Listener, Context>;
  metadata: Uint8Array;
}

/** The ids of the subscribers of a published event. */
export interface Delivered {
  received: string[];
  /** These were silent. They may have received it, too. */
  unanswered: string[];
}

/**
 * Sends events to the nodes that subscribe to them. Events are not stored.
 *
 * @example
 * const chat = hamok.createEmitter<{ message: [from: string, text: string] }>({ emitterId: 'chat' });
 * await chat.subscribe('message', (from, text) => console.log(from, text));
 * await chat.publish('message', 'ada', 'hello');
 */
export class HamokEmitter<T extends EventMap<T>, M = unknown> extends Collection<
  HamokEmitterEvents<T, M>
> {
  static {
    traceMethods(this, [
      'subscriptions',
      'subscribe',
      'unsubscribe',
      'updateMetadata',
      'updateSubscriptionMetaData',
      'hasSubscribers',
      'publish',
      'clear',
      'export',
      'import',
    ]);
  }

  readonly #notify = traced('notify', (event: string, args: unknown[]) => {
    const call = this.#send('notify', event, args, nothing);
    return this.run(() => call);
  });

  /** The codecs of the option with this name, by the event. */
  readonly payloadsCodec: ReadonlyMap<string, HamokCodec<unknown>>;
  readonly #metadata: Coder<M>;
  readonly #own = new Map<string, Own>();
  #localPeerId: string | undefined;
  #isRestoring = false;
  /** Whether the group may lack one of the subscriptions in `#own`. */
  #mayLack = false;

  /** @internal */
  constructor(driver: Host, config: HamokEmitterConfig<T, M>) {
    super(driver, 'emitter', config);
    this.payloadsCodec = codecsOf(config.payloadsCodec);
    this.#metadata = new Coder(config.metadataCodec, `metadata of "${this.id}"`);
    this.register();
  }

  /** The subscriptions of all nodes, as this node knows them. */
  get subscriptions(): Subscriptions<T, M> {
    const all = this.local<[Name<T>, string, Uint8Array][]>('subscriptions').map(
      ([event, peerId, metadata]) => ({ event, peerId, metadata: this.#metadata.decode(metadata) }),
    );
    const forward = (method: 'on' | 'once' | 'off') => ({
      value: (name: never, listener: never) => (this[method](name, listener), all),
    });
    return Object.defineProperties(all, {
      on: forward('on'),
      once: forward('once'),
      off: forward('off'),
      getEventPeersMap: { value: (event: string) => this.#subscribers().get(event) },
    }) as Subscriptions<T, M>;
  }

  /** Whether no node has a subscription, as this node knows them. */
  get empty(): boolean {
    return this.subscriptions.length === 0;
  }

  /**
   * Adds a listener, and subscribes this node. Every node can read the metadata, which replaces that
   * of an earlier call. If the node is removed and joins again, it subscribes again.
   *
   * Without metadata, the nodes read `undefined`, also if `M` does not include it.
   */
  async subscribe<E extends Name<T>>(
    event: E,
    listener: (...args: T[E]) => unknown,
    metadata?: M,
  ): Promise<void> {
    requireFunction('listener', listener);
    await this.#subscribe(event, this.#metadata.encode(metadata as M), listener as never);
  }

  /** Removes a listener. After the last one of an event, this node is no longer subscribed. */
  async unsubscribe<E extends Name<T>>(
    event: E,
    listener: (...args: T[E]) => unknown,
  ): Promise<void> {
    this.#forget(requireText('event', event), requireFunction('listener', listener) as never);
    if (!this.#own.has(event)) await this.run(() => this.call('unsubscribe', [event], nothing));
  }

  /** Changes the metadata of this node if it equals `oldMetadata`. Returns whether it did. */
  updateMetadata(event: Name<T>, metadata: M, oldMetadata: M): Promise<boolean> {
    return this.run(() => {
      const coder = this.#metadata;
      const encoded = coder.encode(metadata);
      const own = this.#own.get(requireText('event', event));
      const isOwn = own && coder.hasValue(own.metadata, coder.encodeCanonical(oldMetadata));
      const expected = isOwn ? own.metadata : coder.encodeExisting(oldMetadata);
      return this.call('updateMetadata', [event, encoded, expected], (isUpdated: boolean) => {
        if (isUpdated && own) own.metadata = encoded;
        return isUpdated;
      });
    });
  }

  /**
   * Like {@link updateMetadata}, but without `oldMetadata` it replaces any metadata. It fails unless
   * this object has subscribed to the event.
   */
  async updateSubscriptionMetaData(event: Name<T>, metadata: M, oldMetadata?: M): Promise<boolean> {
    this.requireOpen();
    if (!this.#own.has(event)) throw invalid('event', 'one that this node subscribes to', event);
    if (oldMetadata !== undefined) return this.updateMetadata(event, metadata, oldMetadata);
    await this.#subscribe(event, this.#metadata.encode(metadata));
    return true;
  }

  /** Reads linearizably whether any node subscribes to an event, or whether this node does. */
  async hasSubscribers(event: Name<T>, onlyThisNode = false): Promise<boolean> {
    const isLocal = optionalFlag('onlyThisNode', onlyThisNode);
    const args = [requireText('event', event)];
    const hasAny = await this.run(() => this.call('hasSubscribers', args, same<boolean>));
    // The group does not list the subscriptions of a client.
    if (isLocal && this.#peerId() === undefined) return this.#own.has(event);
    return hasAny && (!isLocal || this.#storedEvents().includes(event));
  }

  /**
   * Sends an event to all subscribers, also to this node, and waits for those that respond. Without a
   * timeout, it may be delivered more than once.
   */
  publish<E extends Name<T>>(event: E, ...args: T[E]): Promise<Delivered> {
    const decode = ([received, unanswered]: [string[], string[]]) => ({ received, unanswered });
    return this.run(() => this.#send('publish', event, args, decode));
  }

  /** Sends an event once, and does not wait. It may be lost. */
  notify<E extends Name<T>>(event: E, ...args: T[E]): void {
    this.#notify(event, args).catch((error: HamokError) => {
      // These would lose every such event.
      if (error.code === 'TooLarge' || error.code === 'WrongKind') this.report('error', error);
    });
  }

  /** Removes all listeners and subscriptions of this node. */
  clear(): Promise<void> {
    this.#own.clear();
    return this.run(() => this.call('clear', [], nothing));
  }

  /** Returns the subscriptions of all nodes, as this node knows them. */
  export(): HamokEmitterSnapshot<M> {
    const subscriptions = Array.from(this.#subscribers(), ([event, peers]) => {
      return {
        event,
        subscribers: Array.from(peers, ([peerId, metaData]) => ({ peerId, metaData })),
      };
    });
    return { emitterId: this.id, subscriptions };
  }

  /**
   * Adds the subscriptions that this node has in an export, with their metadata. Listeners are not
   * part of it. A node can only subscribe itself, so each of the other nodes must import it, too.
   */
  async import(snapshot: HamokEmitterSnapshot<M>): Promise<void> {
    this.requireOpen();
    const { emitterId, subscriptions } = requireObject('snapshot', snapshot);
    if (emitterId !== this.id) throw invalid('snapshot.emitterId', `"${this.id}"`, emitterId);
    const peerId = this.#peerId();
    const own = itemsOf('snapshot.subscriptions', subscriptions).flatMap((subscription) => {
      const { event, subscribers } = requireObject('a subscription', subscription);
      return itemsOf('subscribers', subscribers)
        .filter((it) => requireObject('a subscriber', it).peerId === peerId)
        .map((it) => [requireText('event', event), this.#metadata.encode(it.metaData)] as const);
    });
    await Promise.all(own.map(([event, metadata]) => this.#subscribe(event, metadata)));
  }

  /** Also tries to remove the subscriptions of this node. */
  override close(): void {
    if (!this.closed && this.#own.size > 0) this.clear().catch(nothing);
    super.close();
  }

  /** @internal */
  protected override namesOf(type: string): string[] {
    return [type, ...(SUBSCRIPTION_EVENTS[type] ?? [])];
  }

  /** @internal */
  protected decodeEvent(name: string, [event, peerId, ...metadata]: Value[]): unknown[] {
    const shown = name === 'updated' ? metadata : metadata.slice(0, 1);
    return [event, peerId, ...shown.map(this.#metadata.decode)];
  }

  /** @internal */
  protected override onEmitted(event: string, encoded: Value): void {
    const listeners = [...(this.#own.get(event)?.listeners ?? [])];
    if (listeners.length === 0) return;
    // A publisher in Rust may send a single value instead of a tuple.
    const payload = this.#coder(event).decode(encoded);
    const args = Array.isArray(payload) ? payload : [payload];
    for (const [listener, context] of listeners) context(() => callListener(listener, this, args));
  }

  /** @internal */
  protected override onChanged(type: string, [event, peerId]: Value[]): void {
    const isOwn =
      type === 'unsubscribed' && this.#own.has(event as string) && peerId === this.#peerId();
    this.#mayLack ||= isOwn || type === 'restored';
    if (this.#mayLack && !this.#isRestoring) void this.#restore();
  }

  /** Subscribes again, since the group removes the subscriptions together with a member. */
  async #restore(): Promise<void> {
    this.#isRestoring = true;
    while (this.#mayLack && this.#own.size > 0) {
      try {
        await this.driver.perform('rejoined', [], true);
        // A node that closes has ended them on purpose.
        if (this.driver.isWindingDown) break;
        this.#mayLack = false;
        const stored = this.#storedEvents();
        const lacking = [...this.#own].filter(([event]) => !stored.includes(event));
        await Promise.all(
          lacking.map(([event, { metadata }]) =>
            this.run(() => this.call('subscribe', [event, metadata], nothing)),
          ),
        );
      } catch (cause) {
        const { code, message, outcome } = cause as HamokError;
        if (code === 'Closed' || this.driver.isWindingDown) break;
        this.#mayLack = TEMPORARY.test(code);
        if (this.#mayLack) continue;
        const reason = `cannot subscribe again to ${this.description}: ${message}`;
        this.report('error', new HamokError(code, reason, outcome));
      }
    }
    this.#isRestoring = this.#mayLack = false;
  }

  async #subscribe(event: string, metadata: Uint8Array, listener?: Listener): Promise<void> {
    const call = this.call('subscribe', [requireText('event', event), metadata], nothing);
    const own = this.#own.get(event) ?? { listeners: new Map<Listener, Context>(), metadata };
    const isNew = listener ? !own.listeners.has(listener) : !this.#own.has(event);
    if (listener && isNew) own.listeners.set(listener, currentContext());
    this.#own.set(event, own);
    this.needChanges();
    try {
      await this.run(() => call);
      own.metadata = metadata;
    } catch (error) {
      if (isNew) this.#forget(event, listener);
      throw error;
    }
  }

  /** Returns the metadata by the event and the subscriber. */
  #subscribers(): Map<string, Map<string, M>> {
    const all = new Map<string, Map<string, M>>();
    for (const { event, peerId, metadata } of this.subscriptions) {
      all.set(event, (all.get(event) ?? new Map<string, M>()).set(peerId, metadata));
    }
    return all;
  }

  /** Returns the events to which the group has subscribed this node. */
  #storedEvents(): string[] {
    const [all, peerId] = [this.local<[string, string][]>('subscriptions'), this.#peerId()];
    return all.filter((it) => it[1] === peerId).map(([event]) => event);
  }

  /** A client has none. */
  #peerId(): string | undefined {
    return (this.#localPeerId ??= new Map(this.driver.ask('status') as [string, string][]).get(
      'peerId',
    ));
  }

  #coder(event: string): Coder<unknown> {
    const codec = this.payloadsCodec.get(requireText('event', event));
    return new Coder(codec, `the event "${event}" of "${this.id}"`);
  }

  #send<R>(method: string, event: string, args: unknown, decode: (result: never) => R): Call<R> {
    return this.call(method, [event, this.#coder(event).encode(args)], decode);
  }

  #forget(event: string, listener: Listener | undefined): void {
    const listeners = this.#own.get(event)?.listeners;
    if (listener) listeners?.delete(listener);
    if (listeners?.size === 0) this.#own.delete(event);
  }
}
