// The clients of the previous release use current servers, and current clients use its servers.
// `tokio/tests/released/format_4.rs` has the same collections, rights and calls.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { HamokClient } from 'hamok/client';
import WebSocket from 'ws';
import { PACKAGE, PATIENCE, Program, scenario, until, type World } from '../servers/support.js';
import { program, RELEASE, releasedPackage } from '../support/needs.js';

/** The servers and clients of one version. */
interface Version {
  rust: string;
  pythonPath: string;
  node: typeof import('hamok/node');
  client: typeof import('hamok/client');
}

const NEEDS = ['released_server', 'python3', 'HAMOK_RELEASED_SERVER', 'HAMOK_RELEASED_NODEJS'];

for (const [language, serve] of Object.entries({ Rust: serveInRust, 'Node.js': serveInNode })) {
  scenario(`clients of ${RELEASE} use a current server in ${language}`, NEEDS, async (world) => {
    await useClients(world, await released(), await serve(world, await current()));
  });

  scenario(`current clients use a server of ${RELEASE} in ${language}`, NEEDS, async (world) => {
    await useClients(world, await current(), await serve(world, await released()));
  });
}

async function current(): Promise<Version> {
  return {
    rust: program('released_server'),
    pythonPath: join(PACKAGE, '../cli/examples'),
    node: await import('hamok/node'),
    client: await import('hamok/client'),
  };
}

async function released(): Promise<Version> {
  const folder = releasedPackage(RELEASE);
  const urlOf = (file: string): string => pathToFileURL(join(folder, file)).href;
  return {
    rust: program('HAMOK_RELEASED_SERVER'),
    pythonPath: join(folder, 'cli/examples'),
    node: (await import(urlOf('node.mjs'))) as Version['node'],
    client: (await import(urlOf('client.mjs'))) as Version['client'],
  };
}

/** Starts a server, and returns its port for clients. */
async function serveInRust(world: World, version: Version): Promise<string> {
  const [address, port] = await world.addresses();
  const args = ['serve-clients', port, address, world.folder()];
  const server = new Program(world, version.rust, args, {});
  await until('it accepts clients', async () => (await server.ask('count')) === '0');
  return port;
}

async function serveInNode(world: World, version: Version): Promise<string> {
  const { Rights, startServer } = version.node;
  const { cbor } = version.client;
  const [address, listen] = await world.addresses();
  const authorize = (token: string) => (token === 'trusted' ? Rights.trusted(token) : limited);
  const hamok = await startServer({ address, inMemory: true, clients: { listen, authorize } });
  world.defer(() => hamok.close());

  const quota = { atMost: 10 };
  const line = hamok.createQueue({ queueId: 'line', codec: cbor.string });
  const jobs = hamok.createJobs({ jobsId: 'jobs', codec: cbor.string });
  const limited = Rights.user('limited')
    .add(
      hamok.createMap({ mapId: 'counts', keyCodec: cbor.string, valueCodec: cbor.bigI64 }),
      quota,
    )
    .write(
      hamok.createMap({ mapId: 'texts', keyCodec: cbor.string, valueCodec: cbor.string }),
      quota,
    )
    .push(line, quota)
    .pop(line)
    .push(jobs, quota)
    .work(jobs, quota)
    .lock(hamok.createLock({ lockId: 'lock', codec: cbor.string }), quota);

  await until('it accepts clients', () => hamok.status.ready);
  return listen;
}

/** Runs a trusted and a limited client in each language, from their start to their proper end. */
async function useClients(world: World, version: Version, port: string): Promise<void> {
  const env = { PYTHONPATH: version.pythonPath, PYTHONDONTWRITEBYTECODE: '1' };
  let rounds = 0;

  for (const token of ['trusted', 'limited']) {
    const rust = new Program(world, version.rust, ['client', token, port], {});
    const python = new Program(world, 'python3', ['test/released/client.py', token, port], env);
    const urls = [`ws://${port}`];
    const client = await version.client.connect({
      urls,
      token,
      WebSocket,
      requestTimeoutInMs: PATIENCE,
    });
    world.defer(() => client.close());

    assert.equal(await rust.ask('from Rust'), `${++rounds}`);
    assert.equal(await python.ask('from Python'), `${++rounds}`);
    assert.equal(await makeCalls(client, token, 'from TypeScript'), ++rounds);

    await client.close();
    assert.equal(await python.finish(), 0);
    assert.equal(await rust.ask('after the others'), `${++rounds}`);
    assert.equal(await rust.finish(), 0);
  }
}

/** Makes calls of each kind, and checks their results. Returns how often any client has done so. */
async function makeCalls(
  client: HamokClient,
  token: string,
  text: string,
): Promise<number | undefined> {
  const texts = await client.follow(client.createMap<string, string>({ mapId: 'texts' }));
  const line = client.createQueue<string>({ queueId: 'line' });
  const jobs = client.createJobs<string>({ jobsId: 'jobs' });
  const guard = await client.createLock<string>({ lockId: 'lock' }).acquire(text);

  assert.equal(await texts.read('last'), 'from Python');
  assert.equal(await texts.set('last', text), 'from Python');
  assert.equal(texts.get('last'), text);

  await client.transaction({
    conditions: [texts.conditions.has('last')],
    calls: [line.calls.push(text), line.calls.push('second'), jobs.calls.push(text)],
  });
  assert.deepEqual(await line.popMany(9), [text, 'second']);

  const done: string[] = [];
  const stop = new AbortController();
  const working = jobs.work((job) => void done.push(job.value), { signal: stop.signal });
  await until('the job has run', () => done.length > 0);
  stop.abort();
  await working;
  assert.deepEqual(done, [text]);

  if (token === 'trusted') await line.clear();
  else await assert.rejects(line.clear(), { code: 'Denied' });

  await guard.release();
  return client.createMap<string, number>({ mapId: 'counts' }).add('rounds', 1);
}
