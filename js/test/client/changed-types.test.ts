// Rust and TypeScript share each kind of collection, while their types differ.

import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import type { Hamok } from 'hamok';
import { type HamokClient, type HamokError, cbor, connect } from 'hamok/client';
import { Rights } from 'hamok/node';
import WebSocket from 'ws';
import { PATIENCE, type World, scenario, until } from '../servers/support.js';
import { program } from '../support/needs.js';

type Fields = Record<string, typeof cbor.any>;
type Value = Record<string, unknown>;

const { u32, bool, option } = cbor;

/** Rust has `{ phone: u64, age: u64 }`, and writes 1 and 2. It gives a missing age the value 0. */
const CHANGES = {
  added: [{ phone: u32, age: u32, gold: option(u32) }, { phone: 1, age: 2, gold: 3 }, '1 2'],
  removed: [{ phone: u32 }, { phone: 1 }, '1 0'],
  reordered: [{ age: u32, phone: u32 }, { age: 2, phone: 1 }, '1 2'],
  retyped: [{ phone: bool, age: u32 }, { phone: true, age: 2 }, 'error'],
} as unknown as Record<string, [Fields, Value, string]>;

async function start(world: World) {
  const [address, listen] = await world.addresses();
  const authorize = (): Rights => Rights.trusted('');
  const { hamok: member } = await world.local({ address, clients: { listen, authorize } });
  await member.waitUntilReady();

  const open = async (): Promise<HamokClient> => {
    const urls = [`ws://${listen}`];
    const page = await connect({ urls, token: '', WebSocket, requestTimeoutInMs: PATIENCE });
    world.defer(() => page.close());
    return page;
  };
  const read = async (codec: string, prefix: string): Promise<string[]> => {
    const args = [listen!, 'read', codec, prefix];
    const { stdout } = await promisify(execFile)(program('changed_types'), args);
    return stdout.trim().split('\n');
  };
  const write = async (codec: string): Promise<void> => {
    const writer = spawn(program('changed_types'), [listen!, 'write', codec, codec]);
    world.defer(() => void writer.kill());
    await once(writer.stdout, 'data');
  };
  return { member, open, rust: { read, write } };
}

function collectionsOf(node: Hamok | HamokClient, prefix: string, fields: Fields) {
  const codec = cbor.struct(fields) as typeof cbor.any;
  return {
    map: node.createMap({ mapId: `${prefix} map`, keyCodec: cbor.u8, valueCodec: codec }),
    queue: node.createQueue({ queueId: `${prefix} queue`, codec }),
    record: node.createRecord<Value>({ recordId: `${prefix} record`, payloadsCodec: fields }),
    leases: node.createLeases({ leasesId: `${prefix} leases`, codec }),
    jobs: node.createJobs({ jobsId: `${prefix} jobs`, codec }),
    lock: node.createLock({ lockId: `${prefix} lock`, codec }),
    emitter: node.createEmitter<{ news: [unknown] }>({
      emitterId: `${prefix} emitter`,
      payloadsCodec: { news: cbor.tuple(codec) },
    }),
  };
}

function nextEvent({ emitter }: ReturnType<typeof collectionsOf>): Promise<unknown> {
  return new Promise((resolve, reject) => {
    emitter.on('error', reject);
    emitter.subscribe('news', resolve).catch(reject);
  });
}

/** Only members have remote maps. */
function remoteMapOf(member: Hamok, prefix: string, fields: Fields) {
  const entries = new Map<number, unknown>();
  let token: string | undefined;
  return member.createRemoteMap<number, unknown>({
    mapId: `${prefix} remote`,
    keyCodec: cbor.u8,
    valueCodec: cbor.struct(fields) as typeof cbor.any,
    remoteMap: {
      getAll: async (keys) => [...entries].filter(([key]) => keys.includes(key)),
      size: async () => entries.size,
      iterator: () => entries,
      token: async () => token,
      async commit(change) {
        if (change.expectedToken !== token) return false;
        for (const [key, value] of change.set) entries.set(key, value);
        token = change.token;
        return true;
      },
    },
  });
}

/** Returns the phone that each kind has, or the code of its error. */
async function phones(node: Hamok | HamokClient, prefix: string, fields: Fields) {
  const all = collectionsOf(node, prefix, fields);
  const reads: [(typeof all)[keyof typeof all], () => unknown][] = [
    [all.map, () => all.map.read(1)],
    [all.map, () => all.map.get(1)],
    [all.queue, () => all.queue.peek()],
    [all.record, async () => ({ phone: await all.record.read('phone') })],
    [all.record, () => all.record.instance],
    [all.leases, () => [...all.leases][0]![1]],
    [all.jobs, () => [...all.jobs][0]!.value],
    [all.lock, () => all.lock.holders[0]!.value],
  ];
  // The subscription of a member would record CBOR, so that the publisher gets the error.
  if ('follow' in node || prefix !== 'postcard') reads.push([all.emitter, () => nextEvent(all)]);

  const found = [];
  for (const [collection, read] of reads) {
    try {
      if ('follow' in node) await node.follow(collection);
      found.push(((await read()) as Value)['phone']);
    } catch (error) {
      found.push((error as HamokError).code);
    }
  }
  for (const collection of Object.values(all)) collection.close();
  return found;
}

scenario('TypeScript reads the right value of Rust, or fails', ['changed_types'], async (world) => {
  const { member, open, rust } = await start(world);
  await rust.write('default');
  await rust.write('postcard');

  for (const node of [member, await open()]) {
    for (const [change, [fields]] of Object.entries(CHANGES)) {
      const expected = change === 'retyped' ? 'Undecodable' : 1;
      assert.deepEqual(await phones(node, 'default', fields), Array(9).fill(expected), change);

      // A client keeps no bytes of a job with another codec.
      const rest =
        node === member
          ? ['OtherShape', 'OtherShape']
          : ['Undecodable', 'OtherShape', 'OtherShape'];
      const refusals = [...Array(6).fill('OtherShape'), ...rest];
      assert.deepEqual(await phones(node, 'postcard', fields), refusals, change);
    }
  }
});

scenario('Rust reads the right value of TypeScript, or fails', ['changed_types'], async (world) => {
  const { member, open, rust } = await start(world);

  for (const [writer, node] of Object.entries({ member, page: await open() })) {
    for (const [change, [fields, value, expected]] of Object.entries(CHANGES)) {
      const prefix = `${writer} ${change}`;
      const { map, queue, record, leases, jobs, lock, emitter } = collectionsOf(
        node,
        prefix,
        fields,
      );
      await map.set(1, value);
      await queue.push(value);
      await record.insertInstance(value);
      await leases.open(value, 600_000);
      await jobs.push(value);
      await lock.acquire(value);
      await remoteMapOf(member, prefix, fields).set(1, value);
      // Rust expects numbers as its keys.
      await node.createMap({ mapId: `${prefix} texts` }).set('1', value);
      const publisher = setInterval(() => emitter.notify('news', value), 20);
      world.defer(() => clearInterval(publisher));

      const read = await rust.read('default', prefix);
      assert.deepEqual(read, [...Array(8).fill(expected), 'error'], prefix);
      assert.deepEqual(await rust.read('postcard', prefix), Array(9).fill('error'), prefix);
      clearInterval(publisher);
    }
  }
});

scenario('a worker leaves a job that it cannot decode to another one', [], async (world) => {
  const { member, open } = await start(world);
  const stop = new AbortController();
  const done: unknown[] = [];
  const work = (node: Hamok | HamokClient, codec: unknown): Promise<void> => {
    const jobs = node.createJobs({ jobsId: 'jobs', codec: codec as typeof cbor.any });
    return jobs.work((job) => void done.push(job.value), { signal: stop.signal });
  };

  const pusher = (await open()).createJobs({ jobsId: 'jobs' });
  const workers = [work(member, u32), work(await open(), u32)];
  await pusher.push('new', { maxAttempts: 1 });
  await pusher.push(7);
  await until('the job behind it is done', () => done.length === 1);
  await until('it is reported', () => member.status.problem?.code === 'UndecodableJobs');

  workers.push(work(await open(), cbor.string));
  await until('the new worker has it', () => done.length === 2);
  assert.deepEqual(done, [7, 'new']);
  stop.abort();
  await Promise.all(workers);
});
