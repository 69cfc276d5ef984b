// A page in Chromium loads and stores 1 MB at 128 kbit/s, with the default settings, and keeps a lock meanwhile.
//
// It takes minutes, and needs root: `.ci/slow-link npm test --prefix js -- test/client/slow-link.ts`.

import assert from 'node:assert/strict';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Rights } from 'hamok/node';
import { PACKAGE, scenario } from '../servers/support.js';
import { launch, serve } from '../support/chromium.js';

interface Result {
  loadingInMs: number;
  storingInMs: number;
  isHeld: boolean;
  disconnections: string[];
}

/** On a faster link, this test would prove nothing. */
const SHORTEST_TRANSFER = 50_000;

const programOf = (address: string): string => `(async () => {
  const { connect } = await import('./client.mjs');
  const client = await connect({ urls: ['ws://${address}'], token: 'page' });
  const disconnections = [];
  client.on('disconnected', (reason) => disconnections.push(reason.message));
  const guard = await client.createLock({ lockId: 'lock' }).acquire();

  const begun = performance.now();
  const originals = await client.follow(client.createMap({ mapId: 'originals' }));
  const loaded = performance.now();
  await client.createMap({ mapId: 'copies' }).set(1, originals.get(1));

  const storingInMs = performance.now() - loaded;
  return { loadingInMs: loaded - begun, storingInMs, isHeld: guard.held, disconnections };
})()`;

scenario('a page loads and stores 1 MB on a slow link', ['chromium'], async (world) => {
  const listen = process.env.HAMOK_SLOW_ADDRESS;
  assert(listen, 'run this with .ci/slow-link');
  const [address] = await world.addresses();
  const clients = { listen, authorize: () => Rights.trusted('page') };
  const { hamok } = await world.local({ address, clients });
  await hamok.waitUntilReady();
  const value = Uint8Array.from({ length: 1_000_000 }, (_, position) => position % 251);
  await hamok.createMap({ mapId: 'originals' }).set(1, value);

  const folder = world.folder();
  mkdirSync(folder);
  copyFileSync(join(PACKAGE, 'dist/client.mjs'), join(folder, 'client.mjs'));
  writeFileSync(join(folder, 'index.html'), '<!doctype html>');
  const site = await serve(folder);
  world.defer(site.close);
  const { browser, close } = await launch();
  world.defer(close);

  const page = await browser.newPage();
  await page.goto(site.url, { timeout: 120_000 });
  const result = await page.evaluate<Result>(programOf(listen));
  console.log(result);

  assert.deepEqual([result.isHeld, result.disconnections], [true, []]);
  assert(Math.min(result.loadingInMs, result.storingInMs) > SHORTEST_TRANSFER);
  assert.deepEqual(hamok.createMap({ mapId: 'copies' }).get(1), value);
});
