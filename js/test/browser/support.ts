import type { BrowserContext, Page } from 'playwright-core';
import { PATIENCE, type Party, type World } from '../servers/support.js';
import { launch } from '../support/chromium.js';

/** Starts a browser. `kill` ends all its processes with SIGKILL. */
export async function startBrowser(world: World) {
  const { browser, close } = await launch();
  world.defer(close);
  const context = await browser.newContext();
  context.setDefaultTimeout(PATIENCE);
  return { open: (url: string) => open(world, context, url), kill: close };
}

/** A tab with `examples/page`. */
export interface Tab extends Party {
  page: Page;
  /** The exceptions that the page has not caught. */
  errors: Error[];
}

async function open(world: World, context: BrowserContext, url: string): Promise<Tab> {
  const [page, errors] = [await context.newPage(), new Array<Error>()];
  page.on('console', (message) => world.logs.push(`page: ${message.text()}`));
  page.on('pageerror', (error) => errors.push(error) && world.logs.push(`page: ${error.stack}`));
  await page.goto(url);
  const ask = async (order: string) => {
    await page.waitForSelector('input:enabled');
    const line = await page.evaluate((order) => {
      const list = document.querySelector('ul')!;
      document.querySelector('input')!.value = order;
      document.querySelector('form')!.requestSubmit();
      return new Promise<string>((resolve) => {
        const options = { childList: true };
        new MutationObserver(() => resolve(list.firstChild!.textContent!)).observe(list, options);
      });
    }, order);
    return line.slice(`${order}: `.length);
  };
  return { page, errors, ask };
}
