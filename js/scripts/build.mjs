// Builds the package into `dist`, and the playground into `playground/dist`.
//
// With HAMOK_WASM and HAMOK_SERVER_WASM, it takes those files instead of compiling the engines.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import zlib from 'node:zlib';
import { build } from 'esbuild';
import { compress } from 'lzma1';
import { notices } from './notices.mjs';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const { HAMOK_WASM, HAMOK_SERVER_WASM } = process.env;
// An engine that is not optimized is several times as large, and is only used during development.
const effort = (wasm, highest) => (wasm.length < 5e6 ? highest : 1);
const engine = pack('engine', HAMOK_WASM ?? compile('wasm'), (wasm) =>
  compress(wasm, effort(wasm, 7)),
);
const serverEngine = pack(
  'server',
  HAMOK_SERVER_WASM ?? compile('wasm-server', '--features=server'),
  (wasm) => brotli(wasm, effort(wasm, 11)),
);
fs.mkdirSync('dist', { recursive: true });

// `core.js` is valid as a module and as CommonJS, so all entries share one copy of the code and the
// engine. It leaves its exports in a global variable whose name depends on its content.
const core = await bundle('src/index.ts', {
  format: 'iife',
  globalName: 'core',
  define: { ENGINE: engine },
});
const digest = createHash('sha256').update(core).digest('hex').slice(0, 16);
const shared = `globalThis[Symbol.for('hamok ${digest}')]`;
write('core.js', `'use strict';\n${shared} ??= (() => {\n${core}return core;\n})();`);
// So Node.js and TypeScript take `.js` and `.d.ts` for CommonJS, which both formats can load.
write('package.json', '{ "type": "commonjs" }');
write('hamok.cjs', `require('./core.js');\nmodule.exports = ${shared};`);
const names = Object.keys(createRequire(import.meta.url)('../dist/hamok.cjs')).join(', ');
write('hamok.mjs', `import './core.js';\nexport const { ${names} } = ${shared};`);
write(
  'async.mjs',
  `import { load } from './hamok.mjs';\nawait load();\nexport * from './hamok.mjs';`,
);

const library = { path: './hamok.cjs', external: true };
const setup = (build) => build.onResolve({ filter: /^\.\.\/(index|error)\.js$/ }, () => library);
const plugins = [{ name: 'library', setup }];
const forNode = {
  format: 'cjs',
  platform: 'node',
  plugins,
  define: { SERVER_ENGINE: serverEngine },
};
write('node.cjs', await bundle('src/node/index.ts', forNode));
write('node.mjs', `export * from './node.cjs';`);

write('hamok.d.mts', `export * from './types/index.js';`);
write('node.d.mts', `export * from './types/node/index.js';`);
fs.rmSync('dist/types', { recursive: true, force: true });
run(process.execPath, ['node_modules/typescript/bin/tsc', '-p', 'tsconfig.build.json']);
removeUnusedTypes();
for (const license of ['LICENSE-APACHE', 'LICENSE-MIT'])
  fs.copyFileSync(`../${license}`, `dist/${license}`);
write('NOTICES', notices());

await import('./playground.mjs');

/** Returns a module as a literal in Base64. To compress it takes a while, so the result is kept. */
function pack(name, file, compress) {
  const [wasm, copy, packed] = [
    fs.readFileSync(file),
    `build/${name}.wasm`,
    `build/${name}.packed`,
  ];
  if (!fs.existsSync(packed) || !wasm.equals(fs.readFileSync(copy))) {
    fs.mkdirSync('build', { recursive: true });
    fs.rmSync(packed, { force: true });
    // The test that replays simulated runs reads it, too.
    fs.writeFileSync(copy, wasm);
    fs.writeFileSync(packed, compress(wasm));
  }
  return JSON.stringify(fs.readFileSync(packed, 'base64'));
}

function brotli(bytes, quality) {
  const { BROTLI_PARAM_QUALITY: QUALITY, BROTLI_PARAM_LGWIN: WINDOW } = zlib.constants;
  return zlib.brotliCompressSync(bytes, { params: { [QUALITY]: quality, [WINDOW]: 24 } });
}

function compile(profile, ...features) {
  const target = path.resolve(process.env.CARGO_TARGET_DIR ?? '../target', 'js');
  // Messages of panics would contain the paths of this machine.
  const cargoHome = process.env.CARGO_HOME ?? path.join(os.homedir(), '.cargo');
  const flags = `--remap-path-prefix=${cargoHome}=`;
  const options = `--locked -p hamok-js --profile ${profile} --target wasm32-unknown-unknown`.split(
    ' ',
  );
  const env = { CARGO_TARGET_DIR: target, CARGO_ENCODED_RUSTFLAGS: flags };
  run('cargo', ['build', ...options, ...features], env);
  return path.join(target, `wasm32-unknown-unknown/${profile}/hamok_js.wasm`);
}

function run(program, args, env = {}) {
  execFileSync(program, args, { stdio: 'inherit', env: { ...process.env, ...env } });
}

function write(name, text) {
  fs.writeFileSync(`dist/${name}`, `${text}\n`);
}

async function bundle(entry, options) {
  const { outputFiles } = await build({
    entryPoints: [entry],
    bundle: true,
    write: false,
    target: 'es2022',
    // Names stay, for stack traces.
    minifySyntax: true,
    minifyWhitespace: true,
    ...options,
  });
  return outputFiles[0].text;
}

/** Removes the declarations that no entry imports. */
function removeUnusedTypes() {
  const used = new Set(['index.d.ts', 'node/index.d.ts'].map((it) => path.join('dist/types', it)));
  for (const file of used) {
    for (const [, name] of fs.readFileSync(file, 'utf8').matchAll(/['"](\.[^'"]*)\.js['"]/g)) {
      used.add(path.join(path.dirname(file), `${name}.d.ts`));
    }
  }
  for (const name of fs.readdirSync('dist/types', { recursive: true })) {
    const file = path.join('dist/types', name);
    if (name.endsWith('.d.ts') && !used.has(file)) fs.rmSync(file);
  }
}
