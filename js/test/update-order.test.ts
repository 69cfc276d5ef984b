// Updates among other calls, on members and on clients.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Hamok, HamokError, HamokMap, UpdatedEntry } from 'hamok';
import type { HamokClient } from 'hamok/client';
import { notesOf, startLimited } from './client/limited.js';
import { PATIENCE, scenario } from './servers/support.js';
import { Group, MemoryStorage, record } from './support/group.js';

const countsOn = (node: Hamok | HamokClient) => node.createMap<string, number>({ mapId: 'counts' });
const increment = (count: UpdatedEntry<number>) => (count.value = (count.value ?? 0) + 1);
const endOf = (call: Promise<unknown>) => call.catch(({ code }: HamokError) => code);

/** The queue for the turns at "key". While it has a place, an update of that key waits. */
const QUEUE = '\0turns 2645347705';

test('each kind of call on its key waits for an update, and later commands wait behind it', async (t) => {
  const group = await Group.of(t, 3);
  const node = group.followers[0];
  const counts = countsOn(node);
  const log = node.createQueue<string>({ queueId: 'log' });
  const removals: ((map: HamokMap<string, number>) => Promise<unknown>)[] = [
    (map) => map.delete('key'),
    (map) => map.deleteAll(['other', 'key']),
    (map) => map.clear(),
    (map) => node.transaction({ calls: [map.calls.delete('key')] }),
  ];

  for (const remove of removals) {
    const [changes, pushes] = [record(counts, 'insert'), record(log, 'add')];
    const calls = [
      counts.update('key', increment),
      counts.update('key', increment),
      counts.read('key'),
      remove(counts),
      log.push('removed').then(() => changes.length),
      counts.update('key', (count) => count.value),
    ];
    const [first, second, read, , inserts, last] = await group.run(Promise.all(calls));
    assert.deepEqual([first, second, inserts, last, pushes.length], [1, 2, 1, undefined, 1]);
    assert(read === 2 || read === undefined, `${read}`);
    assert.equal(await group.run(counts.read('key')), undefined);
  }
});

test('an update that awaits its turn holds up no other key, and is not given up', async (t) => {
  const group = await Group.of(t, 3);
  const [places] = group.each((node) => node.createMap({ mapId: QUEUE }));
  const counts = countsOn(group.followers[0]);
  await group.run(places.set('another process', null, { expiresInMs: 20_000 }));
  await group.pass(500);

  const begun = group.now;
  const waiting = Promise.all([counts.update('key', increment), counts.readSize()]);
  const others = [counts.setAll([['other', 1]]), counts.update('other', increment)];
  assert.equal((await group.run(Promise.all(others)))[1], 2);
  assert(group.now - begun < 1000);

  const swapped = counts.updateIf('key', 5, 1);
  assert.deepEqual(await group.run(Promise.all([waiting, swapped])), [[1, 2], true]);
  assert(group.now - begun > 19_000);
});

test('the calls behind an update time out together in an outage', async (t) => {
  const group = await Group.of(t, 3, () => ({ requestTimeoutInMs: 2000 }));
  const [node] = group.followers;
  const counts = countsOn(node);
  await group.run(counts.set('other', 0));
  group.isolated.add(node);

  const begun = group.now;
  const calls = ['a', 'b', 'c', 'd'].flatMap((key) => [
    counts.update(key, increment),
    counts.delete(key),
  ]);
  const ends = await group.run(Promise.all(calls.map(endOf)));
  assert(
    ends.every((end) => typeof end === 'string'),
    `${ends}`,
  );
  assert(group.now - begun < 4500, `${group.now - begun} ms`);
});

test('the release of a lock and the closing of a node wait for held calls', async (t) => {
  const group = await Group.of(t, 3);
  const [node] = group.followers;
  const [seen, counts] = group.each(countsOn);
  const [watched, lock] = group.each((it) => it.createLock({ lockId: 'lock' }));
  const guard = await group.run(lock.acquire());
  let atRelease;
  watched.on('released', () => (atRelease = seen.get('key')));

  const calls = [
    counts.update('key', increment),
    counts.update('key', increment),
    counts.set('key', 7),
  ];
  await group.run(Promise.all([...calls, guard.release()]));
  await group.pass(500);
  assert.equal(atRelease, 7);

  const last = [
    counts.update('key', increment),
    counts.update('key', increment),
    counts.remove('key'),
  ];
  assert.deepEqual(await group.run(Promise.all([...last, node.close()])), [8, 9, true, undefined]);
});

test('the updates and the other methods of a closed collection continue', async (t) => {
  const group = await Group.of(t, 3);
  const [node] = group.followers;
  const counts = node.createMap<string, number>({ mapId: 'counts', maxOutboundMessageValues: 1 });
  const game = node.createRecord<{ level: number }>({ recordId: 'game' });
  const levelUp = () =>
    game.update(['level'], (fields) => (fields.level = (fields.level ?? 0) + 1));

  const updates = [
    counts.update('key', increment),
    counts.update('key', increment),
    levelUp(),
    levelUp(),
  ];
  const inParts = counts.setAll([
    ['a', 1],
    ['b', 2],
  ]);
  counts.close();
  game.close();
  assert.deepEqual(await group.run(Promise.all(updates)), [1, 2, 1, 2]);
  await group.run(inParts);
  assert.equal(await endOf(counts.update('key', increment)), 'Closed');
});

test('an unchanged entry keeps its owner, and its deadline unless the update renews it', async (t) => {
  const group = await Group.of(t, 3);
  const [bob, ada] = group.each(countsOn);
  const claim = (holder: UpdatedEntry<number>) => (holder.value ??= 2);
  await group.run(ada.set('owned', 1, { owned: true }));
  await group.run(
    ada.setAll(
      [
        ['kept', 1],
        ['renewed', 1],
      ],
      { expiresInMs: 10_000 },
    ),
  );
  await group.pass(6000);

  await group.run(bob.update('owned', claim, { owned: true }));
  await group.run(bob.update('kept', claim, { expiresInMs: 10_000, renewUnchanged: false }));
  await group.run(bob.update('renewed', claim, { expiresInMs: 10_000, renewUnchanged: true }));
  for (const unclear of [{ expiresInMs: 10_000 }, { owned: true, renewUnchanged: true }]) {
    assert.equal(await endOf(bob.update('kept', claim, unclear)), 'InvalidArgument');
  }
  await group.run(group.followers[0].close());
  await group.pass(6000);
  assert.deepEqual([...bob.keys()], ['renewed']);
});

test('a restart repeats no event, and ends the former subscriptions', async (t) => {
  const group = new Group(t);
  const storage = new MemoryStorage();
  const start = async () => {
    const node = group.add({ peerId: '7', found: true, storage });
    const counts = countsOn(node);
    const events = record(counts, 'insert', 'missed');
    const chat = node.createEmitter<{ said: [] }>({ emitterId: 'chat' });
    node.start();
    await group.run(node.waitUntilReady());
    return { node, counts, events, chat };
  };

  const first = await start();
  await group.run(
    Promise.all([first.counts.set('old', 1), first.chat.subscribe('said', () => {})]),
  );
  first.node.stop();
  group.nodes.pop();

  const second = await start();
  await group.run(second.counts.set('new', 2));
  assert.deepEqual(first.events, [['insert', 'old', 1]]);
  assert.deepEqual(second.events, [['missed'], ['insert', 'new', 2]]);
  assert.deepEqual(second.chat.subscriptions, []);
});

scenario('a client keeps the order of updates and deletes until it closes', [], async (world) => {
  const { notes, open } = await startLimited(world, PATIENCE);
  await notes.buildIndex();
  const page = open();
  const own = notesOf(page);

  const pairs = Array.from({ length: 5 }, () => [
    own.update(['ada', 'x'], (note) => (note.value = `${note.value ?? ''}x`)),
    own.remove(['ada', 'x']),
  ]);
  await page.close();
  assert.deepEqual(await Promise.all(pairs.flat()), Array(5).fill(['x', true]).flat());
  assert.equal(await notes.read(['ada', 'x']), undefined);
});

scenario(
  'a follow that fits into no frame is refused, and other calls continue',
  [],
  async (world) => {
    const { open } = await startLimited(world, PATIENCE);
    const page = open();
    const own = notesOf(page);
    const disconnections = record(page, 'disconnected');

    const follows = [200_000, 100_000, 100_000].map((length) =>
      page.follow(own.only(['ada', 'x'.repeat(length)])),
    );
    const ends = await Promise.all(follows.map(endOf));
    assert.equal(ends[0], 'TooLarge');
    assert.equal(await own.read(['ada', 'x']), undefined);
    assert.deepEqual(disconnections, []);
  },
);
