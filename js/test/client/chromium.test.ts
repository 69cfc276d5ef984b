import assert from 'node:assert/strict';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PACKAGE, scenario, until } from '../servers/support.js';
import { launch, serve } from '../support/chromium.js';
import { TOKEN, startServers } from './support.js';

const pageOf = (urls: string[]) => `<!doctype html><meta charset="utf-8"><p></p>
  <script type="module">
    import { connect } from './client.mjs';
    const client = await connect({ urls: ${JSON.stringify(urls)}, token: async () => '${TOKEN}' });
    const online = client.createMap({ mapId: 'online' });
    client.store(online).subscribe((entries) => {
      document.querySelector('p').textContent = entries?.map(([name]) => name).join();
    });
    await client.createLock({ lockId: 'lock' }).withLock(() => online.set('page', 1, { owned: true }));
    globalThis.leave = () => client.close();
  </script>`;

scenario('a page uses the client without a bundler', ['clients', 'chromium'], async (world) => {
  const [servers, { browser, close }] = await Promise.all([startServers(world, 1), launch()]);
  world.defer(close);
  const folder = world.folder();
  mkdirSync(folder);
  copyFileSync(join(PACKAGE, 'dist/client.mjs'), join(folder, 'client.mjs'));
  writeFileSync(join(folder, 'index.html'), pageOf(servers.urls));
  const [site, client, page] = await Promise.all([
    serve(folder),
    servers.client(),
    browser.newPage(),
  ]);
  world.defer(site.close);
  const errors: Error[] = [];
  await page.on('pageerror', (error) => errors.push(error)).goto(site.url, { timeout: 120_000 });
  const online = await client.follow(client.createMap({ mapId: 'online' }));
  await until('the page is online', () => online.has('page'));
  await online.set('größe', 1);
  await until('it shows both', async () => (await page.textContent('p')) === 'page,größe');
  await until('it has left', () => page.evaluate('leave().then(() => true)'));
  await client.waitUntilCommitHead();
  assert.deepEqual([[...online.keys()], errors], [['größe'], []]);
});
