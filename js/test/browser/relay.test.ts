// The pages of these tests run in Node.js, with the sockets of the package `ws`.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectToRelay, Hamok, HamokError, joinTabs } from 'hamok';
import { createRelay, startServer, type RelayConfig } from 'hamok/node';
import { WebSocket, WebSocketServer } from 'ws';
import { asParty, assertShared, insist, portOf, reports, scenario } from '../servers/support.js';
import { until, type Local, type World } from '../servers/support.js';
import { RELEASE } from '../support/needs.js';

/** With this, a leader removes no page by itself during a test. */
const PATIENT = { lockTimeoutInMs: 600_000 };

async function serve(world: World, { hamok }: Local, address: string, config?: RelayConfig) {
  const relay = createRelay(hamok, config);
  const server = new WebSocketServer({ host: '127.0.0.1', port: portOf(address) });
  server.on('connection', (socket) => relay.accept(socket));
  world.defer(() => server.close());
  await once(server, 'listening');
  return server;
}

/** Starts a page. Its `route.to` is the address of the relay for the next connection. */
function open(world: World, to: string) {
  const [route, problems] = [
    { to, socket: undefined as WebSocket | undefined },
    new Array<HamokError>(),
  ];
  const hamok = connectToRelay(() => (route.socket = new WebSocket(`ws://${route.to}`)), {
    onProblem: (problem) => problems.push(problem),
  });
  world.defer(() => hamok.close());
  return { hamok, problems, route, ...asParty(hamok) };
}

const lists = (server: Local, page: Local) =>
  server.hamok.status.members.some((member) => member.peerId === page.hamok.localPeerId);

scenario('a page does not show the token in an invalid URL', [], async (world) => {
  const problems: HamokError[] = [];
  const onProblem = (problem: HamokError) => void problems.push(problem);
  const page = connectToRelay(() => new WebSocket('ws://127.0.0.1:port/hunter2'), { onProblem });
  world.defer(() => page.close());
  const { message } = await reports({ problems }, 'InvalidConfig');
  assert.ok(message.includes('begins with ws://') && !message.includes('hunter2'), message);
});

scenario('a wrong argument of a transport is refused by its name', [], async (world) => {
  const [address] = await world.addresses();
  const { hamok } = await world.local({ address });
  const wrong = (value: unknown) => value as never;
  const serverWith = (config: object) => startServer({ address, inMemory: true, ...config });
  const calls: [string, () => unknown][] = [
    ['name', () => joinTabs(wrong({}))],
    ['config', () => joinTabs('shop', wrong(null))],
    ['relay', () => connectToRelay(wrong(undefined))],
    ['onProblem', () => connectToRelay('ws://127.0.0.1', { onProblem: wrong('log') })],
    ['ports', () => createRelay(hamok, { ports: wrong(7500) })],
    ['ports', () => createRelay(hamok, { ports: [7549, 7500] })],
    ['maxPages', () => createRelay(hamok, { maxPages: NaN })],
    ['removeAfterInMs', () => createRelay(hamok, { removeAfterInMs: wrong('10') })],
    ['socket', () => createRelay(hamok).accept(wrong({}))],
    ['config', () => startServer(wrong(address))],
    ['address', () => serverWith({ address: undefined })],
    ['seeds', () => serverWith({ seeds: address })],
    ['inMemory', () => serverWith({ inMemory: 'false' })],
  ];
  for (const [name, call] of calls) {
    const message = new RegExp(`${name}.? must be`);
    await assert.rejects(
      async () => call(),
      (error) => error instanceof HamokError && message.test(error.message),
    );
  }
});

describe('a relay', { concurrency: 4 }, () => {
  scenario(
    'admits pages as learners up to its limit, and removes closed ones',
    [],
    async (world) => {
      const [address, web] = await world.addresses();
      const server = await world.local({ address, ...PATIENT });
      await serve(world, server, web, { maxPages: 2, removeAfterInMs: 1e9 });
      const [one, other] = [open(world, web), open(world, web)];
      await assertShared(server, one, other);
      assert.equal(one.hamok.status.membership, 'learner');
      const third = open(world, web);
      assert.match((await reports(third, 'Refused')).message, /maxPages/);
      await one.hamok.close();
      await assertShared(other, third);
      assert.ok(!lists(server, one));
    },
  );

  scenario('removes a silent page, which joins again when it returns', [], async (world) => {
    const [address, web] = await world.addresses();
    const server = await world.local({ address, ...PATIENT });
    await serve(world, server, web, { removeAfterInMs: 100 });
    const page = open(world, web);
    await assertShared(server, page);
    page.hamok.stop();
    await until('it is removed', () => !lists(server, page));
    await insist(server, 'set ada 7');
    page.hamok.start();
    assert.equal(await insist(page, 'get ada'), '7');
    await assertShared(server, page);
    assert.equal(page.hamok.status.membership, 'learner');
  });

  scenario(
    'passes events to the pages of another relay, and takes them over',
    [],
    async (world) => {
      const [a, b, webA, webB, first, second] = await world.addresses();
      const start = (address: string) => world.local({ address, seeds: [a, b] });
      const [one, other] = await Promise.all([start(a), start(b)]);
      await serve(world, one, webA, { ports: [portOf(first), portOf(second)] });
      await serve(world, other, webB);
      const [staying, moving] = [open(world, webA), open(world, webB)];
      await assertShared(staying, moving);
      const [sender, receiver] = [staying, moving].map(({ hamok }) =>
        hamok.createEmitter<{ news: [string] }>({ emitterId: 'chat' }),
      );
      const received = new Set<string>();
      await until('it subscribes', () =>
        receiver!.subscribe('news', (it) => received.add(it)).then(() => true),
      );
      const delivers = (text: string) =>
        until('it is delivered', () =>
          sender!.publish('news', text).then(() => received.has(text)),
        );
      await delivers('far');
      moving.route.to = webA;
      moving.route.socket?.terminate();
      await delivers('near');
      await assertShared(other, moving);
    },
  );

  scenario('serves pages although its server cannot reach its own address', [], async (world) => {
    const [listen, web] = await world.addresses();
    const server = await world.local({ address: listen.replace('.1:', '.2:'), listen });
    await serve(world, server, web);
    await assertShared(server, open(world, web), open(world, web));
  });

  scenario('keeps a page whose port has closed, also with two voters', [], async (world) => {
    const [a, b, web, nowhere] = await world.addresses();
    const start = (address: string) => world.local({ address, seeds: [a, b], ...PATIENT });
    const [leader, server] = await Promise.all([start(a), start(b)]);
    await serve(world, server, web, { removeAfterInMs: 1e9 });
    const page = open(world, web);
    await insist(leader, 'lead');
    await assertShared(leader, page);
    page.route.to = nowhere;
    page.route.socket?.terminate();
    await sleep(2000);
    assert.ok(lists(leader, page), 'the page was removed');
  });

  scenario('that refuses each handshake is reported by its page', [], async (world) => {
    const [web] = await world.addresses();
    let attempts = 0;
    const verifyClient = () => {
      attempts += 1;
      return false;
    };
    const server = new WebSocketServer({ host: '127.0.0.1', port: portOf(web), verifyClient });
    world.defer(() => server.close());
    await once(server, 'listening');

    const page = open(world, web);
    assert.match((await reports(page, 'Waiting')).message, /accepts this user/);
    assert.ok(attempts > 5, 'a restart of the relay is no problem');
    const reportedAt = attempts;
    await until('it has failed again', () => attempts > reportedAt + 1);
    assert.equal(page.problems.length, 1);
  });

  scenario('refuses a page of another group', [], async (world) => {
    const [address, web] = await world.addresses();
    const former = await world.local({ address });
    const sockets = await serve(world, former, web);
    const page = open(world, web);
    await assertShared(former, page);
    await former.hamok.close();
    sockets.close();
    const server = await world.local({ address });
    await serve(world, server, web);
    await reports(page, 'WrongGroup');
    assert.equal(await insist(server, 'members'), '1');
  });

  scenario('closes sockets with invalid messages', [], async (world) => {
    const [address, web] = await world.addresses();
    const server = await world.local({ address });
    await serve(world, server, web);
    await insist(server, 'set ada 7');
    const report = (fields: object) =>
      JSON.stringify({ hamok: 1, peerId: '5', incarnation: '6', index: 0, ...fields });
    const fromOtherNode = Buffer.alloc(64, 1);
    const invalid = [
      ['null'],
      ['{'],
      [report({ hamok: 2 })],
      [report({ peerId: '-1' })],
      [report({ incarnation: 'x' })],
      [report({ index: 0.5 })],
      [report({ peerId: server.hamok.localPeerId })],
      [Buffer.of()],
      ['5'],
      [report({}), '99999999999'],
      [report({}), '5', fromOtherNode],
      [report({}), '5', report({})],
      [report({}), fromOtherNode],
      [report({}), report({ peerId: '7' })],
    ];
    for (const messages of invalid) {
      const socket = new WebSocket(`ws://${web}`);
      socket.on('message', () => messages.forEach((message) => socket.send(message)));
      assert.equal((await once(socket, 'close'))[0], 4000, `${messages}`);
    }
    await assertShared(server, open(world, web));
  });

  scenario('needs a server, as tabs need a browser', [], async (world) => {
    const hamok = new Hamok();
    world.defer(() => hamok.close());
    assert.throws(() => createRelay(hamok), { code: 'InvalidConfig' });
    assert.throws(() => joinTabs('shop'), { code: 'Unsupported' });
  });

  scenario(
    `lets a leader of release ${RELEASE} reach a page`,
    ['HAMOK_RELEASED_SERVER'],
    async (world) => {
      const [a, b, web] = await world.addresses();
      const released = world.released([a, world.folder()]);
      // The relay is a learner, so only the other server can lead.
      const server = await world.local({ address: b, seeds: [a], onlyFollower: true });
      await serve(world, server, web);
      const page = open(world, web);
      await assertShared(server, page);
      await released.kill();
      released.start();
      await assertShared(server, page);
      await page.hamok.close();
      await until('it is removed', () => !lists(server, page));
    },
  );
});
