// What calls accept, when they begin, and how they fail.

import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { HamokError, type HamokMap, cbor, isHamokError } from 'hamok';
import { Group, record } from './support/group.js';

/** What a program in plain JavaScript may pass. */
const bad = (value: unknown): never => value as never;
const failureOf = (call: Promise<unknown>): Promise<HamokError> =>
  call.then(
    () => assert.fail('the call has succeeded'),
    (error: HamokError) => error,
  );

test('ready returns the collection once a joining node has the data', async (t) => {
  const group = await Group.of(t, 1);
  await group.run(group.leader.createMap({ mapId: 'm' }).set('a', 1));
  const node = group.add();
  const map = node.createMap<string, number>({ mapId: 'm' });
  const released: Promise<void> = map.ready;
  const found = map.ready.then((ready: HamokMap<string, number>) => ready.get('a'));
  await group.pass(10_000);
  node.start();
  assert.equal(await group.run(found), 1);
  assert.equal(await released, map);
  const late = group.add().createQueue({ queueId: 'q' }).ready;
  await group.run(group.nodes[2]!.close());
  await assert.rejects(late, { code: 'Closed' });
});

test('calls, locks and workers of a node that is not started wait for it', async (t) => {
  const group = new Group(t);
  const node = group.add({ found: true });
  const settings = node.createRecord({ recordId: 'r', initialObject: { a: 1 } });
  const jobs = node.createJobs<string>({ jobsId: 'j' });
  const job = new Promise((resolve) => void jobs.work(({ value }) => resolve(value)));
  const locked = node.createLock({ lockId: 'l' }).withLock((guard) => guard.held);
  const all = Promise.all([settings.set('a', 2), job, locked, jobs.push('mail')]);
  await group.pass(1000);
  node.start();
  assert.deepEqual((await group.run(all)).slice(0, 3), [1, 'mail', true]);
});

test('several fields of a record are inserted and updated together', async (t) => {
  const group = await Group.of(t, 3);
  type Game = { round: number; host: string };
  const equalValues = (a: unknown, b: unknown) => `${a}`.toLowerCase() === `${b}`.toLowerCase();
  const [a, b, c] = group.each((node) =>
    node.createRecord<Game>({ recordId: 'r', ...(node.leader && { equalValues }) }),
  );
  const steps = async () => {
    const [first, second] = [
      { round: 1, host: 'ada' },
      { round: 2, host: 'bob' },
    ];
    const found = await Promise.all([a.insertInstance(first), b.insertInstance(second)]);
    assert.deepEqual(found, [undefined, first]);
    assert.equal(await b.updateInstanceIf(second, { round: 1, host: 'ADA' }), false);
    assert.equal(await a.updateInstanceIf({ round: 3 }, bad({ host: undefined })), false);
    assert.equal(await a.updateInstanceIf({ round: 3 }, { round: 1, host: 'ADA' }), true);
    assert.equal(await c.updateInstanceIf(second, { round: 3 }), true);
    assert.deepEqual(c.instance, second);
  };
  await group.run(steps());
});

test('the subscriptions of an emitter are observed, exported and imported', async (t) => {
  const group = await Group.of(t, 3);
  const [a, b] = group.each((node) => node.createEmitter<{ say: [] }, string>({ emitterId: 'e' }));
  const peerId = group.followers[0].localPeerId;
  const events = record(b.subscriptions, 'added', 'updated', 'removed');
  const steps = async () => {
    await assert.rejects(b.updateSubscriptionMetaData('say', 'x'), { code: 'InvalidArgument' });
    await b.subscribe('say', () => {}, 'en');
    assert.equal(await b.updateSubscriptionMetaData('say', 'fr', 'de'), false);
    assert.equal(await b.updateSubscriptionMetaData('say', 'fr'), true);
    assert.deepEqual(
      [await a.hasSubscribers('say', true), await b.hasSubscribers('say', true)],
      [false, true],
    );
    const snapshot = a.export();
    const subscriptions = [{ event: 'say', subscribers: [{ peerId, metaData: 'fr' }] }];
    assert.deepEqual(snapshot, { emitterId: 'e', subscriptions });
    await b.clear();
    assert(b.empty);
    await assert.rejects(b.import({ ...snapshot, emitterId: 'f' }), { message: /emitterId/ });
    await b.import(snapshot);
  };
  await group.run(steps());
  assert.deepEqual(b.subscriptions.getEventPeersMap('say'), new Map([[peerId, 'fr']]));
  assert.deepEqual(
    events.map(([name, , , ...metadata]) => [name, ...metadata].join(' ')),
    ['added en', 'updated fr en', 'removed fr', 'added fr'],
  );
});

test('a subscription needs no metadata, even if that has a type', async (t) => {
  const group = await Group.of(t, 1);
  const chat = group.leader.createEmitter<{ say: [] }, { name: string }>({ emitterId: 'e' });
  await chat.subscribe('say', () => {});
  assert.deepEqual(
    chat.subscriptions.map((it) => it.metadata),
    [undefined],
  );
});

test('a call on a stopped node fails once, also before the initial contents exist', async (t) => {
  const group = await Group.of(t, 1);
  const node = group.leader;
  node.stop();
  const map = node.createMap({ mapId: 'm', baseMap: [[1, 1]] });
  await assert.rejects(map.set(2, 2), { code: 'Stopped' });
  // An unhandled rejection fails the test.
  await group.pass(100);
});

test('a wrong argument is refused by its name, and changes nothing', async (t) => {
  const group = await Group.of(t, 1);
  const node = group.leader;
  const map = node.createMap<string, number>({ mapId: 'map' });
  const fields = node.createRecord<{ a: number }>({ recordId: 'record' });
  const emitter = node.createEmitter<{ say: [] }>({ emitterId: 'emitter' });
  const [lock, jobs] = [node.createLock({ lockId: 'lock' }), node.createJobs({ jobsId: 'jobs' })];
  const leases = node.createLeases({ leasesId: 'leases' });
  const schedule = node.createSchedule({ scheduleId: 'schedule' });
  await group.run(map.set('a', 1));
  const mistakes: [name: string, call: () => unknown][] = [
    // @ts-expect-error A string is one key.
    ['keys', () => map.deleteAll('ab')],
    // @ts-expect-error The same.
    ['keys', () => map.getAll('ab')],
    ['keys', () => map.removeAll(bad(7))],
    ['keys', () => map.readAll(bad(undefined))],
    ['entries', () => map.setAll(bad({ c: 4 }))],
    ['entries[1]', () => map.insertAll(bad([['b', 2], 'cd']))],
    ['options', () => map.set('a', 2, bad(5000))],
    ['options', () => map.set('a', 2, bad({ ttl: 5000 }))],
    ['options', () => map.renew('a', bad(undefined))],
    ['owned', () => map.set('a', 2, bad({ owned: 'false' }))],
    ['lease', () => map.calls.set('a', 2, { lease: 'mine' })],
    ['data', () => map.import(bad('{}'))],
    ['eventing', () => map.import(map.export(), bad({}))],
    ['callback', () => map.forEach(bad(undefined))],
    ['key', () => fields.delete(bad(1))],
    ['key', () => fields.conditions.has(bad(undefined))],
    ['instance', () => fields.insertInstance(bad(new Map([['a', 1]])))],
    ['oldValue', () => fields.updateInstanceIf({ a: 1 }, bad(undefined))],
    ['event', () => emitter.subscribe(bad(1), () => {})],
    ['event', () => emitter.notify<'say'>(bad(undefined))],
    ['listener', () => emitter.unsubscribe('say', bad(undefined))],
    ['action', () => lock.withLock(bad(Promise.resolve()))],
    ['signal', () => lock.acquire(undefined, { signal: bad(new AbortController()) })],
    ['signal', () => jobs.work(() => {}, { signal: bad(5) })],
    ['options', () => jobs.work(() => {}, bad(4))],
    ['delayInMs', () => jobs.push(1, { delayInMs: NaN })],
    ['orderingKey', () => jobs.push(1, { orderingKey: bad(7) })],
    ['id', () => jobs.get(bad(7))],
    ['lease', () => leases.renew(bad(Promise.resolve('1-1')))],
    ['transaction', () => schedule.after('k', 1, bad([map.calls.clear()]))],
    ['mapId', () => node.createMap(bad({ id: 'm' }))],
    ['config', () => node.createQueue(bad('q'))],
    ['valueCodec of "m"', () => node.createMap({ mapId: 'm', valueCodec: bad(JSON) })],
    ['equalValues of "m"', () => node.createMap({ mapId: 'm', equalValues: bad(true) })],
    ['baseMap', () => node.createMap({ mapId: 'm', baseMap: bad({ a: 1 }) })],
    ['payloadsCodec.a', () => node.createRecord({ recordId: 'r', payloadsCodec: { a: bad(1) } })],
  ];
  for (const [name, call] of mistakes) {
    const { code, message } = await failureOf(group.run((async () => call())()));
    assert(
      code === 'InvalidArgument' && message.includes(`${name} must be`),
      `${call}: ${message}`,
    );
  }
  assert.deepEqual([[...map], jobs.counts().ready, lock.holders], [[['a', 1]], 0, []]);
});

test('an unknown option or event causes one warning', async (t) => {
  const group = await Group.of(t, 1);
  const warn = t.mock.method(console, 'warn', () => {});
  const map = group.leader.createMap(bad({ mapId: 'm', codec: cbor.u8 }));
  map.on(bad('delete'), () => {}).on(bad('delete'), () => {});
  const warnings = warn.mock.calls.map((call) => call.arguments.join(' '));
  assert.match(warnings.join('\n'), /^.*"codec".*valueCodec.*\n.*"delete".*remove.*$/);
});

test('the results of calls on several keys have the keys of the caller', async (t) => {
  const group = await Group.of(t, 1);
  const map = group.leader.createMap<unknown, number>({ mapId: 'm', maxOutboundMessageKeys: 2 });
  const keys = [7n, { room: 1 }, { room: 1 }, ['a', 2]];
  const entries = keys.map((key) => [key, 1] as const);
  await group.run(map.setAll(entries));
  const results = async () => [
    await map.readAll(keys),
    await map.insertAll(entries),
    await map.setAll(entries),
    await map.removeAll(keys),
    await map.setAll(entries).then(() => map.deleteAll(keys)),
  ];
  for (const result of await group.run(results())) {
    assert(result.size === keys.length && keys.every((key) => result.has(key)));
  }
});

test('an error names the call, and has the frame of its caller', async (t) => {
  const group = await Group.of(t, 3);
  const [node] = group.followers;
  const map = node.createMap<string, string>({ mapId: 'scores' });
  const queue = node.createQueue({ queueId: 'mails' });
  group.isolated.add(node);
  function saveScore() {
    return map.set('ada', 'secret');
  }
  const error = await failureOf(group.run(saveScore()));
  assert.match(error.message, /^set\("ada"\) on the map "scores": not executed: no leader/);
  assert.deepEqual([error.code, error.collection, error.method], ['NoLeader', 'scores', 'set']);
  assert(error.stack!.startsWith(`HamokError: ${error.message}\n`));
  assert.match(error.stack!, /saveScore/);

  // So many calls capture no stack, and fail with the same object.
  const burst = Array.from({ length: 1100 }, () => failureOf(queue.push('secret')));
  async function awaitScore() {
    await map.remove('bob');
  }
  const last = failureOf(awaitScore());
  node.stop();
  assert.match(
    (await last).stack!,
    /^HamokError: remove\("bob"\) on the map "scores": [^]*awaitScore/,
  );
  assert.match((await burst[0]!).message, /^push\(\) on the queue "mails": the node has stopped$/);
  assert.throws(() => map.get(bad(Symbol())), { message: /^get\(.*"scores": cannot encode a key/ });
});

test('a full group refuses more data, until its limit is raised', async (t) => {
  const group = await Group.of(t, 1, () => ({ stateLimitInBytes: 1000 }));
  const [node, most] = [group.leader, 512 << 20];
  const queue = node.createQueue<string>({ queueId: 'q' });
  await group.run(queue.push('x'.repeat(2000)));
  const full = { code: 'StateFull', outcome: 'not-executed', message: /1000 bytes/ };
  await assert.rejects(group.run(queue.push('more')), full);
  assert(node.status.stateLimitInBytes === 1000 && node.status.dataInBytes > 2000);
  for (const bytes of [most + 1, Infinity, bad(undefined)]) {
    await assert.rejects(node.setStateLimit(bytes), { code: 'InvalidArgument' });
  }
  assert.throws(() => group.add({ stateLimitInBytes: most + 1 }), { message: /stateLimitInBytes/ });
  await group.run(node.setStateLimit(most));
  await group.run(queue.push('more'));
});

test('a node warns once of much data in a group that allows more than it can store', async (t) => {
  const group = await Group.of(t, 1);
  const [node, warn] = [group.leader, t.mock.method(console, 'warn', () => {})];
  await group.pass(500);
  const status = { ...node.status, dataInBytes: 300 << 20 };
  assert.equal(status.stateLimitInBytes, 512 << 20);
  Object.defineProperty(node, 'status', { value: status });
  await group.pass(3000);
  assert.equal(warn.mock.callCount(), 0);
  status.stateLimitInBytes = 768 << 20;
  await group.pass(5000);
  assert.deepEqual(
    warn.mock.calls.map((call) => /setStateLimit/.test(`${call.arguments}`)),
    [true],
  );
});

test('withLock passes on the errors of its action as they are', async (t) => {
  const group = await Group.of(t, 1);
  const [lock, thrown] = [group.leader.createLock({ lockId: 'l' }), new HamokError('Own', 'own')];
  assert.equal(await failureOf(group.run(lock.withLock(() => Promise.reject(thrown)))), thrown);
  const aborted = lock.withLock(() => {}, { signal: AbortSignal.abort() });
  await assert.rejects(aborted, { code: 'Aborted', method: 'withLock', collection: 'l' });
});

test('the guard recognizes errors by their code', () => {
  const error: unknown = new HamokError('TimedOut', 'late');
  assert(isHamokError(error, 'TimedOut') && error.outcome === 'not-executed');
  assert(isHamokError(error) && !isHamokError(error, 'Closed'));
  const others = [undefined, null, 'TimedOut', Object.assign(new Error(), { code: 'TimedOut' })];
  assert(!others.some((other) => isHamokError(other)));
});

test('the type ErrorCode lists every code in the sources', () => {
  const read = (folder: string) =>
    fs
      .readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((name) => /\.[tr]s$/.test(name))
      .map((name) => fs.readFileSync(`${folder}/${name}`, 'utf8'))
      .join('\n');
  const all = (text: string, pattern: RegExp) => Array.from(text.matchAll(pattern), (it) => it[1]!);
  const enums =
    /^pub enum (?:EncodeError|Refusal|NotExecuted|Unknown|ValueError|ImportError|ProblemKind) \{$([^]*?)^\}/gm;
  const created = /(?:HamokError|failureOf|\bend|::fatal|Self::new)\(\s*['"]([A-Z]\w+)['"]/g;
  const codes = [
    ...all(all(read('../src'), enums).join(''), /^ {4}([A-Z]\w+)/gm),
    ...all(read('src') + read('engine/src'), created),
  ];
  const listed = all(fs.readFileSync('src/error.ts', 'utf8'), /^ {2}\| '([A-Z]\w+)'/gm);
  assert(codes.length > 70);
  assert.deepEqual(
    codes.filter((code) => !listed.includes(code)),
    [],
  );
});
