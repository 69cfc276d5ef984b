import assert from 'node:assert/strict';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  PACKAGE,
  PATIENCE,
  Program,
  insist,
  scenario,
  until,
  type World,
} from '../servers/support.js';
import { RELEASE, RELEASED_FORMAT, releasedPackage } from '../support/needs.js';
import { LONG, openAll, PLACES, VALUES } from './contents.js';

for (const release of ['0.1.1', '0.1.2', '0.1.3', '0.1.4', '0.1.5', '0.1.6']) {
  scenario(`the data folder of release ${release} opens whole`, [], (world) =>
    open(world, release),
  );
}

scenario(
  `an upgrade from release ${RELEASE} is undone while the group has its format version`,
  ['HAMOK_RELEASED_NODEJS'],
  async (world) => {
    const [[address], dataDir] = [await world.addresses(), world.folder()];
    const script = [join(releasedPackage(RELEASE), 'server.mjs'), address, dataDir];
    const released = new Program(world, process.execPath, script, {});
    await insist(released, 'set ada 1');
    await released.kill();

    const upgraded = await world.local({ address, dataDir, formatVersion: RELEASED_FORMAT });
    assert.equal(await insist(upgraded, 'get ada'), '1');
    await insist(upgraded, 'set ada 2');
    await insist(upgraded, 'set ada 3');
    await upgraded.hamok.close();

    released.start();
    assert.equal(await insist(released, 'get ada'), '3');
  },
);

async function open(world: World, release: string): Promise<void> {
  const [[address], dataDir] = [await world.addresses(), world.folder()];
  const recorded = join(PACKAGE, `../tests/released/${release}/nodejs`);
  cpSync(recorded, dataDir, { recursive: true });
  const { hamok } = await world.local({ address, dataDir, requestTimeoutInMs: PATIENCE });
  await hamok.waitUntilReady();
  assert.equal(`${hamok.localPeerId}\n`, readFileSync(join(recorded, 'id'), 'utf8'));

  for (const place of PLACES) {
    const { map, queue, record, lock, jobs, leases, schedule } = openAll(hamok, place);
    await until('the former process has ended', () => queue.size === 3);
    assert.deepEqual(
      [...map.entries()],
      ['stays', 'expires', 'of a lease'].map((name, at) => [name, { name, level: at + 1 }]),
    );
    assert.ok(map.timeLeftInMs('expires')! > LONG / 2);
    assert.deepEqual(record.instance, { round: 7, more: VALUES });
    assert.deepEqual(lock.holders, []);
    assert.deepEqual(
      [...jobs].map(({ value, state }) => [value, state]),
      [
        ['ready', 'ready'],
        ['delayed', 'delayed'],
      ],
    );
    assert.deepEqual([...schedule.keys()], ['once', 'lease']);

    const [[lease, value]] = [...leases] as [[string, string]];
    assert.equal(value, 'ada');
    assert.ok(await leases.end(lease));
    await until('the lease has ended', () => queue.size === 4);
    assert.deepEqual(await queue.popMany(9), ['first', 'second', 'process ended', 'lease ended']);
    assert.deepEqual([...map.keys()], ['stays', 'expires']);
  }
}
