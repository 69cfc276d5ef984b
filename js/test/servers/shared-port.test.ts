// Clients on the port of an application's HTTP server.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import * as net from 'node:net';
import { text } from 'node:stream/consumers';
import type { HamokError } from 'hamok';
import { HamokClient, connect } from 'hamok/client';
import { type ClientRequest, type HamokServer, Rights, type SharedPortConfig } from 'hamok/node';
import WebSocket, { type ClientOptions, WebSocketServer } from 'ws';
import { ECDSA, issue, serve } from './client-port.js';
import { PATIENCE, type World, scenario, until } from './support.js';

const UPGRADE = {
  connection: 'Upgrade',
  upgrade: 'websocket',
  'sec-websocket-version': '13',
  'sec-websocket-key': 'a',
};
const OFFERS_HTTP_2 = { connection: 'Upgrade', upgrade: 'h2c' };

scenario('the check gets the headers and the address, also for a renewal', [], async (world) => {
  const site = await openSite(world, http.createServer(echo), '::ffff:127.0.0.1');
  const requests: ClientRequest[] = [];
  const { hamok } = await share(world, site, {
    authorize(_, request) {
      requests.push(request);
      return request.headers.cookie === 'user=ada'
        ? Rights.trusted('ada').validFor(2000)
        : undefined;
    },
  });

  const client = await join(world, `${site.url}/hamok?a=b`, { headers: { cookie: 'user=ada' } });
  await assertWrites(client, hamok);
  await until('a renewal', () => new Set(requests).size < requests.length);
  assert.equal(requests[0]!.address, '127.0.0.1');

  await assert.rejects(join(world, `${site.url}/hamok`), { code: 'Unauthorized' });
});

scenario('a separate port accepts any origin, and passes no cookie', [], async (world) => {
  let passed: unknown[] = [];
  const authorize = (...args: unknown[]): Rights => {
    passed = args;
    return Rights.trusted('');
  };
  const { url } = await serve(world, { authorize });

  await join(world, url, { origin: 'https://other.test', headers: { cookie: 'user=ada' } });
  assert.deepEqual(passed, ['']);
});

scenario('only pages of the host and of the listed origins can connect', [], async (world) => {
  const site = await openSite(world);
  const node = await share(world, site, { origins: ['http://listed.test', 'app://localhost'] });

  for (const [origin, host, status] of [
    ['https://other.test', 'a.test', 403],
    ['https://a.test', 'a.test', 101],
    ['https://a.test', 'A.test:443', 101],
    ['https://a.test:8443', 'a.test:8443', 101],
    ['https://a.test:8443', 'a.test', 403],
    ['https://sub.a.test', 'a.test', 403],
    ['https://a.test.other.test', 'a.test', 403],
    ['http://a.test', 'a.test', 403],
    ['http://localhost:3000', 'localhost:3000', 101],
    ['http://app.localhost', 'app.localhost', 101],
    ['http://127.0.0.1:3000', '127.0.0.1:3000', 101],
    ['http://[::1]:3000', '[::1]:3000', 101],
    ['http://localhost:3001', 'localhost:3000', 403],
    ['http://127.0.0.1.a.test', '127.0.0.1.a.test', 403],
    ['http://listed.test', 'a.test', 101],
    ['http://listed.test:81', 'a.test', 403],
    ['app://localhost', 'a.test', 101],
    ['null', 'a.test', 403],
    ['', 'a.test', 403],
    ['https://a.test', 'not a host', 403],
  ] as const) {
    assert.equal(await handshake(site, { origin, host }), status, `${origin} at ${host}`);
  }
  await warns(node, /"https:\/\/other.test".*"a.test".*clients.origins.*from 127/);
});

scenario('an HTTPS server serves clients, but no page without TLS', ['openssl'], async (world) => {
  const issued = await issue(world, ECDSA);
  const ca = Buffer.from(issued.ca);
  const server = https.createServer(
    { cert: Buffer.from(issued.cert), key: Buffer.from(issued.key) },
    echo,
  );
  const site = await openSite(world, server);
  server.on('secureConnection', pretendPublicAddress);
  const { hamok } = await share(world, site);

  const host = `127.0.0.1:${site.port}`;
  const url = `wss://${host}/hamok`;
  await assertWrites(await join(world, url, { ca, origin: `https://${host}` }), hamok);
  await assert.rejects(once(new WebSocket(url, { ca, origin: `http://${host}` }), 'open'), /403/);

  const request = https.request(`https://${host}/a`, { ca, method: 'PUT', headers: OFFERS_HTTP_2 });
  assert.equal(await bodyOf(request.end('body')), 'PUT /a body');
  assert.throws(() => hamok.replacePortCertificate(issued), { code: 'InvalidConfig' });
});

scenario('beyond loopback, a connection without TLS needs a setting', [], async (world) => {
  const site = await openSite(world);
  site.server.on('connection', pretendPublicAddress);

  const node = await share(world, site);
  assert.equal(await handshake(site), 403);
  await warns(node, /not encrypted.*clients.allowUnencrypted/);
  await node.hamok.close();

  await share(world, site, { allowUnencrypted: true });
  assert.equal(await handshake(site), 101);
});

scenario('other WebSockets work, whether they are added before or after', [], async (world) => {
  const site = await openSite(world);
  const earlier = new WebSocketServer({ server: site.server, path: '/chat' });
  const { hamok } = await share(world, site);

  const assertBothWork = async (other: WebSocketServer): Promise<void> => {
    other.on('connection', (socket) => socket.close(4000));
    await assertWrites(await join(world, `${site.url}/hamok`), hamok);
    const [code] = await once(new WebSocket(`${site.url}/chat`), 'close');
    assert.equal(code, 4000);
    other.close();
  };
  await assertBothWork(earlier);
  await assertBothWork(new WebSocketServer({ server: site.server }));
});

scenario('the application gets all other requests, also with an upgrade', [], async (world) => {
  const site = await openSite(world);
  await share(world, site);

  assert.equal(await bodyOf(send(site, { path: '/hamok' }).end()), 'GET /hamok ');
  for (const path of ['/', '/hamok2', '/hamok/a', '//']) {
    assert.equal(await bodyOf(send(site, { path, headers: UPGRADE }).end()), `GET ${path} `);
  }

  const withBody = send(site, { path: '/hamok', headers: { ...UPGRADE, 'content-length': 1 } });
  assert.equal(await bodyOf(withBody.end('a')), 'GET /hamok a');

  const body = Array.from({ length: 100_000 }, (_, index) => index).join();
  for (const framing of [{}, { 'transfer-encoding': 'chunked' }]) {
    const headers = { ...OFFERS_HTTP_2, ...framing };
    const request = send(site, { method: 'POST', path: '/hamok', headers });
    assert((await bodyOf(request.end(body))) === `POST /hamok ${body}`);
  }
});

scenario('the limits of the gateway apply', [], async (world) => {
  const site = await openSite(world);
  const node = await share(world, site, { maxClients: 1 });
  assert.equal(await handshake(site, { 'sec-websocket-version': '8' }), 400);
  await warns(node, /is not 13/);

  // The header of a frame of 65,535 bytes arrives together with the request.
  const socket = net.connect(site.port, '127.0.0.1').setEncoding('latin1');
  const headers = Object.entries(UPGRADE).map(([name, value]) => `${name}: ${value}\r\n`);
  socket.write(
    `GET /hamok HTTP/1.1\r\nHost: a\r\n${headers.join('')}\r\n\x82\xfe\xff\xffmask`,
    'latin1',
  );
  const closedAsTooLarge = '\x88\x02\x03\xf1';
  assert((await text(socket)).endsWith(closedAsTooLarge));

  const client = await join(world, `${site.url}/hamok`);
  const further = new HamokClient({ urls: [`${site.url}/hamok`], token: '', WebSocket });
  world.defer(() => further.close());
  const reasons: string[] = [];
  further.on('disconnected', ({ code }) => reasons.push(code));
  await until('a further client is refused', () => reasons.includes('Overloaded'));
  await assertWrites(client, node.hamok);
});

scenario('a node stops and closes without its HTTP server', [], async (world) => {
  const site = await openSite(world);
  const { hamok } = await share(world, site);
  const second = await share(world, site, { path: '/second' });
  await assert.rejects(share(world, site), { code: 'Listen', message: /another node/ });
  const client = await join(world, `${site.url}/hamok`);

  hamok.stop();
  await assert.rejects(handshake(site), { code: 'ECONNRESET' });
  hamok.start();
  await assertWrites(client, hamok);

  await hamok.close();
  assert.equal(await handshake(site), 200);
  await assertWrites(await join(world, `${site.url}/second`), second.hamok);

  await second.hamok.close();
  assert.equal(site.server.listenerCount('upgrade'), 0);
  assert.equal(await handshake(site), 200);
  await once(site.server.close(), 'close');
});

scenario('a failed start names its reason, and leaves the path free', [], async (world) => {
  const site = await openSite(world);
  const invalid = {
    server: [echo, net.createServer(), null, undefined],
    listen: ['127.0.0.1:1'],
    advertise: ['127.0.0.1:1'],
    tls: [{ cert: 'a', key: 'a' }],
    path: ['', 'hamok', '/a?b', '/a/*', '/:room', 1],
    origins: [
      'https://a.test',
      ['*'],
      ['null'],
      ['a.test:80'],
      ['https://a.test/'],
      ['https://*.a.test'],
    ],
    allowUnencrypted: ['false'],
  };
  for (const [name, values] of Object.entries(invalid)) {
    const expected = { code: 'InvalidConfig', message: new RegExp(`clients.${name}`) };
    for (const value of values)
      await assert.rejects(share(world, site, { [name]: value }), expected);
  }
  await assert.rejects(serve(world, { origins: [] } as never), /needs `clients.server`/);

  const [address] = await world.addresses();
  const clients = { server: site.server, authorize: () => undefined };
  const dataDir = world.folder();
  writeFileSync(dataDir, 'not a folder');
  await assert.rejects(world.local({ address, dataDir, clients }), { code: 'StorageFailed' });
  assert.equal(site.server.listenerCount('upgrade'), 0);
});

interface Site {
  server: http.Server;
  port: number;
  url: string;
}

interface SharingNode {
  hamok: HamokServer;
  problems: HamokError[];
}

async function openSite(
  world: World,
  server: http.Server = http.createServer(echo),
  host = '127.0.0.1',
): Promise<Site> {
  await once(server.listen(0, host), 'listening');
  world.defer(() => server.close().closeAllConnections());

  const { port } = server.address() as net.AddressInfo;
  return { server, port, url: `ws://127.0.0.1:${port}` };
}

function echo(request: http.IncomingMessage, response: http.ServerResponse): void {
  text(request).then(
    (body) => response.end(`${request.method} ${request.url} ${body}`),
    () => response.destroy(),
  );
}

/** The tests only listen on loopback. */
function pretendPublicAddress(socket: net.Socket): void {
  Object.defineProperty(socket, 'localAddress', { value: '192.0.2.1' });
}

async function share(
  world: World,
  { server }: Site,
  more: Partial<SharedPortConfig> = {},
): Promise<SharingNode> {
  const [address] = await world.addresses();
  const clients = { server, authorize: () => Rights.trusted(''), ...more };
  const { hamok, problems } = await world.local({ address, clients });
  await hamok.waitUntilReady();
  return { hamok: hamok as HamokServer, problems };
}

async function join(world: World, url: string, options: ClientOptions = {}): Promise<HamokClient> {
  class Socket extends WebSocket {
    constructor(url: string) {
      super(url, options);
    }
  }

  const client = await connect({
    urls: [url],
    token: '',
    WebSocket: Socket,
    requestTimeoutInMs: PATIENCE,
  });
  world.defer(() => client.close());
  return client;
}

async function assertWrites(client: HamokClient, hamok: HamokServer): Promise<void> {
  const mapId = crypto.randomUUID();
  await client.createMap({ mapId }).set('key', 7);
  assert.equal(hamok.createMap({ mapId }).get('key'), 7);
}

async function warns({ problems }: SharingNode, pattern: RegExp): Promise<void> {
  await until(`${pattern} is reported`, () =>
    problems.some(({ message }) => pattern.test(message)),
  );
}

function send({ port }: Site, options: http.RequestOptions): http.ClientRequest {
  return http.request({ host: '127.0.0.1', port, agent: false, ...options });
}

async function bodyOf(request: http.ClientRequest): Promise<string> {
  const [response] = await once(request, 'response');
  return text(response);
}

/** Asks for a WebSocket, and returns the status of the response. */
async function handshake(site: Site, headers: http.OutgoingHttpHeaders = {}): Promise<number> {
  const request = send(site, { path: '/hamok', headers: { ...UPGRADE, ...headers } }).end();
  const [response] = await Promise.race([once(request, 'response'), once(request, 'upgrade')]);
  response.socket.destroy();
  return response.statusCode;
}
