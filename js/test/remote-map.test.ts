import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { inspect } from 'node:util';
import { type HamokRemoteMap, type RemoteChange, type RemoteMap, cbor } from 'hamok';
import { Group, record } from './support/group.js';

class Store implements RemoteMap<string, number> {
  entries = new Map<string, number>();
  stored: string | undefined;
  /** The commits that have changed entries. */
  changes = 0;

  getAll = async (keys: string[]) => [...this.entries].filter(([key]) => keys.includes(key));
  size = async () => this.entries.size;
  iterator = () => this.entries;
  token = async () => this.stored;
  commit = async ({ expectedToken, token, clear, set, remove }: RemoteChange<string, number>) => {
    if (expectedToken !== this.stored) return false;
    this.stored = token;
    this.changes += Number(clear || set.length + remove.length > 0);
    if (clear) this.entries.clear();
    for (const [key, value] of set) this.entries.set(key, value);
    for (const key of remove) this.entries.delete(key);
    return true;
  };
}

async function setUp(t: TestContext, store = new Store(), noEvents = false) {
  const group = await Group.of(t, 3);
  const config = { mapId: 'm', remoteMap: store, noEvents, requestTimeoutInMs: 60_000 };
  const maps = group.each((node) => node.createRemoteMap(config));
  return { group, store, maps, errors: maps.map((map) => record(map, 'error')) };
}

test('a store keeps the form of a value, and may return what a write refuses', async (t) => {
  const { group, store, maps } = await setUp(t);
  const map = maps[1] as unknown as HamokRemoteMap<string, unknown>;
  const entries: Map<string, unknown> = store.entries;
  class Row {
    data = Buffer.of(1);
  }
  entries.set('row', new Row());

  const calls = async () => {
    assert.deepEqual(await map.get('row'), { data: Uint8Array.of(1) });
    assert(await map.updateIf('row', new Set([2n, 1n]), new Row()));
    assert.deepEqual([...((await map.get('row')) as Set<bigint>)], [2n, 1n]);
    assert(await map.removeIf('row', new Set([1n, 2n])));
  };
  await group.run(calls());
});

test('a remote map changes its store, and emits events on all nodes', async (t) => {
  const { group, store, maps } = await setUp(t);
  const [, b, c] = maps;
  const events = record(c, 'insert', 'update', 'remove', 'clear');
  const calls = async () => {
    assert.deepEqual(
      [await b.set('x', 1), await c.set('x', 2), await b.insert('x', 3)],
      [undefined, 1, 2],
    );
    assert.deepEqual(
      await b.insertAll([
        ['y', 4],
        ['y', 5],
      ]),
      new Map([['y', 4]]),
    );
    assert.deepEqual(
      await b.setAll(
        new Map([
          ['y', 6],
          ['z', 7],
        ]),
      ),
      new Map([['y', 4]]),
    );
    assert.deepEqual([await b.updateIf('x', 8, 1), await b.updateIf('x', 8, 2)], [false, true]);
    assert.deepEqual(
      store.entries,
      new Map([
        ['x', 8],
        ['y', 6],
        ['z', 7],
      ]),
    );
    assert.deepEqual(
      [await c.get('x'), await c.get('w'), await c.size(), await c.isEmpty()],
      [8, undefined, 3, false],
    );
    assert.deepEqual(await c.getAll(store.entries.keys()), store.entries);
    const keys = [];
    for await (const key of c.keys()) keys.push(key);
    assert.deepEqual(keys, ['x', 'y', 'z']);
    assert.deepEqual(
      [await b.removeIf('x', 1), await b.remove('x'), await b.delete('x')],
      [false, true, false],
    );
    assert.deepEqual(await b.removeAll(['x', 'y']), new Map([['y', 6]]));
    assert.deepEqual(await b.deleteAll(['z', 'y']), new Set(['z']));
    await b.set('w', 0);
    await c.clear();
  };
  await group.run(calls());
  assert.equal(store.entries.size, 0);
  assert.deepEqual(events.map((event) => event.join(' ')), [
    'insert x 1', 'update x 1 2', 'insert y 4', 'update y 4 6', 'insert z 7', 'update x 2 8',
    'remove x 8', 'remove y 6', 'remove z 7', 'insert w 0', 'clear',
  ]); // prettier-ignore
});

test('noEvents emits none', async (t) => {
  const { group, maps } = await setUp(t, new Store(), true);
  const events = record(maps[0], 'insert', 'update');
  assert.equal(await group.run(maps[0].set('x', 1).then(() => maps[0].set('x', 2))), 1);
  assert.deepEqual(events, []);
});

test('a change takes effect once if the response of the store is lost or late', async (t) => {
  const { group, store, maps, errors } = await setUp(t);
  const { commit } = store;
  const faults = [
    () => Promise.reject(new Error('connection reset')),
    () => new Promise<never>(() => {}),
  ];
  for (const [i, fault] of faults.entries()) {
    store.commit = (change) => ((store.commit = commit), commit(change).then(fault));
    assert.equal(await group.run(maps[1].insert(`key ${i}`, 1)), undefined);
  }
  assert.equal(store.changes, 2);
  assert.match(`${errors[0]}`, /connection reset/);
});

test('a former leader cannot overwrite the changes of its successor', async (t) => {
  const { group, store, maps } = await setUp(t);
  const { commit } = store;
  let late: RemoteChange<string, number> | undefined;
  store.commit = (change) => ((store.commit = commit), (late = change), new Promise(() => {}));
  const first = maps[1].set('x', 1);
  await group.until(() => late);
  group.isolated.add(group.leader);
  await group.run(first.then(() => maps[1].set('x', 2)));
  assert.equal(await commit(late!), false);
  assert.deepEqual([store.entries.get('x'), store.changes], [2, 2]);
});

test('a store of another group is refused until it is adopted', async (t) => {
  const store = new Store();
  await t.test('the first group', async (t) => {
    const { group, maps } = await setUp(t, store);
    await group.run(maps[0].set('x', 1));
  });
  const { group, maps, errors } = await setUp(t, store);
  const write = maps[0].set('x', 2);
  await group.until(() => errors[0]!.length > 0);
  assert.deepEqual(
    [(errors[0]![0]![1] as { code: string }).code, store.changes],
    ['StoreRefused', 1],
  );
  const gaps = maps.map((map) => record(map, 'missed'));
  await group.run(maps[0].adopt());
  await group.until(() => gaps.every((seen) => seen.length === 1));
  assert.equal(await group.run(write), 1);
});

test('a leader without the store reports that, and the change waits for it', async (t) => {
  const group = await Group.of(t, 3);
  const [config, errors] = [{ mapId: 'm', remoteMap: new Store() }, record(group.leader, 'error')];
  const write = group.followers[0].createRemoteMap(config).set('x', 1);
  await group.until(() => /needs the store of "m"/.test(`${errors}`));
  group.leader.createRemoteMap(config);
  await group.run(write);
});

test('a value that the leader cannot decode fails, and blocks no later change', async (t) => {
  const group = await Group.of(t, 3);
  const config = { mapId: 'm', remoteMap: new Store() };
  group.leader.createRemoteMap({ ...config, valueCodec: cbor.u8 });
  const map = group.followers[0].createRemoteMap(config);
  await assert.rejects(group.run(map.set('x', 300)), {
    code: 'StoreFailed',
    outcome: 'not-executed',
  });
  assert.equal(await group.run(map.set('x', 3)), undefined);
  const { getAll, size, iterator } = config.remoteMap;
  const withoutToken = { mapId: 'other', remoteMap: { getAll, size, iterator } as never };
  assert.throws(() => group.leader.createRemoteMap(withoutToken), /lacks token, commit/);
});

test('a stored value that the codec rejects blocks nothing, and can be deleted', async (t) => {
  const group = await Group.of(t, 1);
  const remoteMap = new Store();
  remoteMap.entries.set('old', 300);
  const map = group.leader.createRemoteMap({
    mapId: 'm',
    remoteMap,
    valueCodec: cbor.u8,
    noEvents: true,
  });
  await assert.rejects(group.run(map.set('old', 1)), { code: 'StoreFailed' });
  await assert.rejects(group.run(map.get('old')), { code: 'StoreFailed' });
  assert(await group.run(map.delete('old')));
});

test('the error of a store does not show its password', async (t) => {
  const { group, store, maps, errors } = await setUp(t);
  // The client `ioredis` attaches the command that has failed.
  const command = { name: 'auth', args: ['hunter2'] };
  const cause = Object.assign(new Error('cannot reach redis://:hunter2@store'), { command });
  store.token = () => Promise.reject(cause);
  maps[0].set('x', 1).catch(() => {});
  await group.until(() => errors.flat().length > 0);
  const error = errors.flat()[0]![1] as Error;
  assert.match(error.message, /has failed: cannot reach redis/);
  assert.doesNotMatch(inspect(error, { depth: Infinity, showHidden: true }), /hunter2/);
  assert.equal(error.cause, cause);

  await group.until(() => group.followers[0].status.problem);
  assert.match(group.followers[0].status.problem!.message, /cannot reach redis/);
  assert.doesNotMatch(group.followers[0].status.problem!.message, /hunter2/);
});

test('a result that is too large for the log has `missed` in place of its events', async (t) => {
  const { group, store, maps } = await setUp(t);
  const keys = Array.from({ length: 3 }, (_, at) => String(at));
  for (const key of keys) store.entries.set(key, 'x'.repeat(500_000) as never);

  const events = maps.map((map) => record(map, 'remove', 'missed'));
  await assert.rejects(group.run(maps[0].deleteAll(keys)), { code: 'ResultUnavailable' });
  await group.until(() => events.every((seen) => seen.length > 0));
  assert.deepEqual([events, store.entries.size], [maps.map(() => [['missed']]), 0]);
});

test('concurrent changes share a commit, and each has its own result', async (t) => {
  const { group, store, maps } = await setUp(t);
  const [, map] = maps;
  await group.run(map.set('warm', 0));
  const { commit } = store;
  const commits: RemoteChange<string, number>[] = [];
  // Each response is lost once.
  store.commit = async (change) => {
    const isRepeated = change.set.length + change.remove.length === 0 && !change.clear;
    if (!isRepeated) commits.push(change);
    const isDone = await commit(change);
    if (!isRepeated) throw new Error('connection reset');
    return isDone;
  };

  const round = (key: string) => [
    map.insert(key, 1),
    map.set(key, 2),
    map.updateIf(key, 3, 2),
    map.updateIf(key, 4, 2),
    map.remove(key),
    map.insert(key, 5),
  ];
  const calls = [...'aabc'].flatMap(round);
  const fresh = [undefined, 1, true, false, true, undefined];
  const all = Promise.all([...calls, map.clear(), map.set('z', 1)]);
  assert.deepEqual((await group.run(all)).slice(0, calls.length), [
    ...[...fresh, 5, 5, true, false, true, undefined],
    ...[...fresh, ...fresh],
  ]);

  assert(commits.length <= 5, `${commits.length} commits`);
  for (const { clear, set, remove } of commits) {
    const keys = [...set.map(([key]) => key), ...remove];
    assert.equal(new Set(keys).size, keys.length);
    assert(!clear || keys.length === 0);
  }
  assert.deepEqual([...store.entries], [['z', 1]]);
});

test('a batch reads the token only if the store has another one than the last batch has left', async (t) => {
  const { group, store, maps, errors } = await setUp(t);
  const batch = (value: number) => Promise.all([...'abc'].map((key) => maps[0].set(key, value)));
  await group.run(batch(1));
  const firstToken = store.stored;
  const reads = t.mock.method(store, 'token');

  assert.deepEqual(await group.run(batch(2)), [1, 1, 1]);
  assert.equal(reads.mock.callCount(), 0);

  // The store has lost the second batch.
  store.stored = firstToken;
  void batch(3).catch(() => {});
  await group.until(() => errors[0]!.length > 0);
  assert.equal((errors[0]![0]![1] as { code: string }).code, 'StoreRefused');
  assert.deepEqual([...store.entries.values()], [2, 2, 2]);
});

test('a full store and a bad value fail only their own changes of a batch', async (t) => {
  const group = await Group.of(t, 1);
  const store = Object.assign(new Store(), { isFull: () => true });
  const map = group.leader.createRemoteMap({ mapId: 'm', remoteMap: store, valueCodec: cbor.u8 });
  await group.run(map.setAll([...'abc'].map((key) => [key, 1] as [string, number])));
  store.entries.set('bad', 300);
  const { commit } = store;
  store.commit = (change) =>
    change.set.length > 0 ? Promise.reject(new Error('full')) : commit(change);

  const calls = [
    ...[map.insert('a', 2), map.remove('a'), map.set('a', 2)],
    ...[map.set('bad', 2), map.remove('b'), map.insert('c', 2)],
  ];
  const results = await group.run(Promise.allSettled(calls));
  assert.deepEqual(
    results.map((result) => (result.status === 'fulfilled' ? result.value : 'failed')),
    [1, true, 'failed', 'failed', true, 1],
  );
  assert.deepEqual([...store.entries.keys()], ['c', 'bad']);
});

type Change = RemoteChange<string, number>;

/** Lets `commit` throw for some changes, and returns those. */
function refuse(store: Store, isRefused: (change: Change) => boolean) {
  const { commit } = store;
  const refused: Change[] = [];
  store.commit = async (change) => {
    if (!isRefused(change)) return commit(change);
    refused.push(change);
    throw new RangeError(`refused${', with a long explanation'.repeat(9)}`);
  };
  return { refused, commit };
}

const LIMITS = {
  items: ({ set }: Change) => set.length > 24,
  characters: ({ token }: Change) => token.length > 255,
};
for (const [name, exceeds] of Object.entries(LIMITS)) {
  test(`a burst completes in a store with a limit of ${name}`, async (t) => {
    const { group, store, maps } = await setUp(t);
    await group.run(maps[0].set('0', 0));
    const { refused } = refuse(store, exceeds);
    await group.run(Promise.all(Array.from({ length: 400 }, (_, at) => maps[0].set(`${at}`, at))));
    assert.equal(store.entries.size, 400);
    assert(refused.length > 0 && refused.length < 10, `${refused.length} refusals`);
  });
}

test('only the rejected change of a batch fails, and a short token excludes its late copy', async (t) => {
  const classifyError = () => 'rejected' as const;
  const { group, store, maps, errors } = await setUp(
    t,
    Object.assign(new Store(), { classifyError }),
  );
  await group.run(maps[0].set('a', 0));
  const isBad = (change: Change) =>
    LIMITS.characters(change) || change.set.some(([key]) => key === 'c');
  const { refused, commit } = refuse(store, isBad);

  const results = await group.run(
    Promise.allSettled([...'abcde'].map((key) => maps[0].set(key, 1))),
  );
  const outcomes = results.map((result) => result.status === 'fulfilled' || result.reason.outcome);
  assert.deepEqual(outcomes, [true, true, 'not-executed', true, true]);
  for (const late of refused) assert.equal(await commit(late), false);
  assert.deepEqual([[...store.entries.keys()].join(''), errors.flat()], ['abde', []]);
});

test('the token records a change with an unreadable key, and one that is given up', async (t) => {
  const { group, store, maps } = await setUp(t);
  const { getAll } = store;
  store.getAll = (keys) => (keys.includes('\0') ? Promise.reject(new Error('zero')) : getAll(keys));
  await assert.rejects(group.run(maps[1].set('\0', 1)), { code: 'StoreFailed', message: /zero/ });
  assert(store.stored);

  const { refused, commit } = refuse(store, ({ set }) => set.length > 0);
  const stalled = assert.rejects(maps[1].set('a', 1), { code: 'ResultUnavailable' });
  await group.until(() => group.followers[0].status.problem);
  await group.run(Promise.all([maps[2].giveUp(), stalled]));
  assert.equal(await commit(refused[0]!), false);
});
