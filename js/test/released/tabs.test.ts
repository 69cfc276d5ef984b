// With HAMOK_RECORD_TABS=VERSION, it first records the database of that release. An existing recording remains.

import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cbor } from 'hamok';
import { buildPage, type RealTab, startBrowser } from '../browser/devtools.js';
import { PACKAGE, scenario, until, type World } from '../servers/support.js';
import { serve } from '../support/chromium.js';
import { PLACES, VALUES } from './contents.js';

const SCRIPT = `import * as tab from './test/released/tab.js'; Object.assign(globalThis, { tab });`;

const EXPECTED = {
  entries: ['stays', 'expires', 'of a lease'].map((name, at) => [name, { name, level: at + 1 }]),
  keepsExpiry: true,
  holders: [],
  jobs: [
    ['ready', 'ready'],
    ['delayed', 'delayed'],
  ],
  schedules: ['once', 'lease'],
  leases: ['ada'],
  values: ['first', 'second', 'process ended', 'lease ended'],
  keysWithoutLease: ['stays', 'expires'],
};

const recorded = process.env.HAMOK_RECORD_TABS;
if (recorded) {
  const needs = ['chromium', 'HAMOK_RELEASED_NODEJS'];
  scenario(`records the database of release ${recorded}`, needs, async (world) => {
    const tab = await openTab(world, recorded);
    const text = JSON.stringify(await tab.run('tab.record()'), null, 1);
    writeFileSync(fileOf(recorded), `${text}\n`, { flag: 'wx' });
  });
}

// The database of release 0.1.1 lacks the number of its voter.
for (const release of ['0.1.1', '0.1.6']) {
  scenario(
    `the database of tabs of release ${release} opens whole`,
    ['chromium'],
    async (world) => {
      const recording = readFileSync(fileOf(release), 'utf8');
      const tab = await openTab(world);
      const places = await tab.run<{ record: number[] }[]>(`tab.open(${recording})`);

      assert.equal(places.length, PLACES.length);
      for (const { record, ...others } of places) {
        assert.deepEqual(cbor.any.decode(Uint8Array.from(record)), { round: 7, more: VALUES });
        assert.deepEqual(others, EXPECTED);
      }
    },
  );
}

function fileOf(release: string): string {
  return join(PACKAGE, `../tests/released/${release}/indexeddb.json`);
}

async function openTab(world: World, release?: string): Promise<RealTab> {
  const site = world.folder();
  mkdirSync(site);
  await buildPage(site, 'index', SCRIPT, release);
  const { url, close } = await serve(site);
  world.defer(close);

  const tab = await startBrowser(world)(url);
  await until('the tab has loaded', () => tab.run('!!globalThis.tab'));
  return tab;
}
