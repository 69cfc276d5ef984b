// Our WebSocket server and that of the package `ws` get the same random bytes. HAMOK_SEED selects other ones.
//
// Ours differs on purpose in two ways. It passes a text message on as bytes, without checking its UTF-8. And it
// always sends a close code, 1000 where `ws` sends none.

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, type Server, connect, createServer } from 'node:net';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { WebSocketServer } from 'ws';
import { ClientSocket, type HttpRequest } from '../src/node/websocket.js';

const CONTINUATION = 0;
const TEXT = 1;
const BINARY = 2;
const CLOSE = 8;
const PING = 9;
const PONG = 10;
const FINAL = 0x80;
const MASKED = 0x80;
const NORMAL = 1000;

const SEED = process.env.HAMOK_SEED ?? '0';
/** The sizes at which the encoding of a length changes. */
const SIZES = [0, 1, 125, 126, 127, 65_535, 65_536];
const CLOSE_CODES = [
  0, 999, 1000, 1001, 1003, 1004, 1006, 1007, 1014, 1015, 2999, 3000, 4999, 5000,
];
const HANDSHAKE = [
  'GET / HTTP/1.1',
  'Host: localhost',
  'Upgrade: websocket',
  'Connection: Upgrade',
  'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==',
  'Sec-WebSocket-Version: 13',
  '\r\n',
].join('\r\n');

/** What a client sends, and how the server is set up. */
interface Script {
  /** The handshake and the first message, as the chunks of TCP. */
  opening: Buffer[];
  /** The server's reply to the first message. */
  greeting: Buffer;
  /** What the client sends after the greeting. */
  chunks: Buffer[];
  maxBytes: number;
}

/** What a server has made of a script. Bytes are shown as their digests. */
interface Outcome {
  received: string[];
  sent: string[];
  closeCode: number;
}

/** Returns a server for one connection, which adds its messages to `received`. */
type Serve = (script: Script, received: string[]) => Server;

/** Numbers that are the same in every run (xorshift32). */
class Random {
  #state: number;

  constructor(name: string) {
    this.#state = createHash('sha1').update(`${SEED} ${name}`).digest().readInt32BE() | 1;
  }

  below(limit: number): number {
    this.#state ^= this.#state << 13;
    this.#state ^= this.#state >>> 17;
    this.#state ^= this.#state << 5;
    return (this.#state >>> 0) % limit;
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  pick<T>(values: T[]): T {
    return values[this.below(values.length)]!;
  }

  /** Long results repeat after a prime number of bytes, so that a wrong offset still shows. */
  bytes(length: number): Buffer {
    const pattern = Array.from({ length: Math.min(length, 61) + 1 }, () => this.below(256));
    return Buffer.alloc(length, Buffer.from(pattern.slice(0, 61)));
  }
}

test('random frames give the same messages, pongs and close code as in ws', async () => {
  const closeCodes = new Set<number>();
  for (let run = 0; run < 150; run++) {
    const random = new Random(`frames ${run}`);
    const script = scriptOf(random, (maxBytes) => conversation(random, maxBytes));

    const outcome = await play(ours(), script);
    assert.deepEqual(outcome, await play(theirs, script), `run ${run}`);
    closeCodes.add(outcome.closeCode);
  }

  for (const code of [NORMAL, 1002, 1009]) {
    assert.ok(closeCodes.has(code), `no run has ended with ${code}`);
  }
});

test('damaged frames never throw, and give the same messages as in ws', async () => {
  for (let run = 0; run < 60; run++) {
    const random = new Random(`damage ${run}`);
    const script = scriptOf(random, (maxBytes) => damage(random, conversation(random, maxBytes)));

    // The close codes may differ, since `ws` already judges a header that is incomplete.
    const outcome = await play(ours(), script);
    const expected = await play(theirs, script);
    assert.deepEqual(outcome.received, expected.received, `run ${run}`);

    // A limited client has a budget, which may end its connection earlier.
    const { received } = await play(ours({ isLimited: true }), script);
    assert.deepEqual(received, expected.received.slice(0, received.length), `run ${run}`);
  }
});

test('a damaged handshake never throws, and its connection ends', async () => {
  for (let run = 0; run < 40; run++) {
    const random = new Random(`handshake ${run}`);
    const bytes = damage(random, [Buffer.from(HANDSHAKE), frame(random, FINAL | BINARY, 3)]);
    const chunks = split(random, bytes);
    await play(ours(), { opening: [], greeting: Buffer.of(), chunks, maxBytes: 100 });
  }
});

test('the reply to a close frame repeats its code, unless that is invalid', async () => {
  const replies: [content: number[], code: number][] = [
    [[], NORMAL],
    [[0x03, 0xe9], 1001],
    [[0x0f, 0xa0, 0x21], 4000],
    [[0x03], 1002],
    [[0x03, 0xed], 1002],
  ];
  for (const [content, code] of replies) {
    const random = new Random('close');
    const script = scriptOf(random, () => [frame(random, FINAL | CLOSE, Buffer.from(content))]);
    assert.equal((await play(ours(), script)).closeCode, code);
  }
});

test('a control frame with an extended length is a protocol error', async () => {
  const ping = Buffer.of(FINAL | PING, MASKED | 126, 0, 0, 1, 2, 3, 4);
  const script = scriptOf(new Random('ping'), () => [ping]);
  assert.equal((await play(ours(), script)).closeCode, 1002);
});

function ours({ isLimited = false } = {}): Serve {
  return ({ greeting, maxBytes }, received) =>
    createServer((stream) => {
      const limit = {
        frameBytes: 4096,
        unansweredBytes: Infinity,
        otherMessages: Infinity,
      };
      const ofLimited = isLimited ? { unansweredBytes: 16 * maxBytes, otherMessages: 200 } : {};
      const socket = new ClientSocket(stream, limit, {
        parse: findRequest,
        onProbe() {},
        onFailedHandshake() {},
        onClosed() {},
        onMessage(message) {
          received.push(digest(message));
          if (received.length > 1) return;
          socket.nextLimit = { ...limit, ...ofLimited, frameBytes: maxBytes };
          socket.send(greeting, () => {});
        },
      });
    });
}

/** Stands for the parser of the engine, which `servers/port.test.ts` tests. */
function findRequest(bytes: Uint8Array, searched: number): HttpRequest | undefined {
  const end = Buffer.from(bytes).indexOf('\r\n\r\n', Math.max(0, searched - 3));
  return end < 0 ? undefined : { type: 'upgrade', key: 'a', length: end + 4 };
}

function theirs({ greeting, maxBytes }: Script, received: string[]): Server {
  const server = createHttpServer();
  const sockets = new WebSocketServer({ server, maxPayload: maxBytes, skipUTF8Validation: true });
  sockets.on('connection', (socket) => {
    // The close code shows the error.
    socket.on('error', () => {});
    socket.on('message', (message: Buffer) => {
      received.push(digest(message));
      if (received.length === 1) socket.send(greeting);
    });
  });
  return server;
}

async function play(serve: Serve, script: Script): Promise<Outcome> {
  const received: string[] = [];
  const server = serve(script, received).listen(0, '127.0.0.1');
  await once(server, 'listening');

  const { port } = server.address() as AddressInfo;
  const client = connect({ host: '127.0.0.1', port, noDelay: true, allowHalfOpen: true });
  const closed = new Promise((resolve) => client.on('close', resolve));
  let replies = Buffer.of();
  client.on('data', (chunk: Buffer) => (replies = Buffer.concat([replies, chunk])));
  // A server may close the connection while the client still writes.
  client.on('error', () => {});

  let hasTimedOut = false;
  client.setTimeout(10_000, () => {
    hasTimedOut = true;
    client.destroy();
  });

  const write = async (chunks: Buffer[]) => {
    for (const chunk of chunks) {
      await new Promise((resolve) => client.write(chunk, resolve));
      // The server reads each chunk before the next one is written.
      await setImmediate();
      await setImmediate();
    }
  };

  await write(script.opening);
  while (script.opening.length > 0 && !client.destroyed && parse(replies).sent.length === 0) {
    await setImmediate();
  }
  await write(script.chunks);
  client.end();
  await closed;
  server.close();

  assert.ok(!hasTimedOut, 'the server has neither replied nor closed the connection');
  return { received, ...parse(replies) };
}

/** Returns the complete frames after the reply to the handshake. */
function parse(replies: Buffer): Omit<Outcome, 'received'> {
  const sent: string[] = [];
  const headerEnd = replies.indexOf('\r\n\r\n');
  let rest = replies.subarray(headerEnd < 0 ? replies.length : headerEnd + 4);

  while (rest.length >= 2) {
    const short = rest.readUInt8(1);
    const start = short < 126 ? 2 : short === 126 ? 4 : 10;
    if (rest.length < start) break;
    const length =
      short < 126 ? short : short === 126 ? rest.readUInt16BE(2) : rest.readUInt32BE(6);
    if (rest.length < start + length) break;

    if (rest[0] === (FINAL | CLOSE)) {
      return { sent, closeCode: length === 0 ? NORMAL : rest.readUInt16BE(start) };
    }
    sent.push(digest(rest.subarray(0, start + length)));
    rest = rest.subarray(start + length);
  }
  return { sent, closeCode: NORMAL };
}

function scriptOf(random: Random, frames: (maxBytes: number) => Buffer[]): Script {
  const maxBytes = random.pick([125, 126, 4096, 65_535, 65_536, 70_000]);
  return {
    opening: split(random, [Buffer.from(HANDSHAKE), frame(random, FINAL | BINARY, 5)]),
    greeting: random.bytes(random.pick(SIZES)),
    chunks: split(random, frames(maxBytes)),
    maxBytes,
  };
}

/** Returns messages with control frames between their fragments, sometimes an invalid frame, and a close. */
function conversation(random: Random, maxBytes: number): Buffer[] {
  const frames: Buffer[] = [];
  const sizes = SIZES.filter((size) => size < maxBytes);

  for (let count = random.below(6); count > 0; count--) {
    let left = random.oneIn(12) ? maxBytes + 1 : random.pick([...sizes, maxBytes]);
    let type = random.pick([TEXT, BINARY]);
    while (random.oneIn(2)) {
      const size = random.oneIn(4) ? random.pick([0, left]) : random.below(left + 1);
      frames.push(frame(random, type, size));
      left -= size;
      type = CONTINUATION;
      if (random.oneIn(2)) {
        frames.push(frame(random, FINAL | random.pick([PING, PONG]), random.pick([0, 7, 125])));
      }
    }
    frames.push(frame(random, FINAL | type, left));
  }

  if (random.oneIn(3)) frames.splice(random.below(frames.length + 1), 0, oddFrame(random));
  return [...frames, closeFrame(random)];
}

/** Returns a frame that is invalid in most places. */
function oddFrame(random: Random): Buffer {
  switch (random.below(5)) {
    case 0:
      return frame(random, random.below(256), random.below(4));
    case 1:
      return frame(random, random.pick([0, FINAL]) | random.below(16), random.pick([0, 126]));
    case 2:
      return Buffer.of(FINAL | BINARY, 4, 1, 2, 3, 4);
    case 3:
      return Buffer.of(FINAL | PING, MASKED | 126, 0, 0, 1, 2, 3, 4);
    default:
      return Buffer.concat([Buffer.of(FINAL | BINARY, MASKED | 127, 0xff), random.bytes(11)]);
  }
}

function closeFrame(random: Random): Buffer {
  const content = random.bytes(random.pick([0, 1, 2, 2, 20, 125]));
  if (content.length >= 2) content.writeUInt16BE(random.pick(CLOSE_CODES));
  return frame(random, FINAL | CLOSE, content);
}

/** Returns a masked frame with this content, or with this number of random bytes. */
function frame(random: Random, first: number, contentOrSize: Buffer | number): Buffer {
  const content = typeof contentOrSize === 'number' ? random.bytes(contentOrSize) : contentOrSize;
  const { length } = content;

  let header = Buffer.of(first, MASKED | length);
  if (length >= 1 << 16) {
    header = Buffer.of(first, MASKED | 127, 0, 0, 0, 0, 0, 0, 0, 0);
    header.writeUInt32BE(length, 6);
  } else if (length >= 126) {
    header = Buffer.of(first, MASKED | 126, length >> 8, length & 0xff);
  }

  const mask = random.bytes(4);
  return Buffer.concat([header, mask, content.map((byte, at) => byte ^ mask[at & 3]!)]);
}

/** Changes a few bytes, mostly in headers. */
function damage(random: Random, frames: Buffer[]): Buffer[] {
  for (let count = 1 + random.below(3); count > 0; count--) {
    const bytes = random.pick(frames);
    bytes[random.below(random.pick([2, 6, bytes.length]))] = random.below(256);
  }
  return frames;
}

/** Joins the frames, and cuts them into chunks. Most cuts are within a header. */
function split(random: Random, frames: Buffer[]): Buffer[] {
  const all = Buffer.concat(frames);
  const chunks: Buffer[] = [];
  let chunkStart = 0;
  let frameStart = 0;

  for (const { length } of frames) {
    if (random.oneIn(2)) {
      const cut = frameStart + random.below(random.oneIn(3) ? length : Math.min(length, 15));
      chunks.push(all.subarray(chunkStart, cut));
      chunkStart = cut;
    }
    frameStart += length;
  }
  return [...chunks, all.subarray(chunkStart)];
}

function digest(bytes: Uint8Array): string {
  return `${bytes.length} bytes, ${createHash('sha1').update(bytes).digest('hex')}`;
}
