import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Hamok, type Job, type LockGuard, checkFence } from 'hamok';
import { Group, record } from './support/group.js';

const lockOn = (node: Hamok) => node.createLock<string>({ lockId: 'lock' });
const jobsOn = (node: Hamok) => node.createJobs<string>({ jobsId: 'jobs' });
const sleep = (time: number) => new Promise((resolve) => setTimeout(resolve, time));

test('a lock has one holder, and a queue', async (t) => {
  const group = await Group.of(t, 3);
  const [a, b, c] = group.each(lockOn);
  const events = record(a, 'acquired', 'released');
  const first = await group.run(b.acquire('b'));
  const fence = first.fence!;
  assert.equal(await group.run(c.tryAcquire('c')), undefined);
  const [waiting, patience] = [c.acquire('c'), new AbortController()];
  const aborted = a.acquire('a', { signal: patience.signal });
  await group.pass(60_000);
  assert.deepEqual([first.held, a.waiting, a.holders[0]!.value], [true, 2, 'b']);
  patience.abort();
  await assert.rejects(aborted, { code: 'Aborted' });
  await group.run(first.release());
  const second = await group.run(waiting);
  assert.deepEqual([first.held, first.signal.aborted, a.waiting], [false, true, 0]);
  assert.equal(checkFence(second.fence!, fence), 'accept');
  assert.equal(checkFence(fence, second.fence), 'stale');
  assert.deepEqual(
    events.map(([name, , value]) => `${name} ${value}`),
    ['acquired b', 'released b', 'acquired c'],
  );
});

test('a holder that is cut off loses its guard before another node gets the lock', async (t) => {
  const group = await Group.of(t, 3);
  const [a, b] = group.each(lockOn);
  const guard = await group.run(a.acquire('a'));
  group.isolated.add(group.leader);
  const next = b.acquire('b').then(() => assert(!guard.held && guard.signal.aborted));
  await group.pass(1000);
  assert(guard.held);
  await group.run(next);
  assert.equal(guard.signal.reason.code, 'LockLost');
});

test('a short block of the thread keeps a lock; a long one and sleep end it at once', async (t) => {
  const group = await Group.of(t, 3);
  const lock = lockOn(group.followers[0]);
  let guard = await group.run(lock.acquire(''));
  group.now += 450;
  await group.pass(10_000);
  assert(guard.held);
  group.now += 2600;
  assert(!guard.held);
  // It also waits until the lost guard has released itself.
  guard = await group.run(lock.acquire(''));
  group.slept += 60_000;
  assert(!guard.held);
});

test('withLock releases after an error, and close waits for it', async (t) => {
  const group = await Group.of(t, 3);
  const [a, b] = group.each(lockOn);
  await assert.rejects(group.run(b.withLock(() => assert.fail('boom'), { value: 'b' })), /boom/);
  const order: string[] = [];
  const held = b.withLock(() => sleep(2000).then(() => order.push('ended')), { value: 'b' });
  await group.until(() => a.holders.length > 0);
  const next = a.acquire('a').then(() => order.push('next'));
  const begun = group.now;
  await group.run(Promise.all([group.followers[0].close(), held, next]));
  assert.deepEqual(order, ['ended', 'next']);
  assert(group.now - begun < 3000);
});

test('a lock with permits has several holders', async (t) => {
  const group = await Group.of(t, 1);
  const lock = group.leader.createLock({ lockId: 'lock', permits: 2 });
  const guards = await group.run(Promise.all([1, 2, 3].map(() => lock.tryAcquire())));
  assert.deepEqual(
    guards.map((guard) => guard?.held),
    [true, true, undefined],
  );
  group.leader.stop();
  assert(guards[0]!.signal.aborted && !guards[0]!.held);
});

test('jobs run by priority, are repeated after errors, and fail in the end', async (t) => {
  const group = await Group.of(t, 3);
  const [a, b] = group.each(jobsOn);
  const events = record(a, 'failed');
  await group.run(a.push('late', { delayInMs: 20_000 }));
  const bad = await group.run(a.push('bad', { maxAttempts: 2 }));
  await group.run(a.push('urgent', { priority: 9 }));
  const [seen, stop] = [[] as string[], new AbortController()];
  const execute = ({ value, attempt }: Job<string>) => {
    seen.push(`${value} ${attempt}`);
    if (value === 'bad') throw new Error('no good');
  };
  const worker = b.work(execute, { signal: stop.signal });
  await group.until(() => seen.length === 4);
  stop.abort();
  await group.run(worker);
  assert.deepEqual(seen, ['urgent 1', 'bad 1', 'bad 2', 'late 1']);
  assert.deepEqual(events, [['failed', bad, 'bad', 'no good']]);
  assert.deepEqual(
    [...b],
    [{ id: bad, value: 'bad', state: 'failed', attempts: 2, failure: 'no good' }],
  );
  assert(await group.run(b.retryFailed(bad)));
  assert.equal(b.get(bad)?.state, 'ready');
  assert(await group.run(b.remove(bad)));
  await assert.rejects(group.run(b.remove('nonsense')), { code: 'InvalidArgument' });
});

test('the job of a worker that is cut off goes to another one, and takes effect once', async (t) => {
  const group = await Group.of(t, 3);
  const [nodes, queues] = [group.each((node) => node), group.each(jobsOn)];
  const results = group.each((node) => node.createQueue<number>({ queueId: 'results' }));
  const attempts: Job<string>[] = [];
  const finish = (i: number, job: Job<string>) =>
    nodes[i]!.transaction({
      conditions: [job.condition],
      calls: [job.completion, results[i]!.calls.push(i)],
    });
  void queues[1].work((job) => (attempts.push(job), new Promise(() => {})));
  await group.run(queues[0].push('job'));
  await group.pass(100_000);
  assert(attempts.length === 1 && !attempts[0]!.signal.aborted);
  group.isolated.add(nodes[1]);
  void queues[2].work(
    (job) => (assert(attempts[0]!.signal.aborted), attempts.push(job), finish(2, job)),
  );
  await group.until(() => results[0].size > 0);
  group.isolated.clear();
  assert.deepEqual(await group.run(finish(1, attempts[0]!)), {
    committed: false,
    failedCondition: 0,
  });
  assert.deepEqual([[...results[1]], [...queues[1]]], [[2], []]);
  assert.equal(checkFence(attempts[0]!.fence, attempts[1]!.fence), 'stale');
});

test('jobs are counted by state', async (t) => {
  const group = await Group.of(t, 1);
  const jobs = jobsOn(group.leader);
  await group.run(jobs.push('fails', { maxAttempts: 1 }));
  for (let i = 0; i < 6; i++) await group.run(jobs.push('ordered', { orderingKey: 'ada' }));
  for (let i = 0; i < 4; i++) await group.run(jobs.push('late', { delayInMs: 600_000 }));
  for (let i = 0; i < 4; i++) await group.run(jobs.push('plain'));
  const execute = ({ value }: Job<string>) => {
    return value === 'fails' ? Promise.reject(new Error('no good')) : new Promise(() => {});
  };
  void jobs.work(execute, { concurrency: 2 });
  await group.until(() => jobs.counts().failed === 1 && jobs.counts().running === 2);
  assert.deepEqual(jobs.counts(), { failed: 1, running: 2, ready: 3, delayed: 4, blocked: 5 });
});

test('a completion and the next claim share a commit, and keep the order of the jobs', async (t) => {
  const group = await Group.of(t, 3);
  const jobs = jobsOn(group.followers[0]);
  for (const value of ['a', 'b']) await group.run(jobs.push(value, { orderingKey: 'ada' }));
  await group.run(jobs.push('c'));

  const begun: string[] = [];
  const running: number[] = [];
  jobs.on('completed', () => running.push(jobs.counts().running));
  void jobs.work(({ value }) => begun.push(value));
  await group.until(() => running.length === 3);
  assert.deepEqual(begun, ['a', 'b', 'c']);
  assert.deepEqual(running, [1, 1, 0]);
});

test('a worker that is stopped during a completion gives its next job back', async (t) => {
  const group = await Group.of(t, 3);
  const jobs = jobsOn(group.followers[0]);
  for (const value of ['a', 'b']) await group.run(jobs.push(value));

  const stop = new AbortController();
  jobsOn(group.leader).on('completed', () => stop.abort());
  await group.run(jobs.work(() => {}, { signal: stop.signal }));
  const left = [...jobs].map(({ value, state, attempts }) => [value, state, attempts]);
  assert.deepEqual(left, [['b', 'ready', 0]]);
});

test('concurrency limits the jobs at a time, and close lets them finish', async (t) => {
  const group = await Group.of(t, 3);
  const [a, b] = group.each(jobsOn);
  await group.run(Promise.all([1, 2, 3, 4, 5].map((number) => a.push(`${number}`))));
  let begun = 0;
  const worker = b.work(() => (begun++, sleep(2000)), { concurrency: 3 });
  await group.pass(1000);
  await group.run(Promise.all([group.followers[0].close(), worker]));
  assert.deepEqual([begun, [...a].map(({ state }) => state)], [3, ['ready', 'ready']]);
});

test('a transaction changes all collections or none', async (t) => {
  const group = await Group.of(t, 3);
  const [node] = group.followers;
  const seats = node.createMap<string, string>({ mapId: 'seats', baseMap: [['1a', 'bob']] });
  const totals = node.createRecord<{ sold: number }>({ recordId: 'totals' });
  const mails = jobsOn(node);
  const guard: LockGuard = await group.run(lockOn(node).acquire(''));
  const book = (seat: string, sold: number) =>
    node.transaction({
      conditions: [
        guard.condition,
        seats.conditions.lacks(seat),
        seats.conditions.equals('1a', 'bob'),
      ],
      calls: [seats.calls.set(seat, 'ada'), totals.calls.set('sold', sold), mails.calls.push(seat)],
    });
  assert.deepEqual(await group.run(book('1a', 1)), { committed: false, failedCondition: 1 });
  await group.run(book('2a', 1));
  const result = await group.run(book('3a', 2));
  assert(result.committed);
  const [previous, sold, job]: [string | undefined, number | undefined, string] = result.results;
  assert.deepEqual([previous, sold, mails.get(job)?.value], [undefined, 1, '3a']);
  await group.run(guard.release());
  assert.deepEqual(await group.run(book('4a', 3)), { committed: false, failedCondition: 0 });
  const conditions = [
    totals.conditions.equals('sold', 2),
    seats.conditions.has('3a'),
    totals.conditions.lacks('sold'),
  ];
  assert.deepEqual(await group.run(node.transaction({ conditions, calls: [] })), {
    committed: false,
    failedCondition: 2,
  });
  const mistake = node.transaction({ calls: [Promise.resolve() as never] });
  await assert.rejects(mistake, { code: 'InvalidArgument', message: /`calls` of a collection/ });
});

test('a lease lasts while any node renews it, and takes its entries along', async (t) => {
  const group = await Group.of(t, 3);
  const [a, b] = group.each((node) => node.createLeases<string>({ leasesId: 'players' }));
  const online = group.leader.createMap({ mapId: 'online' });
  const farewells = group.leader.createQueue({ queueId: 'farewells' });
  const schedule = group.leader.createSchedule({ scheduleId: 'schedule' });
  const events = record(a, 'opened', 'ended');
  const lease = await group.run(a.open('ada', 3000));
  await group.run(online.set('ada', 1, { lease }));
  await group.run(schedule.whenLeaseEnds('ada', lease, { calls: [farewells.calls.push('ada')] }));
  for (let i = 0; i < 10; i++) {
    await group.pass(1000);
    assert(await group.run(b.renew(lease)));
  }
  assert.deepEqual([[...b], b.get(lease), online.size], [[[lease, 'ada']], 'ada', 1]);
  await group.pass(4000);
  assert.deepEqual([online.size, [...farewells]], [0, ['ada']]);
  assert.deepEqual(events, [
    ['opened', lease, 'ada'],
    ['ended', lease, 'ada'],
  ]);
  assert.deepEqual(await group.run(Promise.all([b.renew(lease), b.end(lease)])), [false, false]);
});

test('a schedule executes transactions later, regularly, and after a node', async (t) => {
  const group = await Group.of(t, 3);
  const [node] = group.followers;
  const [seen, log] = group.each((node) => node.createQueue<string>({ queueId: 'log' }));
  const schedule = node.createSchedule({ scheduleId: 'schedule' });
  const push = (text: string) => ({ calls: [log.calls.push(text)] });
  const events = record(schedule, 'executed');
  await group.run(schedule.every('tick', 2000, push('tick')));
  await group.run(schedule.after('once', 3000, push('once')));
  await group.run(schedule.whenProcessEnds('end', push('end')));
  await group.pass(5000);
  assert.deepEqual([events.length, [...schedule.keys()].sort()], [3, ['end', 'tick']]);
  assert((await group.run(schedule.cancel('tick'))) && !schedule.has('tick'));
  node.stop();
  await group.pass(10_000);
  assert.deepEqual([...seen], ['tick', 'once', 'tick', 'end']);
});

test('whatever a job throws is a failure', async (t) => {
  const group = await Group.of(t, 1);
  const jobs = jobsOn(group.leader);
  const thrown = [
    Object.assign(new Error(), { message: [] }),
    Object.create(null),
    undefined,
    '\ud83e',
  ];
  await assert.rejects(jobs.work(undefined as never), { code: 'InvalidArgument' });
  for (const i of thrown.keys()) await group.run(jobs.push(`${i}`, { maxAttempts: 1 }));
  void jobs.work((job) => Promise.reject(thrown[Number(job.value)]));
  await group.pass(1000);
  assert.deepEqual(
    [...jobs].map(({ state }) => state),
    thrown.map(() => 'failed'),
  );
});

test('a job that always blocks the thread uses up its attempts', async (t) => {
  const group = await Group.of(t, 3);
  const [, jobs] = group.each(jobsOn);
  const [attempts, failed] = [[] as number[], record(jobs, 'failed')];
  await group.run(jobs.push('heavy', { maxAttempts: 2 }));
  void jobs.work(({ attempt }) => ((group.now += 2700), attempts.push(attempt)));
  await group.until(() => failed.length > 0);
  assert.deepEqual(attempts, [1, 2]);
});

test('a worker takes its next job only when the former one has returned', async (t) => {
  const group = await Group.of(t, 1);
  const [jobs, order] = [jobsOn(group.leader), [] as string[]];
  await group.run(Promise.all([jobs.push('a'), jobs.push('b')]));
  void jobs.work(async ({ value, completion }) => {
    order.push(value);
    await group.nodes[0]!.transaction({ calls: [completion] });
    await sleep(1000);
    order.push(value);
  });
  await group.pass(5000);
  assert.deepEqual(order, ['a', 'a', 'b', 'b']);
});

test('tryAcquire fails in time, and leaves no request behind', async (t) => {
  const group = await Group.of(t, 3);
  const [a, b] = group.each(lockOn);
  await group.run(b.withLock(() => {}, { value: '' }));
  group.loses = (_, to) => to === group.followers[0];
  await assert.rejects(group.run(b.tryAcquire('b')), { code: 'TimedOut' });
  group.loses = () => false;
  await group.pass(3000);
  assert.deepEqual(a.holders, []);
});

test('a condition sees the initial contents', async (t) => {
  const group = await Group.of(t, 3);
  const [node] = group.followers;
  const seats = node.createMap({ mapId: 'seats', baseMap: [['4a', 'bob']] });
  const transaction = {
    conditions: [seats.conditions.lacks('4a')],
    calls: [jobsOn(node).calls.push('')],
  };
  assert.equal((await group.run(node.transaction(transaction))).committed, false);
  const baseMap = [['large', 'x'.repeat(1 << 20)]] as const;
  assert.throws(() => node.createMap({ mapId: 'large', baseMap }), { code: 'TooLarge' });
});
