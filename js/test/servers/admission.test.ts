// Tokens, addresses and the log of a server in Node.js.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cbor } from 'hamok';
import { connect } from 'hamok/client';
import { Rights } from 'hamok/node';
import WebSocket from 'ws';
import { serve } from './client-port.js';
import { Program, reports, scenario, until } from './support.js';

const UNLIMITED = { atMost: Infinity };
const trusted = (): Rights => Rights.trusted('backend');

scenario('a renewal keeps the connection, and the types of its rights', [], async (world) => {
  const { hamok, tokens, client } = await serve(world);
  const numbers = hamok.createQueue({ queueId: 'numbers', codec: cbor.u8 });
  const texts = hamok.createQueue({ queueId: 'texts', codec: cbor.string });
  const ada = Rights.user('ada').validFor(4000);
  let checks = 0;
  tokens.set('ada', () => {
    checks += 1;
    if (checks === 1) return ada.push(numbers, UNLIMITED).push(texts, UNLIMITED);
    return ada.push(texts, UNLIMITED).push(numbers, UNLIMITED);
  });

  const page = await client('ada');
  const reasons: string[] = [];
  page.on('disconnected', (reason) => reasons.push(reason.code));
  const queue = page.createQueue({ queueId: 'numbers' });
  await until('the first rights have expired', () => checks > 3);

  await queue.push(1);
  await assert.rejects(queue.push('a text'), { message: /WrongType/ });
  assert.deepEqual(reasons, []);
});

scenario('the port for members only talks to its own user and root', ['root'], async (world) => {
  const [address, seed] = await world.addresses();
  const [own, other] = [address, seed].map((it) => it!.split(':'));
  const stranger = `const net = require('net'); process.setuid(4711);
    const show = (socket) => socket.on('data', () => console.error('got data')).on('error', () => {});
    net.createServer(show).listen(${other![1]}, '${other![0]}');
    show(net.connect(${own![1]}, '${own![0]}')).on('close', () => console.error('closed'));`;

  const { problems } = await world.local({ address, seeds: [address, seed!] });
  const program = new Program(world, process.execPath, ['-e', stranger], {});
  await until('its connection is closed', () => program.errors.includes('closed'));
  await until('the seed is refused', () =>
    problems.some(({ message }) => message.includes(seed!) && message.includes('the user 4711')),
  );
  assert(!program.errors.includes('got data'));
});

scenario('an unavailable check is no refusal, and tokens can be long', [], async (world) => {
  const { hamok, tokens, client } = await serve(world);
  const results = [Rights.unavailable(), Rights.unavailable(), trusted()];
  const longest = 'x'.repeat(12_000);
  tokens.set(longest, () => results.shift()!);

  await client(longest);
  assert.deepEqual([results.length, hamok.clientStatus.unauthorized], [0, 0]);
  await assert.rejects(client(`${longest}x`), { code: 'TokenTooLong', message: /12000 bytes/ });
});

scenario('a client tries other addresses, and learns new ones', [], async (world) => {
  const first = await serve(world);
  const [address, listen] = await world.addresses();
  const clients = { listen, advertise: listen, authorize: trusted };
  const second = await world.local({ address, seeds: [first.address], clients });
  await second.hamok.waitUntilReady();

  // The first attempt goes to a random one.
  for (let run = 0; run < 5; run++) {
    const urls = [first.url, first.url, `ws://${listen}`];
    await (await connect({ urls, token: 'new', WebSocket })).close();
  }

  const client = await first.admit(trusted());
  await client.waitUntilCommitHead();
  first.tokens.clear();
  client.reconnect();
  await client.waitUntilCommitHead();
  assert.equal(first.hamok.clientStatus.connections, 0);
});

scenario('a denial is explained, and logged as plain text at a bounded rate', [], async (world) => {
  const { hamok, admit, problems } = await serve(world);
  const cursors = hamok.createMap({ mapId: 'cursors', keyCodec: cbor.u8, valueCodec: cbor.u8 });
  const client = await admit(Rights.user('ada\n').writeKey(cursors, 1, { owned: true }));
  const map = client.createMap({ mapId: 'cursors' });

  const denied = client.transaction({ calls: [map.calls.set(1, 1)] });
  await assert.rejects(denied, { code: 'Denied', collection: 'cursors', message: /owned/ });
  await Promise.allSettled(Array.from({ length: 100 }, () => map.read(2)));

  const lines = problems.map(({ message }) => message).filter((line) => /denied/.test(line));
  assert.match(lines[0]!, /user "ada\\n"; collection "cursors"; from 127\.0\.0\.1:\d+$/);
  assert(lines.length < 50);
});

scenario('an expired certificate of the port is a problem', ['openssl'], async (world) => {
  const cwd = world.folder();
  mkdirSync(cwd);
  for (const line of [
    'req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pages -keyout key -out request',
    'x509 -req -in request -key key -days 0 -out cert',
  ]) {
    execFileSync('openssl', line.split(' '), { cwd, stdio: 'pipe' });
  }

  const tls = { cert: readFileSync(join(cwd, 'cert')), key: readFileSync(join(cwd, 'key')) };
  const problem = await reports(await serve(world, { tls }), 'CertificateExpired');
  assert.match(problem.message, /clients/);
});
