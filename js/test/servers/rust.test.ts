import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe } from 'node:test';
import { inspect, promisify } from 'node:util';
import { createRelay } from 'hamok/node';
import { RELEASE, RELEASED_FORMAT, releasedPackage } from '../support/needs.js';
import { assertShared, insist, Program, scenario, until, type World } from './support.js';

/** Creates an authority and a certificate, and returns their folder and their content. */
async function certificates(world: World, host = '127.0.0.1', authority?: string) {
  const cwd = world.folder();
  mkdirSync(cwd);
  const common = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2';
  const openssl = (args: string) =>
    promisify(execFile)('openssl', `${common} ${args}`.split(' '), { cwd });
  if (!authority) await openssl('-subj /CN=authority -keyout authority.key -out authority.pem');
  for (const name of authority ? ['authority.key', 'authority.pem'] : []) {
    copyFileSync(join(authority!, name), join(cwd, name));
  }
  await openssl(
    '-subj /CN=server -keyout key.pem -out certificate.pem ' +
      '-CA authority.pem -CAkey authority.key ' +
      `-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:${host}`,
  );
  const read = (name: string) => readFileSync(join(cwd, `${name}.pem`));
  return { cwd, tls: { ca: read('authority'), cert: read('certificate'), key: read('key') } };
}

scenario('no error and no object shows a key or a password', ['openssl'], async (world) => {
  const [address] = await world.addresses();
  const { tls } = await certificates(world);
  const key = tls.key.toString();
  const assertHides = (value: unknown) => {
    const text = inspect(value, { depth: Infinity, showHidden: true });
    for (const secret of [key.split('\n')[1]!, 'hunter2']) assert.ok(!text.includes(secret));
  };
  const { hamok } = await world.local({ address, tls: { ...tls, key } });
  assertHides([hamok, createRelay(hamok)]);
  for (const [config, message] of [
    [{ tls: { ...tls, key: key.replaceAll('\n', '\\n') } }, /`tls.key`.*line ends/],
    [{ tls: { ...tls, cert: key } }, /as PEM/],
    [{ seeds: ['redis://:hunter2@localhost'] }, /a host and a port/],
  ] as const) {
    const started = world.local({ address, ...config });
    await assert.rejects(started, { message });
    await started.catch(assertHides);
  }
});

describe('with servers in Rust', { concurrency: 3 }, () => {
  scenario(
    'Node.js founds a group over TLS, and each leads',
    ['with_typescript', 'openssl'],
    async (world) => {
      const [a, b] = await world.addresses();
      const { cwd, tls } = await certificates(world);
      const rust = world.rust([a, world.folder(), a, b], { CERTIFICATES: cwd });
      const node = world.node('examples/server.ts', [b, world.folder(), a, b], {
        CERTIFICATES: cwd,
      });
      const [, , learner] = await world.addresses();
      const observer = await world.local({
        address: learner,
        seeds: [a, b],
        tls,
        onlyFollower: true,
      });
      for (const leader of [rust, node]) {
        const id = await insist(leader, 'id');
        await until(
          'it leads',
          async () => (await leader.ask('lead')) && observer.hamok.status.leaderId === id,
        );
        await assertShared(rust, node, observer);
      }
      assert.equal(observer.hamok.status.membership, 'learner');
      assert.equal(await node.finish(), 0);
    },
  );

  scenario(
    'TLS refuses other authorities, other hosts and plain text',
    ['openssl'],
    async (world) => {
      const [a, b, c, d, e, f] = await world.addresses();
      const [ours, theirs] = [await certificates(world), await certificates(world)];
      const elsewhere = await certificates(world, '127.0.0.2', ours.cwd);
      const member = await world.local({ address: a, tls: ours.tls });
      await world.local({ address: e, tls: elsewhere.tls });
      const refused = await Promise.all([
        world.local({ address: b, seeds: [a], tls: { ...theirs.tls, ca: ours.tls.ca } }),
        world.local({ address: c, seeds: [a], tls: { ...ours.tls, ca: theirs.tls.ca } }),
        world.local({ address: d, seeds: [a] }),
        world.local({ address: f, seeds: [e], tls: ours.tls }),
      ]);
      for (const { problems, hamok } of refused) {
        await until('it reports', () => problems.length > 0 || hamok.status.groupId);
        // A server that has completed a handshake waits for the group instead.
        problems.forEach((it) => assert.match(it.message, /a new group needs all seeds/));
        assert.equal(hamok.status.groupId, undefined);
      }
      assert.equal(await insist(member, 'members'), '1');
    },
  );

  scenario('Node.js joins Rust, and Rust joins Node.js', ['with_typescript'], async (world) => {
    const [a, b, c] = await world.addresses();
    const founder = world.rust([a, world.folder()]);
    await insist(founder, 'set ada 7');
    const node = await world.local({ address: b, seeds: [a] });
    assert.equal(await insist(node, 'get ada'), '7');
    await assertShared(founder, node, world.rust([c, world.folder(), b]));
  });

  scenario(
    `Node.js of release ${RELEASE} founds a group, and is upgraded on its folder`,
    ['with_typescript', 'HAMOK_RELEASED_NODEJS'],
    async (world) => {
      const [a, b, c] = await world.addresses();
      const [seeds, dataDir] = [[a, c], world.folder()];
      const script = [join(releasedPackage(RELEASE), 'server.mjs'), a, dataDir, ...seeds];
      const released = new Program(world, process.execPath, script, {});
      const rust = world.rust([b, world.folder(), ...seeds]);
      const node = await world.local({ address: c, seeds, formatVersion: RELEASED_FORMAT });
      for (const leader of [released, rust, node]) {
        const id = await insist(leader, 'id');
        await until('it leads', async () => {
          return (await leader.ask('lead')) && node.hamok.status.leaderId === id;
        });
        await assertShared(released, rust, node);
      }

      const id = await insist(released, 'id');
      await released.kill();
      const upgraded = await world.local({ address: a, seeds, dataDir });
      assert.equal(upgraded.hamok.localPeerId, id);
      await assertShared(upgraded, rust, node);
      await upgraded.hamok.close();
    },
  );

  scenario(
    `release ${RELEASE} founds a group with Node.js`,
    ['HAMOK_RELEASED_SERVER'],
    async (world) => {
      const [a, b, c] = await world.addresses();
      const [seeds, dataDir, folder] = [[a, b, c], world.folder(), world.folder()];
      const released = world.released([a, folder, ...seeds]);
      const formatVersion = RELEASED_FORMAT;
      const one = await world.local({ address: b, seeds, formatVersion });
      let other = await world.local({ address: c, seeds, dataDir, formatVersion });
      await assertShared(one, other);
      await released.ask('lead');

      // The released leader replaces a member that has lost its folder.
      await other.hamok.close();
      rmSync(dataDir, { recursive: true });
      other = await world.local({ address: c, seeds, dataDir });
      await assertShared(one, other);
      await until('three members remain', async () => (await one.ask('members')) === '3');

      await insist(one, 'lead');
      await released.ask('ada');
      const players = other.hamok.createMap<number, { name: string }>({ mapId: 'mixed cbor' });
      await until('Node.js has the value', () => players.get(1)?.name === 'ada');
      await released.ask('format 3 mixed');
      await until('all have the same state', async () => {
        const [state, { digest, appliedIndex }] = [await released.ask('state'), one.hamok.status];
        return (
          state === `version ${RELEASED_FORMAT}, ${BigInt(digest).toString(16)} at ${appliedIndex}`
        );
      });

      await released.kill();
      await assertShared(one, await world.local({ address: a, seeds, dataDir: folder }));
    },
  );
});
