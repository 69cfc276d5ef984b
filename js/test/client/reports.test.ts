// What a program gets after a loss, a refusal or a change of the user. The gateway is a mock with version 2.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type HamokClient, type HamokError, cbor } from 'hamok/client';
import { Gateway, type Message, bytes, done, insert } from './mock-gateway.js';

const LOST: Message = ['Bye', ['Unavailable']];
const TOO_FAST = ['NotExecuted', ['Denied', ['TooFast']]];

/** Returns an object that gets the outcome of each promise. */
function outcomesOf(promises: Record<string, Promise<unknown>>): Record<string, string> {
  const outcomes: Record<string, string> = {};
  for (const [name, promise] of Object.entries(promises)) {
    promise.then(
      () => (outcomes[name] = 'done'),
      ({ code, outcome }: HamokError) => (outcomes[name] = `${code} ${outcome}`),
    );
  }
  return outcomes;
}

function reportsOf(client: HamokClient): string[] {
  const reports: string[] = [];
  for (const name of ['reconnected', 'lease-lost', 'refused', 'user-changed'] as const) {
    client.on(name, () => reports.push(name));
  }
  return reports;
}

for (const [code, advice] of [
  ['Unauthorized', /does not accept the token/],
  ['WrongGroup', /reload the page/],
] as const) {
  test(`the message of ${code} explains it`, async (t) => {
    const gateway = new Gateway(t);
    const reasons: HamokError[] = [];
    gateway.client.on('disconnected', (reason) => reasons.push(reason));

    await gateway.runTimer(2000);
    await gateway.open();
    await gateway.send(['Bye', [code]]);

    assert.equal(reasons.at(-1)?.code, code);
    assert.match(reasons.at(-1)!.message, advice);
  });
}

for (const requestTimeoutInMs of [60_000, Infinity]) {
  test(`10 s of refusals, with a timeout of ${requestTimeoutInMs}`, async (t) => {
    const gateway = new Gateway(t, { requestTimeoutInMs });
    const { client } = gateway;
    const reports = reportsOf(client);
    const outcomes = outcomesOf({
      call: client.createMap({ mapId: 'map' }).set(1, 1),
      lock: client.createLock({ lockId: 'lock' }).acquire(),
      worker: client.createJobs({ jobsId: 'jobs' }).work(() => {}),
      patient: client.createQueue({ queueId: 'queue', requestTimeoutInMs: Infinity }).push(1),
    });

    for (let seconds = 0; seconds <= 10; seconds += 2) {
      assert.deepEqual([reports, outcomes], [[], {}]);
      await gateway.runTimer(2000);
      await gateway.open();
      await gateway.send(['Bye', ['Unauthorized']]);
    }

    const error = 'ClientRefused not-executed';
    const failed =
      requestTimeoutInMs === Infinity ? {} : { call: error, lock: error, worker: error };
    assert.deepEqual([reports, outcomes], [['refused'], failed]);

    gateway.lease = 9;
    await gateway.admit('ada');
    await gateway.answer(['Session', 5]);
    const push = (await gateway.calls()).at(-1)!;
    await gateway.update(done(push.id, 'Nothing'));
    assert.equal(outcomes.patient, 'done');
  });
}

test('no call, retry or worker of one user continues as another one', async (t) => {
  const gateway = new Gateway(t, { requestTimeoutInMs: Infinity });
  const { client } = gateway;
  const reports = reportsOf(client);
  const map = client.createMap({ mapId: 'map' });
  gateway.lease = 9;
  await gateway.admit('ada');

  const published = client.createEmitter<{ said: [] }>({ emitterId: 'chat' }).publish('said');
  const [publish] = await gateway.calls();
  const before = outcomesOf({
    published,
    sent: map.set(1, 1),
    worker: client.createJobs({ jobsId: 'jobs' }).work(() => {}),
  });
  await gateway.answer(['Session', 5], ['Reply', publish!.id, ['NotExecuted', ['Busy']]]);
  await gateway.calls();
  await gateway.send(LOST);

  const initialized = client
    .createMap({ mapId: 'initial', baseMap: [[1, 1]] })
    .on('error', () => {});
  const offline = outcomesOf({
    unsent: map.set(2, 2),
    first: initialized.set(2, 2),
    behind: map.set(3, 3),
    follow: client.follow(map),
  });

  // No time passes, so the event still waits for its retry.
  t.mock.method(gateway, 'runTimer', async () => void (await gateway.calls()), { times: 1 });
  client.reconnect();
  gateway.lease = null;
  await gateway.admit('bob');
  await gateway.runTimer(1000);

  const error = 'UserChanged not-executed';
  const unknown = 'UserChanged unknown';
  assert.deepEqual(before, { published: error, sent: unknown, worker: unknown });
  assert.deepEqual(offline, { unsent: error, first: error, behind: error });
  assert.deepEqual(reports, ['user-changed', 'reconnected', 'lease-lost']);
  const methods = (await gateway.calls()).map(({ method }) => method[0]);
  assert.deepEqual(methods, ['Follow', 'Read']);
});

test('only a default timeout waits for a transfer', async (t) => {
  const gateway = new Gateway(t);
  const { client } = gateway;
  await gateway.admit('ada');
  const outcomes = outcomesOf({
    read: client.createMap({ mapId: 'a' }).readSize(),
    lock: client.createLock({ lockId: 'b' }).tryAcquire(),
    explicit: client.createMap({ mapId: 'c', requestTimeoutInMs: 5000 }).readSize(),
  });

  for (let second = 0; second < 20; second++) {
    await gateway.runTimer(1000);
    const pongs = gateway.take('Ping').map(([, id]) => ['EarlyPong', id, null]);
    await gateway.send(...pongs, ['Piece', Uint8Array.of(0x81), false]);
  }
  assert.deepEqual([Object.keys(outcomes), gateway.reasons], [['explicit'], []]);

  await gateway.runTimer(5000);
  assert.deepEqual(Object.values(outcomes), Array(3).fill('TimedOut not-executed'));
});

test('a learned address has no less TLS than the configured ones', async (t) => {
  const advertised = ['127.0.0.1:2', 'b.invalid:2', 'ws://c.invalid:2', 'localhost:2@d.invalid:2'];
  const cases = [
    { urls: ['ws://127.0.0.1:1'], learned: ['ws://127.0.0.1:2'] },
    {
      urls: ['ws://127.0.0.1:1', 'wss://a.invalid'],
      learned: ['wss://127.0.0.1:2', 'wss://b.invalid:2'],
    },
    {
      urls: ['ws://a.invalid/hamok?a=1'],
      allowUnencrypted: true,
      learned: ['ws://127.0.0.1:2', 'ws://b.invalid:2'],
    },
    {
      urls: ['ws://[2001:db8::1]/hamok', 'wss://a.invalid/hamok'],
      allowUnencrypted: true,
      learned: ['wss://127.0.0.1:2', 'wss://b.invalid:2'],
    },
  ];

  for (const { urls, allowUnencrypted, learned } of cases) {
    const gateway = new Gateway(t, { urls, allowUnencrypted });
    await gateway.admit('ada');
    await gateway.send(['Addresses', ['127.0.0.1:3']], ['Addresses', advertised], LOST);
    for (let step = 0; step < 20; step++) await gateway.runTimer(30_000);

    assert.deepEqual(gateway.urls.slice(1, 1 + urls.length).sort(), urls);
    assert.deepEqual(new Set(gateway.urls), new Set([...urls, ...learned]));
    t.mock.restoreAll();
  }
});

test('a denial without an explanation still names its collection and a remedy', async (t) => {
  const gateway = new Gateway(t);
  await gateway.connect();
  await gateway.update();

  const followed = gateway.client.follow(gateway.client.createMap({ mapId: 'todos' }));
  const denied = assert.rejects(followed, { collection: 'todos', message: /"todos".*must grant/ });
  const [call] = await gateway.calls();
  await gateway.update(['Reply', call!.id, ['NotExecuted', ['Denied', ['NoRight']]]]);
  await denied;
});

test('a comparison waits for the stored form, and later commands wait for it', async (t) => {
  const gateway = new Gateway(t);
  await gateway.admit('ada');
  const map = gateway.client.createMap({ mapId: 'map', valueCodec: cbor.f64 });
  void map.removeIf('a', 1);
  void map.clear();
  await gateway.answer(['Session', 5]);

  const [read] = await gateway.calls();
  await gateway.update(['Reply', read!.id, TOO_FAST]);
  await gateway.runTimer(200);
  const asInteger = [bytes('a'), bytes(1)];
  await gateway.answer(['Entries', [asInteger]]);

  const commands = (await gateway.calls()).map(({ method }) => method[2]);
  assert.deepEqual(commands, [
    ['Map', ['RemoveIf', asInteger]],
    ['Map', ['Clear']],
  ]);
});

test('a follow that begins, ends or is denied does not disturb another one', async (t) => {
  const gateway = new Gateway(t);
  const { client } = gateway;
  await gateway.admit('ada');
  const map = client.createMap({ mapId: 'map', keyCodec: cbor.tuple(cbor.u8, cbor.u8) });
  const whole = ['map', new Uint8Array()];
  const item = (room: number): Message => ['Item', 1, insert([room, 0], 0)];

  const first = map.prefix(0);
  const second = map.prefix(0);
  void client.follow(first);
  void client.follow(second);
  await gateway.answer(
    ['Flag', true],
    ['Contents', ['map', Uint8Array.of(0x82, 0)], null],
    item(0),
  );
  void client.unfollow(first);
  assert.deepEqual(await gateway.calls(), []);

  const seen: unknown[] = [];
  client.store(second).subscribe((snapshot) => seen.push(snapshot));
  second.onChange((change) => seen.push(change));
  map.on('error', (error) => seen.push(error.code));
  void client.follow(map);
  await gateway.answer(['Flag', true], ['Contents', whole, null], item(1), item(0));
  await gateway.update(['Contents', whole, null], ['Unfollowed', whole]);

  assert.deepEqual(seen, [[[[0, 0], 0]], 'NotFollowed']);
  assert.equal(second.size, 1);
});

test('a refusal ends the waits for results, and those of pushes', async (t) => {
  const gateway = new Gateway(t);
  const jobs = gateway.client.createJobs({ jobsId: 'jobs' });
  const patient = { deadlineInMs: Infinity };
  const outcomes = outcomesOf({
    request: jobs.request('', patient),
    ask: jobs.ask(''),
    result: jobs.resultOf('1-2'),
  });

  for (let seconds = 0; seconds <= 10; seconds += 2) {
    assert.deepEqual(outcomes, {});
    await gateway.runTimer(2000);
    await gateway.open();
    await gateway.send(['Bye', ['Unauthorized']]);
  }

  const notPushed = 'ClientRefused not-executed';
  assert.deepEqual(outcomes, {
    request: notPushed,
    ask: notPushed,
    result: 'ClientRefused unknown',
  });
  assert.equal(gateway.client.problem?.code, 'Unauthorized');
});

test('a client names the cause of a lasting outage', async (t) => {
  const gateway = new Gateway(t);
  const jobs = gateway.client.createJobs({ jobsId: 'jobs' });
  outcomesOf({ request: jobs.request('', { deadlineInMs: Infinity }) });

  for (let seconds = 0; seconds <= 20; seconds += 2) {
    await gateway.runTimer(2000);
    await gateway.open();
    await gateway.send(['Bye', ['Unavailable']]);
  }
  assert.equal(gateway.client.problem?.code, 'Unavailable');
});
