// Counters, prefixes, ranges and ranks of maps.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type HamokMap, type RangePage, cbor } from 'hamok';
import { Group } from './support/group.js';

test('concurrent additions all count, within their limits and in transactions', async (t) => {
  const group = await Group.of(t, 3);
  const maps = group.each((node) => node.createMap<string, number>({ mapId: 'm' }));
  const [map] = maps;
  await group.run(map.set('seats', 23));
  const taken = maps.flatMap((it) =>
    Array.from({ length: 9 }, () => it.addWithin('seats', -1, { min: 0 })),
  );
  const left = await group.run(Promise.all(taken));
  assert.deepEqual([new Set(left).size, left.filter((it) => it === undefined).length], [24, 4]);
  const calls = [map.calls.add('seats', 300), map.calls.addWithin('new', -2, { max: 0 })] as const;
  assert.deepEqual(await group.run(group.leader.transaction({ calls })), {
    committed: true,
    results: [300, -2],
  });
  assert.equal(await group.run(map.add('seats', Number.MAX_SAFE_INTEGER)), undefined);
  assert.deepEqual(
    [...map],
    [
      ['seats', 300],
      ['new', -2],
    ],
  );
  await group.run(map.set('half', 0.5));
  await assert.rejects(group.run(map.add('half', 1)), { code: 'Malformed' });
  await assert.rejects(map.add('seats', 0.5), { message: /amount must be/ });

  const big = group.leader.createMap<string, bigint>({ mapId: 'big', valueCodec: cbor.bigU64 });
  const sums = [big.add('a', 1n), big.add('a', 2n ** 60n), big.add('b', -1n)];
  assert.deepEqual(await group.run(Promise.all(sums)), [1n, 2n ** 60n + 1n, undefined]);
  const floats = group.leader.createMap<string, number>({ mapId: 'f', valueCodec: cbor.f64 });
  await assert.rejects(floats.add('a', 1), { message: /valueCodec/ });
});

test('a window begins with the first addition', async (t) => {
  const group = await Group.of(t, 1);
  const [map, counts] = [group.leader.createMap<string, number>({ mapId: 'm' }), [] as unknown[]];
  for (let i = 0; i < 3; i++) {
    counts.push(await group.run(map.addInWindow('ada', 1, 3000)));
    await group.pass(2000);
  }
  assert.deepEqual(counts, [1, 2, 1]);
});

test('a prefix selects, observes and removes the entries of one game', async (t) => {
  const group = await Group.of(t, 3);
  const keyCodec = cbor.tuple(cbor.u32, cbor.string, cbor.u32);
  const [a, b] = group.each((node) =>
    node.createMap({ mapId: 'm', keyCodec, valueCodec: cbor.u8 }),
  );
  const keys = Array.from({ length: 1100 }, (_, i): [number, string, number] => [17, 'ada', i]);
  keys.push([17, 'bob', 0], [1, 'ada', 0], [18, 'ada', 0]);
  await group.run(a.setAll(keys.map((key) => [key, 0])));
  const game = b.prefix(17);
  await assert.rejects(group.run(game.read()), { code: 'NoIndex', message: /buildIndex/ });
  assert.throws(() => game.size, { code: 'NoIndex', message: /buildIndex/ });
  await group.run(b.buildIndex());
  assert.deepEqual([game.size, [...b.prefix(17, 'bob')]], [1101, [[[17, 'bob', 0], 0]]]);
  const first = await group.run(game.read());
  const second = await group.run(game.readAfter(first.entries.at(-1)![0]));
  assert.deepEqual([first.hasMore, second.hasMore, second.firstRank], [true, false, 1024]);
  assert.deepEqual([...first.entries, ...second.entries], [...game]);

  const changes: unknown[] = [];
  const stop = b.prefix(18).onChange(({ type, key }) => changes.push([type, key]));
  const calls = [game.calls.deleteUpTo(100), b.prefix(18).calls.deleteUpTo(5)] as const;
  const result = await group.run(group.followers[0].transaction({ calls }));
  assert.deepEqual(result, { committed: true, results: [true, false] });
  stop();
  assert.equal(await group.run(game.deleteUpTo(1024)), false);
  assert.deepEqual([...b.keys()], [[1, 'ada', 0]]);
  await group.run(b.clear());
  assert.deepEqual(changes, [['remove', [18, 'ada', 0]]]);
  // @ts-expect-error The first element is a number.
  assert.throws(() => b.prefix('17'), { code: 'Unencodable', message: /element 0/ });
  // @ts-expect-error That is a whole key.
  assert.throws(() => b.prefix(17, 'ada', 0), { code: 'InvalidArgument' });
});

test('a leaderboard has the same ranks in local and in linearizable reads', async (t) => {
  const group = await Group.of(t, 1);
  const keyCodec = cbor.tuple(cbor.descending(cbor.u32), cbor.string);
  const map = group.leader.createMap<[number, string], null>({ mapId: 'm', keyCodec });
  const scores = Object.entries({ ada: 300, bob: 256, eve: 129, ian: 129, joe: 7 });
  await group.run(map.setAll(scores.map(([name, score]) => [[score, name], null])));
  await group.run(map.buildIndex());
  const names = (entries: Iterable<[[number, string], null]>) =>
    Array.from(entries, ([key]) => key[1]).join(' ');
  assert.equal(names(map.range()), 'ada bob eve ian joe');
  assert.equal(names(map.range({ min: 129, below: 300 })), 'bob eve ian');
  assert.equal(names(map.range({ above: 129, max: 300 }).reverse()), 'bob ada');
  assert.equal(map.range({ min: 300, max: 7 }).size, 0);

  const board = map.range({ max: 299 });
  const pages: [RangePage<[number, string], null>, Promise<unknown>, string][] = [
    [board.from(0, 2), board.read(2), 'bob eve'],
    [board.from(3), board.readFrom(3), 'joe'],
    [board.from(9), board.readFrom(9), ''],
    [board.after([200, 'nobody'], 2), board.readAfter([200, 'nobody'], 2), 'eve ian'],
    [board.around([129, 'ian'], 1), board.readAround([129, 'ian'], 1), 'eve ian joe'],
  ];
  for (const [local, read, expected] of pages) {
    assert.deepEqual([names(local.entries), await group.run(read)], [expected, local]);
  }
  assert.deepEqual([board.rank([129, 'eve']), board.rank([300, 'ada'])], [1, undefined]);
  const read = Promise.all([board.reverse().readRank([256, 'bob']), board.readSize()]);
  assert.deepEqual(await group.run(read), [3, 4]);
  assert.throws(() => map.range({ min: 1, above: 1 }), { message: /above must be undefined/ });
  assert.throws(() => map.range({ min: -1 }), { message: /the bound min/ });
  await assert.rejects(board.read(1025), { message: /^read\(1025\) on the map "m": limit/ });
});

test('a range follows a prefix, or covers keys that are numbers', async (t) => {
  const group = await Group.of(t, 1);
  const node = group.leader;
  const keyCodec = cbor.tuple(cbor.string, cbor.ascending(cbor.i32));
  const seasons = node.createMap<[string, number], number>({ mapId: 'seasons', keyCodec });
  const plain = node.createMap<number, number>({
    mapId: 'plain',
    keyCodec: cbor.ascending(cbor.f64),
  });
  const fill = (number: number) => [
    seasons.set(['spring', number], number),
    seasons.set(['summer', number], 0),
    plain.set(number / 2, number),
  ];
  await group.run(Promise.all([256, -3, 255, 0].flatMap(fill)));
  await group.run(Promise.all([seasons.buildIndex(), plain.buildIndex()]));
  const values = (entries: Iterable<[unknown, number]>) => Array.from(entries, (it) => it[1]);
  assert.deepEqual(values(seasons.prefix('spring').range({ below: 256 })), [-3, 0, 255]);
  assert.deepEqual(values(plain.range({ above: -1.5 })), [0, 255, 256]);
  assert.throws(() => seasons.range(), { code: 'InvalidArgument', message: /cbor.ascending/ });
  const untyped = node.createMap<[number, number], number>({ mapId: 'untyped' });
  assert.throws(() => untyped.prefix(1), { code: 'InvalidArgument', message: /cbor.tuple/ });
  // The new methods do not restrict where a map can be passed.
  const wider: HamokMap<unknown, number> = plain;
  assert.equal(wider.size, 4);
});

test('the option formatVersion accepts the latest version', async (t) => {
  const group = await Group.of(t, 1);
  await group.run(group.leader.createMap({ mapId: 'any' }).buildIndex());
  const { formatVersion } = group.leader.status;
  assert(formatVersion >= 8);
  await Group.of(t, 1, () => ({ formatVersion }));
});
