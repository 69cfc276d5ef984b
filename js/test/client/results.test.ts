// Limited users ask a server in Node.js. `parity.test.ts` has the other ends of a job.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises';
import type { HamokError } from 'hamok/client';
import { PATIENCE, scenario, until } from '../servers/support.js';
import { greetingsOf, startLimited } from './limited.js';
import { Gateway } from './mock-gateway.js';
import { becomes } from './support.js';

const codeOf = (call: Promise<unknown>) => call.catch((error: HamokError) => error.code);

scenario('only its user gets a result, also after a reconnection', [], async (world) => {
  const { greetings, open } = await startLimited(world);
  const client = open();
  const ada = greetingsOf(client);

  // That exceeds the burst of a user, and the reads that can wait in a gateway.
  const texts = Array.from({ length: 260 }, (_, at) => `${at}`);
  const asked = Promise.all(texts.map((text) => ada.ask(text)));
  const ticket = await ada.submit('later');
  client.reconnect();
  greetings.on('error', () => {});
  void greetings.serve(
    ({ value, pusher }) => {
      if (value === 'bad') throw new Error('it is bad');
      return `${value} ${pusher.kind} ${pusher.user}`;
    },
    { concurrency: 16 },
  );

  assert.deepEqual(
    await asked,
    texts.map((text) => `${text} limited ada`),
  );
  assert.equal(await greetingsOf(open()).resultOf(ticket), 'later limited ada');
  assert.equal(await greetings.resultOf(ticket), 'later limited ada');
  await assert.rejects(greetingsOf(open({ token: 'eve' })).resultOf(ticket), { code: 'JobGone' });
  await assert.rejects(ada.ask('bad'), {
    code: 'JobFailed',
    result: /the worker's log has the reason/,
    message: /^ask\(\) on/,
  });
});

scenario('a wait that ends early returns its ticket, and leaves the job', [], async (world) => {
  const { greetings, open } = await startLimited(world);
  const client = open();
  const ada = greetingsOf(client);
  await assert.rejects(ada.ask('never', { signal: AbortSignal.abort() }), {
    code: 'Aborted',
    outcome: 'not-executed',
  });

  const stop = new AbortController();
  const waits = [ada.ask('Aborted', { signal: stop.signal }), ada.ask('Closed')];
  const errors = Promise.all(
    waits.map((wait) => wait.then(assert.fail, (error: HamokError) => error)),
  );
  await client.waitUntilCommitHead();
  stop.abort();

  const begun = performance.now();
  await client.close();
  assert(performance.now() - begun < 5000, 'it has waited for the results');

  assert.equal(greetings.counts().ready, 2);
  void greetings.serve((job) => job.value);
  for (const { code, outcome, result, message } of await errors) {
    assert.doesNotMatch(message, /not executed/);
    assert.deepEqual([code, outcome], [await greetings.resultOf(result as string), 'unknown']);
  }
});

scenario(
  'a member gets each result at once, also in a new queue with the same name',
  [],
  async (world) => {
    const { greetings } = await startLimited(world);

    for (const text of ['first', 'second']) {
      const stop = new AbortController();
      const asked = greetings.ask(text, { maxAttempts: 1, signal: AbortSignal.timeout(9000) });
      await until('it has the job', () => greetings.counts().ready === 1);
      const worker = greetings.serve((job) => job.value, { signal: stop.signal });

      assert.equal(await asked, text);
      stop.abort();
      await worker;
      await greetings.drop();
    }
  },
);

test('an aborted ask is withdrawn, and is only unknown if it was sent', async (t) => {
  const gateway = new Gateway(t);
  gateway.window = 1;
  const greetings = greetingsOf(gateway.client);
  const stop = new AbortController();
  const ask = (outcome: string, signal: AbortSignal) =>
    assert.rejects(greetings.ask('', { signal }), { code: 'Aborted', outcome, cause: 'late' });

  const offline = new AbortController();
  const asks = [ask('not-executed', offline.signal)];
  offline.abort('late');

  // The second waits for the window, and the third for the initial contents of a map.
  asks.push(ask('unknown', stop.signal), ask('not-executed', stop.signal));
  await gateway.connect();
  await gateway.update();
  await gateway.answer(['Session', 5]);
  assert.equal((await gateway.calls()).length, 1);
  void gateway.client.createMap({ mapId: 'map', baseMap: new Map([[1, 1]]) }).set(2, 2);
  asks.push(ask('not-executed', stop.signal));

  stop.abort('late');
  await Promise.all(asks);
  assert.doesNotMatch(JSON.stringify(await gateway.calls()), /greetings/);
});

scenario('the requests of a user, failed or waiting, only limit that user', [], async (world) => {
  const { hamok, greetings, open } = await startLimited(world);
  const [ada, bob] = [greetingsOf(open()), greetingsOf(open({ token: 'bob' }))];
  const patient = { deadlineInMs: PATIENCE };
  let release!: () => void;
  const released = new Promise<void>((resolve) => (release = resolve));

  greetings.on('error', () => {});
  void greetings.serve(
    async ({ value }) => {
      if (value === 'good') return value;
      await released;
      throw new Error('the password is wrong');
    },
    { timeLimitInMs: Infinity },
  );

  const flood = Array.from({ length: 50 }, () => ada.request('bad', patient).catch(String));
  await until('it has reached its quota', () => greetings.counts().blocked >= 4);
  await becomes(() => greetings.counts().running, 8);
  assert.equal(await bob.request('good', patient), 'good');
  assert.equal(await codeOf(ada.request('good', { deadlineInMs: 1000 })), 'RequestExpired');

  release();
  for (const text of await Promise.all(flood)) assert.match(text, /failed; the worker's log/);
  assert.equal(await ada.request('good', patient), 'good');
  await becomes(() => [[...greetings], hamok.status.jobResultsInBytes], [[], 0]);
});

scenario('an abort removes a request, even while its push is under way', [], async (world) => {
  const { greetings, access, open } = await startLimited(world);
  const client = open();
  const ada = greetingsOf(client);
  const pushed: string[] = [];
  greetings.on('pushed', (_, value) => pushed.push(value));
  const stop = new AbortController();
  const options = { signal: stop.signal, deadlineInMs: Infinity };

  const calls = [codeOf(ada.request('waiting', options))];
  await client.waitUntilCommitHead();
  calls.push(codeOf(ada.request('under way', options)));
  await turn();
  calls.push(codeOf(ada.request('not sent', options)));
  stop.abort();

  assert.deepEqual(await Promise.all(calls), ['Aborted', 'Aborted', 'Aborted']);
  await becomes(() => [pushed, [...greetings]], [['waiting', 'under way'], []]);

  access.isGranted = false;
  assert.equal(await codeOf(greetingsOf(open({ token: 'eve' })).request('')), 'Denied');
});

scenario('a request that waits for room is not made for the next user', [], async (world) => {
  const { greetings, open } = await startLimited(world);
  let user = 'ada';
  const client = open({ token: () => user });
  const jobs = greetingsOf(client);

  const request = () => codeOf(jobs.request('', { deadlineInMs: Infinity }));
  const calls = Array.from({ length: 60 }, request);
  await client.waitUntilCommitHead();
  user = 'bob';
  client.reconnect();

  assert.deepEqual(new Set(await Promise.all(calls)), new Set(['UserChanged']));
  assert.equal(greetings.counts().ready, 8);
});

test('waits for results take no place from other calls', async (t) => {
  const gateway = new Gateway(t);
  const greetings = greetingsOf(gateway.client);
  await gateway.connect();
  await gateway.update();

  for (let job = 0; job < 1500; job++) void greetings.resultOf(`${job}-1`);
  void gateway.client.createMap({ mapId: 'map' }).read(1);

  const queries = (await gateway.calls()).map(({ method }) => method[1] as unknown[]);
  const waits = queries.map(([name, , query]) => name === 'JobResult' && (query as number[])[1]);
  const count = (wait: unknown) => waits.filter((it) => it === wait).length;
  assert.deepEqual([count(200), count(0), count(false)], [256, 16, 1]);
});

scenario('a user without room learns that, and delays no other user', [], async (world) => {
  const { hamok, greetings, open } = await startLimited(world);
  await hamok.setStateLimit(1_000_000);
  const client = open();
  const [ada, bob] = [greetingsOf(client), greetingsOf(open({ token: 'bob' }))];
  const tickets = await Promise.all(Array.from({ length: 20 }, () => ada.submit('large')));
  const last = ada.resultOf(tickets.at(-1)!);

  let runs = 0;
  void greetings.serve(({ value }) => `${++runs}`.padEnd(value === 'large' ? 50_000 : 0), {
    concurrency: 2,
  });
  await becomes(() => client.problem?.code, 'ResultsFull');
  assert(Number(await bob.request('small')) <= 7, `${runs} runs`);

  await hamok.setStateLimit(100_000_000);
  assert.equal(Number(await last), 21);
  await becomes(() => client.problem, undefined);
});

scenario('the results that wait have a bound, also with many users', [], async (world) => {
  const { hamok, greetings, open } = await startLimited(world);
  const users = Array.from({ length: 50 }, (_, user) => greetingsOf(open({ token: `${user}` })));
  // The group pauses a user at its second waiting result.
  await Promise.all(users.flatMap((jobs) => [jobs.submit(''), jobs.submit('')]));
  await hamok.setStateLimit(0);

  let runs = 0;
  const errors: HamokError[] = [];
  greetings.on('error', (error) => errors.push(error));
  void greetings.serve(() => `${++runs}`.padEnd(1_000_000), { concurrency: 4 });
  const error = await until('it has stopped serving', () => errors[0]);
  assert.match(error.message, /"greetings" is not served while 64 MiB/);

  await sleep(1000);
  assert(68 <= runs && runs <= 72, `${runs} runs`);
});

scenario('a request that expires offline does not blame the workers', [], async (world) => {
  const { access, open } = await startLimited(world);
  access.isAvailable = false;

  const request = greetingsOf(open()).request('', { deadlineInMs: 300 });
  await assert.rejects(request, { code: 'RequestExpired', message: /this client is offline/ });
});
