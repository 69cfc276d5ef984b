// The example `examples/rooms` with its server in Node.js, in StrictMode. It writes screenshots to `build/screenshots`.

import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import { collectionsOf } from '../../examples/rooms/collections.js';
import { login } from '../../examples/rooms/login.js';
import { ATTIC, type Example, HOUR, checkRights, startExample } from '../client/rooms.js';
import { becomes } from '../client/support.js';
import { PACKAGE, PATIENCE, type World, scenario } from '../servers/support.js';
import { launch } from '../support/chromium.js';
import { Link } from './link.js';

/** Chromium logs these by itself while a server is unreachable. No page can prevent that. */
const NETWORK_FAILURE = /^WebSocket connection to .* failed|^Failed to load resource: net::ERR_/;

interface Scene {
  rooms: Example;
  /** A copy of the example, which a release changes. */
  folder: string;
  desktop: Page;
  phone: Page;
  /** That of the phone. */
  link: Link;
  /** All messages that were sent. */
  chat: string[];
  problems: string[];
}

scenario('two users lose and repeat nothing', ['chromium'], async (world) => {
  const scene = await start(world);
  const { desktop, phone } = scene;
  await say(scene, desktop, 'Shall we have a picnic?');
  await submit(desktop, '#plans', 'Buy bread');
  await submit(desktop, '#plans', 'Find a blanket');
  await bothShow(scene, ['Heron', 'Otter'], ['Buy bread', 'Find a blanket']);
  assert.equal(scene.problems.join(), '');

  await typeOnSlowLink(scene);
  await killServer(scene);
  await goOffline(scene);
  await changeUser(scene);
  await releaseNewField(scene);

  await becomes(() => rows(phone, '#ranking li'), ['Heron: 5', 'Otter: 4', 'Lynx: 2']);
  await takeScreenshots(scene, 'end');

  await checkRights(scene.rooms);
  await openSecondTab(scene);
  await readLongChat(scene);
  assert.deepEqual(
    scene.problems.filter((text) => !NETWORK_FAILURE.test(text)),
    [],
  );
});

const BREAD = 'Buy two loaves of fresh bread';
const LAST_TODOS = [`done: ${BREAD} today`, 'Pack the basket'];

/** The link remains slow from here on. */
async function typeOnSlowLink(scene: Scene): Promise<void> {
  const { desktop, phone, link } = scene;
  link.delayInMs = 200;
  link.bitsPerSecond = 128_000;

  // It types in the middle, where an input that returns to an older value would also move the caret.
  const input = phone.locator('#todos [type=text]').first();
  await input.focus();
  await input.evaluate((element: HTMLInputElement) => element.setSelectionRange(4, 4));
  await Promise.all([
    phone.keyboard.type('two loaves of fresh ', { delay: 40 }),
    desktop.locator('#todos [type=checkbox]').first().check(),
  ]);
  await bothShow(scene, ['Heron', 'Otter'], [`done: ${BREAD}`, 'Find a blanket']);
}

async function killServer(scene: Scene): Promise<void> {
  const { desktop, phone, link } = scene;

  // The server executes this call, but the phone gets no reply.
  link.dropReplies();
  await say(scene, phone, 'Yes, at noon.');
  await becomes(() => rows(desktop, '#chat li'), scene.chat);
  const restarted = restart(scene);
  link.goOnline();

  await say(scene, phone, 'Is the server down?');
  await restarted;
  await bothShow(scene, ['Heron', 'Otter'], [`done: ${BREAD}`, 'Find a blanket']);
}

async function goOffline(scene: Scene): Promise<void> {
  const { desktop, phone, link } = scene;
  link.goOffline();
  const outage = sleep(20_000);

  await say(scene, desktop, 'I have a blanket.');
  await desktop.locator('#todos button').last().click();
  await say(scene, phone, 'I am in a tunnel.');
  await say(scene, phone, 'Still in the tunnel.');
  await phone.locator('#todos [type=text]').first().fill(`${BREAD} today`);
  await phone.locator('#todos [type=text]').last().fill('Find a large blanket');
  await submit(phone, '#plans', 'Pack the basket');

  await becomes(() => rows(desktop, '#cursors div'), ['Otter']);
  await becomes(
    () => rows(phone, '#status, .unsent'),
    ['Reconnecting…', 'Sending 2…', 'Sending 1…'],
  );
  await takeScreenshots(scene, 'offline');

  await outage;
  link.goOnline();
  await bothShow(scene, ['Heron', 'Otter'], LAST_TODOS);
}

async function changeUser(scene: Scene): Promise<void> {
  const { phone } = scene;
  await say(scene, phone, 'Lynx wants my phone.');
  await phone.selectOption('#me', 'Lynx');
  await bothShow(scene, ['Lynx', 'Otter'], LAST_TODOS);

  await say(scene, phone, 'May I come, too?');
  await bothShow(scene, ['Lynx', 'Otter'], LAST_TODOS);
}

/** The server and the desktop get a further field in their messages. The phone keeps its page. */
async function releaseNewField(scene: Scene): Promise<void> {
  const { desktop, phone, rooms, folder } = scene;
  replaceIn(
    join(folder, 'collections.ts'),
    'text: string',
    'text: string, mood: cbor.option(string)',
  );
  replaceIn(join(folder, 'page/chat.tsx'), 'request({', `request({ mood: 'glad',`);
  await restart(scene);
  await desktop.reload();

  await say(scene, desktop, 'Of course!');
  await bothShow(scene, ['Lynx', 'Otter'], LAST_TODOS);
  await say(scene, phone, 'Thank you.');
  await bothShow(scene, ['Lynx', 'Otter'], LAST_TODOS);
  await say(scene, desktop, 'See you there.');
  await bothShow(scene, ['Lynx', 'Otter'], LAST_TODOS);

  const watcher = await rooms.client(login('Watcher', HOUR).token);
  const stored = await watcher.follow(
    watcher.createMap<unknown, { mood: unknown }>({ mapId: 'chat' }),
  );
  const moods = Array.from(stored.values(), ({ mood }) => mood);
  assert.deepEqual(moods.slice(-3), ['glad', null, 'glad']);
}

async function openSecondTab(scene: Scene): Promise<void> {
  const watcher = await scene.rooms.client(login('Watcher', HOUR).token);
  const tabs = await watcher.follow(collectionsOf(watcher).tabs.prefix('lobby', 'Otter'));
  await becomes(() => tabs.size, 1);

  const tab = await scene.desktop.context().browser()!.newPage();
  await tab.goto(scene.desktop.url());
  await becomes(() => tabs.size, 2);
  await becomes(() => rows(tab, '#guests'), ['2 here']);

  await tab.goto('about:blank');
  await becomes(() => tabs.size, 1);
  await bothShow(scene, ['Lynx', 'Otter'], LAST_TODOS);
}

async function readLongChat(scene: Scene): Promise<void> {
  const { desktop, phone } = scene;
  await desktop.click('text=attic');
  await becomes(() => rows(phone, '#cursors div'), ['Lynx']);
  assert.deepEqual(await rows(phone, '#chat li'), scene.chat);

  await phone.click('text=attic');
  for (const page of [desktop, phone]) {
    await becomes(() => rows(page, '#chat li'), ATTIC.slice(-50));
    await submit(page, '#talk', ' ');
    await becomes(() => rows(page, '[role=alert]'), ['The message is empty.']);
    await page.locator('#older').scrollIntoViewIfNeeded();
  }
  await takeScreenshots(scene, 'older');

  // The row that the user reads remains the same element, at the same place.
  const row = await phone.locator('#chat li').first().elementHandle();
  const before = await row!.boundingBox();
  await phone.dispatchEvent('#older', 'click');
  await becomes(() => rows(phone, '#chat li, #older'), ATTIC);
  const after = await row!.boundingBox();
  assert(Math.abs(after!.y - before!.y) < 1, `it has moved from ${before!.y} to ${after!.y}`);
}

async function start(world: World): Promise<Scene> {
  const folder = mkdtempSync(join(PACKAGE, 'build/rooms-'));
  world.defer(() => rmSync(folder, { recursive: true }));
  cpSync(join(PACKAGE, 'examples/rooms'), folder, { recursive: true });
  const rooms = await startExample(world, folder, []);
  const { browser, close } = await launch();
  world.defer(close);

  const problems: string[] = [];
  async function open(url: string, width: number): Promise<Page> {
    const page = await browser.newPage({ viewport: { width, height: 760 } });
    page.setDefaultTimeout(PATIENCE);
    page.on('pageerror', (error) => problems.push(String(error)));
    page.on('console', (message) => {
      if (!message.text().includes('Download the React DevTools')) problems.push(message.text());
    });
    await page.goto(url);
    return page;
  }

  const link = new Link();
  const throughLink = await link.listen(world, Number(new URL(rooms.url).port));
  const desktop = await open(`${rooms.url}?Otter`, 1280);
  const phone = await open(`${throughLink}?Heron`, 375);
  return { rooms, folder, desktop, phone, link, chat: [], problems };
}

async function restart({ rooms }: Scene): Promise<void> {
  process.kill(rooms.pids[1]!, 'SIGKILL');
  await rooms.readUntil('Server 1 is ready');
}

async function say({ chat }: Scene, page: Page, text: string): Promise<void> {
  chat.push(`${await page.inputValue('#me')}: ${text}`);
  await submit(page, '#talk', text);
}

async function submit(page: Page, section: string, text: string): Promise<void> {
  await page.fill(`${section} form input`, text);
  await page.keyboard.press('Enter');
}

/** Waits until no call is pending, and both pages have each message once and in its order. */
async function bothShow(scene: Scene, guests: string[], todos: string[]): Promise<void> {
  for (const page of [scene.phone, scene.desktop]) {
    await becomes(() => rows(page, '#status, .unsent, [role=alert]'), ['Connected']);
    await becomes(() => rows(page, '#chat li'), scene.chat);
    await becomes(() => rows(page, '#cursors div'), guests);
    await becomes(() => todosOn(page), todos);
  }
}

function rows(page: Page, selector: string): Promise<string[]> {
  return page.evaluate(`[...document.querySelectorAll('${selector}')]
    .map((row) => [...row.childNodes].map((part) => part.textContent).join(': '))`);
}

function todosOn(page: Page): Promise<string[]> {
  return page.evaluate(`[...document.querySelectorAll('#todos li')]
    .map(({ children: [mark, text] }) => (mark.checked ? 'done: ' : '') + text.value)`);
}

async function takeScreenshots({ desktop, phone }: Scene, name: string): Promise<void> {
  for (const page of [desktop, phone]) {
    const { width } = page.viewportSize()!;
    const path = join(PACKAGE, `build/screenshots/${name}-${width}.png`);
    // To hide the caret, Playwright would change the page.
    await page.screenshot({ path, fullPage: true, caret: 'initial' });
    assert.equal(await page.evaluate('document.documentElement.scrollWidth'), width);
  }
}

function replaceIn(file: string, text: string, replacement: string): void {
  writeFileSync(file, readFileSync(file, 'utf8').replaceAll(text, replacement));
}
