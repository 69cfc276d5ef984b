// With HAMOK_SCREENSHOTS, this also saves pictures in that folder.

import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { BrowserContextOptions, Page } from 'playwright-core';
import { launch } from './support/chromium.js';
import { needs } from './support/needs.js';

const PAGE = new URL('../playground/dist/index.html', import.meta.url);

async function open(t: TestContext, options: BrowserContextOptions) {
  const { browser, close } = await launch();
  t.after(close);
  const [page, errors] = [await browser.newPage(options), [] as unknown[]];
  page.setDefaultTimeout(120_000);
  page.on('pageerror', (error) => errors.push(error));
  page.on('console', (message) => errors.push(message.text()));
  await page.goto(PAGE.href);
  await nodesWith(page, 'hello: world', 5);
  return { page, errors };
}

const nodesWith = (page: Page, entry: string, count: number) =>
  page
    .locator('.chip', { hasText: entry })
    .nth(count - 1)
    .waitFor();
const button = (page: Page, node: string, name: string) =>
  page.getByRole('group', { name: `Node ${node}`, exact: true }).getByRole('button', { name });

/** On a busy machine a write may time out, so this repeats it until these nodes have it. */
async function write(page: Page, node: string, key: string, value: string, count: number) {
  for (let attempt = 0; ; attempt++) {
    await page.getByLabel('Key').fill(key);
    await page.getByLabel('Value').fill(value);
    await button(page, node, 'Write').press('Enter');
    const chip = page.locator('.chip', { hasText: `${key}: ${value}` }).nth(count - 1);
    if (
      await chip.waitFor({ timeout: 12_000 }).then(
        () => true,
        () => false,
      )
    )
      return;
    assert(attempt < 10, `${key} was not written`);
  }
}

async function screenshot(page: Page, name: string, height?: number) {
  const folder = process.env['HAMOK_SCREENSHOTS'];
  if (!folder) return;
  await page.evaluate('document.activeElement.blur(), scrollTo(0, 0)');
  await page.waitForTimeout(1500);
  const clip = height && { clip: { x: 0, y: 0, width: page.viewportSize()!.width, height } };
  await page.screenshot({ path: join(folder, `${name}.png`), fullPage: true, ...clip });
}

test(
  'the playground survives faults, and works with the keyboard',
  needs('chromium'),
  async (t) => {
    const { page, errors } = await open(t, { viewport: { width: 1180, height: 800 } });
    // 10 links, 5 nodes, 2 fields, 20 buttons, and the program with its heading.
    for (let i = 0; i < 39; i++) await page.keyboard.press('Tab');
    assert.equal(await page.evaluate('document.activeElement.tagName'), 'PRE');

    const leader = (await page.locator('.row[data-role=leader] .name').first().textContent())!;
    const [killed, writer, other] = [...'ABCDE'.replace(leader, '')] as [string, string, string];
    await write(page, writer, 'color', 'red', 5);
    const isolate = page.getByRole('button', { name: `Cut all links of ${leader}` });
    await isolate.press('Space');
    await page.getByLabel('Value').fill('lost');
    await button(page, leader, 'Write').press('Enter');
    await write(page, writer, 'color', 'green', 4);
    await button(page, killed, 'Kill').press('Enter');
    await write(page, other, 'score', '7', 3);
    await screenshot(page, 'playground', 640);
    assert.equal(await page.locator('.chip', { hasText: 'color: red' }).count(), 1);

    await isolate.press('Enter');
    await button(page, killed, 'Restart').press('Enter');
    await nodesWith(page, 'score: 7', 5);
    await button(page, other, 'Pause').press('Enter');
    await write(page, killed, 'score', '8', 4);
    await button(page, other, 'Delay').press('Enter');
    await button(page, other, 'Resume').press('Enter');
    await nodesWith(page, 'score: 8', 5);
    assert.match((await page.locator('pre').textContent())!, /new Hamok\(/);
    assert.deepEqual(errors, []);
  },
);

test('the playground works on a phone', needs('chromium'), async (t) => {
  const phone = { viewport: { width: 360, height: 740 }, isMobile: true, hasTouch: true };
  const { page, errors } = await open(t, { ...phone, colorScheme: 'dark' });
  const link = page.getByRole('button', { name: 'Cut the link between A and B' });
  await link.tap();
  assert.equal(await link.getAttribute('aria-pressed'), 'true');
  await link.tap();
  await write(page, 'C', 'color', 'red', 5);
  await button(page, 'E', 'Kill').tap();
  await page.locator('.row[data-role=killed]').waitFor();
  await screenshot(page, 'phone', 1500);
  assert.equal(await page.evaluate('document.documentElement.scrollWidth'), 360);
  assert.deepEqual(errors, []);
});

test('the page has the licences of its engine in one comment', () => {
  const notices = fs.readFileSync(new URL('../dist/NOTICES', import.meta.url), 'utf8');
  assert.doesNotMatch(notices, /--!?>/);
  assert.ok(fs.readFileSync(PAGE, 'utf8').includes(`<!--\n${notices}\n-->`));
});
