import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Hamok, type HamokError, cbor } from 'hamok';
import * as client from 'hamok/client';
import { Group, record } from './support/group.js';

const scores = (node: Hamok) => node.createMap<string, number>({ mapId: 'scores' });

test('calls keep their order after a lost message, and a read sees them', async (t) => {
  const group = await Group.of(t, 3);
  const [follower] = group.followers;
  const map = scores(follower);
  await group.run(map.set('x', 0));
  let lost = 0;
  group.loses = (from) => from === follower && lost++ === 0;
  const calls = [1, 2, 3, 4, 5].map((value) => map.set('x', value));
  assert.equal(await group.run(map.read('x')), 5);
  assert.deepEqual(await group.run(Promise.all(calls)), [0, 1, 2, 3, 4]);
});

test('a map has the same results and events on all nodes', async (t) => {
  const group = await Group.of(t, 3);
  const maps = group.each(scores);
  const [a, b, c] = maps;
  const events = maps.map((map) => record(map, 'insert', 'update', 'remove', 'clear'));
  const calls = async () => {
    assert.equal(await a.set('x', 1), undefined);
    assert.equal(await b.set('x', 2), 1);
    assert.equal(await c.insert('x', 3), 2);
    assert.deepEqual(
      await b.insertAll([
        ['x', 4],
        ['y', 5],
      ]),
      new Map([['x', 2]]),
    );
    assert.deepEqual(
      await b.setAll(
        new Map([
          ['y', 6],
          ['z', 7],
        ]),
      ),
      new Map([['y', 5]]),
    );
    assert.deepEqual(
      [b.size, b.isEmpty, b.has('y'), b.get('z'), b.get('')],
      [3, false, true, 7, undefined],
    );
    assert.deepEqual(
      [[...b.keys()], [...b.values()]],
      [
        ['x', 'y', 'z'],
        [2, 6, 7],
      ],
    );
    assert.deepEqual(b.getAll(['z', 'w']), new Map([['z', 7]]));
    assert.deepEqual([await c.read('y'), await c.readSize()], [6, 3]);
    assert.deepEqual(await c.readAll(['x', 'w']), new Map([['x', 2]]));
    assert.deepEqual([await c.updateIf('x', 8, 1), await c.updateIf('x', 8, 2)], [false, true]);
    assert.deepEqual([await c.removeIf('x', 2), await c.removeIf('x', 8)], [false, true]);
    assert.deepEqual(await a.removeAll(['x', 'y']), new Map([['y', 6]]));
    assert.deepEqual(await a.deleteAll(new Set(['z', 'y'])), new Set(['z']));
    assert.deepEqual(
      [await a.insert('w', 0), await a.delete('w'), await a.remove('w')],
      [undefined, true, false],
    );
    await a.set('v', 9);
    await b.clear();
  };
  await group.run(calls());
  await group.pass(500);
  const expected = [
    ['insert', 'x', 1], ['update', 'x', 1, 2], ['insert', 'y', 5], ['update', 'y', 5, 6],
    ['insert', 'z', 7], ['update', 'x', 2, 8], ['remove', 'x', 8], ['remove', 'y', 6],
    ['remove', 'z', 7], ['insert', 'w', 0], ['remove', 'w', 0], ['insert', 'v', 9], ['clear'],
  ]; // prettier-ignore
  assert.deepEqual(events, [expected, expected, expected]);
});

test('a linearizable read does not return what a local one may', async (t) => {
  const group = await Group.of(t, 3);
  const [a, b] = group.each(scores);
  await group.run(b.set('x', 1));
  group.isolated.add(group.followers[0]);
  await group.run(a.set('x', 2));
  const read = b.read('x');
  await group.pass(1000);
  assert.equal(b.get('x'), 1);
  group.isolated.clear();
  assert.equal(await group.run(read), 2);
});

test('listeners see the changes that arrive in a snapshot', async (t) => {
  const group = await Group.of(t, 3, () => ({ maxLogBytes: 1000 }));
  const [a, b] = group.each((node) => node.createMap<string, string>({ mapId: 'm' }));
  await group.run(
    b.setAll([
      ['kept', ''],
      ['gone', ''],
    ]),
  );
  const events = record(b, 'insert', 'update', 'remove');
  group.isolated.add(group.followers[0]);
  await group.run(a.delete('gone'));
  for (let i = 0; i < 40; i++) await group.run(a.set('large', 'x'.repeat(100_000)));
  await group.run(a.set('large', 'last'));
  await group.pass(1000);
  group.isolated.clear();
  await group.until(() => b.get('large') === 'last');
  assert(events.length < 30, 'no snapshot was needed');
  assert.deepEqual(
    events
      .filter(([name]) => name !== 'update')
      .map((it) => it.slice(0, 2))
      .sort(),
    [
      ['insert', 'large'],
      ['remove', 'gone'],
    ],
  );
});

test('equalValues decides, also if another node writes in between', async (t) => {
  const group = await Group.of(t, 3);
  type Versioned = { version: number; note: string };
  const equalValues = (a: Versioned, b: Versioned) => a.version === b.version;
  const maps = group.each((node) => node.createMap({ mapId: 'm', equalValues }));
  await group.run(maps[0].set('k', { version: 1, note: 'stored' }));
  const update = (version: number) =>
    maps.map((map, i) => map.updateIf('k', { version, note: `${i}` }, { version: 1, note: '' }));
  assert.deepEqual(await group.run(Promise.all(update(1))), [true, true, true]);
  assert.deepEqual((await group.run(Promise.all(update(2)))).sort(), [false, false, true]);
  assert.equal(await group.run(maps[1].removeIf('k', { version: 2, note: '' })), true);
  assert.equal(await group.run(maps[1].removeIf('k', { version: 2, note: '' })), false);
});

test('updateIf matches a value that another program has written in another form', async (t) => {
  const group = await Group.of(t, 3);
  const valueCodec = cbor.struct({ y: cbor.f64, x: cbor.u8 });
  const typed = group.leader.createMap({ mapId: 'm', valueCodec });
  const untyped = group.followers[0].createMap({ mapId: 'm' });
  await group.run(untyped.set('k', { x: 1, y: 2 }));
  assert.equal(await group.run(typed.updateIf('k', { x: 0, y: 0 }, { x: 1, y: 3 })), false);
  assert.equal(await group.run(typed.updateIf('k', { x: 0, y: 0 }, { x: 1, y: 2 })), true);
});

test('initial contents apply once, and precede the first write', async (t) => {
  const group = await Group.of(t, 3);
  const [b, c] = group.followers;
  const first = b.createMap({
    mapId: 'm',
    baseMap: new Map([
      ['a', 1],
      ['b', 1],
    ]),
  });
  assert.equal(await group.run(first.set('a', 2)), 1);
  await group.run(first.delete('b'));
  const second = c.createMap({ mapId: 'm', baseMap: new Map([['b', 9]]) });
  await group.run(second.ready);
  assert.deepEqual([...second], [['a', 2]]);
});

test('limits split a call, and a failure keeps the results so far', async (t) => {
  const group = await Group.of(t, 1, () => ({ maxEntryBytes: 1000 }));
  const entries = Array.from({ length: 20 }, (_, i) => [i, 'x'.repeat(100)] as [number, string]);
  const whole = group.leader.createMap({ mapId: 'whole' });
  await assert.rejects(group.run(whole.setAll(entries)), {
    code: 'TooLarge',
    outcome: 'not-executed',
  });
  const map = group.leader.createMap({ mapId: 'm', maxOutboundMessageValues: 4 });
  await group.run(map.setAll(entries));
  assert.deepEqual([...map], entries);
  const failing = map.setAll([...entries.slice(0, 5), [5, 'x'.repeat(1000)]]);
  await assert.rejects(group.run(failing), { code: 'Partial', result: entries.slice(0, 4) });
});

test('entries expire on time, unless they are renewed', async (t) => {
  const group = await Group.of(t, 3);
  const [, map] = group.each(scores);
  const events = record(map, 'expire', 'remove');
  await group.run(
    map.setAll(
      [
        ['a', 1],
        ['b', 2],
      ],
      { expiresInMs: 3000 },
    ),
  );
  await group.pass(2500);
  assert(await group.run(map.renew('b', { expiresInMs: 3000 })));
  await group.run(map.set('b', 3, { keepExpiry: true }));
  assert.deepEqual([events, map.timeLeftInMs('b')], [[], 3000]);
  await group.pass(1200);
  assert.deepEqual(events, [['expire', 'a', 1]]);
  await group.pass(2500);
  assert(map.isEmpty);
  await assert.rejects(map.set('a', 1, { owned: true, expiresInMs: 1 }), {
    code: 'InvalidArgument',
  });
  await assert.rejects(map.set('a', 1, { expiresInMs: NaN }), { code: 'InvalidArgument' });
});

test('an export is imported on all nodes', async (t) => {
  const group = await Group.of(t, 3);
  const [a, b] = group.each(scores);
  await group.run(a.set('x', 1));
  const [data, events] = [a.export(), record(b, 'insert')];
  await group.run(a.drop().then(() => a.import(data, true)));
  await group.until(() => events.length > 0 && b.get('x') === 1);
  await assert.rejects(group.run(a.import(data.subarray(0, -1))), { code: 'Damaged' });
  const queue = group.leader.createQueue({ queueId: 'q' });
  await assert.rejects(group.run(queue.import(data)), { code: 'WrongKind' });
});

test('each value of a queue is popped once', async (t) => {
  const group = await Group.of(t, 3);
  const queues = group.each((node) => node.createQueue<number>({ queueId: 'q' }));
  const [a] = queues;
  const events = record(a, 'add', 'remove', 'empty', 'not-empty');
  await group.run(a.push(1, 2));
  assert.deepEqual([a.peek(), a.size, a.empty], [1, 2, false]);
  assert.deepEqual(await group.run(Promise.all([queues[1].readFront(), a.readSize()])), [1, 2]);
  const popped = await group.run(Promise.all(queues.map((queue) => queue.pop())));
  assert.deepEqual(popped.sort(), [1, 2, undefined]);
  assert.deepEqual(events.map((it) => it.join(' ')).sort(), [
    'add 1', 'add 2', 'empty', 'not-empty', 'remove 1', 'remove 2',
  ]); // prettier-ignore
  await group.run(a.push(3, 4, 5));
  const data = a.export();
  assert.deepEqual(await group.run(a.popMany(2)), [3, 4]);
  await group.run(a.clear().then(() => a.import(data)));
  assert.deepEqual([...a], [3, 4, 5]);
});

test('bad values are refused, and a popped one that cannot be decoded is not lost', async (t) => {
  const group = await Group.of(t, 3);
  const texts = group.leader.createQueue({ queueId: 'q' });
  const numbers = group.followers[0].createQueue({ queueId: 'q', codec: cbor.u8 });
  await assert.rejects(numbers.push(1, 256), { code: 'Unencodable', outcome: 'not-executed' });
  const events = record(numbers, 'add', 'error');
  await group.run(texts.push('text'));
  const error: HamokError = await group.run(numbers.pop()).catch((error) => error);
  assert.deepEqual([error.code, error.outcome], ['Undecodable', 'executed']);
  assert.equal(cbor.any.decode(error.result as Uint8Array), 'text');
  assert.deepEqual(
    events.map(([name]) => name),
    ['error'],
  );
  const map = group.followers[1].createMap({ mapId: 'q' });
  await assert.rejects(group.run(map.set(1, 1)), { code: 'WrongKind' });
  assert.throws(() => map.get(1), { code: 'WrongKind' });
});

test('a codec may return the same buffer each time', async (t) => {
  const group = await Group.of(t, 1);
  const buffer = Buffer.alloc(1);
  const codec = {
    encode: (value: number) => buffer.fill(value),
    decode: (bytes: Uint8Array) => bytes[0]!,
  };
  const map = group.leader.createMap({ mapId: 'm', keyCodec: codec, valueCodec: codec });
  await group.run(map.set(1, 2));
  assert.deepEqual([...map], [[1, 2]]);
});

test('a record has fields with their own codecs', async (t) => {
  const group = await Group.of(t, 3);
  type Settings = { title: string; volume: number };
  const [a, b] = group.each((node) =>
    node.createRecord<Settings>({
      recordId: 'r',
      payloadsCodec: { volume: cbor.u8 },
      initialObject: { title: 'größe'.repeat(50) },
    }),
  );
  await group.run(b.ready);
  assert.deepEqual(b.instance, { title: 'größe'.repeat(50) });
  const events = record(b, 'insert', 'update', 'remove', 'clear');
  await assert.rejects(a.set('volume', 300), { code: 'Unencodable', message: /"volume" of "r"/ });
  const calls = async () => {
    assert.deepEqual([await a.insert('volume', 1), await b.insert('volume', 2)], [undefined, 1]);
    assert.deepEqual(
      [await b.updateIf('volume', 3, 2), await b.updateIf('volume', 3, 1)],
      [false, true],
    );
    assert.deepEqual([await a.read('volume'), await a.delete('volume')], [3, true]);
    const data = a.export();
    await b.clear();
    assert.equal(b.get('title'), undefined);
    await b.import(data);
  };
  await group.run(calls());
  assert.deepEqual(Object.keys(b.instance), ['title']);
  assert.deepEqual(events, [
    ['insert', { key: 'volume', value: 1 }],
    ['update', { key: 'volume', oldValue: 1, newValue: 3 }],
    ['remove', { key: 'volume', value: 3 }],
    ['clear'],
  ]);
});

test('a closed collection fails, and its id can be used again', async (t) => {
  const group = await Group.of(t, 1);
  const first = scores(group.leader);
  assert.throws(() => scores(group.leader), { code: 'AlreadyExists' });
  const old = record(first, 'insert', 'close');
  let current: unknown[][] = [];
  let second = first;
  first.on('close', () => (current = record((second = scores(group.leader)), 'insert')));
  first.close();
  assert.throws(() => first.get('a'), { code: 'Closed' });
  await assert.rejects(first.set('a', 1), { code: 'Closed' });
  await group.run(second.set('b', 2));
  assert.deepEqual([old, current], [[['close']], [['insert', 'b', 2]]]);
});

test('an emitter delivers to the subscribers', async (t) => {
  const group = await Group.of(t, 3);
  type Chat = { message: [from: string, text: string]; typing: [] };
  const [a, b, c] = group.each((node) => node.createEmitter<Chat, string>({ emitterId: 'chat' }));
  const ids = group.each((node) => node.localPeerId);
  const changes = record(a, 'subscribed', 'metadata-updated', 'unsubscribed');
  const received: string[] = [];
  const listener = (from: string, text: string) => received.push(`${from}: ${text}`);
  const calls = async () => {
    await b.subscribe('message', listener, 'phone');
    await c.subscribe('typing', () => received.push('typing'), 'desk');
    assert.deepEqual(await a.publish('message', 'ada', 'hi'), {
      received: [ids[1]],
      unanswered: [],
    });
    a.notify('typing');
    assert(await b.updateMetadata('message', 'tablet', 'phone'));
    assert.deepEqual(b.subscriptions[0], { event: 'message', peerId: ids[1], metadata: 'tablet' });
    await b.unsubscribe('message', listener);
    assert.equal(await a.hasSubscribers('message'), false);
  };
  await group.run(calls());
  c.close();
  await group.until(() => a.subscriptions.length === 0);
  assert.deepEqual(received, ['ada: hi', 'typing']);
  assert.deepEqual(changes.slice(2), [
    ['metadata-updated', 'message', ids[1], 'tablet'],
    ['unsubscribed', 'message', ids[1], 'tablet'],
    ['unsubscribed', 'typing', ids[2], 'desk'],
  ]);
});

test('a listener that stops the node does not lose a popped value', async (t) => {
  const group = await Group.of(t, 1);
  const queue = group.leader.createQueue({ queueId: 'q' });
  await group.run(queue.push('value'));
  queue.on('remove', () => group.nodes[0]!.stop());
  assert.equal(await group.run(queue.pop()), 'value');
});

test('a split call with an undecodable result does not claim to be executed', async (t) => {
  const group = await Group.of(t, 3);
  await group.run(group.leader.createMap({ mapId: 'm' }).set(1, 'text'));
  const map = group.followers[0].createMap({
    mapId: 'm',
    valueCodec: cbor.u8,
    maxOutboundMessageKeys: 1,
  });
  await assert.rejects(
    group.run(
      map.setAll([
        [1, 1],
        [2, 2],
      ]),
    ),
    { code: 'Partial', outcome: 'unknown' },
  );
});

const RAW = { encode: (bytes: Uint8Array) => bytes, decode: (bytes: Uint8Array) => bytes };

test('equal keys have the same bytes, also if a codec calls cbor.any', async (t) => {
  const warn = t.mock.method(console, 'warn', () => {});
  const group = await Group.of(t, 1);
  class Id {
    toJSON = () => 'a';
  }
  const key = [7n, 2n ** 32n, new Set([2, 1]), Buffer.of(1), new Id()];
  const own = { encode: (it: unknown) => cbor.any.encode(it), decode: cbor.any.decode };
  const codecs = [undefined, own, cbor.array(cbor.any), cbor.withBuffers(), client.cbor.any];

  for (const [at, keyCodec] of codecs.entries()) {
    const mapId = `map ${at}`;
    const map = group.leader.createMap({ mapId, keyCodec: keyCodec as typeof own });
    await group.run(map.set(key, 1));
    map.close();

    const [stored] = group.leader.createMap({ mapId, keyCodec: RAW }).keys();
    assert.equal(stored!.toHex(), '85071b0000000100000000d9010282010241016161', mapId);
  }
  // Once for `hamok`, and once for `hamok/client`.
  assert.equal(warn.mock.callCount(), 2);
  assert.match(`${warn.mock.calls[0]!.arguments[0]}`, /in a key, a Buffer/);
});

test('a comparison ignores the order of a Set, and whether an integer is a bigint', async (t) => {
  const group = await Group.of(t, 1);
  const map = group.leader.createMap<string, unknown>({ mapId: 'map' });
  const emitter = group.leader.createEmitter<{ news: [] }, unknown>({ emitterId: 'emitter' });
  // The second one has the bytes that 0.1.6 stored for both.
  const [exact, sorted] = [new Set([2n, 1n]), new Set([1, 2])];
  const calls = async () => {
    await map.set('a', sorted);
    assert(await map.updateIf('a', exact, exact));
    assert.deepEqual([...((await map.read('a')) as Set<bigint>)], [2n, 1n]);
    assert(!(await map.removeIf('a', new Set([1n]))));
    assert(await map.removeIf('a', sorted));
    assert(map.equalValues(exact, sorted));

    // This is made before the local copy has the value.
    const [, isUpdated] = await Promise.all([map.set('a', exact), map.updateIf('a', 7n, exact)]);
    assert(isUpdated);
    await assert.rejects(map.add('a', 1n), { code: 'InvalidArgument', message: /cbor\.bigI64/ });
    assert.equal(await map.add('a', 1), 8);

    await map.set('a', new Set([1, 2]));
    await map.update('a', (entry) => (entry.value = new Set([2, 1])));
    assert.deepEqual([...(map.get('a') as Set<number>)], [2, 1]);

    await emitter.subscribe('news', () => {}, exact);
    assert(await emitter.updateMetadata('news', 1, sorted));
  };
  await group.run(calls());
});
