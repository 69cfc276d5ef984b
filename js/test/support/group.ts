// Nodes in this process, with simulated time and seeded ids. So each test runs the same on every machine.
// HAMOK_SEED selects other runs.

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import type { TestContext } from 'node:test';
import { Hamok, type HamokConfig, type HamokStorage } from 'hamok';

export class MemoryStorage implements HamokStorage {
  content: Uint8Array | undefined;
  isClosed = false;

  load() {
    return this.content;
  }

  async write(bytes: Uint8Array, replace: boolean) {
    this.content = replace ? bytes : Buffer.concat([this.content!, bytes]);
  }

  close() {
    this.isClosed = true;
  }
}

const SEED = process.env['HAMOK_SEED'] ?? '0';

export class Group {
  readonly nodes: Hamok[] = [];
  /** These nodes neither send nor receive. */
  readonly isolated = new Set<Hamok>();
  /** Returns whether a message is lost. */
  loses = (_from: Hamok, _to: Hamok) => false;
  now = 0;
  /** How far the wall clock is ahead. */
  slept = 0;
  readonly timers = new Map<object, { due: number; callback: () => void }>();

  /** Replaces the clocks, timers and random numbers until the test ends. */
  constructor(t: TestContext) {
    // A mock of the test runner would record each call.
    const replace = (owner: object, name: string, replacement: unknown) => {
      const original: unknown = Reflect.get(owner, name);
      Reflect.set(owner, name, replacement);
      t.after(() => void Reflect.set(owner, name, original));
    };
    t.after(() => this.nodes.forEach((node) => node.stop()));
    let drawn = 0;
    const next = () =>
      createHash('sha256').update(`${SEED} ${t.name} ${drawn++}`).digest().readBigUInt64LE();
    replace(crypto, 'getRandomValues', (numbers: BigUint64Array) => numbers.map(next));
    replace(performance, 'now', () => this.now);
    replace(Date, 'now', () => this.now + this.slept);
    replace(globalThis, 'clearTimeout', (timer: object) => this.timers.delete(timer));
    replace(globalThis, 'setTimeout', (callback: () => void, delay: number) => {
      const timer = { due: this.now + delay, callback };
      this.timers.set(timer, timer);
      return timer;
    });
  }

  /** Returns a group whose nodes are all ready. */
  static async of(t: TestContext, size: number, config = (): HamokConfig => ({})): Promise<Group> {
    const group = new Group(t);
    for (let i = 0; i < size; i++) group.add({ found: size === 1, ...config() });
    for (const node of group.nodes) node.start();
    await group.run(Promise.all(group.nodes.map((node) => node.waitUntilReady())));
    return group;
  }

  /** Connects a new node, which knows all others and is known to them. It is not started. */
  add(config: HamokConfig = {}): Hamok {
    const node = new Hamok(config);
    node.on('message', (message, id) => {
      for (const to of this.nodes.filter((other) => other.localPeerId === id)) {
        const isCut = this.isolated.has(node) || this.isolated.has(to);
        if (!isCut && !this.loses(node, to)) to.accept(message);
      }
    });
    for (const other of this.nodes) {
      node.addRemotePeerId(other.localPeerId);
      other.addRemotePeerId(node.localPeerId);
    }
    this.nodes.push(node);
    return node;
  }

  get leader(): Hamok {
    const leader = this.nodes.find((node) => node.run && node.leader && !this.isolated.has(node));
    assert(leader, 'there is no leader');
    return leader;
  }

  get followers(): [Hamok, Hamok] {
    return this.nodes.filter((node) => node !== this.leader) as [Hamok, Hamok];
  }

  /** Creates something on the leader and on two followers. */
  each<T>(create: (node: Hamok) => T): [T, T, T] {
    return [this.leader, ...this.followers].map(create) as [T, T, T];
  }

  /** Lets time pass until the promise has settled. */
  async run<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = () => (isSettled = true);
    promise.then(settle, settle);
    await this.until(() => isSettled);
    return promise;
  }

  async until(holds: () => unknown): Promise<void> {
    const deadline = this.now + 300_000;
    while ((await this.#settle(), !holds())) {
      assert(this.now < deadline, `still waiting for ${holds}`);
      this.#advance(deadline);
    }
  }

  async pass(time: number): Promise<void> {
    const end = this.now + time;
    while ((await this.#settle(), this.now < end)) this.#advance(end);
  }

  async #settle(): Promise<void> {
    for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate);
  }

  #advance(limit: number): void {
    const next = Math.min(limit, ...[...this.timers.values()].map(({ due }) => due));
    this.now = Math.max(this.now, next);
    for (const [timer, { due, callback }] of [...this.timers]) {
      if (due <= this.now && this.timers.delete(timer)) callback();
    }
  }
}

/** Collects these events of an emitter, each as its name and its arguments. */
export function record(emitter: { on(name: never, listener: never): unknown }, ...names: string[]) {
  const events: unknown[][] = [];
  for (const name of names) {
    emitter.on(name as never, ((...args: unknown[]) => events.push([name, ...args])) as never);
  }
  return events;
}
