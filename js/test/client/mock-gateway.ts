// A client with a socket, a clock and timers that the test controls.

import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { HamokClient, type HamokClientConfig, cbor } from 'hamok/client';
import { Reader } from '../../src/cbor/format.js';
import { any } from '../../src/cbor/any.js';

export type Message = [string, ...unknown[]];

const LEASE = 9;
export const bytes = cbor.any.encode;
export const welcome = (group = 1, version = 1, window = 16): Message => [
  'Welcome',
  [version, group, 50e6, 50, 300, window, 1000, 1000],
];
export const done = (id: unknown, ...answer: unknown[]): Message => [
  'Reply',
  id,
  ['Done', 1, answer],
];
export const insert = (key: unknown, value: unknown) => [
  'Map',
  ['Insert', [bytes(key), bytes(value)]],
];

/** Plays the gateway. No timer of the client runs until {@link runTimer}, as in a hidden tab. */
export class Gateway {
  readonly client: HamokClient;
  readonly reasons: string[] = [];
  /** Those of all attempts. */
  readonly urls: string[] = [];
  /** What the client has sent, and the test has not taken. */
  received: Message[] = [];
  /** The number of frames that it has sent. */
  frames = 0;
  window = 16;
  now = 0;
  slept = 0;
  lease: number | null = null;
  #socket = new EventTarget();
  #timer = () => {};

  constructor(t: TestContext, config: Partial<HamokClientConfig> = {}) {
    t.mock.method(performance, 'now', () => this.now);
    t.mock.method(Date, 'now', () => this.now + this.slept);
    t.mock.method(
      globalThis,
      'setTimeout',
      (callback: () => void) => void (this.#timer = callback),
    );
    const send = (frame: Uint8Array) => {
      this.frames += 1;
      for (const from = new Reader(frame); from.at < frame.length;)
        this.received.push(any.read(from) as Message);
    };
    const open = (url: string): EventTarget => {
      this.urls.push(url);
      this.#socket = Object.assign(new EventTarget(), { send, close() {} });
      return this.#socket;
    };
    const WebSocket = function (url: string) {
      return open(url);
    } as never;
    this.client = new HamokClient({ urls: ['ws://127.0.0.1:1'], token: '', WebSocket, ...config });
    this.client.on('disconnected', (reason) => this.reasons.push(reason.code));
  }

  async runTimer(milliseconds: number): Promise<void> {
    await turn();
    this.now += milliseconds;
    this.#timer();
    await turn();
  }

  async open(): Promise<void> {
    this.#socket.dispatchEvent(new Event('open'));
    await turn();
  }

  async close(): Promise<void> {
    this.#socket.dispatchEvent(new Event('close'));
    await turn();
  }

  async connect(group = 1): Promise<void> {
    await this.runTimer(this.reasons.length > 0 ? 30_000 : 0);
    await this.open();
    await this.frame(new Uint8Array(bytes(welcome(group, 1, this.window))).buffer);
  }

  /** Accepts the next attempt with version 2, and sends the first update. */
  async admit(user: string, ...update: Message[]): Promise<void> {
    await this.runTimer(2000);
    await this.open();
    await this.send(welcome(1, 2, this.window), ['Admitted', bytes(user), null]);
    await this.update(...update);
  }

  async send(...messages: unknown[]): Promise<void> {
    await this.frame(Uint8Array.from(messages.flatMap((message) => [...bytes(message)])).buffer);
  }

  /** Returns the calls that the client has sent. */
  async calls(): Promise<{ id: number; method: unknown[] }[]> {
    await turn();
    const calls = this.take('Call') as [string, [number, 0, 0, 0, unknown[]]][];
    return calls.map(([, [id, , , , method]]) => ({ id, method }));
  }

  async frame(data: ArrayBuffer | string): Promise<void> {
    this.#socket.dispatchEvent(Object.assign(new Event('message'), { data }));
    await turn();
  }

  /** Sends an update, which also answers the pings. */
  async update(...messages: Message[]): Promise<void> {
    await turn();
    const pongs = this.take('Ping').map(([, number]) => [
      'Pong',
      number,
      this.lease && [this.lease, 300],
    ]);
    const all = [...messages, ...pongs, ['End', [10, Math.floor(this.now / 50), this.lease, 0, 9]]];
    await this.send(...all);
  }

  take(name: string): Message[] {
    const found = this.received.filter(([it]) => it === name);
    this.received = this.received.filter(([it]) => it !== name);
    return found;
  }

  /** Answers the next call, and returns its method. */
  async answer(answer: unknown[], ...messages: Message[]): Promise<unknown[]> {
    await turn();
    const calls = this.take('Call') as [string, unknown[]][];
    assert.equal(calls.length, 1);

    const [, call] = calls[0]!;
    const [id, , , , method] = call;
    await this.update(...messages, done(id, ...answer));
    return method as unknown[];
  }

  /** Answers the calls that precede the first request that needs an owner. */
  async openLease(): Promise<void> {
    await this.connect();
    await this.update();
    await this.answer(['Session', 5]);
    this.lease = LEASE;
    await this.answer(['Nothing']);
  }
}
