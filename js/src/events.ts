import { type Context, currentContext } from './context.js';
import { log } from './logging.js';

type Listener = (...args: never[]) => unknown;

/** The arguments of each event, by its name. */
export type EventMap<Events> = { [Name in keyof Events]: unknown[] };

interface Entry {
  listener: Listener;
  once: boolean;
  context: Context;
  /** The listener only gets events with a greater position. */
  since: number;
}

const NONE: readonly Listener[] = [];

/**
 * The methods of the `EventEmitter` of Node.js, with types and for browsers, too.
 *
 * If a listener throws, the other listeners still run, and the error becomes an uncaught exception.
 * An `error` without a listener is written to the console. A listener runs in the context of
 * `AsyncLocalStorage` in which it was added.
 */
export class EventEmitter<Events extends EventMap<Events>> {
  // The arrays are replaced and never changed, so listeners may add and remove listeners.
  readonly #entries = new Map<keyof Events, Entry[]>();
  readonly #internal = new Map<keyof Events, Listener[]>();

  /** @internal Vue wraps objects without a tag in a proxy, which cannot reach private fields. */
  get [Symbol.toStringTag](): string {
    return this.constructor.name;
  }

  /** Calls the listener at each such event. */
  on<Name extends keyof Events>(event: Name, listener: (...args: Events[Name]) => unknown): this {
    return this.#add(event, listener as unknown as Listener, false);
  }

  /** Calls the listener at the next such event. */
  once<Name extends keyof Events>(event: Name, listener: (...args: Events[Name]) => unknown): this {
    return this.#add(event, listener as unknown as Listener, true);
  }

  /** Removes a listener. */
  off<Name extends keyof Events>(event: Name, listener: (...args: Events[Name]) => unknown): this {
    const entries = [...(this.#entries.get(event) ?? [])].reverse();
    const found = entries.find((entry) => entry.listener === (listener as unknown));
    return this.#remove(event, found);
  }

  /** The same as {@link on}. */
  addListener<Name extends keyof Events>(
    event: Name,
    listener: (...args: Events[Name]) => unknown,
  ): this {
    return this.on(event, listener);
  }

  /** The same as {@link off}. */
  removeListener<Name extends keyof Events>(
    event: Name,
    listener: (...args: Events[Name]) => unknown,
  ): this {
    return this.off(event, listener);
  }

  /** Like {@link on}, but before the other listeners. */
  prependListener<Name extends keyof Events>(
    event: Name,
    listener: (...args: Events[Name]) => unknown,
  ): this {
    return this.#add(event, listener as unknown as Listener, false, true);
  }

  /** Like {@link once}, but before the other listeners. */
  prependOnceListener<Name extends keyof Events>(
    event: Name,
    listener: (...args: Events[Name]) => unknown,
  ): this {
    return this.#add(event, listener as unknown as Listener, true, true);
  }

  /** Returns the listeners of an event. */
  listeners(event: keyof Events): Function[] {
    return this.#entries.get(event)?.map((entry) => entry.listener) ?? [];
  }

  /** The same as {@link listeners}. */
  rawListeners(event: keyof Events): Function[] {
    return this.listeners(event);
  }

  /** Returns the events that have listeners. */
  eventNames(): (keyof Events)[] {
    return [...this.#entries.keys()];
  }

  /** Returns `Infinity`: no number of listeners causes a warning. */
  getMaxListeners(): number {
    return Infinity;
  }

  /** Has no effect; see {@link getMaxListeners}. */
  setMaxListeners(_count: number): this {
    return this;
  }

  /** Removes the listeners of one event, or of all. */
  removeAllListeners(event?: keyof Events): this {
    if (event === undefined) this.#entries.clear();
    else this.#entries.delete(event);
    this.listenersChanged(this.#entries.size > 0);
    return this;
  }

  /** Returns the number of listeners of an event. */
  listenerCount(event: keyof Events): number {
    return this.#entries.get(event)?.length ?? 0;
  }

  /** Calls the listeners of this object. It sends nothing to other nodes. */
  emit<Name extends keyof Events>(event: Name, ...args: Events[Name]): boolean {
    return this.emitAt(Infinity, event, args);
  }

  /**
   * @internal Adds a listener of this package, which the application can neither see nor remove. It
   * runs before the public ones. Returns a function that removes it.
   */
  onInternal<Name extends keyof Events>(
    event: Name,
    listener: (...args: Events[Name]) => unknown,
  ): () => void {
    const added = listener as unknown as Listener;
    const all = () => this.#internal.get(event) ?? [];
    this.#internal.set(event, [...all(), added]);
    return () =>
      void this.#internal.set(
        event,
        all().filter((other) => other !== added),
      );
  }

  /** @internal Calls the listeners that were added before this position. */
  protected emitAt(position: number, event: keyof Events, args: unknown[]): boolean {
    const entries = this.#entries.get(event);
    for (const listener of this.#internal.get(event) ?? NONE) callListener(listener, this, args);
    if (!entries && event === 'error') log('error', ...args);
    for (const entry of entries ?? []) {
      if (entry.since >= position) continue;
      if (entry.once) this.#remove(event, entry);
      entry.context(() => callListener(entry.listener, this, args));
    }
    return entries !== undefined;
  }

  /** @internal Returns the position of the last event that a new listener must not get. */
  protected listenerBegins(_event: keyof Events): number {
    return 0;
  }

  /** @internal */
  protected listenersChanged(_hasAny: boolean): void {}

  #add(event: keyof Events, listener: Listener, once: boolean, isFirst = false): this {
    if (typeof listener !== 'function') throw new TypeError('the listener must be a function');
    const entry = { listener, once, context: currentContext(), since: this.listenerBegins(event) };
    const others = this.#entries.get(event) ?? [];
    this.#entries.set(event, isFirst ? [entry, ...others] : [...others, entry]);
    this.listenersChanged(true);
    return this;
  }

  #remove(event: keyof Events, entry: Entry | undefined): this {
    const rest = this.#entries.get(event)?.filter((other) => other !== entry) ?? [];
    if (rest.length === 0) return this.removeAllListeners(event);
    this.#entries.set(event, rest);
    return this;
  }
}

/** Calls code of the application, whose exception must not interrupt the node. */
export function callListener(listener: Listener, receiver: unknown, args: unknown[]): void {
  try {
    Reflect.apply(listener, receiver, args);
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
