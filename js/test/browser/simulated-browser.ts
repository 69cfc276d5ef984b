// Timers, channels, Web Locks and IndexedDB for several tabs in this process, with simulated time.
// The tasks of one source keep their order. A seed decides all delays, and so all other orders.

import { createHash } from 'node:crypto';
import type { TestContext } from 'node:test';

export class SimulatedTab {
  hidden = false;
  isFrozen = false;
  isClosed = false;
  /** Whether its messages from and to other tabs wait. */
  isCutOff = false;
  /** The time of the last task of each source. */
  readonly sources = new Map<string, number>();
}

interface Task {
  tab: SimulatedTab;
  /** The sender of a message. */
  from?: SimulatedTab | undefined;
  due: number;
  run(): void;
}

interface LockRequest {
  name: string;
  mode: string;
  tab: SimulatedTab;
  grant(): void;
  reject(error: Error): void;
}

type Key = number | [number];
type Range = (key: Key) => boolean;

const nextTurn = setImmediate;
/** Numbers sort before arrays. */
const rank = (key: Key) => (Array.isArray(key) ? 2e9 + key[0] : Math.min(key, 1e9));

export class SimulatedBrowser {
  now = 0;
  /** The tab whose code is running. */
  current = new SimulatedTab();
  stolenLocks = 0;
  /** The browser process, which never freezes. */
  readonly #process = this.current;
  readonly #channels = new Set<{ name: string; tab: SimulatedTab; onmessage?(it: object): void }>();
  #tasks: Task[] = [];
  #held: LockRequest[] = [];
  #waiting: LockRequest[] = [];
  #records = new Map<number, [Key, unknown]>();
  #lastKey = 0;
  #state: number;

  /** Replaces the global objects until the test ends. */
  constructor(t: TestContext, seed: string) {
    this.#state = createHash('sha256').update(seed).digest().readUInt32LE() | 1;
    const replace = (owner: object, replacements: object) => {
      for (const [name, value] of Object.entries(replacements)) {
        const original = Object.getOwnPropertyDescriptor(owner, name);
        Object.defineProperty(owner, name, { value, configurable: true });
        t.after(() => {
          if (original) Object.defineProperty(owner, name, original);
          else Reflect.deleteProperty(owner, name);
        });
      }
    };
    const draw = () => BigInt(Math.floor(this.random(2 ** 50)));
    replace(crypto, { getRandomValues: (numbers: BigUint64Array) => numbers.map(draw) });
    replace(performance, { now: () => this.now });
    replace(Date, { now: () => this.now });
    replace(globalThis, { ...this.#timers(), ...this.#storage(), ...this.#messages() });
  }

  random(limit: number): number {
    for (const shift of [13, -17, 5]) {
      this.#state ^= shift > 0 ? this.#state << shift : this.#state >>> -shift;
    }
    return ((this.#state >>> 0) / 2 ** 32) * limit;
  }

  /** Runs the tasks of this time, and `check` after each. */
  async pass(time: number, check: () => void): Promise<void> {
    const end = this.now + time;
    for (;;) {
      const runnable = this.#tasks.filter((task) => task.due <= end && mayRun(task));
      if (runnable.length === 0) return void (this.now = end);
      const task = runnable.reduce((first, other) => (other.due < first.due ? other : first));
      this.#tasks.splice(this.#tasks.indexOf(task), 1);
      [this.now, this.current] = [Math.max(this.now, task.due), task.tab];
      task.run();
      await new Promise(nextTurn);
      check();
    }
  }

  /** Queues a task. Now and then, a source is late. */
  post(tab: SimulatedTab, source: string, run: () => void, from?: SimulatedTab): void {
    const delay = this.random(this.random(20) < 1 ? 100 : 3);
    const due = Math.max(this.now + delay, tab.sources.get(source) ?? 0);
    tab.sources.set(source, due);
    if (!tab.isClosed) this.#tasks.push({ tab, from, due, run });
  }

  close(tab: SimulatedTab): void {
    tab.isClosed = true;
    this.#tasks = this.#tasks.filter((task) => task.tab !== tab);
    this.#release((request) => request.tab === tab);
  }

  #timers() {
    const start = (run: () => void, delay = 0, timer = {} as Task) => {
      const [tab, due] = [this.current, this.now + delay];
      Object.assign(timer, { tab, run, due: tab.hidden ? Math.ceil(due / 1000) * 1000 : due });
      this.#tasks.push(timer);
      return timer;
    };
    const clear = (timer: Task) => (this.#tasks = this.#tasks.filter((task) => task !== timer));
    const setInterval = (run: () => void, delay: number) => {
      const repeat = () => (start(repeat, delay, timer), run());
      const timer: Task = start(repeat, delay);
      return timer;
    };
    const setImmediate = (run: () => void) => this.post(this.current, 'immediate', run);
    const document = Object.defineProperty({}, 'hidden', { get: () => this.current.hidden });
    const cancel = { clearTimeout: clear, clearInterval: clear };
    return { setTimeout: start, setInterval, setImmediate, document, ...cancel };
  }

  #messages() {
    const open = (name: string) => {
      const channel = {
        name,
        tab: this.current,
        close: () => this.#channels.delete(channel),
        postMessage: (data: unknown) => {
          for (const to of this.#channels) {
            if (to === channel || to.name !== name) continue;
            const deliver = () => this.#channels.has(to) && to.onmessage?.({ data });
            this.post(to.tab, name, deliver, channel.tab);
          }
        },
      };
      this.#channels.add(channel);
      return channel;
    };
    const query = () =>
      new Promise((resolve) => {
        const held = [...this.#held];
        this.post(this.current, 'locks', () => resolve({ held }));
      });
    return {
      navigator: { locks: { query, request: this.#requestLock.bind(this) } },
      BroadcastChannel: function (name: string) {
        return open(name);
      },
    };
  }

  #requestLock(name: string, ...args: [LockOptions, () => unknown] | [() => unknown]) {
    const [options, use] = args.length === 2 ? args : [{}, args[0]];
    const { mode = 'exclusive', steal, signal }: LockOptions = options;
    return new Promise((resolve, reject) => {
      const [tab, error] = [this.current, new DOMException('it has ended', 'AbortError')];
      const release = () => this.#release((other) => other === request);
      const abort = () => (release(), reject(error));
      const grant = () => {
        signal?.removeEventListener('abort', abort);
        if (signal?.aborted) return;
        Promise.resolve().then(use).finally(release).then(resolve, reject);
      };
      const request: LockRequest = { name, mode, tab, grant, reject };
      signal?.addEventListener('abort', abort);
      const former = steal ? this.#held.find((it) => it.name === name) : undefined;
      if (former) {
        this.stolenLocks++;
        // The former holder may learn of it very late.
        const notify = () => this.post(former.tab, 'stolen', () => former.reject(error));
        this.#tasks.push({ tab: this.#process, due: this.now + this.random(20_000), run: notify });
      }
      this.#waiting[steal ? 'unshift' : 'push'](request);
      this.#release((other) => other === former);
    });
  }

  /** Ends some requests for locks, and grants those that are next. */
  #release(ends: (request: LockRequest) => boolean): void {
    this.#held = this.#held.filter((it) => !ends(it));
    const waiting = this.#waiting.splice(0).filter((it) => !ends(it));
    for (const request of waiting) {
      const rival = (it: LockRequest) => it.name === request.name;
      const excludes = (it: LockRequest) => rival(it) && [it, request].some(isExclusive);
      const waits = this.#waiting.some(rival) || this.#held.some(excludes);
      (waits ? this.#waiting : this.#held).push(request);
      if (!waits) this.post(request.tab, 'locks', request.grant);
    }
  }

  #storage() {
    const between = (low: number, high: number) => (key: Key) =>
      low <= rank(key) && rank(key) <= high;
    const IDBKeyRange = {
      lowerBound: (key: Key) => between(rank(key), Infinity),
      upperBound: (key: Key) => between(0, rank(key)),
      bound: (low: Key, high: Key, _: boolean, isOpen: boolean) =>
        between(rank(low), rank(high) - Number(isOpen)),
    };
    const open = () => {
      const request = { result: { transaction: () => this.#transaction(), close() {} } };
      this.post(this.current, 'database', () => Reflect.get(request, 'onsuccess')());
      return request;
    };
    // A real blob is read in a task of Node.js, which belongs to no tab.
    const read = (bytes: Uint8Array) =>
      new Promise((resolve) => this.post(this.current, 'blob', () => resolve(bytes.buffer)));
    const Blob = function (parts: Uint8Array[]) {
      return { arrayBuffer: () => read(new Uint8Array(Buffer.concat(parts))) };
    };
    return { IDBKeyRange, Blob, indexedDB: { open } };
  }

  /** A transaction only runs after `commit`, since it would otherwise wait for its tab. */
  #transaction() {
    const [tab, steps] = [this.current, new Array<() => void>()];
    const request = (perform: () => unknown) => {
      const it = { result: undefined as unknown };
      steps.push(() => (it.result = perform()));
      return it;
    };
    const find = (range: Key | Range) =>
      [...this.#records.values()]
        .filter(([key]) => (typeof range === 'function' ? range(key) : rank(key) === rank(range)))
        .sort(([a], [b]) => rank(a) - rank(b));
    const add = (value: unknown, key: Key = ++this.#lastKey) => {
      if (this.#records.has(rank(key))) throw new DOMException('it exists', 'ConstraintError');
      this.#records.set(rank(key), [key, value]);
    };
    const store = {
      add: (value: unknown, key?: Key) => request(() => add(value, key)),
      count: (key: Key) => request(() => find(key).length),
      getAll: (range: Range) => request(() => find(range).map(([, value]) => value)),
      getAllKeys: (range: Range) => request(() => find(range).map(([key]) => key)),
      delete: (range: Key | Range) =>
        request(() => find(range).forEach(([key]) => this.#records.delete(rank(key)))),
    };
    const run = () => {
      const before = new Map(this.#records);
      try {
        steps.forEach((step) => step());
      } catch (error) {
        [this.#records, transaction.error] = [before, error];
      }
      const event = transaction.error ? 'onabort' : 'oncomplete';
      this.post(tab, 'database', () => Reflect.get(transaction, event)());
    };
    const commit = () => this.post(this.#process, 'database', run);
    const transaction = { error: undefined as unknown, objectStore: () => store, commit };
    return transaction;
  }
}

function isExclusive({ mode }: LockRequest): boolean {
  return mode === 'exclusive';
}

function mayRun({ tab, from = tab }: Task): boolean {
  return !tab.isFrozen && (from === tab || !(from.isCutOff || tab.isCutOff));
}
