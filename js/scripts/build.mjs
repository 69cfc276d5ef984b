// Builds the package into `dist`, and the playground into `playground/dist`.
//
// With HAMOK_WASM and HAMOK_SERVER_WASM, it takes those files instead of compiling the engines.

import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import zlib from 'node:zlib';
import { deflateAsync } from '@gfx/zopfli';
import { tsImport } from 'tsx/esm/api';
import { writeClient, writeReact } from './client.mjs';
import { notices } from './notices.mjs';
import { write, writeCode } from './parts.mjs';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const { splitOperands } = await tsImport('../src/engine/operands.ts', import.meta.url);
const { HAMOK_WASM, HAMOK_SERVER_WASM } = process.env;
const engine = await pack('engine', HAMOK_WASM ?? compile('wasm'), deflate);
const serverEngine = await pack(
  'server',
  HAMOK_SERVER_WASM ?? compile('wasm-server', '--features=server'),
  brotli,
);
fs.mkdirSync('dist', { recursive: true });

await writeCode(engine, serverEngine);

write('hamok.d.mts', `export * from './types/index.js';`);
write('node.d.mts', `export * from './types/node/index.js';`);
write('client.d.mts', `export * from './types/client/index.js';`);
write('react.d.mts', `export * from './types/react/index.js';`);
// The original library has the type of its stores at `hamok/lib/collections/RemoteMap`. The value lets that import
// run where types are only stripped.
write('remote-map.d.cts', `export type { PlainRemoteMap as RemoteMap } from './types/index.js';`);
write('remote-map.cjs', 'exports.RemoteMap = undefined;');
fs.rmSync('dist/types', { recursive: true, force: true });
run(process.execPath, ['node_modules/typescript-7/bin/tsc', '-p', 'tsconfig.build.json']);
removeUnusedTypes();
await writeClient();
await writeReact();
for (const license of ['LICENSE-APACHE', 'LICENSE-MIT'])
  fs.copyFileSync(`../${license}`, `dist/${license}`);
write('NOTICES', notices());

await import('./playground.mjs');

/** Returns a compressed module. That takes a while, so the result is kept. */
async function pack(name, file, compress) {
  const [wasm, copy, packed] = [
    fs.readFileSync(file),
    `build/${name}.wasm`,
    `build/${name}.${compress.name}`,
  ];
  if (!fs.existsSync(packed) || !wasm.equals(fs.readFileSync(copy))) {
    fs.mkdirSync('build', { recursive: true });
    fs.rmSync(packed, { force: true });
    // The test that replays simulated runs reads it, too.
    fs.writeFileSync(copy, wasm);
    fs.writeFileSync(packed, await compress(splitOperands(wasm)));
  }
  return fs.readFileSync(packed);
}

function deflate(bytes) {
  // Zopfli saves 6 %, but takes too long for an engine that is not optimized.
  return isOptimized(bytes)
    ? deflateAsync(bytes, { numiterations: 5 })
    : zlib.deflateRawSync(bytes);
}

function brotli(bytes) {
  const quality = isOptimized(bytes) ? 11 : 1;
  const { BROTLI_PARAM_QUALITY: QUALITY, BROTLI_PARAM_LGWIN: WINDOW } = zlib.constants;
  return zlib.brotliCompressSync(bytes, { params: { [QUALITY]: quality, [WINDOW]: 24 } });
}

/** An engine that is not optimized is several times as large, and is only used during development. */
function isOptimized(bytes) {
  return bytes.length < 5e6;
}

function compile(profile, ...features) {
  const target = path.resolve(process.env.CARGO_TARGET_DIR ?? '../target', 'js');
  // Messages of panics would contain the paths of this machine.
  const cargoHome = process.env.CARGO_HOME ?? path.join(os.homedir(), '.cargo');
  const flags = [`--remap-path-prefix=${cargoHome}=`, '--cfg=hamok_npm'].join('\x1f');
  const options = `--locked -p hamok-js --profile ${profile} --target wasm32-unknown-unknown`.split(
    ' ',
  );
  const env = { CARGO_TARGET_DIR: target, CARGO_ENCODED_RUSTFLAGS: flags };
  // Cargo omits link-time optimization if it also builds the `rlib`, which only the example needs.
  const command = ['rustc', '--lib', '--crate-type=cdylib', ...options, ...features];
  // By default, the linker pads each index and address to five bytes.
  run('cargo', [...command, '--', '-Clink-arg=--compress-relocations'], env);
  return path.join(target, `wasm32-unknown-unknown/${profile}/hamok_js.wasm`);
}

function run(program, args, env = {}) {
  execFileSync(program, args, { stdio: 'inherit', env: { ...process.env, ...env } });
}

/** Removes the declarations that no entry imports. */
function removeUnusedTypes() {
  const used = new Set(
    ['.', 'node', 'client', 'react'].map((it) => path.join('dist/types', it, 'index.d.ts')),
  );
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
