// Changes values with a function, on members and on clients.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type FurtherCalls, type Hamok, type HamokError, type UpdatedEntry, cbor } from 'hamok';
import { HamokClient } from 'hamok/client';
import { Rights } from 'hamok/node';
import WebSocket from 'ws';
import { greetingsOf, notesOf, startLimited } from './client/limited.js';
import { PATIENCE, scenario } from './servers/support.js';
import { Group, record } from './support/group.js';

const countsOn = (node: Hamok | HamokClient) => node.createMap<string, number>({ mapId: 'counts' });
const numbers = (length: number) => Array.from({ length }, (_, at) => at + 1);
const increment = (count: UpdatedEntry<number>) => (count.value = (count.value ?? 0) + 1);
const endOf = (call: Promise<unknown>) =>
  call.catch(({ code, message }: HamokError) => code ?? message);

/** The queue for the turns at "key", and the lock of release 0.1.5. A test in Rust has the same names. */
const QUEUE = '\0turns 2645347705';
const TURNS = '\0turn 2645347705';

test('five thousand updates keep their order, and share a few commits', async (t) => {
  const group = await Group.of(t, 3);
  const [, counts] = group.each(countsOn);
  await group.run(counts.set('other', 0));

  const before = group.leader.status.lastIndex;
  assert.equal(await group.run(counts.update('first', increment)), 1);
  assert.equal(group.leader.status.lastIndex - before, 1);

  const updates = numbers(5000).map(() => counts.update('key', increment));
  assert.deepEqual(await group.run(Promise.all(updates)), numbers(5000));
  assert(group.leader.status.lastIndex - before <= 7);
});

test('a function that fails halfway leaves nothing, and harms no other update', async (t) => {
  const group = await Group.of(t, 1);
  const lists = group.leader.createMap<string, unknown[]>({ mapId: 'lists' });
  const log = group.leader.createQueue<number>({ queueId: 'log' });
  const kept: unknown[][] = [];
  type Then = (list: unknown[], also: FurtherCalls) => unknown;
  const append = (item: number, then: Then = () => 'done') =>
    lists.update('key', (list, also) => {
      list.value = list.value ?? [];
      list.value.push(item);
      kept.push(list.value);
      also.calls.push(log.calls.push(item));
      return then(list.value, also);
    });

  const ends = [
    append(1),
    append(2, () => assert.fail('refused')),
    append(3, async () => assert.fail('its rejection is handled')),
    append(4, (list) => list.push(() => {})),
    append(5, (list) => list.push('x'.repeat(600_000))),
    append(6, (_, also) => also.calls.push(lists.calls.delete('key'))),
    append(7, (_, also) => also.calls.push(log.calls.pop())),
    append(8, () => kept.map((list, at) => at < kept.length - 1 && list.push('late')).length),
    append(9),
  ];
  assert.deepEqual(await group.run(Promise.all(ends.map(endOf))), [
    'done',
    'ERR_ASSERTION',
    'InvalidArgument',
    'Unencodable',
    'TooLarge',
    'UpdatedKey',
    'NotTransactional',
    8,
    'done',
  ]);
  assert.deepEqual(lists.get('key'), [1, 8, 9]);
  assert.deepEqual([...log], [1, 8, 9]);
});

test('a condition sees the earlier calls of its batch, and a refusal has one victim', async (t) => {
  const group = await Group.of(t, 1);
  const counts = countsOn(group.leader);
  const vouchers = group.leader.createMap<number, null>({ mapId: 'vouchers' });
  const wrong = group.leader.createMap({ mapId: 'wrong' });
  await group.run(wrong.set(1, 1));
  wrong.close();
  const queue = group.leader.createQueue({ queueId: 'wrong' });

  const redeem = (voucher: number) =>
    counts.update('key', (count, also) => {
      also.conditions.push(vouchers.conditions.lacks(voucher));
      also.calls.push(voucher === 0 ? queue.calls.push(1) : vouchers.calls.set(voucher, null));
      return increment(count);
    });
  const ends = await group.run(Promise.all([1, 2, 2, 3, 0, 1, 4].map(redeem).map(endOf)));
  assert.deepEqual(ends, [1, 2, 'ConditionFailed', 3, 'WrongKind', 'ConditionFailed', 4]);
});

test('failed conditions cost hardly more entries than single calls', async (t) => {
  const group = await Group.of(t, 1);
  const counts = countsOn(group.leader);
  const update = (number: number) =>
    counts.update('key', (count, also) => {
      if (number % 2 === 0) also.conditions.push(counts.conditions.has('other'));
      return increment(count);
    });

  const before = group.leader.status.lastIndex;
  const ends = await group.run(Promise.all(numbers(500).map(update).map(endOf)));
  assert.deepEqual(
    ends,
    numbers(250).flatMap((count) => [count, 'ConditionFailed']),
  );
  assert(group.leader.status.lastIndex - before <= 510);
});

test('a removal does not hide the write before it', async (t) => {
  const group = await Group.of(t, 1);
  const counts = countsOn(group.leader);
  const events = record(counts, 'insert', 'remove');
  const updates = [
    counts.update('key', () => {}),
    counts.update('key', increment),
    counts.update('key', (count) => (count.value = undefined)),
  ];
  await group.run(Promise.all(updates));
  assert.equal(events.length, 2);
});

test('deadlines behave as if each update had its own commit', async (t) => {
  const group = await Group.of(t, 1);
  const counts = countsOn(group.leader);
  const options = { expiresInMs: 10_000, renewUnchanged: true };
  const keys = ['refused', 'kept', 'renewed', 'replaced'];
  await group.run(Promise.all(keys.map((key) => counts.update(key, increment, options))));
  await group.pass(6000);

  const ends = [
    counts.update('refused', () => assert.fail(), options),
    counts.update('kept', increment),
    counts.update('renewed', increment),
    counts.update('renewed', increment),
    counts.update('renewed', increment, options),
    counts.update('replaced', increment),
    counts.update('replaced', (count) => (count.value = undefined)),
    counts.update('replaced', increment),
  ];
  await group.run(Promise.allSettled(ends));
  await group.pass(6000);
  assert.deepEqual(Object.fromEntries(counts), { renewed: 4, replaced: 1 });
});

test('an unreadable value remains, and a record keeps its other fields', async (t) => {
  const group = await Group.of(t, 3);
  const narrow = group.followers[0].createMap({ mapId: 'counts', valueCodec: cbor.u8 });
  await group.run(countsOn(group.leader).set('key', 1000));
  assert.equal(await group.run(endOf(narrow.update('key', increment))), 'Undecodable');

  type Game = { level: number; name: string; newer: number };
  const game = group.leader.createRecord<Game>({ recordId: 'game' });
  await group.run(game.insertInstance({ level: 1, name: 'oak', newer: 7 }));
  const events = record(game, 'insert', 'update', 'remove');
  await group.run(game.update(['level', 'name'], (fields) => delete fields.level));
  assert.deepEqual(game.instance, { name: 'oak', newer: 7 });
  assert.equal(events.length, 1);

  const outside = game.update(['level'], (fields) => Object.assign(fields, { newer: 8 }));
  assert.equal(await group.run(endOf(outside)), 'InvalidArgument');
});

test('an update of an old program keeps a new field, and its set drops that', async (t) => {
  const group = await Group.of(t, 3);
  const lots = group.leader.createMap({ mapId: 'lots' });
  const valueCodec = cbor.struct({ price: cbor.u32 });
  const old = group.followers[0].createMap({ mapId: 'lots', valueCodec });
  const bid = (price: number) =>
    old.update('vase', ({ value }) => (value!.price = Math.max(value!.price, price)));
  await group.run(lots.set('vase', { price: 10, reserve: 500 }));

  await group.run(bid(5));
  assert.deepEqual(await group.run(lots.read('vase')), { price: 10, reserve: 500 });
  await group.run(bid(20));
  assert.deepEqual(await group.run(lots.read('vase')), { price: 20, reserve: 500 });
  await group.run(old.update('vase', (entry) => (entry.value = { price: 25 })));
  assert.deepEqual(await group.run(lots.read('vase')), { price: 25, reserve: 500 });
  await group.run(old.set('vase', (await group.run(old.read('vase')))!));
  assert.deepEqual(await group.run(lots.read('vase')), { price: 25 });

  const mistaken = old.update('vase', (entry) => Object.assign(entry, { price: 30 }));
  await assert.rejects(group.run(mistaken), TypeError);
});

test('a nested struct takes its unknown fields along, and passes them to no other one', async (t) => {
  const group = await Group.of(t, 3);
  const rooms = group.leader.createMap({ mapId: 'rooms' });
  const Player = cbor.struct({ name: cbor.string });
  const valueCodec = cbor.struct({ owner: Player, guests: cbor.array(Player) });
  const old = group.followers[0].createMap({ mapId: 'rooms', valueCodec });
  const player = (gold: number) => ({ name: 'twin', gold });
  await group.run(rooms.set('hall', { owner: player(1), guests: [2, 3, 4].map(player) }));

  const change = old.update('hall', ({ value }) => {
    value!.owner = { name: 'eve' };
    value!.guests = value!.guests.slice(1).reverse();
  });
  await group.run(change);
  const expected = { owner: { name: 'eve' }, guests: [4, 3].map(player) };
  assert.deepEqual(await group.run(rooms.read('hall')), expected);
});

test('a refusal on an outdated member is not returned', async (t) => {
  const group = await Group.of(t, 3);
  const [counts, outdated] = [group.leader, group.followers[0]].map(countsOn);
  group.isolated.add(group.followers[0]);
  await group.run(counts!.set('key', 1));

  const update = outdated!.update('key', (count) => count.value ?? assert.fail('no value'));
  group.isolated.clear();
  assert.equal(await group.run(update), 1);
});

test('an aborted update that was not sent has no effect, and waiting has a bound', async (t) => {
  const group = await Group.of(t, 1);
  const counts = countsOn(group.leader);
  const patience = new AbortController();
  const outcomes = numbers(2).map(() =>
    counts.update('key', increment, { signal: patience.signal }).catch((it) => it.outcome),
  );
  patience.abort();
  assert.deepEqual(await group.run(Promise.all(outcomes)), ['unknown', 'not-executed']);
  await group.pass(1000);
  assert.equal(counts.get('key'), 1);

  const ends = numbers(16_385).map(() => endOf(counts.update('key', increment)));
  assert.equal(await group.run(counts.update('other', increment)), 1);
  assert.deepEqual((await group.run(Promise.all(ends))).slice(-2), [16_385, 'Busy']);
});

test('close waits for an update whose turn another process has', async (t) => {
  const group = await Group.of(t, 3);
  const node = group.followers[0];
  const counts = countsOn(node);
  await group.run(counts.set('other', 0));
  const turns = group.leader.createLock({ lockId: TURNS });
  turns.withLock(() => new Promise(() => {})).catch(() => {});
  await group.pass(200);

  const end = endOf(counts.update('key', increment));
  await group.run(node.close());
  assert.equal(await end, 1);
});

test('an update times out although its member is cut off while it awaits its turn', async (t) => {
  const group = await Group.of(t, 3, () => ({ requestTimeoutInMs: 2000 }));
  const node = group.followers[0];
  const [other, counts] = [group.leader, node].map(countsOn);
  await group.run(other!.set('other', 0));
  await group.run(node.createMap({ mapId: QUEUE }).set('another process', null));

  const begun = group.now;
  const end = endOf(counts!.update('key', increment));
  await group.pass(1000);
  group.isolated.add(node);
  assert.equal(typeof (await group.run(end)), 'string');
  assert(group.now - begun < 1000 + 3500 + 2000, `${group.now - begun} ms`);
});

test('refusals on a member write no entry, also for a record', async (t) => {
  const group = await Group.of(t, 3);
  const [, counts] = group.each(countsOn);
  const [, game] = group.each((node) =>
    node.createRecord<{ a: number; b: number }>({ recordId: 'game' }),
  );
  await group.run(game.insertInstance({ b: 2 }));

  const before = group.leader.status.lastIndex;
  for (let round = 0; round < 20; round++) {
    assert.equal(
      await group.run(endOf(counts.update('key', () => assert.fail()))),
      'ERR_ASSERTION',
    );
    assert.deepEqual(await group.run(game.update(['a', 'b'], (fields) => ({ ...fields }))), {
      b: 2,
    });
  }
  assert.equal(group.leader.status.lastIndex, before);
});

test('the others wait once for a member that is cut off in the queue, and it takes part again', async (t) => {
  const group = await Group.of(t, 3);
  const [counts, silent] = group.each(countsOn);
  const queue = group.leader.createMap({ mapId: QUEUE });
  await group.run(queue.set('another process', null));
  const late = silent.update('key', increment);
  await group.until(() => queue.size > 1);

  group.isolated.add(group.followers[0]);
  await group.run(queue.delete('another process'));
  const begun = group.now;
  for (const count of numbers(20))
    assert.equal(await group.run(counts.update('key', increment)), count);
  assert(group.now - begun >= 300 && group.now - begun <= 700, `${group.now - begun} ms`);

  group.isolated.clear();
  assert.equal(await group.run(late), 21);
});

test('a backlog of slow functions is split into batches', async (t) => {
  const group = await Group.of(t, 1);
  const counts = countsOn(group.leader);
  const events = record(counts, 'update');
  const slow = (count: UpdatedEntry<number>) => ((group.now += 1), increment(count));
  await group.run(Promise.all(numbers(1001).map(() => counts.update('key', slow))));
  assert.equal(events.length, 4);
});

test('an update that keeps losing to plain writes pauses, warns, counts and gives up', async (t) => {
  const group = await Group.of(t, 3, () => ({ requestTimeoutInMs: 40_000 }));
  const [rival, counts] = group.each(countsOn);
  const node = group.followers[0];
  await group.run(rival.set('key', 0));
  const warn = t.mock.method(console, 'warn', () => {});
  let runs = 0;
  const overtaken = (count: UpdatedEntry<number>) => (
    void rival.set('key', ++runs),
    increment(count)
  );
  const begun = group.now;
  const end = counts.update('key', overtaken).catch((error: HamokError) => error);
  await group.pass(30_000);

  const { problem, updateConflicts } = node.status;
  assert(runs < 70 && updateConflicts === runs, `${runs} runs, ${updateConflicts} conflicts`);
  assert.equal(problem?.code, 'UpdateConflicts');
  assert.match(problem.message, /"counts".*other calls/);
  assert.deepEqual(
    warn.mock.calls.map((call) => call.arguments),
    [[`hamok: ${problem.message}`]],
  );

  const { code, outcome, message } = (await group.run(end)) as HamokError;
  assert.deepEqual([code, outcome], ['UpdateStalled', 'not-executed']);
  assert.match(message, /"counts".*other calls/);
  assert.equal(Math.floor((group.now - begun) / 5000), 8);
  assert.equal(node.status.problem, undefined);
});

test('an update that awaits its turn fails when its node stops', async (t) => {
  const group = await Group.of(t, 1);
  await group.run(group.leader.createMap({ mapId: QUEUE }).set('another process', null));
  const end = countsOn(group.leader)
    .update('key', increment)
    .catch((it) => [it.code, it.outcome]);
  await group.pass(1000);
  group.leader.stop();
  assert.deepEqual(await end, ['Stopped', 'not-executed']);
});

test('the loss of an entry is reported if an update or its further call has made it owned', async (t) => {
  const group = await Group.of(t, 3);
  const [all, counts] = group.each(countsOn);
  const lost: unknown[] = [];
  counts.on('error', (error) => lost.push(...(error.result as string[])));
  await group.run(counts.update('own', increment, { owned: true }));
  await group.run(
    counts.update('key', (_, also) =>
      also.calls.push(counts.calls.set('further', 1, { owned: true })),
    ),
  );

  group.isolated.add(group.followers[0]);
  await group.until(() => all.size === 0);
  group.isolated.clear();
  await group.until(() => counts.size === 0);
  assert.deepEqual(lost.sort(), ['further', 'own']);
});

test('a window begins when an update creates the entry', async (t) => {
  const group = await Group.of(t, 1);
  const counts = countsOn(group.leader);
  const seen = [];
  for (let round = 0; round < 4; round++) {
    seen.push(await group.run(counts.update('key', increment, { windowInMs: 10_000 })));
    await group.pass(4000);
  }
  assert.deepEqual(seen, [1, 2, 3, 1]);

  const both = counts.update('key', increment, { windowInMs: 1, owned: true });
  assert.equal(await group.run(endOf(both)), 'InvalidArgument');
});

test('an update does not store what its codec cannot read', async (t) => {
  const group = await Group.of(t, 1);
  const valueCodec = {
    encode: (digit: number) => Uint8Array.of(digit),
    decode: ([digit]: Uint8Array) => (digit! < 10 ? digit! : assert.fail()),
  };
  const digits = group.leader.createMap({ mapId: 'digits', valueCodec });
  await group.run(digits.set('key', 9));
  assert.equal(await group.run(endOf(digits.update('key', increment))), 'Unencodable');
  assert.equal(digits.get('key'), 9);
});

scenario('a failed read only ends the updates that began before it', [], async (world) => {
  const [unused] = await world.addresses();
  const urls = [`ws://${unused}`];
  const offline = new HamokClient({ urls, token: 'token', WebSocket, requestTimeoutInMs: 2000 });
  world.defer(() => offline.close());
  const counts = countsOn(offline);
  const first = endOf(counts.update('key', increment));
  const later = endOf(counts.update('key', increment)).then(() => performance.now());

  await first;
  const failed = performance.now();
  assert((await later) - failed > 1000);
});

scenario('close of a client waits for its earlier updates', [], async (world) => {
  const { notes, open } = await startLimited(world, PATIENCE);
  await notes.buildIndex();
  const page = open();
  const own = notesOf(page);
  await own.set(['ada', 'x'], '');

  const ends = numbers(3).map(() => endOf(own.update(['ada', 'x'], (it) => (it.value += 'x'))));
  await page.close();
  assert.deepEqual(await Promise.all(ends), ['x', 'xx', 'xxx']);
});

scenario('members and trusted clients take turns, and leave no queue', [], async (world) => {
  const [address, listen] = await world.addresses();
  const clients = { listen, authorize: () => Rights.trusted('program') };
  const { hamok } = await world.local({ address, clients, requestTimeoutInMs: PATIENCE });
  await hamok.waitUntilReady();
  const open = () => {
    const client = new HamokClient({ urls: [`ws://${listen}`], token: 'token', WebSocket });
    world.defer(() => client.close());
    return client;
  };

  // The member needs no read, so without turns it would always win.
  const all = [hamok, ...numbers(8).map(open)].map(countsOn);
  const wins = all.map(() => 0);

  const turns = hamok.createMap({ mapId: QUEUE });
  let hasSeenQueue = false;
  await Promise.all(
    all.map(async (counts, at) => {
      while (Math.min(...wins) < 20) {
        await counts.update('key', increment);
        wins[at]! += 1;
        hasSeenQueue ||= turns.size > 0;
        assert(wins[0]! < 20_000, `${wins}`);
      }
    }),
  );
  assert.equal(
    await all[0]!.read('key'),
    wins.reduce((sum, count) => sum + count),
  );

  assert(hasSeenQueue);
  assert.equal(await turns.drop(), false);
});

scenario('a limited client updates, and a server answers once', [], async (world) => {
  const { notes, greetings, open } = await startLimited(world, PATIENCE);
  await notes.buildIndex();
  const pages = [open(), open()];
  const append = (note: UpdatedEntry<string>) => void (note.value = `${note.value ?? ''}x`);

  const own = pages.map(notesOf);
  const updates = own.flatMap((it) => numbers(30).map(() => it.update(['ada', 'x'], append)));
  assert(pages[0]!.unsaved.getSnapshot());
  await Promise.all(updates);
  assert.equal(await notes.read(['ada', 'x']), 'x'.repeat(60));
  assert.equal(await endOf(own[0]!.update(['bob', 'x'], append)), 'Denied');
  const large = own[0]!.update(['ada', 'y'], (note) => (note.value = 'x'.repeat(8100)));
  assert.equal(await endOf(large), 'TooLarge');
  await notes.set(['ada', 'z'], 'x'.repeat(20_000));
  assert.equal(await endOf(own[0]!.update(['ada', 'z'], () => assert.fail())), 'ERR_ASSERTION');

  const served = greetings.serve((request) =>
    notes.update(['all', 'greeted'], (note, also) => {
      note.value = `${note.value ?? ''}${request.value}`;
      also.conditions.push(request.condition);
      also.calls.push(request.completionWith(note.value));
      return note.value;
    }),
  );
  served.catch(() => {});
  const page = greetingsOf(pages[0]!);
  const answers = await Promise.all(numbers(10).map(() => page.request('a')));
  assert.deepEqual(
    answers.map((it) => it.length).sort((a, b) => a - b),
    numbers(10),
  );
});
