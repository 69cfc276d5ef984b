// The clocks and timers that browsers and machines really have.

import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { Group } from '../support/group.js';

/** Returns an only voter and two learners, as in a group of tabs. */
async function tabs(t: TestContext) {
  const group = await Group.of(t, 1);
  const learners = [0, 1].map(() => group.add({ onlyFollower: true }));
  learners.forEach((node) => node.start());
  await group.run(Promise.all(learners.map((node) => node.waitUntilReady())));
  const [one, other] = learners.map((node) => node.createLock({ lockId: 'lock' }));
  return { group, one: one!, other: other!, map: learners[0]!.createMap({ mapId: 'map' }) };
}

/** Runs all timers once per second, until a condition holds. Returns the seconds. */
async function hide(group: Group, isDone: (seconds: number) => unknown): Promise<number> {
  for (let seconds = 1; ; seconds++) {
    group.now += 1000;
    for (const [timer, { due, callback }] of [...group.timers]) {
      if (due <= group.now && group.timers.delete(timer)) callback();
    }
    for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate);
    if (isDone(seconds) || seconds === 100) return seconds;
  }
}

test('with timers once per second, time is right and a lock holds', async (t) => {
  const { group, one, map } = await tabs(t);
  const guard = await group.run(one.acquire());
  await group.run(map.set('key', 1, { expiresInMs: 20_000 }));
  const seconds = await hide(group, () => !map.has('key'));
  assert.ok(seconds >= 20 && seconds <= 22, `${seconds}`);
  assert.ok(guard.held);
});

test('with timers once per second, a lock passes on promptly after each long pause', async (t) => {
  const { group, one, other } = await tabs(t);
  let guard = await group.run(one.acquire());
  for (let turn = 0; turn < 10; turn++) {
    const former = guard;
    void (turn % 2 ? one : other).acquire().then((next) => (guard = next));
    await hide(group, () => true);
    group.now += 3000;
    const seconds = await hide(group, () => guard !== former);
    assert.ok(!former.held && seconds <= 4, `${seconds}`);
  }
});

test('with timers once per second, a waiting call times out in time', async (t) => {
  Object.assign(globalThis, { document: { hidden: true } });
  t.after(() => Reflect.deleteProperty(globalThis, 'document'));
  const group = new Group(t);
  let hasFailed = false;
  const call = group.add().createMap({ mapId: 'map' }).set('key', 1);
  const failed = assert.rejects(call, { code: 'TimedOut' }).then(() => (hasFailed = true));
  assert.equal(await hide(group, () => hasFailed), 6);
  await failed;
});

test('a wall clock that gains slowly ends no guard, but short naps that add up do', async (t) => {
  const { group, one } = await tabs(t);
  const guard = await group.run(one.acquire());
  for (let step = 0; step < 200; step++) {
    group.slept += 10;
    await group.pass(100);
    assert.ok(guard.held);
  }
  for (let nap = 0; nap < 3; nap++) {
    group.slept += 200;
    await group.pass(100);
  }
  assert.ok(!guard.held);
});
