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
  /** The listeners run in this order. */
  order: number;
}

/** The listeners of one event. */
interface Entries {
  /** Each list is ordered. */
  readonly byListener: Map<Listener, Entry[]>;
  count: number;
  /** It is replaced and never changed, so listeners may add and remove listeners. */
  ordered: Entry[] | undefined;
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
  readonly #entries = new Map<keyof Events, Entries>();
  readonly #internal = new Map<keyof Events, Listener[]>();
  #added = 0;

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
    const same = this.#entries.get(event)?.byListener.get(listener as unknown as Listener);
    if (same) this.#remove(event, same.at(-1)!);
    return this;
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
    return this.#ordered(event)?.map((entry) => entry.listener) ?? [];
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
    return this.#entries.get(event)?.count ?? 0;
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
    const entries = this.#ordered(event);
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
    this.#added += 1;
    const order = isFirst ? -this.#added : this.#added;
    const since = this.listenerBegins(event);
    const entry = { listener, once, context: currentContext(), since, order };

    const entries: Entries = this.#entries.get(event) ?? {
      byListener: new Map(),
      count: 0,
      ordered: undefined,
    };
    const same = entries.byListener.get(listener) ?? [];
    if (isFirst) same.unshift(entry);
    else same.push(entry);
    entries.byListener.set(listener, same);
    entries.count += 1;
    entries.ordered = undefined;

    this.#entries.set(event, entries);
    this.listenersChanged(true);
    return this;
  }

  #remove(event: keyof Events, entry: Entry): void {
    const entries = this.#entries.get(event);
    const same = entries?.byListener.get(entry.listener) ?? [];
    const position = same.lastIndexOf(entry);
    if (!entries || position < 0) return;

    same.splice(position, 1);
    if (same.length === 0) entries.byListener.delete(entry.listener);
    entries.count -= 1;
    entries.ordered = undefined;
    if (entries.count === 0) this.removeAllListeners(event);
  }

  #ordered(event: keyof Events): Entry[] | undefined {
    const entries = this.#entries.get(event);
    if (!entries) return undefined;

    entries.ordered ??= [...entries.byListener.values()].flat().sort((a, b) => a.order - b.order);
    return entries.ordered;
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
