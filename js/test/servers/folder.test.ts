import assert from 'node:assert/strict';
import { chmodSync, existsSync, linkSync, mkdirSync, readFileSync, realpathSync } from 'node:fs';
import { promises, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { describe, mock } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { insist, PATIENCE, reports, scenario, until } from './support.js';

describe('a data folder', { concurrency: 3 }, () => {
  scenario('is private if it is new, and otherwise keeps its permissions', [], async (world) => {
    const [[address], dataDir] = [await world.addresses(), join(world.folder(), 'data')];
    const paths = ['..', '.', 'id', 'lock', 'log'].map((name) => join(dataDir, name));
    const modesAfterRun = async () => {
      const server = await world.local({ address, dataDir });
      await insist(server, 'set ada 7');
      await server.hamok.close();
      return paths.map((path) => (statSync(path).mode & 0o777).toString(8)).join();
    };
    assert.equal(await modesAfterRun(), '700,700,600,600,600');
    const log = join(dataDir, 'log');
    chmodSync(dataDir, 0o750);
    chmodSync(log, 0o640);
    // A server replaces a log that has another link.
    linkSync(log, join(dataDir, 'link'));
    assert.equal(await modesAfterRun(), '700,750,600,600,640');
    assert.equal(statSync(log).nlink, 1);
  });

  scenario('is reported when its disk is nearly full', [], async (world) => {
    const [[address], dataDir] = [await world.addresses(), world.folder()];
    mkdirSync(dataDir);
    const [own, { statfs }] = [realpathSync(dataDir), promises];
    const full = mock.method(promises, 'statfs', async (path: string) => {
      const disk = await statfs(path);
      return path === own ? { ...disk, bavail: 1 } : disk;
    });
    syncBuiltinESMExports();
    world.defer(() => (full.mock.restore(), syncBuiltinESMExports()));
    await reports(await world.local({ address, dataDir }), 'DiskNearlyFull');
  });

  scenario('passes between Node.js and Rust', ['with_typescript', 'flock'], async (world) => {
    const [address, other] = await world.addresses();
    const dataDir = world.folder();
    const first = await world.local({ address, dataDir });
    await insist(first, 'set ada 7');
    const refused = world.rust([other, dataDir]);
    assert.equal(await refused.ended, 1);
    assert.match(refused.errors, /FolderInUse/);
    await first.hamok.close();

    const rust = world.rust([address, dataDir]);
    assert.equal(await insist(rust, 'id'), first.hamok.localPeerId);
    assert.equal(await insist(rust, 'get ada'), '7');
    await insist(rust, 'set bob 8');
    await assert.rejects(world.local({ address: other, dataDir }), { code: 'FolderInUse' });
    await rust.kill();

    const last = await world.local({ address, dataDir });
    assert.deepEqual([await insist(last, 'get ada'), await insist(last, 'get bob')], ['7', '8']);
  });

  scenario('admits one process until it is killed', ['flock'], async (world) => {
    const [address, other] = await world.addresses();
    const dataDir = world.folder();
    const owner = world.node('examples/server.ts', [address, dataDir]);
    await insist(owner, 'set ada 7');
    await assert.rejects(world.local({ address: other, dataDir }), { code: 'FolderInUse' });
    await owner.kill();
    assert.equal(await insist(await world.local({ address: other, dataDir }), 'get ada'), '7');
  });

  scenario('is not opened without a lock', [], async (world) => {
    const [address] = await world.addresses();
    const dataDir = world.folder();
    const server = world.node('examples/server.ts', [address, dataDir], { PATH: '/nonexistent' });
    await until('the start fails', () => server.errors.includes('install the program flock'));
    assert.deepEqual(readdirSync(dataDir), ['lock']);
  });

  scenario('survives a torn write and a lost id, and is refused if damaged', [], async (world) => {
    const [address] = await world.addresses();
    const dataDir = world.folder();
    const [log, id] = [join(dataDir, 'log'), join(dataDir, 'id')];
    const first = await world.local({ address, dataDir });
    await insist(first, 'set ada 7');
    await first.hamok.close();
    const bytes = readFileSync(log);

    const damaged = bytes.map((byte, position) => (position === 40 ? ~byte : byte));
    writeFileSync(log, damaged);
    await assert.rejects(world.local({ address, dataDir }), { code: 'Damaged' });
    assert.deepEqual(readFileSync(log), damaged);

    writeFileSync(log, Buffer.concat([bytes, Buffer.of(9, 0, 0)]));
    rmSync(id);
    assert.equal(await insist(await world.local({ address, dataDir }), 'get ada'), '7');
    assert.equal(readFileSync(id, 'utf8'), `${first.hamok.localPeerId}\n`);
  });
});

scenario(
  'a write is acknowledged after its sync, a rename is between two, and a failure ends the server',
  [],
  async (world) => {
    const [address] = await world.addresses();
    const dataDir = world.folder();
    // An interrupted start has created it.
    mkdirSync(dataDir);
    const handle = await open(process.execPath);
    const methods = Object.getPrototypeOf(handle) as FileHandle;
    await handle.close();
    const steps: string[] = [];
    let gate: () => Promise<void> | void = () => {};
    world.defer(() => mock.restoreAll());
    for (const name of ['sync', 'datasync'] as const) {
      const sync = methods[name];
      mock.method(methods, name, async function (this: FileHandle) {
        const files = ['id.new', 'id', 'log.new', 'log'].filter((it) =>
          existsSync(join(dataDir, it)),
        );
        steps.push(`${(await this.stat()).isFile() ? 'file' : 'folder'}: ${files.join(' ')}`);
        await gate();
        return sync.call(this);
      });
    }
    const server = await world.local({ address, dataDir, requestTimeoutInMs: PATIENCE });
    await insist(server, 'set ada 7');
    const expected = [
      // One for each folder above it.
      ...realpathSync(dataDir)
        .split('/')
        .slice(1)
        .map(() => 'folder: '),
      'file: id.new',
      'folder: id',
      'file: id log.new',
      'folder: id log',
    ];
    assert.deepEqual(steps.slice(0, expected.length), expected);

    let resume = () => {};
    const resumed = new Promise<void>((resolve) => (resume = resolve));
    world.defer(resume);
    gate = () => resumed;
    const [before, reply] = [steps.length, server.ask('set ada 8')];
    await until('the log is synced', () => steps.length > before);
    assert.equal(await Promise.race([reply, sleep(200, 'pending')]), 'pending');
    resume();
    await reply;
    assert.equal(await insist(server, 'get ada'), '8');

    gate = () => Promise.reject(new Error('the disk has failed'));
    const failure = { code: 'StorageFailed', outcome: 'unknown', message: /the disk has failed/ };
    const closed = new Promise<void>((resolve) => server.hamok.on('close', resolve));
    server.hamok.on('error', () => {});
    await assert.rejects(server.hamok.createMap({ mapId: 'other' }).set(1, 2), failure);
    await closed;
    gate = () => {};
    assert.equal(await insist(await world.local({ address, dataDir }), 'get ada'), '8');
  },
);
