// Stores show their failures, recover from them, and decode only what has changed.

import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { cbor } from 'hamok/client';
import { scenario, until } from '../servers/support.js';
import { KEY, notesOf, startLimited } from './limited.js';
import { Gateway, type Message, insert } from './mock-gateway.js';
import { becomes } from './support.js';

const WHOLE = ['map', new Uint8Array()];

scenario('stores recover once they have an index and a right', [], async (world) => {
  const { notes, access, open } = await startLimited(world);
  await notes.set(['ada', 'a'], 'text');
  const entries = [[['ada', 'a'], 'text']];

  const client = open();
  const events: string[] = [];
  const map = notesOf(client).on('error', (error) => events.push(error.code));
  client.on('error', (error) => events.push(error.code));
  const watch = client.watch(map.prefix('ada'));
  let shown = watch.getSnapshot();
  assert.deepEqual({ ...shown }, { status: 'loading' });
  watch.subscribe((snapshot) => (shown = snapshot));

  await until('it shows the error', () => shown.error?.message.includes('NoIndex'));
  await notes.buildIndex();
  await becomes<unknown>(() => shown, { status: 'ready', data: entries });

  access.isGranted = false;
  client.reconnect();
  await until('it shows the error', () => shown.error?.message.includes('NoRight'));
  assert.deepEqual([shown.status, shown.data, events], ['failed', undefined, []]);

  const store = client.store(map);
  store.subscribe(() => {});
  await becomes(() => events, ['Denied']);

  access.isGranted = true;
  client.reconnect();
  await becomes<unknown>(() => [shown.data, store.getSnapshot()], [entries, entries]);
  assert.deepEqual(events, ['Denied']);
});

test('a denied follow is repeated with growing pauses, and only while it has a listener', async (t) => {
  const gateway = new Gateway(t);
  await gateway.admit('ada');
  const statuses: string[] = [];
  const store = gateway.client.watch(gateway.client.createMap({ mapId: 'map' }));
  const unsubscribe = store.subscribe(({ status }) => statuses.push(status));

  const attempts: number[] = [];
  for (let time = 0; time < 10_000; time += 500) {
    if (time === 4000) unsubscribe();
    const denials: Message[] = [];
    for (const { id } of await gateway.calls()) {
      attempts.push(time);
      denials.push(['Reply', id, ['NotExecuted', ['Denied', ['NoRight']]]]);
    }
    await gateway.update(...denials);
    await gateway.runTimer(500);
  }

  assert.deepEqual(attempts, [0, 500, 1500, 3500]);
  assert.deepEqual(statuses, ['loading', 'failed']);
});

test('a store shows that the token is refused, until one is accepted', async (t) => {
  const gateway = new Gateway(t);
  const store = gateway.client.watch(gateway.client.createMap({ mapId: 'map' }));
  const shown: string[] = [];
  store.subscribe(({ status, error }) => shown.push(error?.code ?? status));

  for (let attempt = 0; attempt < 8; attempt++) {
    await gateway.runTimer(2000);
    await gateway.open();
    await gateway.send(['Bye', ['Unauthorized']]);
  }
  await gateway.admit('ada');
  await gateway.answer(['Flag', true], ['Contents', WHOLE, null]);

  assert.deepEqual(shown, ['loading', 'Unauthorized', 'loading', 'ready']);
});

scenario('all stores together decode a change once', [], async (world) => {
  const { notes, open } = await startLimited(world);
  await notes.buildIndex();
  await notes.setAll(Array.from({ length: 1000 }, (_, at) => [['ada', `${at}`], 'old']));

  const client = open();
  const decode = mock.fn(cbor.string.decode);
  const valueCodec = { encode: cbor.string.encode, decode };
  const map = client.createMap({ mapId: 'notes', keyCodec: KEY, valueCodec });
  const whole = client.watch(map);
  const prefix = client.watch(map.prefix('ada'));
  for (const store of [whole, prefix]) store.subscribe(() => {});
  const before = new Set(await until('it has loaded', () => whole.getSnapshot().data));

  await notes.set(['ada', '5'], 'changed');
  await notes.delete(['ada', '6']);
  await notes.set(['ada', 'further'], 'added');
  await client.waitUntilCommitHead();

  assert.equal(decode.mock.callCount(), 1002);
  const renewed = prefix.getSnapshot().data!.filter((entry) => !before.has(entry));
  assert.deepEqual(
    renewed.map(([, text]) => text),
    ['changed', 'added'],
  );
  assert.deepEqual(whole.getSnapshot().data, [...notes]);

  // A program may modify what other reads return.
  assert(!before.has([...map][0]!) && !before.has(client.store(map).getSnapshot()![0]!));
});

test('contents that arrive again keep the snapshot, and other codecs get their own items', async (t) => {
  const gateway = new Gateway(t);
  const { client } = gateway;
  await gateway.admit('ada');
  const onUndecodable = t.mock.fn();
  const map = client.createMap({ mapId: 'map', valueCodec: cbor.u8, onUndecodable });
  const store = client.watch(map);
  store.subscribe(() => {});

  const contents: Message[] = [
    ['Contents', WHOLE, null],
    ['Item', 1, insert(1, 1)],
    ['Item', 1, insert(2, 'text')],
  ];
  await gateway.answer(['Flag', true], ...contents);
  const first = store.getSnapshot();
  await gateway.update(...contents);
  assert.deepEqual(first.data, [[1, 1]]);
  assert.equal(store.getSnapshot(), first);
  assert.equal(onUndecodable.mock.callCount(), 1);

  map.close();
  assert.equal(client.watch(map).getSnapshot().error?.code, 'Closed');
  assert.equal(client.watch(client.createMap({ mapId: 'map' })).getSnapshot().data?.length, 2);
});

scenario('a prefix remains sorted after few changes, and after many', [], async (world) => {
  const { notes, open } = await startLimited(world);
  await notes.buildIndex();
  const client = open();
  const store = client.watch((await client.follow(notesOf(client))).prefix('ada'));

  for (const count of [5, 20, 200, 7, 0, 3]) {
    const keys = Array.from({ length: count }, (_, at): [string, string] => [
      'ada',
      `${(at * 37) % 211}`,
    ]);
    if (count === 0) await notes.clear();
    await notes.setAll(keys.map((key) => [key, `${count}`]));
    await notes.deleteAll(keys.filter((_, at) => at % 3 === count % 3));

    await client.waitUntilCommitHead();
    assert.deepEqual(store.getSnapshot().data, [...notes.prefix('ada')]);
  }
});
