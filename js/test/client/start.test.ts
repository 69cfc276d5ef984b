// When a client begins to connect, and where a path leads.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HamokClient } from 'hamok/client';
import { Gateway } from './mock-gateway.js';

test('without `autoStart`, calls wait for the start', async (t) => {
  const gateway = new Gateway(t, { autoStart: false });
  const size = gateway.client.createMap({ mapId: 'map' }).readSize();
  await gateway.runTimer(100);
  assert.equal(gateway.urls.length, 0);

  gateway.client.start();
  gateway.client.start();
  await gateway.admit('ada');
  await gateway.answer(['Count', 3]);
  assert.deepEqual([await size, gateway.urls.length], [3, 1]);
});

test('a client that cannot start still closes, and ends its calls', async () => {
  const client = new HamokClient({ urls: ['/hamok'], token: '', autoStart: false });
  const write = client.createMap({ mapId: 'map' }).set(1, 1);
  assert.throws(() => client.start(), { code: 'InvalidArgument', message: /path in a page/ });

  await client.close();
  await assert.rejects(write, { code: 'Closed', outcome: 'not-executed' });
  assert.throws(() => client.start(), { code: 'Closed' });
});

test('a path leads to the server of the page, with the same rule for encryption', async (t) => {
  t.after(() => Reflect.deleteProperty(globalThis, 'location'));
  async function resolve(href: string, path: string): Promise<string | undefined> {
    Object.assign(globalThis, { location: { href } });
    const gateway = new Gateway(t, { urls: [path] });
    await gateway.runTimer(0);
    return gateway.urls[0];
  }

  assert.equal(await resolve('https://a.invalid/b/c?d#e', '/hamok?f'), 'wss://a.invalid/hamok?f');
  assert.equal(await resolve('http://localhost:81/b', '/hamok'), 'ws://localhost:81/hamok');

  const invalid = { code: 'InvalidArgument' };
  await assert.rejects(resolve('http://a.invalid/', '/hamok'), invalid);
  await assert.rejects(resolve('https://a.invalid/', '//b.invalid/hamok'), invalid);
  await assert.rejects(resolve('https://a.invalid/', 'b.invalid:7501'), invalid);
  await assert.rejects(resolve('file:///page.html', '/hamok'), invalid);
});
