// Limited users ask a server in Node.js. `parity.test.ts` has the other ends of a job.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { HamokError } from 'hamok/client';
import { scenario, until } from '../servers/support.js';
import { greetingsOf, startLimited } from './limited.js';
import { Gateway } from './mock-gateway.js';

scenario('only its user gets a result, also after a reconnection', [], async (world) => {
  const { greetings, open } = await startLimited(world);
  const client = open();
  const ada = greetingsOf(client);

  // That exceeds the burst of a user, and the reads that can wait in a gateway.
  const texts = Array.from({ length: 260 }, (_, at) => `${at}`);
  const asked = Promise.all(texts.map((text) => ada.ask(text)));
  const ticket = await ada.submit('later');
  client.reconnect();
  void greetings.answer(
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
    result: /it is bad/,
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
  void greetings.answer((job) => job.value);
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
      const worker = greetings.answer((job) => job.value, { signal: stop.signal });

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
