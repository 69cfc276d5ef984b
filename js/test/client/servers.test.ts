import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type HamokError, cbor } from 'hamok/client';
import { scenario, until } from '../servers/support.js';
import { TOKEN, startServers } from './support.js';

scenario(
  'calls, follows, locks and jobs continue when their server is killed',
  ['clients'],
  async (world) => {
    const { urls, programs, client } = await startServers(world, 3);
    let [tokens, current] = [0, ''];
    const { WebSocket: Base } = await import('ws');
    class WebSocket extends Base {
      constructor(url: string) {
        super((current = url));
      }
    }
    const writer = await client({ WebSocket, token: async () => (tokens++, TOKEN) });
    const reader = await client({ urls: urls.filter((url) => url !== current) });
    const [line, copy] = [writer, reader].map((it) => it.createQueue<number>({ queueId: 'line' }));
    const [mine, seen] = [writer, reader].map((it) => it.createMap({ mapId: 'online' }));
    const events: number[] = [];
    line!.on('add', (value) => events.push(value));
    await Promise.all([writer.follow(line!), reader.follow(copy!), reader.follow(seen!)]);
    await mine!.set('ada', 1, { owned: true });
    const guard = await writer.createLock({ lockId: 'lock' }).acquire();
    const jobs = writer.createJobs<number>({ jobsId: 'jobs' });
    const attempts: number[] = [];
    const working = jobs.work((job) => void attempts.push(job.value));

    const [ended, before] = [once(writer as never, 'disconnected'), tokens];
    const values = Array.from({ length: 300 }, (_, i) => i);
    const pushes = values.map((value) => line!.push(value));
    await pushes[0];
    pushes.push(...values.map((value) => line!.push(300 + value)));
    await programs[urls.indexOf(current)]!.kill();
    assert.equal(((await ended)[0] as HamokError).code, 'Transport');
    await Promise.all([...pushes, jobs.push(7), reader.waitUntilCommitHead()]);
    await reader.waitUntilCommitHead();

    const all = [...values, ...values.map((value) => 300 + value)];
    assert.deepEqual([[...line!], events, [...copy!]], [all, all, all]);
    assert(tokens > before && writer.connected && seen!.has('ada'));
    await until('the job has run', () => attempts.length > 0);
    const lock = reader.createLock({ lockId: 'lock' });
    // On a busy machine, the client may have lost its certainty meanwhile.
    if (guard.held) assert.equal(await lock.tryAcquire(), undefined);

    await Promise.all([writer.close(), working]);
    assert.deepEqual([guard.held, attempts], [false, [7]]);
    await assert.rejects(line!.push(1), { code: 'Closed' });
    // Well before the lease would end.
    await lock.acquire(undefined, { signal: AbortSignal.timeout(10_000) });
    await until('its entry is removed', () => !seen!.has('ada'));
  },
);

scenario(
  'a store follows while it has listeners, and keeps its snapshot',
  ['clients'],
  async (world) => {
    const client = await (await startServers(world, 1)).client();
    const keyCodec = cbor.tuple(cbor.string, cbor.u8);
    const map = client.createMap({ mapId: 'rooms', keyCodec, valueCodec: cbor.string });
    await map.set(['a', 2], 'two');
    const room = map.prefix('a');
    const { subscribe, getSnapshot } = client.store(room);
    assert.equal(client.store(room).subscribe, subscribe);
    assert.throws(() => room.size, { code: 'NotFollowed' });

    const snapshots: unknown[] = [];
    // As React does in its strict mode.
    subscribe(() => {})();
    const unsubscribe = subscribe((snapshot) => snapshots.push(snapshot));
    const other = client.store(map.prefix('b'), (it) => it.size);
    other.subscribe(() => {});
    await map.set(['b', 1], 'elsewhere');
    await until('both have arrived', () => getSnapshot() && other.getSnapshot() === 1);
    const first = getSnapshot();
    await Promise.all([map.set(['b', 2], 'elsewhere'), map.set(['c', 1], 'not followed')]);
    assert(getSnapshot() === first && other.getSnapshot() === 2);
    await client.transaction({
      calls: [map.calls.set(['a', 1], 'one'), map.calls.set(['a', 3], 'three')],
    });
    const last = [
      [['a', 1], 'one'],
      [['a', 2], 'two'],
      [['a', 3], 'three'],
    ];
    assert.deepEqual(snapshots, [undefined, [[['a', 2], 'two']], last]);
    assert.equal(snapshots[2], getSnapshot());
    assert.throws(() => map.get(['c', 1]), { code: 'NotFollowed' });
    assert.throws(() => map.size, { code: 'NotFollowed' });
    assert.throws(() => map.export(), { code: 'NotForClients' });
    assert.equal(await map.updateIf(['c', 1], 'changed', 'not followed'), true);

    await client.follow(room);
    unsubscribe();
    await client.waitUntilCommitHead();
    assert.equal(room.size, 3);
    await client.unfollow(room);
    assert.deepEqual([getSnapshot(), snapshots.length, other.getSnapshot()], [undefined, 3, 2]);

    map.close();
    const refused = once(client as never, 'error');
    client.store(client.createQueue({ queueId: 'rooms' })).subscribe(() => {});
    assert.equal(((await refused)[0] as HamokError).code, 'WrongKind');
  },
);

scenario(
  'a refused token fails `connect`, and a renewed one loses no call',
  ['clients'],
  async (world) => {
    const { client } = await startServers(world, 1);
    await assert.rejects(client({ token: 'wrong' }), { code: 'Unauthorized' });
    const tokens = [() => TOKEN, () => 'expired', () => assert.fail('offline'), () => TOKEN];
    const connected = await client({ token: async () => (tokens.shift() ?? (() => TOKEN))() });
    const reasons: string[] = [];
    connected.on('disconnected', (reason) => reasons.push(reason.code));
    const map = connected.createMap<string, number>({ mapId: 'map' });
    await map.add('a', 1);
    const sum = map.add('a', 1);
    await Promise.resolve();
    connected.reconnect();
    assert.deepEqual(await Promise.all([sum, map.add('a', 1)]), [2, 3]);
    assert.deepEqual(reasons.slice(0, 3), ['Transport', 'Unauthorized', 'Transport']);
  },
);
