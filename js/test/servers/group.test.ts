import assert from 'node:assert/strict';
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe } from 'node:test';
import { assertShared, insist, reports, scenario, until, type Local } from './support.js';

const ids = (...servers: Local[]) => servers.map(({ hamok }) => hamok.localPeerId).sort();

describe('servers in Node.js', { concurrency: 4 }, () => {
  scenario('report what they wait for, and found a group through one name', [], async (world) => {
    const [a, b, own, silent] = await world.addresses();
    const [waiting, unknown] = await Promise.all([
      world.local({ address: a, seeds: [a, silent] }),
      world.local({ address: own, listen: b, seeds: [b] }),
    ]);
    assert.ok((await reports(waiting, 'Waiting')).message.includes(silent));
    assert.equal(waiting.hamok.status.problem?.code, 'Waiting');
    assert.match((await reports(unknown, 'UnknownSize')).message, /set `maxServers`/);
    await unknown.hamok.close();
    const founder = await world.local({ address: own, listen: b, seeds: [b], maxServers: 1 });
    await assertShared(founder);
    assert.equal(founder.hamok.status.problem, undefined);
  });

  scenario('restart from their folders, also at a new address', [], async (world) => {
    const [a, b, moved] = await world.addresses();
    const one = { address: a, seeds: [a, b], dataDir: world.folder() };
    const other = { address: b, seeds: [a, b], dataDir: world.folder() };
    const before = await Promise.all([world.local(one), world.local(other)]);
    await insist(before[0], 'set ada 7');
    await Promise.all(before.map(({ hamok }) => hamok.close()));
    const after = [await world.local(one), await world.local({ ...other, address: moved })];
    assert.deepEqual(ids(...after), ids(...before));
    for (const server of after) assert.equal(await insist(server, 'get ada'), '7');
  });

  scenario('rejoin after damage, leave, and recover a lost majority', [], async (world) => {
    const [a, b, c] = await world.addresses();
    const settings = (address: string) => ({ address, seeds: [a, b, c], dataDir: world.folder() });
    const [one, two, three] = [settings(a), settings(b), settings(c)];
    const all = await Promise.all([world.local(one), world.local(two), world.local(three)]);
    await assertShared(...all);
    await insist(all[0], 'set ada 7');

    await all[2].hamok.close();
    const log = join(three.dataDir, 'log');
    writeFileSync(log, readFileSync(log).fill(255, 40, 44));
    const third = await world.local({ ...three, onDamage: 'rejoin' });
    assert.match((await reports(third, 'Warning')).message, /damaged/);
    assert.equal(await insist(third, 'get ada'), '7');
    await until('it has left', () => third.hamok.leave().then(() => true));
    await third.hamok.close();
    assert.deepEqual(readdirSync(three.dataDir).sort(), ['id', 'lock', 'log.damaged', 'log.left']);

    await all[1].hamok.close();
    rmSync(two.dataDir, { recursive: true });
    await Promise.all([world.local(two), world.local(three)]);
    const lost = all[0].hamok.status.groupId;
    const [, recover] = /`recover: '(.*?)'`/.exec((await reports(all[0], 'MajorityLost')).message)!;
    await all[0].hamok.close();
    const survivor = await world.local({ ...one, recover });
    assert.equal(await insist(survivor, 'get ada'), '7');
    assert.notEqual(survivor.hamok.status.groupId, lost);
  });

  scenario('refuse a copied folder, and an address that is in use', [], async (world) => {
    const [a, b] = await world.addresses();
    const [dataDir, copy] = [world.folder(), world.folder()];
    const before = await world.local({ address: a, dataDir });
    await insist(before, 'set ada 7');
    await before.hamok.close();
    cpSync(dataDir, copy, { recursive: true });
    const original = await world.local({ address: a, dataDir });
    await assert.rejects(world.local({ address: b, dataDir: copy }), { code: 'CopiedData' });
    await assert.rejects(world.local({ address: a }), { code: 'Listen' });
    await assert.rejects(world.local({ address: a, listen: b }), { code: 'SameAddress' });
    // The failed starts have freed the address and the folder.
    await original.hamok.close();
    assert.equal(await insist(await world.local({ address: b, dataDir: copy }), 'get ada'), '7');
  });

  scenario('send large values, and show their messages to listeners', [], async (world) => {
    const [a, b] = await world.addresses();
    const start = (address: string) => world.local({ address, seeds: [a, b] });
    const [one, other] = await Promise.all([start(a), start(b)]);
    await assertShared(one, other);
    const [name, sizes] = ['x'.repeat(400_000), new Array<number>()];
    one.hamok.on('message', (message, to) => {
      if (to === other.hamok.localPeerId) sizes.push(message.length);
    });
    await insist(one, `set ${name} 7`);
    assert.equal(await insist(other, `get ${name}`), '7');
    assert.ok(Math.max(...sizes) > name.length);
  });

  scenario('continue after stop() and start()', [], async (world) => {
    const [a, b] = await world.addresses();
    const start = (address: string) => world.local({ address, seeds: [a, b] });
    const [one, other] = await Promise.all([start(a), start(b)]);
    await assertShared(one, other);
    other.hamok.stop();
    await until('there is no leader', () => one.hamok.status.leaderId === undefined);
    other.hamok.start();
    await assertShared(one, other);
    // It also frees its address if it is stopped.
    other.hamok.stop();
    await other.hamok.close();
    await start(b);
  });

  for (const ending of ['stop', 'close']) {
    scenario(`let the process exit after ${ending}()`, [], async (world) => {
      const [a, b] = await world.addresses();
      await world.local({ address: a });
      const program = world.node('test/servers/ending.ts', [ending, b, world.folder(), a]);
      assert.equal(await program.ended, 0, program.errors);
    });
  }

  scenario('reject unsafe and incomplete settings', [], async (world) => {
    const [address] = await world.addresses();
    // It is reserved for documentation, so nothing could listen there.
    const listen = address.replace('127.0.0.1', '192.0.2.1');
    await assert.rejects(world.local({ address, listen }), { code: 'Unencrypted' });
    const invalid = [
      { address: 'server' },
      { address, seeds: ['127.0.0.1:70000'] },
      { address, inMemory: false },
      { address, inMemory: true, dataDir: world.folder() },
      { address, onlyFollower: true },
      { address, maxServers: 0 },
      { address, maxServers: 3 },
      { address, recover: 'group 7' },
      { address, heartbeatInMs: 9000 },
      { address, tls: { ca: '', cert: '', key: '' } },
    ];
    for (const config of invalid)
      await assert.rejects(world.local(config), { code: 'InvalidConfig' });
  });
});
