// The port for clients, as proxies and load balancers use it. The server in Rust passes the same table of requests.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type Socket, createConnection } from 'node:net';
import { join } from 'node:path';
import * as tls from 'node:tls';
import { cbor } from 'hamok';
import { connect } from 'hamok/client';
import { Rights, type TlsConfig } from 'hamok/node';
import WebSocket from 'ws';
import { ECDSA, type Served, issue, serve, trusting } from './client-port.js';
import { PACKAGE, PATIENCE, portOf, scenario, until } from './support.js';

const TABLE = join(PACKAGE, '../tokio/tests/cluster/requests.txt');
const PROBE = 'GET / HTTP/1.0\r\n\r\n';
const UPGRADE =
  'Upgrade: websocket~Connection: Upgrade~Sec-WebSocket-Version: 13~Sec-WebSocket-Key: a~';
const RSA = 'rsa:2048';

scenario('each request has its response and its line in the log', [], async (world) => {
  const server = await serve(world);
  await runTable(server, () => open(server.listen));
});

scenario('the same holds with TLS 1.2 and RSA', ['openssl'], async (world) => {
  const { ca, cert, key } = await issue(world, RSA);
  const server = await serve(world, { tls: { cert, key } });
  await runTable(server, () => openWithTls12(server.listen, ca));

  const socket = await openWithTls12(server.listen, ca);
  const error = await new Promise((resolve) =>
    socket.on('error', resolve).renegotiate({}, resolve),
  );
  socket.destroy();
  assert.match(String(error), /no renegotiation/);
});

scenario('a server is only ready while it has a leader', [], async (world) => {
  const [first, second, listen] = await world.addresses();
  const seeds = [first, second];
  const responds = (status: string) =>
    until(status, async () => (await exchange(await open(listen), PROBE)).includes(status));

  await world.local({ address: first, seeds, clients: { listen, authorize: () => undefined } });
  await responds('503');

  const { hamok } = await world.local({ address: second, seeds });
  await hamok.waitUntilReady();
  await responds('200');

  hamok.stop();
  await responds('503');
});

scenario('failed handshakes of TLS are logged at a bounded rate', ['openssl'], async (world) => {
  const issued = await issue(world, ECDSA);
  const server = await serve(world, { tls: issued });

  const begun = performance.now();
  for (let count = 0; count < 100; count++) await exchange(await open(server.listen), PROBE);
  await assert.rejects(server.client('wrong', trusting(issued)), { code: 'Unauthorized' });

  const lines = failures(server);
  assert(lines.length >= 10 && lines.length <= 11 + (performance.now() - begun) / 1000, `${lines}`);
  assert.match(lines[0]!, /must use TLS 1.2 or 1.3.*from 127/);
});

scenario('a certificate is replaced while the port runs', ['openssl'], async (world) => {
  const first = await issue(world, ECDSA);
  const second = await issue(world, RSA);
  const { hamok, listen, tokens, client, problems } = await serve(world, { tls: first });

  for (const invalid of [{ cert: second.cert, key: first.key }, { cert: '', key: '' }, undefined]) {
    assert.throws(() => hamok.replacePortCertificate(invalid!), { code: 'InvalidConfig' });
  }
  tokens.set('token', () => Rights.trusted(''));
  const connected = await client('token', trusting(first));

  hamok.replacePortCertificate(second);
  assert.match(await exchange(await openWithTls12(listen, second.ca), PROBE), /200/);
  await connected.waitUntilCommitHead();

  hamok.replacePortCertificate(await issue(world, ECDSA, 0));
  await until('the expiry is reported', () =>
    problems.some(({ message }) => /port for clients.*expire/.test(message)),
  );
});

scenario('members refuse TLS 1.2', ['openssl'], async (world) => {
  const [address] = await world.addresses();
  const issued = await issue(world, ECDSA);
  await world.local({ address, tls: issued });
  await assert.rejects(openWithTls12(address, issued.ca), /protocol version/);
});

scenario('both sides need a setting beyond loopback', [], async (world) => {
  // An address of IPv4 within IPv6 does not count as loopback, but no other machine can reach this one.
  const [address] = await world.addresses();
  const listen = `[::ffff:127.0.0.1]:${portOf(address)}`;
  const asText = { allowUnencrypted: 'false' as never };
  await assert.rejects(serve(world, { listen }), { code: 'Unencrypted' });
  await assert.rejects(serve(world, { listen, ...asText }), { code: 'InvalidConfig' });

  const { hamok } = await serve(world, {
    listen,
    allowUnencrypted: true,
    authorize: () => Rights.trusted(''),
  });
  assert.throws(() => hamok.replacePortCertificate({ cert: '', key: '' }), /started without/);

  const config = { urls: [`ws://${listen}/hamok?a=b`], token: '', WebSocket };
  await assert.rejects(connect(config), /allowUnencrypted/);
  await assert.rejects(connect({ ...config, ...asText }), { code: 'InvalidArgument' });
  const client = await connect({ ...config, allowUnencrypted: true });
  await client.close();
});

scenario('a call runs if it arrives together with the end of its connection', [], async (world) => {
  const { hamok, tokens, client } = await serve(world);
  const config = { mapId: 'map', keyCodec: cbor.string, valueCodec: cbor.string };
  const stored = hamok.createMap(config);
  tokens.set('token', () => Rights.user('ada').write(stored, { atMost: 10 }));

  // Like a page that is closed, it cannot connect again to repeat the call.
  class Leaving extends WebSocket {
    override send(frame: Uint8Array): void {
      super.send(frame);
      if (!Buffer.from(frame).includes('goodbye')) return;
      tokens.clear();
      this.close();
    }
  }
  const map = (await client('token', Leaving as never)).createMap(config);
  await map.set('ada', 'hello');

  map.set('ada', 'goodbye').catch(() => {});
  await until('the call has run', () => stored.get('ada') === 'goodbye');
});

scenario('connections wait while the event loop is blocked', [], async (world) => {
  if (process.platform !== 'linux') return;

  const { listen } = await serve(world);
  const count = Math.min(1500, Number(readFileSync('/proc/sys/net/core/somaxconn', 'utf8')));
  const script = `set -e; for _ in {1..${count}}; do : >/dev/tcp/127.0.0.1/${portOf(listen)}; done`;
  execFileSync('bash', ['-c', script], { timeout: PATIENCE });
});

async function runTable(server: Served, openSocket: () => Promise<Socket>): Promise<void> {
  // HAProxy ends its check of TCP with a reset.
  (await open(server.listen)).resetAndDestroy();
  await exchange(await open(server.listen), '');

  let logged = 0;
  for (const row of readFileSync(TABLE, 'utf8').match(/^[^#\n].*/gm)!) {
    const [request = '', status, end = '', reason] = row.split('|').map(expand);
    const response = await exchange(await openSocket(), request);
    assert.equal(response.split(' ')[1] ?? '', status, row);
    assert(response.endsWith(end), `${row}: ${response}`);
    if (!reason) continue;

    const line = await until(row, () => failures(server)[logged]);
    assert(line.includes(reason) && line.includes('from 127.'), `${row}: ${line}`);
    assert.doesNotMatch(line, /hunter2/);
    logged += 1;
  }
}

function expand(column: string): string {
  return column
    .trim()
    .replace('UPGRADE', UPGRADE)
    .replace(/\{(.*)\*(\d+)\}/, (_, part: string, count: string) => part.repeat(Number(count)))
    .replaceAll('~', '\r\n')
    .replaceAll('\\n', '\n')
    .replace('\\x16', '\x16');
}

function failures({ problems }: Served): string[] {
  const lines = problems.map(({ message }) => message);
  return lines.filter((line) => line.includes('a handshake has failed'));
}

async function open(address: string): Promise<Socket> {
  const socket = createConnection(portOf(address), '127.0.0.1');
  await once(socket, 'connect');
  return socket;
}

async function openWithTls12(address: string, ca: TlsConfig['ca']): Promise<tls.TLSSocket> {
  const socket = tls.connect(portOf(address), '127.0.0.1', {
    ca: Buffer.from(ca),
    maxVersion: 'TLSv1.2',
  });
  await once(socket, 'secureConnect');
  return socket;
}

function exchange(socket: Socket, request: string): Promise<string> {
  let response = '';
  socket.on('data', (chunk) => (response += chunk.toString()));
  socket.on('error', () => {}).end(request);
  return new Promise((resolve) => socket.on('close', () => resolve(response)));
}
