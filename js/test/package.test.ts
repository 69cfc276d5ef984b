// Installs the packed file in an empty project, as a user would.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { type BuildOptions, type PluginBuild, build } from 'esbuild';
import { launch, serve } from './support/chromium.js';
import { needs } from './support/needs.js';

const root = fileURLToPath(new URL('..', import.meta.url));
const project = fs.mkdtempSync(join(tmpdir(), 'hamok-'));
const write = (name: string, text: string) => fs.writeFileSync(join(project, name), text);
const run = async (program: string, ...args: string[]) =>
  (await promisify(execFile)(program, args, { cwd: project, timeout: 180_000 })).stdout.trim();

const QUICK_START = [
  'Setting value in storage on server_1 for key-1 to 1',
  'Setting value in storage on server_2 for key-2 to 2',
  'value for key-2 by server_1: 2',
  'value for key-1 by server_2: 1',
];

/** Each marked line must be an error for the compiler. */
const TYPES = `
  import { Hamok, type SomeCodec, cbor } from 'hamok';
  import { connect } from 'hamok/client';
  import { Rights, type ServerConfig, startServer } from 'hamok/node';
  export async function check(hamok: Hamok) {
    const Player = cbor.struct({ name: cbor.string, team: cbor.option(cbor.u8) });
    const players = hamok.createMap({ mapId: 'players', keyCodec: cbor.string, valueCodec: Player });
    const previous: { name: string; team?: number } | undefined = await players.set('a', { name: '' });
    // @ts-expect-error
    await players.set('a', { team: 1 });
    // @ts-expect-error
    players.on('update', (key: number) => key);
    // @ts-expect-error
    await hamok.createRecord<{ level: number }>({ recordId: 'r' }).set('level', 'high');
    // @ts-expect-error
    await hamok.createEmitter<{ said: [string] }>({ emitterId: 'e' }).publish('said', 1);
    // @ts-expect-error
    hamok.createMap<string, number | string>({ mapId: 'm', valueCodec: cbor.u32 });
    hamok.createRecord<{ a: string; b: number }>({
      recordId: 'r',
      payloadsCodec: new Map<'a' | 'b', SomeCodec>([['a', cbor.string], ['b', cbor.u8]]),
    });
    const result = await hamok.transaction({ calls: [players.calls.delete('a')] });
    // @ts-expect-error
    const wrong: string = result.committed ? result.results[0] : '';
    const server: Hamok = await startServer({ address: '', inMemory: true });
    await startServer({ address: '', clients: { listen: '', authorize: (token) => Rights.user(token) } });
    const http = { listening: true, setTimeout() {} };
    await startServer({ address: '', clients: { server: http, authorize: (token, { headers }) => Rights.user(headers.cookie ?? token) } });
    // @ts-expect-error
    await startServer({ address: '', clients: { listen: '', authorize: (token: string, request: object) => undefined } });
    const listenOf = (config: ServerConfig): string => config.clients!.listen;
    const client = await connect({ urls: [], token: async () => '', WebSocket });
    const store = client.store(client.createMap({ mapId: 'p', keyCodec: cbor.string, valueCodec: Player }));
    const name: string | undefined = store.getSnapshot()?.[0]?.[1].name;
    // @ts-expect-error
    const level: number = client.store(client.createRecord<{ level: string }>({ recordId: 'r' })).getSnapshot()!.level;
  }`;

let packed: { filename: string; size: number };

before(async () => {
  [packed] = JSON.parse(await run('npm', 'pack', '--json', root));
  write('package.json', '{ "private": true }');
  await run('npm', 'install', '--offline', '--no-audit', '--no-fund', `./${packed.filename}`);
  const quickStart = fs.readFileSync(join(root, 'examples/quick-start.ts'), 'utf8');
  const sources = ['mts', 'cts'].flatMap((extension) => {
    write(`quick-start.${extension}`, quickStart);
    write(`types.${extension}`, TYPES);
    return [`quick-start.${extension}`, `types.${extension}`];
  });
  const options = '--strict --module node16 --target es2022'.split(' ');
  await run(
    process.execPath,
    join(root, 'node_modules/typescript/bin/tsc'),
    ...options,
    ...sources,
  ).catch((error) => assert.fail(error.stdout));
});
after(() => fs.rmSync(project, { recursive: true }));

test('the package is small, and has no dependencies', (t) => {
  // What a browser loads, as a web server compresses it.
  const read = (name: string) => fs.readFileSync(join(project, 'node_modules/hamok/dist', name));
  const files = ['core.js', 'engine.js', 'hamok.mjs', 'async.mjs'];
  const entry = gzipSync(Buffer.concat(files.map(read))).length;
  const sizes = `${packed.size} bytes, and ${entry} for browsers`;
  t.diagnostic(sizes);
  assert(entry <= 615_000, sizes);
  const installed = fs.readdirSync(join(project, 'node_modules'));
  assert.deepEqual(
    installed.filter((name) => !name.startsWith('.')),
    ['hamok'],
  );
});

test('the client is one file, which works in both formats', async (t) => {
  const code = fs.readFileSync(join(project, 'node_modules/hamok/dist/client.mjs'), 'utf8');
  t.diagnostic(`${gzipSync(code).length} bytes with gzip`);
  assert.doesNotMatch(code, /WebAssembly/);
  const program = `
    const WebSocket = class extends EventTarget { close() {} };
    const client = new HamokClient({ urls: ['ws://127.0.0.1:1'], token: '', WebSocket });
    // The codecs of \`hamok\` serve a client, too.
    const keyCodec = require('hamok').cbor.tuple(cbor.u8, cbor.ascending(cbor.u8));
    const map = client.createMap({ mapId: 'map', keyCodec, requestTimeoutInMs: 1 });
    map.prefix(1).range({ min: 1 }).read().catch((it) => (console.log(it.code), client.close()));`;
  for (const load of ['require', 'import']) {
    const entry = `Promise.resolve(${load}('hamok/client')).then(({ HamokClient, cbor }) => {${program}})`;
    assert.equal(await run(process.execPath, '-e', entry), 'TimedOut');
  }
});

test('the package has the licences of the crates in its engines', () => {
  const notices = fs.readFileSync(join(project, 'node_modules/hamok/dist/NOTICES'), 'utf8');
  assert.match(notices, /^## litemap\n\nUNICODE LICENSE/m);
  assert.match(notices, /^## .*\bserde\b/m);
  assert.match(notices, /^## .*\bbytes\b/m);
  assert.match(notices, /^## fflate\n\nMIT License/m);
  assert.doesNotMatch(notices, /^## .*\btokio\b/m);
});

test('the quick start runs and exits, as a module and as CommonJS', async () => {
  for (const file of ['quick-start.mjs', 'quick-start.cjs']) {
    assert.equal(await run(process.execPath, file), QUICK_START.join('\n'));
  }
});

test('all entries have the same classes, and the asynchronous one does not block', async () => {
  const program = `
    import { createRequire } from 'node:module';
    import { HamokError } from 'hamok';
    import { startServer } from 'hamok/node';
    WebAssembly.Module = undefined;
    const { Hamok } = await import('hamok/async');
    console.log(new Hamok() instanceof createRequire(import.meta.url)('hamok').Hamok);
    console.log(await startServer({}).catch((error) => error instanceof HamokError));`;
  write('entries.mjs', program);
  assert.equal(await run(process.execPath, 'entries.mjs'), 'true\ntrue');
});

test('Node.js gets the engine that is optimized for speed', async () => {
  const program = `
    WebAssembly.Module = new Proxy(WebAssembly.Module, {
      construct: (Module, [bytes]) => (console.log(bytes.length), new Module(bytes)),
    });
    new (require('hamok').Hamok)();`;
  const { size } = fs.statSync(join(root, 'build/server.wasm'));
  assert.equal(await run(process.execPath, '-e', program), `${size}`);
});

test('an uncaught error prints a short stack, which source maps translate', async () => {
  write('uncaught.mjs', `import { Hamok } from 'hamok';\nnew Hamok({ tickInMs: 0 });`);
  for (const [flags, frame] of [
    [[], /at requireInteger .*core\.js:\d+/],
    [['--enable-source-maps'], /at requireInteger .*src.error\.ts:\d+/],
  ] as const) {
    const { stderr } = await run(process.execPath, ...flags, 'uncaught.mjs').catch((it) => it);
    assert(stderr.length < 4000, `${stderr.length} characters`);
    assert.match(stderr, /^HamokError: tickInMs must be/m);
    assert.match(stderr, frame);
  }
});

/** Returns a program that writes to a map, with `hamok` from this source code. */
const writing = (hamok: string) => `
  (async () => {
    const hamok = ${hamok};
    const map = hamok.createMap({ mapId: 'größe' });
    const all = Array.from({ length: 300 }, () => map.set('€', '\\ufeff' + '🎲'.repeat(40)));
    hamok.start();
    await Promise.all(all);
    console.log([...map.keys()] + map.get('€').length);
    await hamok.close();
  })();`;
const WRITTEN = '€81';

/** Bundles a program, runs it, and returns its output. */
async function bundled(contents: string, options: BuildOptions): Promise<string> {
  const outfile = join(project, `bundle.${options.format === 'esm' ? 'mjs' : 'cjs'}`);
  await build({ stdin: { contents, resolveDir: project }, bundle: true, outfile, ...options });
  return run(process.execPath, outfile);
}

test('esbuild bundles a server for Node.js, as a module and as CommonJS', async () => {
  const program = `
    import { Hamok, HamokError } from 'hamok';
    import { startServer } from 'hamok/node';
    ${writing(`await startServer({ address: '' }).catch(
      (error) => error instanceof HamokError && new Hamok({ found: true }))`)}`;
  for (const format of ['esm', 'cjs'] as const) {
    assert.equal(await bundled(program, { platform: 'node', format, minify: true }), WRITTEN);
  }
});

test('the asynchronous entry works with the conditions and the target of Vite 6', async () => {
  const program = `import { Hamok } from 'hamok/async'; ${writing('new Hamok({ found: true })')}`;
  const conditions = ['module', 'production'];
  // Vite also indents CommonJS, which changes any string that spans several lines.
  const setup = (build: PluginBuild) =>
    build.onLoad({ filter: /\.js$/ }, ({ path }) => ({
      contents: fs.readFileSync(path, 'utf8').replace(/^/gm, '\t'),
    }));
  const options = { target: 'es2020', conditions, plugins: [{ name: 'indent', setup }] };
  assert.equal(await bundled(program, { format: 'esm', ...options }), WRITTEN);
});

test('`load` unpacks the engine for browsers while other tasks run', async () => {
  const program = `
    import { Hamok, load } from 'hamok';
    WebAssembly.Module = undefined;
    let turns = 0;
    const count = () => (turns++, setImmediate(count).unref());
    const { compile } = WebAssembly;
    WebAssembly.compile = (bytes) => (console.log(turns > 10), compile(bytes));
    count();
    await load();
    ${writing('new Hamok({ found: true })')}`;
  assert.equal(await bundled(program, { format: 'esm' }), `true\n${WRITTEN}`);
});

test('the package works with the few globals that Jest has with jsdom', async () => {
  const contents = `const { Hamok } = require('hamok'); ${writing('new Hamok({ found: true })')}`;
  const outfile = join(project, 'jsdom.js');
  // Jest selects the entry for browsers, and runs it in another realm.
  await build({ stdin: { contents, resolveDir: project }, bundle: true, outfile });
  const globals = `console, setTimeout, clearTimeout, queueMicrotask, performance,
    AbortController, crypto: require('node:crypto').webcrypto`;
  const program = `vm.runInNewContext(fs.readFileSync('jsdom.js', 'utf8'), { ${globals} })`;
  assert.equal(await run(process.execPath, '-e', program), WRITTEN);
});

test('the quick start runs in Chromium, without a bundler', needs('chromium'), async (t) => {
  const imports = { hamok: './node_modules/hamok/dist/hamok.mjs' };
  const script = '<script type="module" src="quick-start.mjs"></script>';
  write('index.html', `<script type="importmap">${JSON.stringify({ imports })}</script>${script}`);
  const [{ browser, close }, site] = await Promise.all([launch(), serve(project)]);
  t.after(() => (site.close(), close()));
  const [page, lines] = [await browser.newPage(), [] as string[]];
  await new Promise((resolve, reject) => {
    page.on('console', (message) => lines.push(message.text()) === 4 && resolve(undefined));
    page.on('pageerror', reject).goto(site.url, { timeout: 120_000 }).catch(reject);
  });
  assert.deepEqual(lines, QUICK_START);
});
