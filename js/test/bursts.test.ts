// Many calls that the program does not await one by one.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { HamokError } from 'hamok';
import { Group } from './support/group.js';

/** More than the engine takes at once. */
const COUNT = 2000;
const numbers = (count = COUNT): number[] => Array.from({ length: count }, (_, i) => i);

/** Returns how often each result occurs. */
async function outcomes(calls: Promise<unknown>[]): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  const names = calls.map((call) =>
    call.then(
      () => 'done',
      ({ code, outcome }: HamokError) => `${code} ${outcome}`,
    ),
  );
  for (const name of await Promise.all(names)) counts[name] = (counts[name] ?? 0) + 1;
  return counts;
}

/** Returns the most calls that have ended within one turn of the event loop. */
async function mostInOneTurn(calls: Promise<unknown>[]): Promise<number> {
  let [ended, most] = [0, 0];
  const count = () => ended++;
  for (const call of calls) call.then(count, count);
  while (ended < calls.length) {
    const before = ended;
    await new Promise(setImmediate);
    most = Math.max(most, ended - before);
  }
  return most;
}

test('writes and reads of a burst run in order, a few in each turn of the event loop', async (t) => {
  const group = await Group.of(t, 1);
  const map = group.leader.createMap<string, number>({ mapId: 'm' });
  const writes = numbers().map((i) => map.set('a', i));
  assert((await mostInOneTurn(writes)) <= 512);
  assert.deepEqual(await Promise.all(writes), [undefined, ...numbers(COUNT - 1)]);
  const reads = numbers().map(() => map.read('a'));
  assert((await mostInOneTurn(reads)) <= 512);
  assert.deepEqual(new Set(await Promise.all(reads)), new Set([COUNT - 1]));
});

test('a burst may take longer than the timeout of its calls', async (t) => {
  const slowDisk = { load: () => undefined, write: () => sleep(200) };
  const sleep = (time: number) => new Promise<void>((resolve) => setTimeout(resolve, time));
  const group = await Group.of(t, 1, () => ({ storage: slowDisk, requestTimeoutInMs: 700 }));
  const queue = group.leader.createQueue<number>({ queueId: 'q' });
  const begun = group.now;
  const pushes = outcomes(numbers(6000).map((i) => queue.push(i)));
  assert.deepEqual(await group.run(pushes), { done: 6000 });
  assert(group.now - begun > 1000);
  assert.deepEqual([...queue], numbers(6000));
});

test('without a majority, all calls of a burst fail after one timeout', async (t) => {
  const group = await Group.of(t, 3);
  const [follower] = group.followers;
  const map = follower.createMap<number, number>({ mapId: 'm' });
  group.isolated.add(follower);
  await group.pass(3000);
  const begun = group.now;
  const counts = await group.run(outcomes(numbers(4000).map((i) => map.set(i, i))));
  assert(Object.keys(counts).every((name) => name.endsWith('not-executed')));
  assert(group.now - begun >= 5000 && group.now - begun < 7000, `${group.now - begun}`);
});

test('a burst before the start waits for it, but not for ever', async (t) => {
  const group = new Group(t);
  const node = group.add({ found: true });
  const queue = node.createQueue<number>({ queueId: 'q' });
  const late = { code: 'TimedOut', outcome: 'not-executed', message: /start\(\)/ };
  await assert.rejects(group.run(queue.push(-1)), late);
  const pushes = outcomes(numbers().map((i) => queue.push(i)));
  await group.pass(4000);
  node.start();
  assert.deepEqual(await group.run(pushes), { done: COUNT });
  assert.deepEqual([...queue], numbers());
});

test('stop rejects a burst in parts, and reports which calls have not run', async (t) => {
  const group = await Group.of(t, 1);
  const node = group.leader;
  const map = node.createMap<number, number>({ mapId: 'm' });
  const writes = numbers().map((i) => map.set(i, i));
  node.stop();
  assert((await mostInOneTurn(writes)) <= 256);
  const expected = { 'Stopped unknown': 256, 'Stopped not-executed': COUNT - 256 };
  assert.deepEqual(await outcomes(writes), expected);
  assert.equal(group.timers.size, 0);
  node.start();
  assert((await group.run(map.readSize())) <= 256);
});

test('close waits for a burst, also for one that waits for initial contents', async (t) => {
  const group = await Group.of(t, 1);
  const map = group.leader.createMap<number, number>({ mapId: 'm', baseMap: [[-1, 0]] });
  const writes = numbers().map((i) => map.set(i, i));
  const closed = group.leader.close();
  assert((await mostInOneTurn(writes)) <= 512);
  assert.deepEqual(await outcomes(writes), { done: COUNT });
  await group.run(closed);
});

test('a lock does not wait behind a burst', async (t) => {
  const group = await Group.of(t, 1);
  const map = group.leader.createMap<number, number>({ mapId: 'm' });
  const writes = outcomes(numbers().map((i) => map.set(i, i)));
  await group.leader.createLock({ lockId: 'l' }).acquire();
  assert(map.size < COUNT);
  assert.deepEqual(await writes, { done: COUNT });
});

test('waiting calls have a limit in bytes', async (t) => {
  const node = new Group(t).add();
  const queue = node.createQueue<Uint8Array>({ queueId: 'q' });
  const value = new Uint8Array(1_000_000);
  const pushes = outcomes(numbers(270).map(() => queue.push(value)));
  await assert.rejects(queue.push(value), { code: 'Busy', message: /256 MiB/ });
  await node.close();
  assert.deepEqual(await pushes, { 'Closed not-executed': 268, 'Busy not-executed': 2 });
});

for (const ending of ['release', 'close']) {
  test(`a lock is held until the calls before ${ending}() have run`, async (t) => {
    const group = await Group.of(t, 1);
    const node = group.leader;
    const map = node.createMap<number, number>({ mapId: 'm' });
    const guard = await node.createLock({ lockId: 'l' }).acquire();
    const results = numbers().map((i) =>
      node.transaction({ conditions: [guard.condition], calls: [map.calls.set(i, i)] }),
    );
    await group.run(ending === 'close' ? node.close() : guard.release());
    assert.equal((await Promise.all(results)).filter((it) => it.committed).length, COUNT);
  });
}

test('a job completes after the calls that it has made', async (t) => {
  const group = await Group.of(t, 1);
  const map = group.leader.createMap<number, number>({ mapId: 'm' });
  const jobs = group.leader.createJobs<number>({ jobsId: 'j' });
  const stored = new Promise((resolve) => jobs.on('completed', () => resolve(map.size)));
  jobs.work(() => numbers().forEach((i) => void map.set(i, i)));
  await jobs.push(1);
  assert.equal(await group.run(stored), COUNT);
});
