// Chromium without Playwright, which keeps every tab visible and its timers punctual.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { build, type Plugin } from 'esbuild';
import { PACKAGE, until, type World } from '../servers/support.js';
import { FLAGS, serve } from '../support/chromium.js';
import { program, releasedPackage } from '../support/needs.js';

type Ask = <T>(method: string, params?: object) => Promise<T>;

export interface RealTab {
  /** Sends a command of the DevTools protocol. */
  ask: Ask;
  /** Returns the awaited value of an expression. */
  run<T>(expression: string): Promise<T>;
}

const PAGE = `
  import { joinTabs } from 'hamok';
  const problems = [];
  addEventListener('error', (event) => problems.push(event.message));
  addEventListener('unhandledrejection', (event) => problems.push(String(event.reason)));
  const onProblem = (problem) => problems.push(problem.code + ': ' + problem.message);
  const hamok = joinTabs('shop', { onProblem, requestTimeoutInMs: Infinity });
  const [map, lock] = [hamok.createMap({ mapId: 'map' }), hamok.createLock({ lockId: 'lock' })];
  Object.assign(globalThis, { hamok, map, lock, problems });`;

/**
 * Returns a function that opens a tab with a member of `joinTabs`, which hides the former one. Its scripts have
 * the variables `hamok`, `map`, `lock` and `problems`.
 */
export async function startTabs(world: World, ...versions: ('current' | 'released')[]) {
  const site = world.folder();
  mkdirSync(site);
  for (const version of versions) {
    await buildPage(site, version, PAGE, version === 'released' ? '0.1.6' : undefined);
  }
  const { url, close } = await serve(site);
  world.defer(close);
  const open = startBrowser(world);
  return async (version = 'current'): Promise<RealTab> => {
    const tab = await open(`${url}${version}.html`);
    await until('the tab has loaded', () => tab.run('!!globalThis.hamok'));
    return tab;
  };
}

/** Returns a function that opens a tab, which hides the former one. It does not wait for the page. */
export function startBrowser(world: World, ...options: string[]) {
  const send = startChromium(world, options);
  return async (url: string): Promise<RealTab> => {
    const target = await send<object>('Target.createTarget', { url });
    const attach = { ...target, flatten: true };
    const { sessionId } = await send<{ sessionId: string }>('Target.attachToTarget', attach);
    const ask: Ask = (method, params) => send(method, params, sessionId);
    const run = async <T>(expression: string) => {
      const options = { expression, awaitPromise: true, returnByValue: true };
      type Reply = { result: { value: T; description?: string }; exceptionDetails?: object };
      const { result, exceptionDetails } = await ask<Reply>('Runtime.evaluate', options);
      if (exceptionDetails) throw new Error(`${expression}: ${result.description}`);
      return result.value;
    };
    return { ask, run };
  };
}

/** Writes `NAME.html` with this script. It uses the package of a release, or else the current one. */
export async function buildPage(site: string, name: string, script: string, version?: string) {
  const [alias, plugins] = [{} as Record<string, string>, new Array<Plugin>()];
  if (version) {
    const release = releasedPackage(version);
    copyFileSync(join(release, 'released.wasm'), join(site, 'released.wasm'));
    alias.hamok = join(release, 'js/src/index.ts');
    const contents = `
      const module = await WebAssembly.compile(await (await fetch('released.wasm')).arrayBuffer());
      export const [load, engineModule] = [async () => {}, () => module];`;
    const filter = /engine.module\.ts$/;
    plugins.push({ name: 'engine', setup: (it) => it.onLoad({ filter }, () => ({ contents })) });
  }
  const [stdin, outfile] = [{ contents: script, resolveDir: PACKAGE }, join(site, `${name}.js`)];
  await build({ stdin, outfile, alias, plugins, bundle: true, format: 'esm' });
  const html = `<meta charset="utf-8"><script type="module" src="${name}.js"></script>`;
  writeFileSync(join(site, `${name}.html`), html);
}

function startChromium(world: World, options: string[]) {
  const flags = ['--headless=new', '--no-sandbox', '--disable-gpu', '--remote-debugging-pipe'];
  const child = spawn(
    program('chromium'),
    [...FLAGS, ...flags, ...options, `--user-data-dir=${world.folder()}`, 'about:blank'],
    { stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'], detached: true },
  );
  const ended = once(child, 'close');
  world.defer(() => (process.kill(-child.pid!, 'SIGKILL'), ended));
  const [input, output] = [child.stdio[3] as Writable, child.stdio[4] as Readable];
  const waiting: ((reply: { result: never; error?: { message: string } }) => void)[] = [];
  let rest = '';
  [input, output].forEach((pipe) => pipe.on('error', () => {}));
  output.setEncoding('utf8').on('data', (text: string) => {
    const replies = (rest + text).split('\0');
    rest = replies.pop()!;
    for (const reply of replies.map((it) => JSON.parse(it))) waiting[reply.id - 1]?.(reply);
  });
  return <T>(method: string, params?: object, sessionId?: string) =>
    new Promise<T>((resolve, reject) => {
      const id = waiting.push(({ result, error }) =>
        error ? reject(new Error(`${method}: ${error.message}`)) : resolve(result),
      );
      input.write(`${JSON.stringify({ id, method, params, sessionId })}\0`);
    });
}
