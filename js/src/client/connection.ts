// Runs the state machine of a client with a WebSocket and a clock.
//
// Browsers delay the timers of a hidden tab, but not its messages. The gateway sends updates regularly, and each
// one causes a step. So pings, and everything else that is due, do not depend on the timer.

import { utf8 } from '../bytes.js';
import { Clock } from '../engine/time.js';
import type { Value } from '../engine/values.js';
import { HamokError, messageOf, requireText } from '../error.js';
import { isTemporary } from './calls.js';
import { Machine } from './machine.js';
import type { Output } from './outbox.js';
import type { Converted, Time } from './requests.js';
import { type Outcome, failureOf } from './wire.js';

/** What a client needs of a `WebSocket`. */
export interface ClientSocket {
  binaryType: string;
  addEventListener(
    type: 'open' | 'message' | 'error' | 'close',
    listener: (event: object) => void,
  ): void;
  send(frame: Uint8Array): void;
  close(): void;
}

/** @internal */
export interface Endpoints {
  urls: string[];
  token: string | (() => string | Promise<string>);
  Socket: new (url: string) => ClientSocket;
}

/** The pause before a call is repeated. It doubles up to the longest one. */
const PAUSE = 100;
const LONGEST_PAUSE = 800;
const MAX_WAIT = 60_000;

/** @internal */
export class Connection {
  readonly machine: Machine;
  /** Are called after each step, once its events are emitted. */
  readonly watchers = new Map<() => void, number>();
  isClosed = false;
  readonly #endpoints: Endpoints;
  readonly #onOutput: (output: Output) => void;
  readonly #clock = new Clock(() => {
    this.machine.certainty.reset();
    this.soon();
  });
  #socket: ClientSocket | undefined;
  /** A token that has arrived too late for its attempt. Otherwise a slow function would never succeed. */
  #late: { token?: string | undefined } = {};
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isQueued = false;

  constructor(endpoints: Endpoints, onOutput: (output: Output) => void) {
    this.#endpoints = endpoints;
    this.#onOutput = onOutput;
    this.machine = new Machine(endpoints.urls.length, (bound) => Math.floor(Math.random() * bound));
    this.soon();
  }

  /** The length of a tick is only known once the client is connected. */
  readonly time: Time = (milliseconds) => ({
    toJSON: () =>
      Math.min(Math.ceil(milliseconds / this.machine.terms!.tickInMs), Number.MAX_SAFE_INTEGER),
  });

  now(): number {
    return this.#clock.now();
  }

  requireOpen(): void {
    if (this.isClosed) throw closed();
  }

  /** Without a timeout, it repeats the call until its outcome is known. */
  async call(request: Converted, timeout = Infinity): Promise<Value> {
    this.requireOpen();
    let outcome: Outcome = ['Done', '', []];
    for (let pause = PAUSE; !request.isEmpty; pause = Math.min(2 * pause, LONGEST_PAUSE)) {
      outcome = await new Promise<Outcome>((reply) => {
        this.machine.calls.add(request, this.now() + timeout, reply);
        this.soon();
      });
      const isTooFast =
        request.waitsForRate && outcome[1] === 'Denied' && `${outcome[2]}` === 'TooFast';
      const mayRepeat = isTooFast || (outcome[0] !== 'Unknown' && isTemporary(outcome));
      if (timeout < Infinity || !mayRepeat) break;
      await this.until(() => false, pause);
    }
    if (outcome[0] !== 'Done') throw failureOf(outcome);
    try {
      return request.decode(...outcome.slice(2)) as Value;
    } catch {
      throw failureOf(['Unknown', 'ResultUnavailable']);
    }
  }

  /** Waits for a step after which the condition holds, or for the time. It fails once the client is closed. */
  until(holds: () => unknown, milliseconds = Infinity): Promise<void> {
    const deadline = this.now() + milliseconds;
    return new Promise((resolve, reject) => {
      const watcher = () => {
        if (this.isClosed) reject(closed());
        else if (holds() || this.now() >= deadline) resolve();
        else return;
        this.watchers.delete(watcher);
      };
      this.watchers.set(watcher, deadline);
      if (this.isClosed) watcher();
      this.soon();
    });
  }

  /** A later connection must not present a token that was requested before this call. */
  forgetToken(): void {
    this.#late = {};
  }

  soon(): void {
    if (this.#isQueued) return;
    this.#isQueued = true;
    queueMicrotask(() => {
      this.#isQueued = false;
      this.#step();
    });
  }

  close(): void {
    const { calls, certainty } = this.machine;
    this.isClosed = true;
    for (const call of calls.pending.values()) calls.giveUp(call, 'Closed');
    certainty.reset();
    this.#closeSocket();
    this.#step();
  }

  #step(): void {
    const now = this.now();
    let next = this.isClosed ? Infinity : this.machine.step(now);
    for (const output of this.machine.outbox.outputs.splice(0)) {
      if (output[0] === 'reply') output[1](output[2]);
      else if (this.isClosed) continue;
      else if (output[0] === 'connect') this.#connect(this.#endpoints.urls[output[1]]!);
      else if (output[0] === 'send') this.#socket?.send(output[1]);
      else {
        if (output[0] === 'close') this.#closeSocket();
        if (output[0] === 'ready') this.forgetToken();
        this.#onOutput(output);
      }
    }
    for (const watcher of [...this.watchers.keys()]) watcher();
    for (const deadline of this.watchers.values()) next = Math.min(next, deadline);
    clearTimeout(this.#timer);
    if (this.isClosed) return;
    this.#timer = setTimeout(() => this.#step(), Math.min(Math.ceil(next - now), MAX_WAIT));
  }

  #connect(url: string): void {
    const { machine } = this;
    const { token, Socket } = this.#endpoints;
    let socket: ClientSocket | undefined;
    // Events of a former connection are ignored.
    const input = (pass: (now: number) => void) => {
      if (socket !== this.#socket) return;
      pass(this.now());
      this.soon();
    };
    const fail = (reason: string) => input((now) => machine.disconnect(now, ['Transport', reason]));
    try {
      socket = this.#socket = new Socket(url);
    } catch (error) {
      return fail(messageOf(error));
    }
    socket.binaryType = 'arraybuffer';
    socket.addEventListener('error', () => fail(`the connection to ${url} has failed`));
    socket.addEventListener('close', () => fail(`${url} has closed the connection`));
    socket.addEventListener('message', (event) => {
      const { data } = event as { data: ArrayBuffer | string };
      // A text is no frame. This one is malformed, too.
      input((now) =>
        machine.receive(now, new Uint8Array(typeof data === 'string' ? [0] : (data as never))),
      );
    });
    socket.addEventListener('open', async () => {
      try {
        const late = this.#late;
        const { token: known } = late;
        late.token = undefined;
        const text = requireText(
          'token',
          known ?? (typeof token === 'string' ? token : await token()),
        );
        utf8(text);
        if (socket !== this.#socket) late.token = text;
        input((now) => machine.onOpened(now, text));
      } catch (error) {
        fail(`the token function has failed: ${messageOf(error)}`);
      }
    });
  }

  #closeSocket(): void {
    const socket = this.#socket;
    this.#socket = undefined;
    socket?.close();
  }
}

/** @internal */
export const closed = (): HamokError => new HamokError('Closed', 'the client is closed');
