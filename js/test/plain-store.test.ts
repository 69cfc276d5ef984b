// Stores with the methods of the original library.

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { RemoteMap } from 'hamok/lib/collections/RemoteMap';
import { Group, record } from './support/group.js';

function plainStore(entries: Map<string, number>, calls: string[]): RemoteMap<string, number> {
  const take = (keys: Iterable<string>) => {
    const wanted = [...keys];
    assert(wanted.length > 0, 'Redis refuses a command without keys');
    return new Map([...entries].filter(([key]) => wanted.includes(key)));
  };
  return {
    get: async (key) => entries.get(key),
    getAll: async (keys) => take(keys),
    set: () => assert.fail('it is not needed'),
    async setAll(written, callback) {
      calls.push(`set ${[...written]}`);
      for (const [key, value] of written) entries.set(key, value);
      callback?.({ inserted: [], updated: [] });
    },
    remove: () => assert.fail('it is not needed'),
    async removeAll(keys) {
      const removed = take(keys);
      calls.push(`remove ${[...removed.keys()]}`);
      for (const key of removed.keys()) entries.delete(key);
      return removed;
    },
    clear: async () => entries.clear(),
    size: async () => entries.size,
    keys: async () => entries.keys(),
    async *iterator() {
      yield* entries;
    },
  };
}

test('a plain store gets one change at a time, and causes one warning', async (t) => {
  const warn = t.mock.method(console, 'warn', () => {});
  const [entries, calls] = [new Map<string, number>(), [] as string[]];
  const group = await Group.of(t, 3);
  const remoteMap = plainStore(entries, calls);
  const [, map, other] = group.each((node) => node.createRemoteMap({ mapId: 'm', remoteMap }));
  const events = record(other, 'insert', 'update', 'remove', 'clear');
  await group.run(map.set('warm', 0));

  const changes = [
    ...[map.set('x', 1), map.insert('x', 2), map.updateIf('x', 3, 1)],
    ...[map.remove('y'), map.remove('x')],
  ];
  assert.deepEqual(await group.run(Promise.all(changes)), [undefined, 1, true, false, true]);
  assert.deepEqual(calls, ['set warm,0', 'set x,1', 'set x,3', 'remove x']);
  assert.deepEqual(await group.run(Promise.all([other.get('warm'), other.size()])), [0, 1]);

  await group.run(other.clear());
  assert.equal(entries.size, 0);
  assert.deepEqual(
    events.map((event) => event.join(' ')),
    ['insert warm 0', 'insert x 1', 'update x 1 3', 'remove x 3', 'clear'],
  );
  assert.equal(warn.mock.calls.filter((call) => /may run twice/.test(call.arguments[0])).length, 1);
});

test('a slow change of a plain store runs once', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const [entries, calls] = [new Map<string, number>(), [] as string[]];
  const group = await Group.of(t, 1);
  const store = plainStore(entries, calls);
  const waiting: (() => void)[] = [];
  const setAll: typeof store.setAll = async (written) => {
    await new Promise<void>((resolve) => waiting.push(resolve));
    await store.setAll(written);
  };
  const remoteMap = { ...store, setAll };
  const map = group.leader.createRemoteMap({ mapId: 'm', remoteMap, requestTimeoutInMs: 60_000 });

  const set = map.set('x', 1);
  await group.pass(25_000);
  assert.equal(waiting.length, 1);
  waiting[0]!();
  assert.equal(await group.run(set), undefined);
});

test('a plain store that throws for a value blocks nothing, and causes a gap', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const entries = new Map<string, number>();
  const group = await Group.of(t, 1);
  const setAll = async (written: ReadonlyMap<string, number>) => {
    for (const [key, value] of written) {
      if (value < 0) throw new RangeError('it is negative');
      entries.set(key, value);
    }
  };
  const remoteMap = { ...plainStore(entries, []), setAll };
  const map = group.leader.createRemoteMap({ mapId: 'm', remoteMap });
  const events = record(map, 'insert', 'missed');
  map.on('error', () => {});

  await assert.rejects(group.run(map.set('x', -1)), {
    code: 'StoreFailed',
    message: /negative/,
    outcome: 'unknown',
  });
  const both = map.setAll(new Map(Object.entries({ y: 1, z: -1 })));
  await assert.rejects(group.run(both), { code: 'ResultUnavailable' });
  await group.run(map.set('x', 2));

  assert.deepEqual(Object.fromEntries(entries), { y: 1, x: 2 });
  assert.deepEqual(events, [['missed'], ['missed'], ['insert', 'x', 2]]);
});

test('only a store with all methods, and without token and commit, is plain', async (t) => {
  const { leader } = await Group.of(t, 1);
  const store = plainStore(new Map(), []);
  const create = (remoteMap: object) => () =>
    leader.createRemoteMap({ mapId: 'm', remoteMap: remoteMap as never });

  assert.throws(create({ ...store, keys: undefined }), /lacks token, commit/);
  assert.throws(create({ ...store, token: async () => undefined }), /lacks commit/);
  assert.throws(create({ ...store, commit: async () => true }), /lacks token/);
});

/** A database whose errors have the codes of PostgreSQL. `codeOf` returns the code with which a call fails. */
async function database(t: TestContext, classifies: boolean) {
  t.mock.method(console, 'warn', () => {});
  const entries = new Map([['used', 0]]);
  const inner = plainStore(entries, []);
  const faults: { codeOf: (method: string, key: string) => string | false } = {
    codeOf: () => false,
  };
  const checked = (method: string, keys: Iterable<string>) => {
    const all = [...keys];
    const code = all.map((key) => faults.codeOf(method, key)).find(Boolean);
    if (code) throw Object.assign(new Error(`error ${code}`), { code });
    return all.values();
  };
  const remoteMap: typeof inner = {
    ...inner,
    getAll: async (keys) => inner.getAll(checked('get', keys)),
    setAll: async (written) => (checked('set', written.keys()), inner.setAll(written)),
    removeAll: async (keys) => inner.removeAll(checked('remove', keys)),
  };
  if (classifies) remoteMap.classifyError = classifyError;

  const group = await Group.of(t, 3);
  const config = { mapId: 'm', remoteMap, requestTimeoutInMs: 120_000 };
  const maps = group.each((node) => node.createRemoteMap(config));
  maps.forEach((map) => map.on('error', () => {}));
  return { group, entries, remoteMap, faults, map: maps[1], gaps: record(maps[2], 'missed') };
}

// As in the manual.
function classifyError(error: unknown) {
  const { code = '' } = error as { code?: string };
  return /^(22|23|54)/.test(code) ? 'rejected' : 'unavailable';
}

const REJECTED = { code: 'StoreFailed', outcome: 'not-executed', message: /error 2/ };

for (const classifies of [true, false]) {
  test(`100 bad keys fail among good writes, ${classifies ? 'with' : 'without'} classifyError`, async (t) => {
    const { group, entries, faults, map, gaps } = await database(t, classifies);
    faults.codeOf = (_, key) => key.includes('\0') && '22021';
    const calls = Array.from({ length: 100 }, (_, at) => [
      assert.rejects(map.set(`\0${at}`, at), REJECTED),
      map.set(`${at}`, at),
    ]);
    await group.run(Promise.all(calls.flat()));
    assert.deepEqual([entries.size, gaps], [101, []]);
  });
}

test('a plain store can reject a read, a write and a removal', async (t) => {
  const { group, faults, map, gaps } = await database(t, true);
  const calls = {
    get: () => map.get('used'),
    set: () => map.set('used', 1),
    remove: () => map.remove('used'),
  };
  for (const [failing, call] of Object.entries(calls)) {
    faults.codeOf = (method) => method === failing && '23503';
    await assert.rejects(group.run<unknown>(call()), REJECTED);
  }
  assert.deepEqual([await group.run(map.get('used')), gaps], [0, []]);
});

test('changes wait for a minute in which the store only reads, and a problem says why', async (t) => {
  const { group, entries, faults, map } = await database(t, true);
  faults.codeOf = (method) => method !== 'get' && '25006';
  const calls = Promise.all([map.set('a', 1), map.remove('used'), map.set('a', 2)]);
  await group.pass(60_000);
  assert.equal(group.followers[0].status.problem?.code, 'StoreFailing');
  assert.match(group.followers[0].status.problem.message, /error 25006/);

  faults.codeOf = () => false;
  assert.deepEqual(await group.run(calls), [undefined, true, 1]);
  assert.deepEqual([...entries], [['a', 2]]);
});

test('giveUp ends a removal that always fails, also behind more calls than a node admits', async (t) => {
  const { group, entries, faults, map, gaps } = await database(t, false);
  faults.codeOf = (method) => method === 'remove' && '23503';
  const removed = assert.rejects(map.remove('used'), {
    code: 'ResultUnavailable',
    outcome: 'unknown',
  });
  const later = Array.from({ length: 1100 }, (_, at) => map.set('a', at));
  await group.until(() => group.followers[0].status.problem?.message.includes('never accept'));

  assert.equal(await group.run(map.giveUp()), true);
  await group.run(Promise.all([removed, ...later]));
  assert.deepEqual([entries.get('a'), gaps], [1099, [['missed']]]);
});

test('a change waits for a key that the store calls unavailable', async (t) => {
  const { group, faults, map } = await database(t, true);
  faults.codeOf = (_, key) => key === 'a' && '57P03';
  const set = map.set('a', 1);
  await group.pass(10_000);
  faults.codeOf = () => false;
  assert.equal(await group.run(set), undefined);
});

test('a change that is given up during its read never writes', async (t) => {
  const { group, entries, remoteMap, map } = await database(t, true);
  let respond = (size: number): void => assert.fail(`nothing waits for ${size}`);
  remoteMap.size = () => new Promise((resolve) => (respond = resolve));
  const cleared = assert.rejects(map.clear(), { code: 'ResultUnavailable' });
  await group.until(() => group.followers[0].status.problem);
  await group.run(Promise.all([map.giveUp(), cleared, map.set('a', 1)]));

  respond(1);
  await group.pass(100);
  assert.equal(entries.get('a'), 1);
});
