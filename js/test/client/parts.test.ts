// A client loads only the keys that it shows, and sends only the latest value of a key.

import assert from 'node:assert/strict';
import { type World, scenario, until } from '../servers/support.js';
import { chatOf, notesOf, startLimited } from './limited.js';
import { becomes } from './support.js';

const numbers = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, at) => from + at);
const valuesOf = ({ data }: { data?: readonly [unknown, number][] | undefined }) =>
  data?.map(([, value]) => value);

/** The hall has 600 messages. `received` lists those that the client has got. */
async function startChat(world: World) {
  const server = await startLimited(world);
  await server.chat.buildIndex();
  await server.chat.setAll(numbers(0, 600).map((number) => [['hall', number], number]));

  const client = server.open();
  const received: number[] = [];
  const map = chatOf(client).on('insert', (_, value) => received.push(value));
  return { ...server, client, map, hall: map.prefix('hall'), received };
}

scenario('the latest entries load first, and all older ones on demand', [], async (world) => {
  const { hamok, chat, client, hall, received } = await startChat(world);
  assert.throws(() => client.watchLatest(hall, 0), { code: 'InvalidArgument' });
  const { subscribe, getSnapshot } = client.watchLatest(hall, 5);
  const statuses: string[] = [];
  const unsubscribe = subscribe(({ status }) => statuses.push(status));

  await becomes(() => valuesOf(getSnapshot()), numbers(595, 600));
  assert.equal(received.length, 5);
  const first = getSnapshot().data![0]!;

  await chat.set(['hall', 600], 600);
  getSnapshot().loadOlder();
  getSnapshot().loadOlder();
  client.reconnect();
  await becomes(() => valuesOf(getSnapshot()), numbers(590, 601));

  // Pages of 5 would need more follows than the client may have.
  const stopLoading = subscribe(({ loadOlder }) => loadOlder());
  await until('it has all', () => !getSnapshot().hasOlder);
  await chat.delete(['hall', 0]);
  await becomes(() => valuesOf(getSnapshot()), numbers(1, 601));
  assert(getSnapshot().data!.includes(first));
  assert.deepEqual(
    [received.length, statuses.filter((status) => status !== 'ready')],
    [601, ['loading']],
  );

  stopLoading();
  unsubscribe();
  await becomes(() => hamok.clientStatus?.follows, 0);
});

scenario('the latest entries return after their removal, and after a denial', [], async (world) => {
  const { chat, access, client, hall } = await startChat(world);
  const { subscribe, getSnapshot } = client.watchLatest(hall.range({ min: 254 }).reverse(), 2);
  subscribe(() => {});
  await becomes(() => valuesOf(getSnapshot()), [255, 254]);

  await chat.deleteAll([254, 255].map((number) => ['hall', number]));
  await becomes(() => valuesOf(getSnapshot()), [257, 256]);

  access.isGranted = false;
  client.reconnect();
  await becomes(() => getSnapshot().error?.code, 'Denied');
  access.isGranted = true;
  client.reconnect();
  await becomes(() => valuesOf(getSnapshot()), [257, 256]);
});

scenario('stores load only the entries that they show', [], async (world) => {
  const { hamok, client, map, hall, received } = await startChat(world);
  const range = client.watch(hall.range({ above: 254, max: 257 }));
  const key = client.watch(map.only(['hall', 7]));
  const latest = client.watchLatest(hall, 2);
  const ends = [range, key, latest].map((store) => store.subscribe(() => {}));

  await becomes(() => valuesOf(range.getSnapshot()), [255, 256, 257]);
  await becomes(() => key.getSnapshot().data, 7);
  await becomes(() => valuesOf(latest.getSnapshot()), [598, 599]);
  assert.equal(received.length, 6);

  for (const end of ends) end();
  await becomes(() => hamok.clientStatus?.follows, 0);
  await client.follow(hall.range({ max: 1 }));
  assert.equal(hall.size, 600);
});

scenario('a key needs no index, and skips the values that were replaced', [], async (world) => {
  const { notes, open } = await startLimited(world);
  const client = open();
  const map = notesOf(client);
  const key: [string, string] = ['ada', 'cursor'];
  const store = client.watch(map.only(key));
  store.subscribe(() => {});
  await becomes<unknown>(store.getSnapshot, { status: 'ready', data: undefined });
  assert.throws(() => map.get(['ada', 'other']), { code: 'NotFollowed' });

  await notes.buildIndex();
  const written: unknown[] = [];
  notes.on('change', ({ value }) => written.push(value));
  const results = await Promise.all([
    map.setLatest(key, 'a'),
    map.set(['ada', 'other'], 'message'),
    map.setLatest(key, 'b'),
    map.insert(key, 'unused'),
    map.setLatest(key, 'c'),
  ]);

  assert.deepEqual(results, [false, undefined, true, 'b', true]);
  assert.deepEqual([written, store.getSnapshot().data], [['message', 'b', 'c'], 'c']);
});
