import assert from 'node:assert/strict';
import { cpSync, rmSync } from 'node:fs';
import { describe } from 'node:test';
import { assertShared, insist, reports, scenario, until, type Local } from './support.js';

const voters = ({ hamok }: Local) =>
  hamok.status.members
    .filter((member) => member.voter)
    .map((member) => member.peerId)
    .sort();
const ids = (...servers: Local[]) => servers.map(({ hamok }) => hamok.localPeerId).sort();

describe('servers in Node.js', { concurrency: 4 }, () => {
  scenario('found a group only when all seeds run, and a fourth joins', [], async (world) => {
    const [a, b, c, d] = await world.addresses();
    const start = (address: string) => world.local({ address, seeds: [a, b, c] });
    const [first, second] = await Promise.all([start(a), start(b)]);
    await until('the seed is named', () => first.problems.some((it) => it.message.includes(c)));
    assert.equal(first.hamok.status.groupId ?? second.hamok.status.groupId, undefined);
    const all = [first, second, await start(c), await start(d)];
    await assertShared(...all);
    await until('all vote', () => `${voters(first)}` === `${ids(...all)}`);
  });

  scenario('found one group if their seeds only overlap', [], async (world) => {
    const [a, b, c] = await world.addresses();
    const all = await Promise.all([
      world.local({ address: a, seeds: [a, b] }),
      world.local({ address: b, seeds: [a, b, c] }),
      world.local({ address: c, seeds: [b, c] }),
    ]);
    await assertShared(...all);
  });

  scenario('found no group through a seed that may lead to any server', [], async (world) => {
    const [a, b] = await world.addresses();
    const server = await world.local({ address: a, listen: b, seeds: [b] });
    await reports(server, 'UnknownSize');
    assert.equal(server.hamok.status.groupId, undefined);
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

  for (const hasDisk of [true, false]) {
    scenario(
      `replace a member ${hasDisk ? 'with a lost' : 'without a'} disk`,
      [],
      async (world) => {
        const [a, b, c, d] = await world.addresses();
        const [seeds, dataDir] = [[a, b, c], hasDisk ? world.folder() : undefined];
        const [first, second, lost] = await Promise.all([
          world.local({ address: a, seeds }),
          world.local({ address: b, seeds }),
          world.local({ address: c, seeds, dataDir }),
        ]);
        await assertShared(first, second, lost);
        await until('all have addresses', () =>
          first.hamok.status.members.every((it) => it.metadata.length),
        );
        await lost.hamok.close();
        if (dataDir) rmSync(dataDir, { recursive: true });
        const successor = await world.local({ address: hasDisk ? c : d, seeds, dataDir });
        await assertShared(first, successor);
        await until(
          'it has the seat',
          () => `${voters(first)}` === `${ids(first, second, successor)}`,
        );
      },
    );
  }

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

  scenario('keep apart from other groups and clusters', [], async (world) => {
    const [a, b, c, d] = await world.addresses();
    const dataDir = world.folder();
    const [one, alone] = [
      await world.local({ address: a }),
      await world.local({ address: b, dataDir }),
    ];
    await Promise.all([insist(one, 'set ada 1'), insist(alone, 'set ada 2')]);
    await alone.hamok.close();
    const other = await world.local({ address: b, dataDir, seeds: [a, b] });
    const undecided = await world.local({ address: c, seeds: [a, b] });
    const stranger = await world.local({ address: d, seeds: [a], cluster: 'other' });
    await reports(other, 'SecondGroup');
    await reports(undecided, 'WrongGroup');
    await until('the cluster is named', () =>
      stranger.problems.some((it) => it.message.includes('the cluster is "hamok", not "other"')),
    );
    assert.equal(undecided.hamok.status.groupId ?? stranger.hamok.status.groupId, undefined);
    assert.deepEqual([await insist(one, 'get ada'), await insist(other, 'get ada')], ['1', '2']);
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
      { address, tls: { ca: '', cert: '', key: '' } },
    ];
    for (const config of invalid)
      await assert.rejects(world.local(config), { code: 'InvalidConfig' });
  });
});
