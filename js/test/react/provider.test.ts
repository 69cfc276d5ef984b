// `hamok/react` on a server and in Chromium, with StrictMode and Fast Refresh.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { type HamokServer, Rights } from 'hamok/node';
import { Activity, createElement } from 'react';
import { renderToString } from 'react-dom/server';
import { type RealTab, startBrowser } from '../browser/devtools.js';
import { startLimited } from '../client/limited.js';
import { becomes } from '../client/support.js';
import { PACKAGE, PATIENCE, type World, scenario } from '../servers/support.js';
import { serve } from '../support/chromium.js';
import { evaluate } from './app.js';

const INPUT = `document.querySelector('input')`;
/** The initial contents make a call while the server renders. Next.js can refuse a page that reads the date or a random number. */
const RENDERING = `({ createHamokContext }) => {
  const { createElement } = require('react');
  const { renderToString } = require('react-dom/server');
  Date.now = Math.random = () => console.trace('the page is not static');
  const { HamokProvider, useCollections, useWatch } = createHamokContext(
    (client) => client.createMap({ mapId: 'map', baseMap: [[1, 1]] }));
  const Child = () => useWatch(useCollections()).status;
  const page = createElement(HamokProvider, { urls: ['/hamok'], token: '' }, createElement(Child));
  console.log(renderToString(page));
}`;

test('a server renders a static page and exits, in both formats', async () => {
  const sockets = { require: 'undefined', import: 'function () { process.exit(1) }' };

  for (const [load, socket] of Object.entries(sockets)) {
    const program = `globalThis.WebSocket = ${socket}; Promise.resolve(${load}('hamok/react')).then(${RENDERING})`;
    const options = { cwd: PACKAGE, timeout: PATIENCE };
    const output = await promisify(execFile)(process.execPath, ['-e', program], options);
    assert.deepEqual({ ...output }, { stdout: 'loading\n', stderr: '' });
  }
});

test('a missing provider or token is an error', () => {
  const { App, Notes } = evaluate(0);
  const withoutToken = createElement(App, { url: '/hamok', user: undefined as never });

  assert.throws(
    () => renderToString(createElement(Notes, { user: 'ada' })),
    /inside its HamokProvider/,
  );
  assert.throws(() => renderToString(withoutToken), { code: 'InvalidArgument', message: /token/ });

  const { HamokProvider } = evaluate(0);
  // @ts-expect-error -- A function for tokens needs `user`.
  const withoutUser = createElement(HamokProvider, { urls: ['/hamok'], token: () => '' });
  assert.throws(() => renderToString(withoutUser), { code: 'InvalidArgument', message: /`user`/ });
});

async function startSite(world: World) {
  const open = startBrowser(world);
  const { notes, urls, access } = await startLimited(world);
  await notes.buildIndex();

  const folder = world.folder();
  const entryPoints = [join(PACKAGE, 'test/react/page.tsx')];
  await build({ entryPoints, outdir: folder, bundle: true, format: 'esm' });
  const children = createElement(evaluate(0).App, { url: urls[0]!, user: 'ada' });
  const html = renderToString(createElement(Activity, { children }));
  const script = '<script type="module" src="page.js"></script>';
  writeFileSync(join(folder, 'index.html'), `<main data-url="${urls[0]}">${html}</main>${script}`);
  writeFileSync(join(folder, 'other.html'), '<p>elsewhere</p>');

  const { url, close } = await serve(folder);
  world.defer(close);
  return { notes, access, openTab: () => open(url) };
}

function openSockets(tab: RealTab): Promise<number> {
  return tab.run('page.sockets.filter((socket) => socket.readyState < 2).length');
}

async function type(tab: RealTab, text: string): Promise<void> {
  await tab.run(`${INPUT}.focus()`);
  await tab.ask('Input.insertText', { text });
}

function shows(tab: RealTab, ...rows: string[]): Promise<void> {
  const read = `[...document.querySelectorAll('p, li')].map((element) => element.textContent)`;
  return becomes(() => tab.run(read), ['connected ready', ...rows]);
}

scenario('a provider has one client, whatever React does', ['chromium'], async (world) => {
  const { notes, openTab } = await startSite(world);
  const tab = await openTab();
  await shows(tab, 'ada 0');

  await tab.run('page.renders.length = 0');
  await notes.set(['ada', ''], 'further');
  await becomes(() => tab.run('[...new Set(page.renders)]'), ['further']);
  await notes.delete(['ada', '']);

  await tab.run(`page.render('ada', 'hidden')`);
  await becomes(() => notes.size, 0);
  await tab.run(`page.render('ada')`);
  await becomes(() => notes.size, 1);
  assert.equal(await tab.run('page.sockets.length'), 1);

  // A user has at most 16 connections.
  for (let version = 1; version <= 17; version++) {
    await tab.run(`void page.load(${version}, ${version < 9})`);
    await shows(tab, `ada ${version}`);
  }
  await becomes(() => openSockets(tab), 1);

  await tab.run(`page.render('bob')`);
  await shows(tab, 'bob 17');

  await tab.run('page.root.unmount()');
  await becomes(() => openSockets(tab), 0);
  assert.equal(notes.prefix('bob').size, 0);
  assert.deepEqual(await tab.run('page.problems'), []);
});

scenario('the next user gets nothing of the former one', ['chromium'], async (world) => {
  const { notes, openTab } = await startSite(world);
  const tab = await openTab();
  await shows(tab, 'ada 0');
  await tab.run(`page.signIn('ada')`);
  await shows(tab, 'ada 0');
  await type(tab, 'unencodable');

  assert.equal(await tab.run(`page.signIn('bob')`), 'connecting loading ');
  await shows(tab, 'bob 0');
  await becomes(() => openSockets(tab), 1);
  assert.equal(notes.prefix('bob').size, 1);
});

scenario('a user who signs out to a lazy page releases its lock', ['chromium'], async (world) => {
  const open = startBrowser(world);
  const [address, listen] = await world.addresses();
  const clients = { listen, authorize: Rights.trusted, leaseTimeInMs: 2 * PATIENCE };
  const { hamok } = await world.local({ address, clients });
  const lock = hamok.createLock({ lockId: 'editing' });
  const folder = world.folder();
  const { url, close } = await serve(folder);
  world.defer(close);

  const aliases = { 18: { react: 'react-18', 'react-dom': 'react-dom-18' }, 19: {} };
  for (const [version, alias] of Object.entries(aliases)) {
    const entryPoints = [join(PACKAGE, 'test/react/sign-out.tsx')];
    await build({ entryPoints, outfile: join(folder, `${version}.js`), alias, bundle: true });
    const html = `<main></main><script src="${version}.js"></script>`;
    writeFileSync(join(folder, `${version}.html`), html);

    const tab = await open(`${url}${version}.html#ws://${listen}`);
    await becomes(() => lock.holders.length, 1);
    await tab.run('signOut()');
    const page = () => tab.run(`document.body.textContent.split('.')[0]`);
    await becomes(page, `sign in with React ${version}`);
    await becomes(
      () => [lock.holders.length, (hamok as HamokServer).clientStatus?.connections],
      [0, 0],
    );
  }
});

scenario(
  'a page shows unsaved changes, and watches a key once it has one',
  ['chromium'],
  async (world) => {
    const { notes, access, openTab } = await startSite(world);
    const tab = await openTab();
    const texts = () => tab.run(`[...document.querySelectorAll('output')].map((it) => it.value)`);
    await shows(tab, 'ada 0');
    assert.deepEqual(await texts(), ['saved', 'loading loading']);

    access.isAvailable = false;
    await tab.run(`dispatchEvent(new Event('online'))`);
    await type(tab, 'offline');
    await becomes(texts, ['unsaved', 'loading loading']);

    access.isAvailable = true;
    await becomes(texts, ['saved', 'loading loading']);
    assert.equal(notes.get(['ada', 'draft']), 'offline');

    await tab.run(`document.querySelector('button').click()`);
    await becomes(texts, ['saved', 'offline ready']);
    await tab.run(`document.querySelector('button').click()`);
    await becomes(texts, ['saved', 'loading loading']);
    assert.deepEqual(await tab.run('page.problems'), []);
  },
);

scenario(
  'presence follows tabs, reloads and the back-forward cache',
  ['chromium'],
  async (world) => {
    const { notes, openTab } = await startSite(world);
    const first = await openTab();
    await shows(first, 'ada 0');
    const [firstKey] = notes.keys();

    const second = await openTab();
    await shows(second, 'ada 0', 'ada 0');
    await second.ask('Page.close');
    await becomes(() => [...notes.keys()], [firstKey]);

    await first.ask('Page.bringToFront');
    await first.run(`location.href = 'other.html'`);
    await becomes(() => notes.size, 0);
    await becomes(() => first.run('document.body.textContent'), 'elsewhere');
    await first.run('history.back()');
    // A page that was loaded again would have another key.
    await becomes(() => [...notes.keys()], [firstKey]);
    await shows(first, 'ada 0');
    assert.deepEqual(await first.run('page.problems'), []);

    await first.ask('Page.reload');
    await becomes(() => [notes.has(firstKey!), notes.size], [false, 1]);
  },
);

scenario(
  'a denied edit remains visible, and a late token saves none',
  ['chromium'],
  async (world) => {
    const { notes, access, openTab } = await startSite(world);
    access.isGranted = false;
    const tab = await openTab();
    const status = () => tab.run(`document.querySelector('p').textContent`);
    await becomes(status, 'connected failed');

    await type(tab, 'denied');
    await becomes(
      () => tab.run(`[${INPUT}.value, /NoRight/.test(${INPUT}.title)]`),
      ['denied', true],
    );

    access.isGranted = true;
    await tab.run('void (globalThis.unmount = page.mountWithLateToken())');
    await becomes(status, 'connecting loading');
    await type(tab, 'of the former user');
    await tab.run('unmount()');
    await becomes(() => openSockets(tab), 0);

    assert.equal(notes.has(['ada', 'draft']), false);
    assert.deepEqual(await tab.run('page.problems'), []);
  },
);

scenario(
  'a presence returns a bad value as its error, and a draft stays with its key',
  ['chromium'],
  async (world) => {
    const { access, openTab } = await startSite(world);
    access.isGranted = false;
    const tab = await openTab();
    const state = () => tab.run(`[${INPUT}.value, document.querySelector('p').title]`);
    await becomes(state, ['', 'Denied']);

    await type(tab, 'unencodable');
    await becomes(state, ['unencodable', 'Unencodable']);

    access.isGranted = true;
    await tab.run(`page.render('bob')`);
    await shows(tab, 'bob 0');
    await becomes(state, ['', '']);
    assert.deepEqual(await tab.run('page.problems'), []);
  },
);
