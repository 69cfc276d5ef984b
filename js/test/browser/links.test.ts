// Pages on networks that are slow or fail. Time runs ten times as fast here.

import assert from 'node:assert/strict';
import { connectToRelay, type HamokError, type WebSocketLike } from 'hamok';
import { createRelay, type Relay } from 'hamok/node';
import { assertShared, asParty, reports, scenario, until, type World } from '../servers/support.js';

const SPEED = 10;
const [now, date] = [performance.now.bind(performance), Date.now() - performance.now()];
performance.now = () => now() * SPEED;
Date.now = () => date + performance.now();
for (const name of ['setTimeout', 'setInterval'] as const) {
  const start = globalThis[name];
  Reflect.set(globalThis, name, (run: () => void, delay = 0) => start(run, delay / SPEED));
}

/** 400 kbit/s. */
const BYTES_PER_MS = 50;

/** One end of a slow connection. Like a WebSocket, it only delivers whole messages. */
class SlowSocket extends EventTarget {
  binaryType = 'blob';
  readyState = 1;
  bufferedAmount = 0;
  mostBuffered = 0;
  other!: SlowSocket;
  readonly #queue: { data: string | ArrayBuffer; size: number; due: number }[] = [];

  send(message: string | Uint8Array): void {
    const data = typeof message === 'string' ? message : new Uint8Array(message).buffer;
    const due = (this.#queue.at(-1)?.due ?? performance.now()) + message.length / BYTES_PER_MS;
    this.mostBuffered = Math.max(this.mostBuffered, (this.bufferedAmount += message.length));
    if (this.#queue.push({ data, size: message.length, due }) === 1) this.#plan();
  }

  close(): void {
    for (const end of [this, this.other].filter((it) => it.readyState === 1)) {
      end.readyState = 3;
      setImmediate(() => end.dispatchEvent(new Event('close')));
    }
  }

  #plan(): void {
    setTimeout(() => this.#deliver(), Math.max(0, this.#queue[0]!.due - performance.now()));
  }

  #deliver(): void {
    while (this.readyState === 1 && this.#queue[0] && this.#queue[0].due <= performance.now()) {
      const { data, size } = this.#queue[0];
      this.bufferedAmount -= size;
      this.other.dispatchEvent(new MessageEvent('message', { data }));
      this.#queue.shift();
    }
    if (this.readyState === 1 && this.#queue.length > 0) this.#plan();
  }
}

function openPage(world: World, relay: Pick<Relay, 'accept'>) {
  const [sockets, problems] = [new Array<SlowSocket>(), new Array<HamokError>()];
  const open = () => {
    const [near, far] = [new SlowSocket(), new SlowSocket()];
    [near.other, far.other] = [far, near];
    sockets.push(near);
    relay.accept(far as unknown as WebSocketLike);
    return near as unknown as WebSocketLike;
  };
  const onProblem = (problem: HamokError) => void problems.push(problem);
  const hamok = connectToRelay(open, { onProblem, requestTimeoutInMs: Infinity });
  world.defer(() => hamok.close());
  const files = hamok.createMap<string, Uint8Array>({ mapId: 'files' });
  return { hamok, files, sockets, problems };
}

async function startRelay(world: World) {
  const [address] = await world.addresses();
  const server = await world.local({ address, requestTimeoutInMs: Infinity });
  await server.hamok.waitUntilReady();
  const files = server.hamok.createMap<string, Uint8Array>({ mapId: 'files' });
  return { server, files, relay: createRelay(server.hamok) };
}

const fileOf = (length: number) => Uint8Array.from({ length }, (_, at) => at % 251);

scenario('a page with 400 kbit/s receives and writes values of 1 MB', [], async (world) => {
  const { files, relay } = await startRelay(world);
  const file = fileOf(1_000_000);
  await files.set('down', file);
  const page = openPage(world, relay);
  await until('it is ready', () => page.hamok.status.ready);
  assert.ok(Buffer.from(file).equals(page.files.get('down')!));

  page.files.set('up', file).catch(() => {});
  assert.ok(Buffer.from(file).equals(await until('it has arrived', () => files.get('up'))));
  const most = Math.max(...page.sockets.map((socket) => socket.mostBuffered));
  assert.ok(most < 2.5 * file.length, `copies of the call fill the socket: ${most} bytes`);
});

scenario('a page reports a silent relay, and connects again', [], async (world) => {
  const page = openPage(world, { accept() {} });
  await reports(page, 'Waiting');
  await until('it has a second socket', () => page.sockets.length > 1);
});

scenario('a server, its relay and a page need no listener of the program', [], async (world) => {
  const { server, relay } = await startRelay(world);
  const page = openPage(world, relay);
  [server, page].forEach(({ hamok }) => hamok.removeAllListeners());
  await assertShared(server, asParty(page.hamok));
  await page.hamok.close();
  assert.ok(page.sockets.every((socket) => socket.readyState === 3));
});
