// The servers of the simulator only send valid handshakes. These tests send others.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { describe } from 'node:test';
import { insist, PATIENCE, portOf, reports, scenario, until } from './support.js';
import type { World } from './support.js';

/** Accepts connections at an address until the test ends. */
async function serve(world: World, address: string, accept: (socket: Socket) => void) {
  const server = createServer((socket) => {
    world.defer(() => socket.destroy());
    accept(socket.on('error', () => {}));
  });
  world.defer(() => server.close());
  await once(server.listen(portOf(address), '127.0.0.1'), 'listening');
}

function frame(...parts: (string | number[])[]): Buffer {
  const bytes = Buffer.concat([[0, 0, 0, 0], ...parts].map((part) => Buffer.from(part)));
  bytes.writeUInt32BE(bytes.length - 4);
  return bytes;
}

/** Returns a frame that ends with its FNV-1a checksum. */
function checkedFrame(...parts: (string | number[])[]): Buffer {
  let hash = 0xcbf29ce484222325n;
  for (const byte of frame(...parts).subarray(4)) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }

  const checksum = Buffer.alloc(8);
  checksum.writeBigUInt64BE(hash);
  return frame(...parts, [...checksum], 'sum', [255]);
}

/** Sends bytes, and returns all that arrive until the server closes the connection. */
async function exchange(address: string, bytes: Buffer, ends = false): Promise<Buffer> {
  const [socket, chunks] = [connect(portOf(address), '127.0.0.1'), new Array<Buffer>()];
  socket.on('error', () => {}).on('data', (chunk: Buffer) => chunks.push(chunk));
  socket[ends ? 'end' : 'write'](bytes);
  await new Promise((resolve, reject) => {
    socket.on('close', resolve).setTimeout(PATIENCE, () => reject(new Error('it remains open')));
  });
  return Buffer.concat(chunks);
}

describe('connections', { concurrency: 8 }, () => {
  scenario('with invalid frames are closed, and the server continues', [], async (world) => {
    const [address, own] = await world.addresses();
    const server = await world.local({ address });
    await insist(server, 'set ada 7');
    // The server 9 wants to send messages. It has three features, and an empty profile.
    const profile = [1, ...Array<number>(19).fill(0)];
    const hello = checkedFrame('hamok\x01\x05hamok\x09', [own.length], own, [0, 7], profile);
    const welcome = await until('it replies', async () => {
      const reply = await exchange(address, Buffer.concat([hello, frame('no envelope')]));
      return reply.length > 0 ? reply : undefined;
    });
    assert.ok(welcome.includes(address));
    const invalid = [
      Buffer.from('GET / HTTP/1.1\r\n\r\n'),
      frame(),
      frame('hamok\x01', Array<number>(40).fill(255)),
      Buffer.concat([hello, Buffer.of(255, 255, 255, 255)]),
      // These two never become complete.
      hello.subarray(0, 9),
      Buffer.concat([hello, Buffer.of(0, 1, 0, 0, 1)]),
    ];
    await Promise.all(invalid.map((bytes) => exchange(address, bytes)));
    for (let length = 4; length < hello.length; length++) {
      await exchange(address, frame([...hello.subarray(4, length)]), true);
    }
    await until('it names its version', async () =>
      (await exchange(address, frame('hamok\x07'))).includes('hamok\x01'),
    );
    assert.equal(await insist(server, 'get ada'), '7');
  });

  scenario('of a release before 0.1.6 are refused', [], async (world) => {
    const [address, own] = await world.addresses();
    const server = await world.local({ address });
    // Such a server reports this reply as another version of the protocol.
    const hello = frame('hamok\x01\x05hamok', [7], [own.length], own, [0]);
    assert.ok((await exchange(address, hello)).includes('hamok\x02'));
    assert.equal(await insist(server, 'members'), '1');
  });

  scenario('to a seed with invalid replies are reported', [], async (world) => {
    const [address, ...seeds] = await world.addresses();
    const replies = new Map([
      [frame('hamok\x09'), 'it uses version 9 of the protocol'],
      [frame('hamok\x01', [0, 1, 0, 1, 255, 255, 255, 255, 15]), 'it does not speak this protocol'],
      [Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n'), 'it speaks another protocol'],
    ]);
    for (const [number, reply] of [...replies.keys()].entries()) {
      await serve(world, seeds[number]!, (socket) => socket.resume().write(reply));
    }
    const { problems } = await world.local({ address, seeds: seeds.slice(0, replies.size) });
    await until('all reasons are named', () =>
      [...replies.values()].every((text) => problems.some((it) => it.message.includes(text))),
    );
  });

  scenario('to another cluster are reported', [], async (world) => {
    const [a, b] = await world.addresses();
    await world.local({ address: a });
    const stranger = await world.local({ address: b, seeds: [a], cluster: 'other' });
    const { message } = await reports(stranger, 'WrongGroup');
    assert.match(message, /the cluster is "hamok", not "other"/);
  });
});
