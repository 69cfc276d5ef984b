// Builds the package when it is packed or installed, or fails with the remedy. It runs without `node_modules`.
//
// npm runs `prepare` for a folder, and pnpm runs `prepack` for a git URL. Both hooks skip this file if `dist/NOTICES`
// exists, which a build writes last. So a built package can be packed without these scripts.

import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { fileURLToPath } from 'node:url';

const FOLDER = fs.realpathSync(fileURLToPath(new URL('..', import.meta.url)));
const TARGET = 'wasm32-unknown-unknown';

/** These override the options of the outer command, which npm passes on in the environment. */
const OWN_OPTIONS = '--prefix=. --include=dev --include=optional --no-global --no-dry-run';

if (!onlyInstallsTools()) {
  process.chdir(FOLDER);
  requireRust();
  if (!hasTools()) run(`npm ci ${OWN_OPTIONS} --ignore-scripts --no-audit --no-fund`);
  run('node scripts/build.mjs');
}

/**
 * `npm ci` and `npm install` in this folder run `prepare`, too. They need neither Rust nor a build.
 *
 * @returns {boolean}
 */
function onlyInstallsTools() {
  const { npm_command: command, npm_config_global: global } = process.env;
  if (process.env.npm_lifecycle_event !== 'prepare') return false;
  if (command === 'pack' || command === 'link' || global === 'true') return false;

  const project = process.env.npm_config_local_prefix ?? process.env.INIT_CWD;
  return project !== undefined && fs.realpathSync(project) === FOLDER;
}

/** @returns {void} */
function requireRust() {
  if (!fs.existsSync('../Cargo.lock')) {
    fail(
      'the Rust sources are missing; use the folder `js` within a clone of the whole repository',
    );
  }

  // With given engines, cargo still lists their licences.
  if (spawnSync('cargo', ['--version']).status !== 0) {
    fail(
      `cargo does not run; install Rust from https://rustup.rs, and run \`rustup target add ${TARGET}\``,
    );
  }
  if (process.env.HAMOK_WASM && process.env.HAMOK_SERVER_WASM) return;

  const query = ['--print=target-libdir', `--target=${TARGET}`];
  const { status, stdout } = spawnSync(process.env.RUSTC ?? 'rustc', query, { encoding: 'utf8' });
  if (status !== 0 || !fs.existsSync(stdout.trim())) {
    fail(`Rust has no target for WebAssembly; run \`rustup target add ${TARGET}\``);
  }
}

/** @returns {boolean} */
function hasTools() {
  const { devDependencies } = JSON.parse(fs.readFileSync('package.json', 'utf8'));
  return Object.keys(devDependencies).every((name) => fs.existsSync(`node_modules/${name}`));
}

/** @type {(command: string) => void} */
function run(command) {
  // Programs read the standard output of `npm pack`. On Windows, only a shell can start npm.
  const { status } = spawnSync(command, {
    shell: true,
    stdio: ['ignore', process.stderr, 'inherit'],
  });
  if (status !== 0) {
    fail(`\`${command}\` has failed; correct the error above, and repeat your command`);
  }
}

/** @type {(reason: string) => never} */
function fail(reason) {
  console.error(`cannot build the package hamok: ${reason}`);
  process.exit(1);
}
