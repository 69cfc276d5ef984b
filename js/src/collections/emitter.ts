import { Coder, type HamokCodec, type SomeCodec } from '../codec.js';
import type { Driver } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { type HamokError, invalid, requireText } from '../error.js';
import { type EventMap, callListener } from '../events.js';
import type { Call } from '../transaction.js';
import { Collection, type CollectionConfig, nothing, same } from './collection.js';

type Name<T> = keyof T & string;
type Listener = (...args: never[]) => unknown;

/** The options of {@link Hamok.createEmitter}. `T` has the arguments of each event. */
export interface HamokEmitterConfig<T, M> extends CollectionConfig {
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
}

/** The changes of the subscriptions. For the published events, use `subscribe`. */
export interface HamokEmitterEvents<T, M> {
  subscribed: [event: Name<T>, peerId: string, metadata: M];
  unsubscribed: [event: Name<T>, peerId: string, metadata: M];
  'metadata-updated': [event: Name<T>, peerId: string, metadata: M];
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
  readonly #codecs: ReadonlyMap<string, HamokCodec<unknown>>;
  readonly #metadata: Coder<M>;
  readonly #listeners = new Map<string, Set<Listener>>();

  /** @internal */
  constructor(driver: Driver, config: HamokEmitterConfig<T, M>) {
    super(driver, 'emitter', config.emitterId, config);
    const { payloadsCodec: codecs = {} } = config;
    this.#codecs = new Map(Symbol.iterator in codecs ? (codecs as []) : Object.entries(codecs));
    this.#metadata = new Coder(config.metadataCodec, `metadata of "${this.id}"`);
    this.register();
  }

  /** The subscriptions of all nodes, as this node knows them. */
  get subscriptions(): { event: Name<T>; peerId: string; metadata: M }[] {
    return this.local<[Name<T>, string, Uint8Array][]>('subscriptions').map(
      ([event, peerId, metadata]) => ({ event, peerId, metadata: this.#metadata.decode(metadata) }),
    );
  }

  /**
   * Adds a listener, and subscribes this node. Every node can read the metadata, which replaces that
   * of an earlier call.
   */
  async subscribe<E extends Name<T>>(
    event: E,
    listener: (...args: T[E]) => unknown,
    ...[metadata]: undefined extends M ? [metadata?: M] : [metadata: M]
  ): Promise<void> {
    if (typeof listener !== 'function') throw invalid('the listener', 'a function', listener);
    const call = this.call('subscribe', [event, this.#metadata.encode(metadata as M)], nothing);
    const listeners = this.#listeners.get(event) ?? new Set();
    const isNew = !listeners.has(listener as never);
    this.#listeners.set(event, listeners.add(listener as never));
    try {
      await this.run(() => call);
    } catch (error) {
      if (isNew) this.#forget(event, listener as never);
      throw error;
    }
  }

  /** Removes a listener. After the last one of an event, this node is no longer subscribed. */
  async unsubscribe<E extends Name<T>>(
    event: E,
    listener: (...args: T[E]) => unknown,
  ): Promise<void> {
    this.#forget(event, listener as never);
    if (!this.#listeners.has(event))
      await this.run(() => this.call('unsubscribe', [event], nothing));
  }

  /** Changes the metadata of this node if it equals `oldMetadata`. Returns whether it did. */
  updateMetadata(event: Name<T>, metadata: M, oldMetadata: M): Promise<boolean> {
    const args = () => [event, ...[metadata, oldMetadata].map(this.#metadata.encode)];
    return this.run(() => this.call('updateMetadata', args(), same<boolean>));
  }

  /** Reads linearizably whether any node subscribes to an event. */
  hasSubscribers(event: Name<T>): Promise<boolean> {
    return this.run(() => this.call('hasSubscribers', [event], same<boolean>));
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
    const call = this.#send('notify', event, args, nothing);
    this.run(() => call).catch((error: HamokError) => {
      // These would lose every such event.
      if (error.code === 'TooLarge' || error.code === 'WrongKind') this.report('error', error);
    });
  }

  /** Removes all listeners and subscriptions of this node. */
  clear(): Promise<void> {
    this.#listeners.clear();
    return this.run(() => this.call('clear', [], nothing));
  }

  /** Also tries to remove the subscriptions of this node. */
  override close(): void {
    if (!this.closed && this.#listeners.size > 0) this.clear().catch(nothing);
    super.close();
  }

  /** @internal */
  protected override wants(name: string): boolean {
    return name === 'emitted' || super.wants(name);
  }

  /** @internal */
  protected decodeEvent(name: string, [event, second, metadata]: Value[]): unknown[] {
    if (name !== 'emitted') return [event, second, this.#metadata.decode(metadata)];
    const listeners = this.#listeners.get(event as string);
    if (!listeners) return [];
    // A publisher in Rust may send a single value instead of a tuple.
    const payload = this.#coder(event as string).decode(second);
    const args = Array.isArray(payload) ? payload : [payload];
    for (const listener of [...listeners]) callListener(listener, this, args);
    return [];
  }

  #coder(event: string): Coder<unknown> {
    const codec = this.#codecs.get(requireText('an event', event));
    return new Coder(codec, `the event "${event}" of "${this.id}"`);
  }

  #send<R>(method: string, event: string, args: unknown, decode: (result: never) => R): Call<R> {
    return this.call(method, [event, this.#coder(event).encode(args)], decode);
  }

  #forget(event: string, listener: Listener): void {
    const listeners = this.#listeners.get(event);
    if (listeners?.delete(listener) && listeners.size === 0) this.#listeners.delete(event);
  }
}
