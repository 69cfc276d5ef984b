// Requests and their results on members, in simulated time. `client/results.test.ts` has the limits of users.

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type ClaimedJob, type Hamok, type HamokConfig, HamokError, cbor } from 'hamok';
import { Group } from './support/group.js';

const never = () => new Promise<string>(() => {});
const failure = (call: Promise<unknown>) =>
  call.then(
    () => assert.fail('it has succeeded'),
    (error: HamokError) => error,
  );

function rulesOf(node: Hamok) {
  return node.createJobs({ jobsId: 'rules', codec: cbor.string, resultCodec: cbor.string });
}

/** Starts one node whose queue exists, and is empty. */
async function start(t: TestContext, config: HamokConfig = {}) {
  const group = await Group.of(t, 1, () => config);
  const node = group.leader;
  const rules = rulesOf(node);
  const errors: HamokError[] = [];
  rules.on('error', (error) => errors.push(error));

  await group.run(rules.push('').then((id) => rules.remove(id)));
  const size = () => [node.status.dataInBytes, node.status.jobResultsInBytes];
  return { group, node, rules, errors, size };
}

test('a function that throws runs once, and only its worker gets the error', async (t) => {
  const { group, rules, errors, size } = await start(t);
  const [before, bug] = [size(), new Error('no table "cards"')];
  let runs = 0;
  const served = rules.serve(({ value }) => {
    runs += 1;
    if (value === 'bad') throw bug;
    return value;
  });

  const begun = group.now;
  const calls = Array.from({ length: 25 }, () => failure(rules.request('bad')));
  for (const error of await group.run(Promise.all(calls))) {
    assert.deepEqual([error.code, error.outcome], ['RequestFailed', 'executed']);
    assert.doesNotMatch(`${error.message} ${error.result} ${error.cause}`, /cards/);
  }
  assert(group.now - begun < 500);
  assert.equal(await group.run(rules.request('good')), 'good');

  await group.pass(10_000);
  assert.deepEqual([runs, errors.length, errors[0]!.cause], [26, 10, bug]);

  await group.run(failure(rules.request('bad')));
  assert.match(errors[10]!.message, /"rules" has failed: no table "cards" \(15 earlier failures/);

  rules.close();
  await group.run(served);
  await group.pass(200);
  assert.deepEqual(size(), before);
});

test('without a listener, the console gets the stack of an error', async (t) => {
  const { group, node } = await start(t);
  const logged = t.mock.method(console, 'error', () => {});
  const jobs = node.createJobs({ jobsId: 'other', codec: cbor.any });
  const bug = new Error('a bug');
  void jobs.serve(() => Promise.reject(bug));

  await group.run(failure(jobs.request(1)));
  const [error] = logged.mock.calls[0]!.arguments as [HamokError];
  assert.equal(error.cause, bug);
});

test('a request that hangs ends at its time limit, and gives up its place', async (t) => {
  const { group, rules, errors } = await start(t);
  const signals: AbortSignal[] = [];
  const options = { concurrency: 3, timeLimitInMs: 2000 };
  void rules.serve(({ value, signal }) => {
    if (value !== 'hang') return value;
    signals.push(signal);
    return never();
  }, options);

  const begun = group.now;
  const hanging = [failure(rules.request('hang')), failure(rules.request('hang'))];
  assert.equal(await group.run(rules.request('beside')), 'beside');
  assert(group.now - begun < 500);

  hanging.push(failure(rules.request('hang')));
  assert.equal(await group.run(rules.request('behind')), 'behind');
  assert(group.now - begun >= 2000 && group.now - begun < 3000);

  for (const { code, outcome } of await group.run(Promise.all(hanging))) {
    assert.deepEqual([code, outcome], ['RequestAbandoned', 'unknown']);
  }
  await group.pass(3000);
  const reasons = signals.map((signal) => (signal.reason as HamokError).code);
  assert.deepEqual([reasons, [...rules]], [Array(3).fill('RequestAbandoned'), []]);
  assert.deepEqual(
    errors.map(({ message }) => /has not ended within 2000 ms/.test(message)),
    [true, true, true],
  );
});

test('a request does not begin after its deadline, or after its caller has given up', async (t) => {
  const { group, rules, size } = await start(t);
  const before = size();

  const late = await group.run(failure(rules.request('late', { deadlineInMs: 1000 })));
  assert.deepEqual([late.code, late.outcome], ['RequestExpired', 'not-executed']);
  assert.match(late.message, /no worker/);
  assert.equal(group.leader.status.requestsExpired, 1);

  const stop = new AbortController();
  const calls = [failure(rules.request('pushed', { signal: stop.signal }))];
  await group.until(() => rules.counts().ready === 1);
  calls.push(failure(rules.request('being pushed', { signal: stop.signal })));
  stop.abort();
  for (const { code } of await Promise.all(calls)) assert.equal(code, 'Aborted');
  await group.pass(200);

  const seen: string[] = [];
  void rules.serve(({ value }) => `${seen.push(value)}`);
  await group.run(rules.request('wanted', { deadlineInMs: Infinity }));
  await group.pass(200);
  assert.deepEqual([seen, size()[1]], [['wanted'], before[1]]);
});

test('a result is stored although the session of its worker has expired', async (t) => {
  const { group, rules, errors } = await start(t);
  // Only a client has such a session, so the first attempt to store is made to fail.
  const failures = [new HamokError('SessionExpired', 'the session has expired', 'unknown')];
  const prepare = () => (failures.length > 0 ? Promise.reject(failures.pop()) : undefined);

  void rules.serve((job) => {
    const completion = Object.assign(job.completionWith('done'), { prepare });
    Object.assign(job, { completionWith: () => completion });
    return 'done';
  });

  assert.equal(await group.run(rules.request('')), 'done');
  assert.deepEqual([failures, errors], [[], []]);
});

test('while results fill their budget, pushes and results wait, and writes do not', async (t) => {
  const { group, node, rules } = await start(t, { stateLimitInBytes: 100_000 });
  let runs = 0;
  void rules.serve(() => `${++runs}`.padEnd(18_000), { concurrency: 1 });

  const submitted = [rules.submit(''), rules.submit(''), rules.submit('')];
  const tickets = await group.run(Promise.all(submitted));
  await group.pass(3000);
  assert.deepEqual([runs, rules.counts().running], [3, 2]);
  await assert.rejects(group.run(rules.submit('')), { code: 'ResultsFull' });
  await group.run(node.createMap({ mapId: 'map' }).set(1, 'x'.repeat(80_000)));

  const refused = await group.run(failure(rules.request('', { deadlineInMs: 1000 })));
  assert.deepEqual(
    [refused.code, (refused.cause as HamokError).code],
    ['RequestExpired', 'ResultsFull'],
  );

  const asks = Promise.all(Array.from({ length: 20 }, () => rules.ask('')));
  await group.pass(1000);
  await group.run(node.setStateLimit(10_000_000));
  await group.run(Promise.all([asks, ...tickets.map((ticket) => rules.resultOf(ticket))]));
  assert.equal(runs, 23);
});

/** Returns a function for `serve` whose result has this size. With `isOnce`, a transaction stores it. */
function answerWith(node: Hamok, bytes: number, isOnce: boolean, runs: string[] = []) {
  return async (job: ClaimedJob<string, string>) => {
    runs.push(job.id);
    const result = 'x'.repeat(bytes);
    if (isOnce)
      await node.transaction({ conditions: [job.condition], calls: [job.completionWith(result)] });
    return result;
  };
}

for (const isOnce of [false, true]) {
  const recipe = isOnce ? 'in transactions' : 'alone';

  test(`few results wait ${recipe}, the status says so, and no function runs again`, async (t) => {
    const { group, node, rules, errors } = await start(t, { stateLimitInBytes: 1_000_000 });
    await group.run(Promise.all(Array.from({ length: 40 }, () => rules.submit(''))));
    const request = failure(rules.request('', { deadlineInMs: 5000 }));
    const runs: string[] = [];
    void rules.serve(answerWith(node, 50_000, isOnce, runs), { concurrency: 4 });

    const expired = await group.run(request);
    assert.equal(expired.code, 'RequestExpired');
    assert.match(expired.message, /leave no room/);
    assert.equal(node.status.problem?.code, 'ResultsFull');

    // The leader only adds its time.
    const before = node.status.appliedIndex;
    await group.pass(60_000);
    const entries = node.status.appliedIndex - before;
    assert(runs.length <= 8 && entries <= 20, `${runs.length} runs, ${entries} entries`);

    await group.run(node.setStateLimit(100_000_000));
    await group.until(() => [...rules].length === 0);
    assert.deepEqual([runs.length, errors, node.status.problem], [40, [], undefined]);
  });

  test(`a request whose result is stored ${recipe} adds four entries to the log`, async (t) => {
    const { group, node, rules } = await start(t);
    void rules.serve(answerWith(node, 1, isOnce));
    await group.run(rules.request(''));

    const before = { index: node.status.appliedIndex, now: group.now };
    const requestInTurn = async () => {
      for (let count = 0; count < 50; count++) await rules.request('');
    };
    await group.run(requestInTurn());

    const entries = node.status.appliedIndex - before.index;
    assert(entries <= 220, `${entries} entries in ${group.now - before.now} ms`);
  });
}

test('the result of an asked job waits for longer than ten minutes', async (t) => {
  const { group, node, rules, errors } = await start(t, { tickInMs: 100 });
  void rules.serve(() => node.setStateLimit(0).then(() => 'result'));

  const asked = rules.ask('');
  await group.pass(620_000);
  await group.run(node.setStateLimit(1_000_000));
  assert.deepEqual([await group.run(asked), errors], ['result', []]);
});

test('a result that gets no room for ten minutes is given up', async (t) => {
  const { group, node, rules, errors } = await start(t, { tickInMs: 100 });
  void rules.serve(() => node.setStateLimit(0).then(() => 'result'));

  const request = failure(rules.request(''));
  await group.pass(590_000);
  assert.equal(errors.length, 0);
  assert.equal((await group.run(request)).code, 'RequestAbandoned');
  assert.match(errors[0]!.message, /no room for its result/);
});

test('a request runs again after a fault of its worker, but not without end', async (t) => {
  const { group, rules, errors } = await start(t);
  const runs = { once: 0, always: 0 };
  void rules.serve(({ value }) => {
    const run = ++runs[value as keyof typeof runs];
    // It blocks the thread for longer than a worker is sure of its job.
    if (value === 'always' || run === 1) group.now += 20_000;
    return value;
  });

  const options = { deadlineInMs: Infinity };
  assert.equal(await group.run(rules.request('once', options)), 'once');
  const { code } = await group.run(failure(rules.request('always', options)));
  assert.deepEqual([code, runs], ['RequestFailed', { once: 2, always: 3 }]);
  assert.match(errors[0]!.message, /blocked or cut off/);
});

test('serve finishes the requests that run, and ends with its signal or its node', async (t) => {
  const { group, node, rules } = await start(t);
  await assert.rejects(rules.serve(never, { concurrency: 0 }), { code: 'InvalidArgument' });
  await assert.rejects(rules.request('', { deadlineInMs: -1 }), { code: 'InvalidArgument' });

  const stop = new AbortController();
  const slowly = async () => {
    stop.abort();
    await new Promise((resolve) => setTimeout(resolve, 500));
    return 'finished';
  };
  const served = rules.serve(slowly, { signal: stop.signal });
  const [result] = await group.run(Promise.all([rules.request(''), served]));
  assert.equal(result, 'finished');

  const [hanging, waiting] = [rules.serve(never), failure(rules.request(''))];
  await group.until(() => rules.counts().running === 1);
  node.stop();
  await group.run(hanging);
  assert.equal((await waiting).code, 'Stopped');
});

test('a small result does not wait behind a large one', async (t) => {
  const { group, node, rules } = await start(t, { stateLimitInBytes: 1_000_000 });
  let open = () => {};
  const gate = new Promise<void>((resolve) => (open = resolve));
  void rules.serve(async ({ value }) => {
    if (value !== '1') await gate;
    return 'x'.repeat(Number(value));
  });
  await group.run(rules.ask('1'));
  for (const size of ['190000', '3']) await group.run(rules.submit(size));
  await group.pass(500);

  await group.run(node.setStateLimit(0));
  open();
  await group.pass(2000);
  await group.run(node.setStateLimit(1_000_000));
  await group.pass(15_000);
  assert.equal(await group.run(rules.request('2', { deadlineInMs: 5000 })), 'xx');
});

test('serve returns after its signal although a result never gets room', async (t) => {
  const { group, node, rules } = await start(t, { tickInMs: 100 });
  await group.run(rules.submit(''));
  await group.run(node.setStateLimit(0));

  const stop = new AbortController();
  let hasEnded = false;
  void rules.serve(() => 'result', { signal: stop.signal }).then(() => (hasEnded = true));
  await group.pass(2000);
  stop.abort();
  await group.pass(700_000);
  assert.deepEqual([hasEnded, rules.counts().ready], [true, 1]);
});
