// `test/react/provider.test.ts` has the events of a real page.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { scenario, until } from '../servers/support.js';
import { notesOf, startLimited } from './limited.js';
import { Gateway, bytes, done } from './mock-gateway.js';
import { becomes } from './support.js';

scenario(
  'a presence sends only its latest entry, and removes the former one',
  [],
  async (world) => {
    const { notes, access, open } = await startLimited(world);
    await notes.buildIndex();
    const changes: string[] = [];
    notes.on('change', ({ key, value }) => changes.push(`${key?.[1]} ${value}`));
    const client = open({ requestTimeoutInMs: 1 });
    const presence = client.presence(notesOf(client));

    for (let step = 0; step <= 100; step++) presence.set(['ada', 'hall'], `${step}`);
    await becomes(() => changes, ['hall 100']);
    assert.throws(() => presence.set(['ada', 'attic'], 1 as never), { code: 'Unencodable' });

    // The outage lasts longer than the timeout of calls, but the lease continues.
    access.isAvailable = false;
    client.reconnect();
    presence.set(['ada', 'attic'], 'passing');
    presence.set(['ada', 'garden'], 'here');
    await assert.rejects(client.waitUntilCommitHead(), { code: 'TimedOut' });
    access.isAvailable = true;
    await becomes(() => changes, ['hall 100', 'hall undefined', 'garden here']);

    presence.leave();
    await becomes(() => notes.size, 0);
  },
);

scenario('a shared key remains until its last presence has left', [], async (world) => {
  const { notes, open } = await startLimited(world);
  await notes.buildIndex();
  const key: [string, string] = ['ada', 'hall'];
  const client = open();
  const map = notesOf(client);
  client.presence(map).set(key, 'first');
  await becomes(() => notes.get(key), 'first');

  const sibling = client.presence(map);
  sibling.set(key, 'same client');
  await becomes(() => notes.get(key), 'same client');
  sibling.leave();
  await becomes(() => notes.get(key), 'first');

  await client.follow(map);
  const other = open();
  other.presence(notesOf(other)).set(key, 'other tab');
  await becomes(() => notes.get(key), 'other tab');
  await other.close();
  await becomes(() => notes.get(key), 'first');

  await client.close();
  await becomes(() => notes.size, 0);
});

scenario('a presence recovers from a denial and from a lost lease', [], async (world) => {
  const { notes, access, open } = await startLimited(world, 3000);
  const client = open();
  const presence = client.presence(notesOf(client));
  const errors: unknown[] = [];
  presence.subscribe((error) => errors.push(error?.code));

  presence.set(['ada', 'hall'], 'here');
  await until('it lacks the index', presence.getSnapshot);
  await notes.buildIndex();
  await becomes(() => errors, [undefined, 'Denied', undefined]);

  access.isAvailable = false;
  client.reconnect();
  await becomes(() => notes.size, 0);
  access.isAvailable = true;
  await becomes(() => notes.size, 1);
});

test('a presence waits for no reply, and a slow link delays only its latest entry', async (t) => {
  const gateway = new Gateway(t);
  gateway.window = 2;
  const presence = gateway.client.presence(gateway.client.createMap({ mapId: 'map' }));
  presence.set('cursor', 0);
  await gateway.openLease();

  for (let position = 1; position <= 9; position++) {
    presence.set('cursor', position);
    await gateway.runTimer(50);
  }
  const sent = await gateway.calls();
  assert.equal(sent.length, 2);

  await gateway.update(...sent.map(({ id }) => done(id, 'Entries', [])));
  const method = await gateway.answer(['Entries', []]);
  assert.deepEqual([method.flat(Infinity).at(-1), presence.getSnapshot()], [bytes(9), undefined]);
});

test('a busy page that leaves sends all removals, and then the values that fit', async (t) => {
  const page = new EventTarget();
  globalThis.addEventListener = page.addEventListener.bind(page);
  t.after(() => Reflect.deleteProperty(globalThis, 'addEventListener'));

  const gateway = new Gateway(t);
  const map = gateway.client.createMap({ mapId: 'map' });
  const keys = [0, 1, 2, 3, 4];
  const presences = keys.map(() => gateway.client.presence(map));
  const sentParts = async () =>
    (await gateway.calls()).map(({ method }) =>
      method.flat(Infinity).filter((part) => part instanceof Uint8Array),
    );

  void map.setLatest('first', 0, { owned: true });
  await gateway.openLease();
  for (let position = 0; position < 5; position++) {
    for (const key of keys) presences[key]!.set(key, position);
    await gateway.runTimer(50);
  }
  for (const key of keys) void map.setLatest(10 + key, 'draft');
  assert.equal((await gateway.calls()).length, 12);

  page.dispatchEvent(new Event('pagehide'));
  const drafts = [10, 11, 12].map((key) => [bytes(key), bytes('draft')]);
  assert.deepEqual(await sentParts(), [keys.map((key) => bytes(key)), ...drafts]);
});

test('marked sets use the whole window if the last command has ended', async (t) => {
  const gateway = new Gateway(t);
  const map = gateway.client.createMap({ mapId: 'map' });
  const hasty = gateway.client.createMap({ mapId: 'hasty', requestTimeoutInMs: 10 });
  for (let key = 0; key < 20; key++) void map.setLatest(key, 0, { owned: true });
  const last = assert.rejects(hasty.setLatest(0, 0), { code: 'TimedOut' });
  await gateway.openLease();
  assert.equal((await gateway.calls()).length, 12);

  await gateway.runTimer(10);
  await last;
  assert.equal((await gateway.calls()).length, 4);
});

scenario('a presence does not write its key as another user', [], async (world) => {
  const { notes, open } = await startLimited(world);
  await notes.buildIndex();
  let user = 'ada';
  const client = open({ token: () => user });
  const presence = client.presence(notesOf(client));
  presence.set(['ada', 'hall'], 'here');
  await becomes(() => notes.size, 1);

  user = 'bob';
  client.reconnect();
  await until('it has stopped', presence.getSnapshot);
  presence.set(['ada', 'hall'], 'moved');
  await sleep(100);
  await client.waitUntilCommitHead();
  assert.equal(presence.getSnapshot()?.code, 'UserChanged');

  presence.set(['bob', 'hall'], 'here');
  await becomes(() => [notes.get(['bob', 'hall']), presence.getSnapshot()], ['here', undefined]);
});

test('an offline page with a presence backs off once the TTL of its lease has passed', async (t) => {
  t.mock.method(Math, 'random', () => 0.9999);
  const gateway = new Gateway(t);
  gateway.client.presence(gateway.client.createMap({ mapId: 'online' })).set('ada', 'here');
  await gateway.openLease();
  await gateway.answer(['Entries', []]);

  const pauses: number[] = [];
  while (gateway.now < 25_000) {
    const [attempts, closedAt] = [gateway.urls.length, gateway.now];
    await gateway.close();
    while (gateway.urls.length === attempts) await gateway.runTimer(250);
    pauses.push(gateway.now - closedAt);
  }
  assert.deepEqual(pauses, [250, 500, ...new Array(15).fill(1000), 5000, 5000]);
});
