// Runs the same program on a member, whose engine is the Rust library, and on a client of a real server. All
// results, errors, local reads and events must be equal.

import assert from 'node:assert/strict';
import { Hamok } from 'hamok';
import { type HamokClient, type HamokError, cbor } from 'hamok/client';
import { scenario, until } from '../servers/support.js';
import { trackUse } from './coverage.js';
import { startServers } from './support.js';

type Node = HamokClient;
/** Records a value, or the code of an error, and the events before it. */
type Note = (...values: unknown[]) => Promise<void>;
type Listen = (collection: unknown, ...events: string[]) => void;
type Program = (node: Node, note: Note, listen: Listen) => Promise<void>;

const SEED = Number(process.env.HAMOK_SEED ?? 0) + 1;
const HOUR = 3_600_000;

/** The manual lists these. */
const DIFFERENT = [
  ...['map', 'queue', 'record'].flatMap((kind) => [`${kind}.export`, `${kind}.import`]),
  'emitter.import',
  'emitter.updateMetadata',
  'emitter.updateSubscriptionMetaData',
];

const PROGRAMS: Record<string, Program> = {
  async maps(node, note, listen) {
    const baseMap = new Map([['base', 0]]);
    const map = await node.follow(node.createMap<string, unknown>({ mapId: 'mäp', baseMap }));
    await map.ready;
    listen(map, 'insert', 'update', 'remove', 'expire', 'clear', 'change');
    await note(map.set('a', 1), map.set('a', JSON.parse('{"__proto__":{"x":1}}')));
    await note(map.insert('a', 3), map.insert('__proto__', 4), map.setAll([]), map.readAll([]));
    await note(
      map.setAll(
        new Map([
          ['b', 5],
          ['c', 6],
        ]),
      ),
      map.insertAll([
        ['c', 7],
        ['d', 8],
      ]),
    );
    await note(
      map.update('new', (entry) => (entry.value = 1)),
      map.update('new', (entry) => (entry.value = undefined)),
    );
    await note(map.updateIf('b', 9, 5), map.updateIf('b', 10, 5), map.removeIf('c', 6));
    await note([...map], [...map.keys()], map.size, map.get('a'), map.has('c'), map.getAll(['b']));
    await note(map.setLatest('b', 9), map.only('b').value, map.only('z').value);
    await note(map.read('b'), map.read('z'), map.readAll(['b', 'z']), map.readSize());
    await note(map.delete('d'), map.delete('d'), map.deleteAll(['a', 'z']), map.removeAll(['b']));
    await note(map.set('o', 1, { owned: true }), map.set('o', 2, { keepExpiry: true }));
    // The entry may expire before or after these replies arrive.
    const renewed = [map.renew('o', { expiresInMs: 0 }), map.renew('z', { expiresInMs: 1e30 })];
    await until('it has expired', () => !map.has('o'));
    await note(...renewed);
    await note(
      map.set('big', new Uint8Array(2 << 20)),
      node.createQueue({ queueId: 'e' }).popMany(0),
    );
    await note(map.clear(), map.set('a', 1), map.drop(), map.drop());
    await note(map.size);
  },

  async values(node, note) {
    const map = node.createMap<unknown, unknown>({ mapId: 'values' });
    const value = new Set([2n ** 40n, 7n]);
    await note(map.set(1n, value), map.set(2, Buffer.of(1)), map.add(3, 1n));
    assert.deepEqual([...((await map.read(1)) as Set<bigint>)], [...value]);

    assert(await map.removeIf(1, new Set([7, 2 ** 40])));
  },

  async counters(node, note) {
    const map = node.createMap<string, number>({ mapId: 'counters' });
    const big = node.createMap({ mapId: 'big', keyCodec: cbor.u8, valueCodec: cbor.bigI64 });
    await note(map.add('a', -3), map.addWithin('a', 9, { max: 5 }), big.add(1, 2n ** 62n));
    await note(map.addInWindow('w', 2, 60_000), map.addInWindow('w', 2, 60_000));
  },

  async ranges(node, note) {
    const keyCodec = cbor.tuple(cbor.string, cbor.descending(cbor.u32), cbor.string);
    const map = node.createMap({ mapId: 'ranking', keyCodec, valueCodec: cbor.u8 });
    const key = (score: number, season = 'b'): [string, number, string] => [season, score, 'ada'];
    await map.buildIndex();
    await map.setAll(
      [5, 300, 1, 255, 7, 256].flatMap((n) => [...'abc'].map((it) => [key(n, it), 1] as const)),
    );
    const prefix = await node.follow(map.prefix('b'));
    const bounds = [{}, { min: 5, below: 300 }, { above: 5, max: 256 }, { min: 9, max: 8 }];
    for (const range of [prefix, ...bounds.map((it) => prefix.range(it))].flatMap((it) => [
      it,
      it.reverse(),
    ])) {
      await note([...range], range.size, range.from(1, 2), range.from(9), range.readFrom(1, 2));
      await note(range.read(), range.readSize());
      for (const it of [key(7), key(8), key(300), key(1), key(7, 'a'), key(7, 'c')]) {
        await note(range.rank(it), range.after(it, 2), range.after(it), range.around(it, 1));
        await note(range.readRank(it), range.readAfter(it, 2), range.readAround(it, 1));
      }
    }
    await note(prefix.deleteUpTo(4), map.set(key(6), 2));
    await note(visited(prefix), map.get(key(6)));

    const sorted = node.createMap({ mapId: 'sorted', keyCodec: cbor.ascending(cbor.u8) });
    await sorted.buildIndex();
    await sorted.setAll([3, 1, 2].map((key) => [key, key]));
    await note([...(await node.follow(sorted.range({ min: 2 })))]);
  },

  async queues(node, note, listen) {
    const queue = await node.follow(node.createQueue({ queueId: 'queue' }));
    listen(queue, 'add', 'remove', 'empty', 'not-empty', 'clear');
    await note(queue.push(), queue.pop(), queue.push(1, 2, 3, 4), queue.pop(), queue.popMany(2));
    await note([...queue], queue.size, queue.peek(), queue.readFront(), queue.readSize());
    await note(queue.pop(), queue.push(5), queue.clear(), queue.push(6));
    await note(queue.push(7));
    await note(queue.nextValue());
    await note(queue.push(8));
    const stop = new AbortController();
    await note(queue.consume(() => stop.abort(), { signal: stop.signal }));
    await note(queue.peek(), queue.drop());
  },

  async records(node, note, listen) {
    const config = { recordId: 'record', initialObject: { größe: 1 } };
    const record = await node.follow(node.createRecord<Record<string, number>>(config));
    await record.ready;
    listen(record, 'insert', 'update', 'remove', 'clear');
    await note(record.set('größe', 2), record.insert('größe', 3), record.insert('__proto__', 4));
    await note(record.update(['größe'], (fields) => fields.größe));
    await note(record.updateIf('größe', 5, 2), record.insertInstance({ größe: 6, b: 7 }));
    await note(record.updateInstanceIf({ b: 8 }, { größe: 5 }), record.read('b'));
    await note(record.instance, record.get('größe'), record.delete('b'), record.clear());
  },

  async transactions(node, note) {
    const map = node.createMap<string, number>({ mapId: 'seats' });
    const queue = node.createQueue({ queueId: 'mails' });
    const record = node.createRecord<{ a: number }>({ recordId: 'totals' });
    const calls = [
      map.calls.set('a', 1),
      map.calls.add('n', 2),
      queue.calls.push(1),
      queue.calls.pop(),
      record.calls.set('a', 1),
      map.calls.insert('o', 1, { owned: true }),
      map.calls.delete('z'),
    ];
    await note(
      node.transaction({
        conditions: [map.conditions.lacks('a'), record.conditions.lacks('a')],
        calls,
      }),
    );
    const conditions = [
      map.conditions.equals('a', 1),
      map.conditions.has('n'),
      record.conditions.equals('a', 1),
      record.conditions.has('a'),
      map.conditions.equals('a', 2),
    ];
    await note(node.transaction({ conditions, calls }), node.waitUntilCommitHead());
    queue.close();
    await note(node.createMap({ mapId: 'mails' }).set(1, 1));
  },

  async leasesAndSchedules(node, note, listen) {
    const leases = await node.follow(node.createLeases<string>({ leasesId: 'leases' }));
    const map = await node.follow(node.createMap({ mapId: 'leased' }));
    const schedule = await node.follow(node.createSchedule({ scheduleId: 'schedule' }));
    const seen: unknown[] = [];
    leases.on('opened', (...args) => seen.push(args)).on('ended', (...args) => seen.push(args));
    listen(schedule, 'executed', 'failed');
    const lease = await leases.open('ada', 60_000);
    assert.deepEqual([...leases], [[lease, 'ada']]);
    const set = (key: string) => ({ calls: [map.calls.set(key, 1)] });
    await note(
      leases.get(lease),
      visited(leases).length,
      leases.renew(lease),
      map.set('a', 1, { lease }),
      leases.renew('1'),
    );
    await note(
      schedule.whenLeaseEnds('end', lease, set('ended')),
      schedule.every('often', 1e6, set('x')),
    );
    await note(
      schedule.whenProcessEnds('last', set('x')),
      schedule.cancel('last'),
      schedule.cancel('often'),
    );
    await note(schedule.after('no', 0, { calls: [map.calls.set('x', 1, { owned: true })] }));
    const ended = await Promise.all([leases.end(lease), leases.end(lease)]);
    await until('the lease has ended', () => map.has('ended') && !map.has('a'));
    await schedule.after('fails', 0, { conditions: [map.conditions.has('x')], calls: [] });
    await schedule.after('runs', 200, set('ran'));
    await until('it has run', () => map.has('ran'));
    await note([...map], ended);
    assert.deepEqual(seen, [
      [lease, 'ada'],
      [lease, 'ada'],
    ]);
  },

  async locks(node, note) {
    const lock = await node.follow(node.createLock<string>({ lockId: 'lock' }));
    const seen: string[] = [];
    lock
      .on('acquired', (_, value) => seen.push(value))
      .on('released', (_, value) => seen.push(`/${value}`));
    const first = await lock.acquire('first');
    const [fence, second] = [first.fence!, lock.acquire('second')];
    const guarded = () => node.transaction({ conditions: [first.condition], calls: [] });
    await note(
      first.held,
      lock.holders.map((it) => it.value),
      lock.tryAcquire('no'),
      guarded(),
    );
    await note(lock.waiting);
    await note(lock.acquire('aborted', { signal: AbortSignal.timeout(50) }));
    await first.release();
    await note(
      first.held,
      first.signal.reason.code,
      (await second).fence!.index > fence.index,
      guarded(),
    );
    await (await second).release();
    await note(lock.withLock((guard) => guard.held, { value: 'third' }));
    await note(seen);
  },

  async results(node, note) {
    const jobs = node.createJobs({ jobsId: 'lengths', codec: cbor.string, resultCodec: cbor.u8 });
    const removed = await jobs.submit('removed');
    await note(jobs.resultOf(removed), jobs.remove(removed.split('-')[0]!));
    await note(jobs.resultOf('1'), jobs.resultOf('x'), jobs.resultOf('7-7'), jobs.ask(1 as never));

    const stop = new AbortController();
    const seen: unknown[] = [];
    jobs.on('error', () => {});
    const worker = jobs.serve(
      async ({ value, pusher, isAsked, completion, completionWith }) => {
        seen.push([value.length, pusher.kind, isAsked]);
        if (value === 'bad') throw new Error('it is bad');
        if (value === 'silent') await node.transaction({ calls: [completion] });
        if (value === 'together') await node.transaction({ calls: [completionWith(99)] });
        return value.length;
      },
      { concurrency: 1, signal: stop.signal },
    );

    await jobs.push('pushed');
    const values = ['four', 'bad', 'silent', 'together', 'x'.repeat(256)];
    const asked = values.map((value) =>
      jobs.ask(value, { maxAttempts: 1 }).catch(({ code }) => code),
    );
    assert.deepEqual(await Promise.all(asked), [4, 'JobFailed', 'Unanswered', 99, 'JobFailed']);
    stop.abort();
    await note(worker, seen);
  },

  async requests(node, note) {
    const jobs = node.createJobs({ jobsId: 'rules', codec: cbor.string, resultCodec: cbor.u8 });
    const reported: string[] = [];
    jobs.on('error', ({ code }) => reported.push(code));
    await note(jobs.request('late', { deadlineInMs: 0 }), jobs.request(1 as never));

    const stop = new AbortController();
    const server = jobs.serve(
      async ({ value, completion }) => {
        if (value === 'bad') throw new Error('it is bad');
        if (value === 'silent') await node.transaction({ calls: [completion] });
        return value.length;
      },
      { signal: stop.signal },
    );
    const request = (value: string) =>
      jobs.request(value, { deadlineInMs: HOUR }).catch(({ code }) => code);
    const results = await Promise.all(['four', 'bad', 'silent', 'x'.repeat(256)].map(request));
    assert.deepEqual(results, [4, 'RequestFailed', 'Unanswered', 'RequestFailed']);
    stop.abort();
    await server;

    const hanging = jobs.serve(() => new Promise(() => {}), { timeLimitInMs: 1 });
    assert.equal(await request('hang'), 'RequestAbandoned');
    jobs.close();
    await note(hanging, reported);
  },

  async jobs(node, note, listen) {
    const jobs = await node.follow(node.createJobs<string>({ jobsId: 'jobs' }));
    listen(jobs, 'pushed', 'completed', 'returned', 'failed');
    const late = await jobs.push('late', { delayInMs: 1e6, orderingKey: 'k' });
    const bad = await jobs.push('bad', { maxAttempts: 1, priority: 9 });
    await note(jobs.remove(late), jobs.push('together'), jobs.push('twice'));
    const [stop, seen] = [new AbortController(), [] as unknown[]];
    await jobs.work(
      async ({ id, value, attempt, held, condition, completion }) => {
        seen.push([id, value, attempt, held, jobs.get(id)]);
        if (value === 'together')
          seen.push(await node.transaction({ conditions: [condition], calls: [completion] }));
        else if (attempt === 1) throw new Error(`${value} fails`);
        else stop.abort();
      },
      { signal: stop.signal },
    );
    await note(seen, [...jobs], jobs.counts(), jobs.retryFailed(bad));
    jobs.close();
  },

  async emitters(node, note) {
    const emitter = node.createEmitter<{ said: [string] }>({ emitterId: 'emitter' });
    emitter.notify('said', 'lost');
    await note(emitter.hasSubscribers('said'), emitter.publish('said', 'hello'), emitter.clear());

    const said: string[] = [];
    const listener = (text: string): number => said.push(text);
    await node.follow(emitter);
    await note(emitter.subscriptions, emitter.empty, emitter.export());
    await emitter.subscribe('said', listener);
    emitter.notify('said', 'first');
    await emitter.publish('said', 'second');
    await until('both have arrived', () => said.length === 2);
    await note(emitter.hasSubscribers('said', true));

    await emitter.unsubscribe('said', listener);
    await emitter.publish('said', 'late');
    await emitter.clear();
    await note(said, emitter.hasSubscribers('said', true), emitter.subscriptions);
    emitter.close();
  },

  async olderForms(node, note) {
    const Todo = cbor.struct({ text: cbor.string, due: cbor.option(cbor.u32) });
    const milk = { text: 'milk' };
    const tea = { text: 'tea' };
    const oldMap = node.createMap({ mapId: 'todos' });
    const oldRecord = node.createRecord<Record<string, object>>({ recordId: 'next' });
    await oldMap.setAll([1, 2, 3, 4, 5].map((key) => [key, milk]));
    await oldRecord.insertInstance({ a: milk, b: milk });
    oldMap.close();
    oldRecord.close();

    // The client follows neither.
    const map = node.createMap({ mapId: 'todos', valueCodec: Todo });
    const payloadsCodec = { a: Todo, b: Todo };
    const record = node.createRecord<Record<'a' | 'b', typeof milk>>({
      recordId: 'next',
      payloadsCodec,
    });
    await note(map.updateIf(1, tea, milk), map.set(1, milk), map.removeIf(2, milk), map.read(2));
    await note(map.updateIf(3, milk, tea), map.removeIf(9, milk));

    const conditions = [map.conditions.equals(4, milk), record.conditions.equals('a', milk)];
    await note(node.transaction({ conditions, calls: [map.calls.delete(4)] }));
    await note(record.updateIf('a', tea, milk), record.updateInstanceIf({ b: tea }, { b: milk }));

    const schedule = node.createSchedule({ scheduleId: 'later' });
    await schedule.after('', 0, {
      conditions: [map.conditions.equals(5, milk)],
      calls: [map.calls.delete(5)],
    });
    await until('it has run', async () => !(await map.read(5)));
  },

  async random(node, note, listen) {
    const keyCodec = cbor.tuple(cbor.u8, cbor.u8);
    const map = await node.follow(
      node.createMap({ mapId: 'r-map', keyCodec, valueCodec: cbor.u8 }),
    );
    const queue = await node.follow(node.createQueue({ queueId: 'r-queue' }));
    const jobs = await node.follow(node.createJobs({ jobsId: 'r-jobs' }));
    const schedule = await node.follow(node.createSchedule<number>({ scheduleId: 'r-schedule' }));
    listen(map, 'change');
    listen(queue, 'add', 'remove', 'empty', 'not-empty', 'clear');
    const inPrefix: unknown[] = [];
    map.prefix(0).onChange((change) => inPrefix.push(change));

    let state = SEED;
    const draw = (bound: number): number => {
      state = (state * 48_271) % 0x7fff_ffff;
      return state % bound;
    };
    const key = (): [number, number] => [draw(2), draw(3)];
    const expiry = () =>
      [{}, { expiresInMs: HOUR * (1 + draw(3)) }, { keepExpiry: true }][draw(3)]!;
    const calls: (() => unknown)[] = [
      () => map.set(key(), draw(2), expiry()),
      () => map.insert(key(), draw(2), expiry()),
      () => map.updateIf(key(), draw(2), draw(2), expiry()),
      () => map.renew(key(), expiry()),
      () => map.remove(key()),
      () => queue.push(draw(9)),
      () => queue.popMany(draw(3)),
      () => jobs.push(draw(9), { delayInMs: HOUR * draw(2), orderingKey: `${draw(3)}` }),
      () => jobs.remove([...jobs][draw(3)]?.id ?? '99'),
      () => schedule.after(draw(4), HOUR, { calls: [] }),
      () => schedule.cancel(draw(4)),
      () => [map, queue, jobs, schedule][draw(12)]?.drop(),
      async () => void (await node.follow(map.prefix(draw(2)))),
      () => node.unfollow(map.prefix(draw(2))),
      () => node.reconnect(),
    ];

    for (let step = 0; step < 200; step++) {
      await note(calls[draw(calls.length)]!());

      const hours = Array.from(map.keys(), (key) => Math.round(map.timeLeftInMs(key)! / HOUR));
      await note(visited(map), [...map.values()], map.isEmpty, hours, inPrefix.splice(0));
      await note(visited(queue), queue.empty, visited(jobs), jobs.counts(), jobs.get(`${draw(9)}`));
      await note([...schedule.keys()], schedule.has(draw(4)));
    }
  },
};

function visited(items: {
  forEach(visit: (value: unknown, key: unknown) => void): void;
}): unknown[] {
  const all: unknown[] = [];
  items.forEach((value, key) => all.push([key, value]));
  return all;
}

async function run(node: Node, program: Program): Promise<unknown[]> {
  const [notes, events] = [[] as unknown[], [] as unknown[]];
  const failure = ({ code, outcome }: HamokError) => ({ code, outcome });
  const note: Note = async (...values) => {
    const all = await Promise.all(values.map((it) => Promise.resolve(it).catch(failure)));
    notes.push([all, events.splice(0)]);
  };
  await program(node, note, (collection, ...names) => {
    const emitter = collection as {
      on(name: string, listener: (...args: unknown[]) => void): void;
    };
    for (const name of names) emitter.on(name, (...args) => events.push([name, ...args]));
  });
  return notes;
}

scenario('a client has the results, reads and events of a member', ['clients'], async (world) => {
  const client = await (await startServers(world, 1)).client();
  const member = Object.assign(new Hamok({ found: true }), {
    follow: <T>(target: T) => target,
    unfollow() {},
    reconnect() {},
  });
  world.defer(() => member.close());
  member.start();
  await member.waitUntilReady();

  const unused = trackUse(client);
  for (const [name, program] of Object.entries(PROGRAMS)) {
    const [actual, expected] = await Promise.all([
      run(client, program),
      run(member as never, program),
    ]);
    assert.deepEqual({ [name]: actual }, { [name]: expected });
  }
  assert.deepEqual([...unused].sort(), DIFFERENT.sort());
});
