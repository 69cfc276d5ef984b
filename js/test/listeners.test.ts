// What a program sets up once: listeners, subscriptions, workers, guards and owned entries.

import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { type TestContext, test } from 'node:test';
import type { Hamok, HamokConfig, HamokError, Job, MapChange } from 'hamok';
import { Group, record } from './support/group.js';

test('listeners and jobs run in the context in which they were registered', async (t) => {
  const group = await Group.of(t, 1);
  const [node, user, seen] = [group.leader, new AsyncLocalStorage<string>(), [] as string[]];
  const note = (what: string) => () => {
    seen.push(`${what} ${user.getStore()}`);
    user.enterWith('leaked');
  };
  const [map, jobs] = [node.createMap({ mapId: 'm' }), node.createJobs({ jobsId: 'j' })];
  const chat = node.createEmitter<{ say: [] }>({ emitterId: 'e' });
  map.on('insert', note('nobody'));
  user.run('ada', () => map.on('insert', note('listener')));
  user.run('bob', () => void jobs.work(note('job')));
  await group.run(user.run('eve', () => chat.subscribe('say', note('subscriber'))));
  for (const key of [1, 2]) {
    const request = () => Promise.all([map.set(key, 0), jobs.push(0), chat.publish('say')]);
    await group.run(user.run('joe', request));
  }
  await group.until(() => seen.length === 8);
  const expected = ['nobody undefined', 'listener ada', 'job bob', 'subscriber eve'];
  assert.deepEqual(new Set(seen), new Set(expected));
});

test('a new listener gets only the changes after what it could read', async (t) => {
  const group = await Group.of(t, 1);
  const queue = group.leader.createQueue<number>({ queueId: 'q' });
  let copy: number[] = [];
  queue.once('add', () => {
    copy = [...queue];
    queue.on('add', (value) => copy.push(value));
  });
  await group.run(Promise.all([queue.push(1, 2), queue.push(3)]));
  await group.run(queue.push(4));
  assert.deepEqual(copy, [1, 2, 3, 4]);
});

test('one event reports every change of a map', async (t) => {
  const group = await Group.of(t, 1);
  const map = group.leader.createMap<string, number>({ mapId: 'm' });
  const changes: MapChange<string, number>[] = [];
  map.on('change', (change) => changes.push(change));
  await group.run(Promise.all([map.set('a', 1), map.set('a', 2), map.delete('a')]));
  await group.run(Promise.all([map.set('b', 3, { expiresInMs: 100 }), map.set('c', 4)]));
  const visited: unknown[] = [];
  map.forEach((value, key, all) => visited.push([key, value, all === map]));
  assert.deepEqual(visited, [
    ['b', 3, true],
    ['c', 4, true],
  ]);
  await group.until(() => !map.has('b'));
  await group.run(map.clear());
  assert.deepEqual(changes, [
    { type: 'insert', key: 'a', value: 1 },
    { type: 'update', key: 'a', oldValue: 1, value: 2 },
    { type: 'remove', key: 'a', oldValue: 2 },
    { type: 'insert', key: 'b', value: 3 },
    { type: 'insert', key: 'c', value: 4 },
    { type: 'expire', key: 'b', oldValue: 3 },
    { type: 'clear' },
  ]);
});

test('a guard and a job show at once that the thread was blocked for too long', async (t) => {
  const group = await Group.of(t, 3);
  const [node] = group.followers;
  const guard = await group.run(node.createLock({ lockId: 'l' }).acquire());
  assert(!guard.signal.aborted);
  group.now += 3000;
  assert.throws(() => guard.signal.throwIfAborted(), { code: 'LockLost' });
  assert(guard.signal.aborted && !guard.held);

  const [jobs, states, attempts] = [
    node.createJobs({ jobsId: 'j' }),
    [] as unknown[],
    [] as Job<unknown>[],
  ];
  void jobs.work((job) => {
    attempts.push(job);
    group.now += job.attempt === 1 ? 3000 : 400;
    states.push([job.signal.aborted, job.held]);
  });
  await group.run(jobs.push('heavy'));
  await group.until(() => states.length === 2 && [...jobs].length === 0);
  assert.deepEqual(states, [
    [true, false],
    [false, true],
  ]);
  assert(!attempts[1]!.held);
});

/** Removes a node while it is cut off, and lets it join again. */
async function rejoin(group: Group, node: Hamok, meanwhile = async () => {}): Promise<void> {
  group.isolated.add(node);
  await group.run(group.leader.removeRemotePeerId(node.localPeerId));
  await group.pass(7000);
  await group.run(meanwhile());
  group.isolated.clear();
  await group.until(() => node.status.membership === 'removed');
  await group.run(node.join());
  await group.pass(3000);
}

async function continuesAfterRejoin(t: TestContext, config: HamokConfig): Promise<void> {
  const group = await Group.of(t, 3, () => config);
  const [node] = group.followers;
  const [chat, subscriber] = group.each((it) =>
    it.createEmitter<{ say: [] }, string>({ emitterId: 'e' }),
  );
  const [all, online] = group.each((it) => it.createMap<string, string>({ mapId: 'online' }));
  const schedule = node.createSchedule({ scheduleId: 's' });
  const [jobs, work] = group.each((it) => it.createJobs({ jobsId: 'j' }));
  const [said, errors] = [[] as string[], [] as HamokError[]];
  const report = (error: HamokError) => errors.push(error);
  online.on('error', report);
  schedule.on('error', report);
  subscriber.on('error', report);
  work.work(() => said.push('job')).catch((error: HamokError) => said.push(error.code));
  const setUp = async () => {
    await subscriber.subscribe('say', () => said.push('say'), 'en');
    await subscriber.updateMetadata('say', 'fr', 'en');
    await online.setAll(
      ['ada', 'left', 'moved'].map((key) => [key, 'here']),
      { owned: true },
    );
    await Promise.all([online.delete('left'), all.set('moved', 'there', { expiresInMs: 100 })]);
    await node.transaction({ calls: [online.calls.insert('bob', 'here', { owned: true })] });
    await schedule.whenProcessEnds('farewell', { calls: [online.calls.delete('host')] });
  };
  await group.run(setUp());
  await group.pass(1000);
  const changes = record(online, 'insert');
  await rejoin(group, node, async () => {
    await all.set('bob', 'taken over');
    const filler = group.leader.createMap({ mapId: 'filler' });
    for (let i = 0; config.maxLogBytes && i < 40; i++) await filler.set(0, 'x'.repeat(100_000));
  });
  await group.run(Promise.all([chat.publish('say'), jobs.push(0), all.set('eve', 'new')]));
  await group.pass(1000);
  assert(said.includes('say') && (said.includes('job') || said.includes('Removed')), `${said}`);
  assert.deepEqual(
    chat.subscriptions.map((it) => it.metadata),
    ['fr'],
  );
  assert.deepEqual(changes.at(-1), ['insert', 'eve', 'new']);
  assert(errors.every(({ code }) => code === 'OwnershipLost'));
  assert.deepEqual(errors.flatMap(({ result }) => result).sort(), ['ada', 'bob', 'farewell']);

  errors.length = 0;
  await group.run(online.set('ada', 'back', { owned: true }));
  await group.run(node.close());
  assert.deepEqual([errors, all.has('ada')], [[], false]);
}

test('after a rejoin, what was set up continues or reports an error', (t) =>
  continuesAfterRejoin(t, {}));

test('the same holds if the node catches up with a snapshot', (t) =>
  continuesAfterRejoin(t, { maxLogBytes: 1000 }));

test('a subscription that the program has ended does not return after a rejoin', async (t) => {
  const group = await Group.of(t, 3);
  const [node] = group.followers;
  const [all, chat] = group.each((it) => it.createEmitter<{ a: []; b: [] }>({ emitterId: 'e' }));
  const listener = () => {};
  await group.run(Promise.all([chat.subscribe('a', listener), chat.subscribe('b', listener)]));
  await group.run(node.leave());
  await group.pass(10_000);
  await assert.rejects(group.run(chat.unsubscribe('a', listener)));
  await group.run(node.join());
  await group.pass(3000);
  assert.deepEqual(
    all.subscriptions.map((it) => it.event),
    ['b'],
  );
});

test('an entry that renew has given an expiry ends without an error', async (t) => {
  const group = await Group.of(t, 1);
  const map = group.leader.createMap({ mapId: 'm' });
  const events = record(map, 'error', 'expire');
  await map.set('ada', 1, { owned: true });
  await map.renew('ada', { expiresInMs: 100 });
  await group.pass(2000);
  assert.deepEqual(events, [['expire', 'ada', 1]]);
});

/** Wraps objects by the rule of `reactive` in Vue. */
function reactive<T>(value: T): T {
  if (!/^\[object (Object|Array)]$/.test(Object.prototype.toString.call(value))) return value;
  return new Proxy(value as T & object, { get: (...args) => reactive(Reflect.get(...args)) });
}

test('a node, a collection, a guard and a call work in reactive state', async (t) => {
  const group = await Group.of(t, 1);
  const node = group.leader;
  const guard = await group.run(node.createLock({ lockId: 'l' }).acquire());
  const map = node.createMap<string, number>({ mapId: 'm' });
  const state = reactive({ node, map, guard, calls: [map.calls.set('a', 1)] });
  await group.run(
    state.node.transaction({ conditions: [state.guard.condition], calls: state.calls }),
  );
  assert.deepEqual(
    [state.map.size, state.guard.held, state.guard.signal.aborted],
    [1, true, false],
  );
});

test('await using releases a guard and closes a collection', async (t) => {
  const group = await Group.of(t, 1);
  const lock = group.leader.createLock({ lockId: 'l' });
  const use = async () => {
    await using guard = await lock.acquire();
    await using map = group.leader.createMap({ mapId: 'm' });
    return { guard, map };
  };
  const { guard, map } = await group.run(use());
  assert.deepEqual([guard.held, lock.holders, map.closed], [false, [], true]);
});

test('listeners keep their order, and `off` removes the last of equal ones', async (t) => {
  const group = await Group.of(t, 1);
  const map = group.leader.createMap({ mapId: 'm' });
  const seen: string[] = [];
  const listenerOf = (name: string) => () => seen.push(name);
  const [a, b, c] = [listenerOf('a'), listenerOf('b'), listenerOf('c')];

  map.on('clear', a).once('clear', b).on('clear', a).prependListener('clear', c);
  map.prependOnceListener('clear', a).off('clear', a);
  assert.deepEqual(map.listeners('clear'), [a, c, a, b]);

  map.emit('clear');
  map.emit('clear');
  assert.deepEqual([seen.join(''), map.listenerCount('clear')], ['acabca', 2]);
});
