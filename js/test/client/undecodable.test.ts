// One item that a page cannot decode does not hide the others.

import assert from 'node:assert/strict';
import type { Hamok } from 'hamok';
import { type HamokClient, type HamokError, type Store, cbor, connect } from 'hamok/client';
import { Rights } from 'hamok/node';
import WebSocket from 'ws';
import { PATIENCE, type World, scenario, until } from '../servers/support.js';

const BAD = 'no number';
const GOOD_ENTRIES = [
  [['hall', 1], 1],
  [['hall', 3], 3],
];

/** Stores readable and unreadable items in each kind of collection, and connects a page. */
async function start(world: World): Promise<{ member: Hamok; page: HamokClient }> {
  const [address, listen] = await world.addresses();
  const authorize = (): Rights => Rights.trusted('');
  const { hamok: member } = await world.local({ address, clients: { listen, authorize } });
  await member.waitUntilReady();

  const map = member.createMap({ mapId: 'map' });
  const queue = member.createQueue({ queueId: 'queue' });
  const record = member.createRecord<Record<string, unknown>>({ recordId: 'record' });
  const lock = member.createLock<unknown>({ lockId: 'lock', permits: 2 });
  const leases = member.createLeases({ leasesId: 'leases' });

  await map.buildIndex();
  await map.set(['hall', 1], 1);
  await map.set(['hall', 2], BAD);
  await map.set(['hall', 3], 3);
  await map.set(['hall', BAD], 4);
  await record.insertInstance({ bad: BAD, good: 1 });
  for (const value of [BAD, 1]) {
    await queue.push(value);
    await lock.acquire(value);
    await leases.open(value, 600_000);
  }
  for (const collection of [map, queue, record, lock, leases]) collection.close();

  const urls = [`ws://${listen}`];
  const page = await connect({ urls, token: '', WebSocket, requestTimeoutInMs: PATIENCE });
  world.defer(() => page.close());
  return { member, page };
}

function collectionsOf(node: Hamok | HamokClient, onUndecodable?: (error: HamokError) => void) {
  const codec = cbor.u8;
  const keyCodec = cbor.tuple(cbor.string, cbor.u8);
  const payloadsCodec = { bad: codec, good: codec };
  type Fields = { bad: number; good: number };

  return {
    map: node.createMap({ mapId: 'map', keyCodec, valueCodec: codec, onUndecodable }),
    queue: node.createQueue({ queueId: 'queue', codec, onUndecodable }),
    record: node.createRecord<Fields>({ recordId: 'record', payloadsCodec, onUndecodable }),
    lock: node.createLock({ lockId: 'lock', permits: 2, codec, onUndecodable }),
    leases: node.createLeases({ leasesId: 'leases', codec, onUndecodable }),
  };
}

async function load<T>(store: Store<T | undefined>): Promise<T> {
  store.subscribe(() => {});
  await until('the store has a snapshot', () => store.getSnapshot() !== undefined);
  return store.getSnapshot()!;
}

scenario('a store leaves out what it cannot decode, and reports that', [], async (world) => {
  const { page } = await start(world);
  const { map, queue, record, lock, leases } = collectionsOf(page);
  const errors: HamokError[] = [];
  page.on('error', (error) => errors.push(error));

  assert.deepEqual(await load(page.store(map)), GOOD_ENTRIES);
  assert.deepEqual(await load(page.store(queue)), [1]);
  assert.deepEqual(await load(page.store(record)), { good: 1 });
  assert.equal((await load(page.store(lock))).length, 1);
  assert.equal((await load(page.store(leases))).length, 1);

  const reports = errors.map((error) => `${error.code} ${error.collection}`);
  const expected = ['map', 'queue', 'record', 'lock', 'leases'].map((id) => `Undecodable ${id}`);
  assert.deepEqual(reports, expected);
  assert.deepEqual(errors[0]!.result, cbor.any.encode(BAD));
  assert.deepEqual(await load(page.store(map.prefix('hall'))), GOOD_ENTRIES);

  let shown: number[] | undefined;
  const values = page.store(map, () => [...map.values()]);
  values.subscribe((snapshot) => {
    shown = snapshot;
  });
  await map.set(['hall', 1], 7);
  assert.deepEqual(shown, [7, 3]);

  // A program that has not asked for it never gets an incomplete result from a direct read.
  assert.throws(() => [...map], { code: 'Undecodable' });
});

scenario('`watch` has the data of `store`, for each kind of collection', [], async (world) => {
  const { page } = await start(world);
  const jobs = page.createJobs({ jobsId: 'jobs' });
  await jobs.push('job');

  for (const target of [...Object.values(collectionsOf(page, () => {})), jobs]) {
    const data = await load<unknown>(page.store(target));
    assert.deepEqual(page.watch(target).getSnapshot(), { status: 'ready', data });
  }
});

scenario('with `onUndecodable`, reads of several items return the others', [], async (world) => {
  const { member, page } = await start(world);

  for (const node of [page, member]) {
    const errors: HamokError[] = [];
    const collections = collectionsOf(node, (error) => errors.push(error));
    if (node === page) {
      for (const collection of Object.values(collections)) await page.follow(collection);
    }

    const { map, queue, record, lock, leases } = collections;
    const keys = [1, 2, 3].map((seat): [string, number] => ['hall', seat]);
    const wholePage = { entries: GOOD_ENTRIES, firstRank: 0, total: 4, hasMore: false };
    const check = (actual: unknown, expected: unknown, skipped: number): void => {
      assert.deepEqual(actual, expected);
      assert.equal(errors.splice(0).length, skipped);
    };

    check([...map], GOOD_ENTRIES, 2);
    check([...map.keys()], keys, 1);
    check([...map.values()], [1, 3], 2);
    check([...map.getAll(keys)], GOOD_ENTRIES, 1);
    check([...(await map.readAll(keys))], GOOD_ENTRIES, 1);
    check(map.prefix('hall').from(0), wholePage, 2);
    check(await map.prefix('hall').read(), wholePage, 2);
    check([...queue], [1], 1);
    check(record.instance, { good: 1 }, 1);
    check(lock.holders.length, 1, 1);
    check([...leases].length, 1, 1);

    // An incomplete result of these would claim that the key has no value.
    const undecodable = { code: 'Undecodable' };
    assert.throws(() => map.get(['hall', 2]), undecodable);
    await assert.rejects(map.insertAll([[['hall', 2], 2]]), undecodable);
    await assert.rejects(record.insertInstance({ bad: 2 }), undecodable);
  }
});
