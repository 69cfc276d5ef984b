// A client with a mock of a gateway that has version 1 of the protocol.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { Job } from 'hamok/client';
import { Gateway, type Message, bytes, insert, welcome } from './mock-gateway.js';

const change = (kind: unknown): Message => ['Change', [1, 'map', kind, null]];
const frameOf = (...messages: unknown[]) =>
  Uint8Array.from(messages.flatMap((it) => [...bytes(it)]));
const MALFORMED: (Uint8Array | string)[] = [
  'a text',
  Uint8Array.of(0x82),
  Uint8Array.of(0xff),
  new Uint8Array(100_000).fill(0x81),
  new Uint8Array(100_000).fill(0x9f),
  Uint8Array.of(0x9b, ...new Uint8Array(8).fill(0xff)),
  Uint8Array.of(0x5b, ...new Uint8Array(8).fill(0x7f)),
  ...[
    7,
    [],
    ['__proto__'],
    JSON.parse('{"__proto__":["End"]}'),
    welcome(),
    ['End', [9, 0, null, 0, 9]],
    ['End', ['11', 0, null, 0, 9]],
    ['Pong', 1, []],
    ['Bye', 1],
    ['Holdings', 'lock', ['Requests', [[-1]]]],
    change(['constructor', ['Insert']]),
    change(['Map', ['Shuffle']]),
    change(['Map', ['Insert', ['key', 'value']]]),
  ].map((message) => frameOf(change(insert('half', 1)), message, ['End', [10, 0, null, 0, 9]])),
];

test('a malformed frame changes nothing, and the client connects again', async (t) => {
  const gateway = new Gateway(t, { requestTimeoutInMs: Infinity });
  const map = gateway.client.createMap({ mapId: 'map' });
  const followed = gateway.client.follow(map);
  await gateway.connect();
  await gateway.update();
  await gateway.answer(
    ['Flag', true],
    ['Contents', ['map', new Uint8Array()], null],
    ['Item', 1, insert('__proto__', 1)],
  );
  const size = (await followed).readSize();
  for (const [i, frame] of MALFORMED.entries()) {
    await gateway.frame(typeof frame === 'string' ? frame : (frame.buffer as ArrayBuffer));
    assert.deepEqual(
      [gateway.reasons.slice(i), gateway.client.connected],
      [['Malformed'], false],
      `${i}`,
    );
    gateway.received = [];
    await gateway.connect();
    await gateway.update();
    assert.deepEqual([[...map], gateway.client.connected], [[['__proto__', 1]], true]);
  }
  await gateway.answer(['Count', 1]);
  assert.equal(await size, 1);

  // These fail only their call.
  const wrong = assert.rejects(map.readSize(), { code: 'ResultUnavailable', outcome: 'unknown' });
  await Promise.all([wrong, gateway.answer(['Flag', true])]);
  const message = 'readSize() on the map "map": not executed: denied (Full, 8)';
  const denied = assert.rejects(map.readSize(), {
    code: 'Denied',
    outcome: 'not-executed',
    message,
  });
  await turn();
  const id = (gateway.take('Call')[0]![1] as number[])[0];
  await Promise.all([
    denied,
    gateway.update(['Reply', id, ['NotExecuted', ['Denied', ['Full', 8]]]]),
  ]);

  map.on('error', () => {});
  await gateway.update(['Change', [1, 'map', insert('a', 1), 'u8 => u8']]);
  assert.throws(() => map.get('a'), { code: 'OtherShape' });
  await gateway.update(['Bye', ['Expired']]);
  await gateway.connect(2);
  assert.deepEqual(gateway.reasons.slice(-2), ['Expired', 'WrongGroup']);
});

test('updates keep a lock without any timer, and a guard ends at once after silence or sleep', async (t) => {
  for (const end of ['silence', 'sleep']) {
    const gateway = new Gateway(t);
    const acquired = gateway.client.createLock({ lockId: 'lock' }).acquire();
    await gateway.openLease();
    await gateway.answer(['Index', 7], ['Holdings', 'lock', ['Requests', [[7, bytes(null), 8]]]]);
    const guard = await acquired;
    for (let i = 0; i < 20; i++) {
      gateway.now += 3750;
      await gateway.update();
      await gateway.update();
    }
    assert.deepEqual([guard.fence, gateway.reasons], [{ groupId: '1', index: 8, position: 0 }, []]);
    // 7/13 of 15 seconds, in whole ticks.
    gateway.now += end === 'silence' ? 8049 : 0;
    assert(guard.held);
    if (end === 'silence') gateway.now++;
    else gateway.slept = 60_000;
    assert.deepEqual([guard.held, guard.signal.reason.code], [false, 'LockLost']);
    // A queued step would set a real timer, and the process would never exit.
    await turn();
    t.mock.restoreAll();
  }
});

test('an update checks only the guards that it concerns', async (t) => {
  const gateway = new Gateway(t);
  const guards = [];
  const readings: number[] = [];
  for (let index = 1; index <= 100; index++) {
    const name = `lock ${index}`;
    const acquired = gateway.client.createLock({ lockId: name }).acquire();
    if (index === 1) await gateway.openLease();

    // Each check of a guard reads the clock.
    const clock = t.mock.method(performance, 'now', () => gateway.now);
    const held = ['Requests', [[index, bytes(null), index]]];
    await gateway.answer(['Index', index], ['Holdings', name, held]);
    guards.push(await acquired);
    readings.push(clock.mock.callCount());
    clock.mock.restore();
  }
  assert.equal(readings[99], readings[9]);

  // The signal reports a loss without a read of its guard.
  const signals = guards.map((guard) => guard.signal);
  const lost = () => signals.filter((signal) => signal.aborted).length;
  await gateway.update(['Holdings', 'lock 50', null]);
  assert.deepEqual([lost(), signals[49]!.aborted], [1, true]);
  await gateway.runTimer(8050);
  assert.equal(lost(), 100);
});

test('a part of the holdings leaves the other requests for that lock alone', async (t) => {
  const gateway = new Gateway(t);
  const lock = gateway.client.createLock({ lockId: 'lock', permits: 3 });
  const guards = [];
  for (const index of [1, 2, 3]) {
    const acquired = lock.acquire();
    if (index === 1) await gateway.openLease();

    const held = ['Requests', [[index, bytes(null), index]]];
    await gateway.answer(['Index', index], ['Holdings', 'lock', held, []]);
    guards.push(await acquired);
  }

  await gateway.update(['Holdings', 'lock', ['Requests', []], [2]]);
  assert.deepEqual(
    guards.map((guard) => guard.held),
    [true, false, true],
  );
  await gateway.update(['Holdings', 'lock', ['Requests', [[3, bytes(null), 3]]]]);
  assert.deepEqual(
    guards.map((guard) => guard.held),
    [false, false, true],
  );
});

test('a worker extends its attempt, and stops once the group refuses that', async (t) => {
  const gateway = new Gateway(t);
  const started: Job<unknown>[] = [];
  void gateway.client
    .createJobs({ jobsId: 'jobs' })
    .work((job) => new Promise(() => started.push(job)));
  await gateway.openLease();
  await gateway.answer(
    ['Index', 7],
    ['Holdings', 'jobs', ['Claims', 'CBOR', [[7, [[1, bytes('x'), 1, 600]]]]]],
  );
  assert.equal(started.length, 0, 'it waits for the next pong');
  await gateway.update();
  for (const isExtended of [true, true, true, false]) {
    for (const time of [3750, 3750]) {
      gateway.now += time;
      await gateway.update();
      await gateway.update();
    }
    // A user who exceeds the rate only has to wait.
    const id = (gateway.take('Call')[0]![1] as number[])[0];
    await gateway.update(['Reply', id, ['NotExecuted', ['Denied', ['TooFast']]]]);
    await gateway.runTimer(100);
    assert(started[0]!.held);
    assert.deepEqual(await gateway.answer(['Flag', isExtended]), [
      'Command',
      'jobs',
      ['Jobs', ['Extend', [7, 1], 24_000]],
    ]);
  }
  assert.equal(started[0]!.signal.reason.code, 'JobLost');
  assert.deepEqual((await gateway.answer(['Flag', true]))[2], ['Jobs', ['Release', 7]]);
});

for (const [name, window, stops, expected] of [
  [
    'a worker sends its next claim in the frame of its completion',
    17,
    false,
    ['Complete', 'Claim'],
  ],
  ['a worker that may be limited waits for its completion', 16, false, ['Complete']],
  ['a worker that is stopping claims nothing', 17, true, ['Complete']],
] as const) {
  test(name, async (t) => {
    const gateway = new Gateway(t);
    gateway.window = window;
    const stop = new AbortController();
    const jobs = gateway.client.createJobs({ jobsId: 'jobs' });
    void jobs.work(() => stops && stop.abort(), { signal: stop.signal });
    await gateway.openLease();
    await gateway.update();

    // An attempt with 20 TTLs begins without a pong.
    const before = gateway.frames;
    const job = [1, bytes('x'), 1, 6000];
    await gateway.answer(['Index', 7], ['Holdings', 'jobs', ['Claims', 'CBOR', [[7, [job]]]]]);
    const calls = await gateway.calls();
    const commands = calls.map(({ method }) => (method[2] as [string, Message])[1][0]);
    assert.deepEqual([commands, gateway.frames - before], [expected, 1]);
  });
}

test('a request whose reply was lost is released, and the end of a lease is reported', async (t) => {
  const gateway = new Gateway(t);
  const errors: string[] = [];
  gateway.client.createMap({ mapId: 'map' }).on('error', (error) => errors.push(error.code));
  void gateway.client.createLock({ lockId: 'lock' }).acquire();
  await gateway.openLease();
  const id = (gateway.take('Call')[0]![1] as number[])[0];
  await gateway.update(
    ['Holdings', 'lock', ['Requests', [[7, bytes(null), 7]]]],
    ['Holdings', 'map', ['Entries', ['Map']]],
    ['Reply', id, ['Unknown', ['ResultUnavailable']]],
  );
  await gateway.runTimer(100);
  assert.deepEqual(await gateway.answer(['Nothing']), ['Read', ['Nothing']]);
  assert.deepEqual((await gateway.answer(['Flag', true], ['Holdings', 'lock', null]))[2], [
    'Lock',
    ['Release', 7],
  ]);
  assert.match(JSON.stringify(gateway.take('Call')), /Acquire/);
  gateway.lease = null;
  await gateway.update();
  assert.deepEqual(errors, ['OwnershipLost']);
});

test('an emitter follows its events, and a follow that the server ends is reported', async (t) => {
  const gateway = new Gateway(t);
  const [emitter, seen] = [
    gateway.client.createEmitter<{ said: [string] }>({ emitterId: 'chat' }),
    [] as string[],
  ];
  emitter.on('error', (error) => seen.push(error.code));
  const subscribed = emitter.subscribe('said', (text) => seen.push(text));
  await gateway.connect();
  await gateway.update();
  const follow = ['chat', new TextEncoder().encode('said')];
  assert.deepEqual(await gateway.answer(['Flag', true], ['Contents', follow, null]), [
    'Follow',
    follow,
    ['Emitter'],
    true,
  ]);
  await subscribed;
  await gateway.update(['Emitted', [...follow, bytes(['hello']), null]]);
  await gateway.update(['Unfollowed', follow]);
  assert.deepEqual(seen, ['hello', 'NotFollowed']);
});

test('a token that was requested before reconnect() is not presented', async (t) => {
  const providers: ((token: string) => void)[] = [];
  const gateway = new Gateway(t, { token: () => new Promise((it) => providers.push(it)) });
  await gateway.runTimer(0);
  await gateway.open();
  gateway.client.reconnect();
  providers[0]!('former');
  await gateway.runTimer(0);
  await gateway.open();
  assert.deepEqual([providers.length, gateway.take('Hello')], [2, []]);
});

test('a token function that throws is called again, and causes no refusal', async (t) => {
  let isLoginDown = true;
  const token = () => {
    if (isLoginDown) throw new Error('no token');
    return 'fresh';
  };
  const gateway = new Gateway(t, { token });
  gateway.client.on('refused', () => gateway.reasons.push('refused'));

  await gateway.runTimer(0);
  for (let attempt = 0; attempt < 4; attempt += 1) {
    await gateway.open();
    await gateway.runTimer(6000);
  }
  assert.deepEqual([gateway.reasons, gateway.take('Hello')], [Array(4).fill('Transport'), []]);

  isLoginDown = false;
  await gateway.open();
  assert.deepEqual(gateway.take('Hello'), [['Hello', [1, 2], 'fresh']]);
});

test('a slow token is used by the next attempt, and a token needs TLS or loopback', async (t) => {
  let provide: (token: string) => void;
  const gateway = new Gateway(t, { token: () => new Promise((resolve) => (provide = resolve)) });
  await gateway.runTimer(0);
  await gateway.open();
  await gateway.runTimer(3000);
  provide!('slow');
  await gateway.connect();
  assert.deepEqual(
    [gateway.reasons, gateway.take('Hello')],
    [['TimedOut'], [['Hello', [1, 2], 'slow']]],
  );
  for (const url of [
    'ws://example.invalid',
    'ws://127.0.0.1.example.invalid',
    'ws://localhost:1@example.invalid',
    '127.0.0.1:1',
  ]) {
    assert.throws(() => new Gateway(t, { urls: [url] }), { code: 'InvalidArgument' });
  }
});

test('a command that a busy server keeps refusing is sent less and less often', async (t) => {
  const gateway = new Gateway(t, { requestTimeoutInMs: Infinity });
  await gateway.admit('ada');
  void gateway.client.createMap({ mapId: 'map' }).set(1, 1);
  await gateway.answer(['Session', 5]);

  const times = [];
  for (let time = 0; time < 1000; time += 20) {
    for (const { id } of await gateway.calls()) {
      times.push(time);
      await gateway.update(['Reply', id, ['NotExecuted', ['Busy']]]);
    }
    await gateway.runTimer(20);
  }
  assert.deepEqual(times, [0, 20, 60, 140, 300, 620, 940]);
});
