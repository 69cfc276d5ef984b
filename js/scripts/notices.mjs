// Collects the licences of the crates in the engines and of `fflate`, which must accompany copies of the package.

import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';

const TARGET = 'wasm32-unknown-unknown';

/** Returns each licence text after the names of its crates. Where there is a choice, it is MIT. */
export function notices() {
  const edges = '--edges normal,no-proc-macro --prefix none';
  const used = cargo(`tree -p hamok-js --all-features --target ${TARGET} ${edges}`).split('\n');
  const { packages } = JSON.parse(
    cargo(`metadata --all-features --format-version 1 --filter-platform ${TARGET}`),
  );
  const crates = new Map();
  for (const { name, version, source, manifest_path } of packages) {
    if (!source || !used.includes(`${name} v${version}`)) continue;
    const text = licenceIn(path.dirname(manifest_path));
    crates.set(text, [...(crates.get(text) ?? []), name]);
  }
  const parts = [...crates].map(([text, names]) => `## ${names.join(', ')}\n\n${text}`);
  parts.push(`## fflate\n\n${licenceIn('node_modules/fflate')}`);
  return [INTRODUCTION, ...parts].join('\n\n');
}

const INTRODUCTION = `The engines contain the crates below. They also contain the standard library of Rust, which is
copyright The Rust Project Contributors, under the terms of LICENSE-MIT or LICENSE-APACHE.
The package fflate unpacks the engine for browsers.`;

function licenceIn(folder) {
  const files = ['LICENSE-MIT', 'LICENSE'].map((name) => path.join(folder, name));
  const file = files.find(fs.existsSync);
  if (!file) throw new Error(`${folder} has no licence file`);
  return fs.readFileSync(file, 'utf8').trim();
}

function cargo(command) {
  const options = { encoding: 'utf8', maxBuffer: Infinity, stdio: ['ignore', 'pipe', 'inherit'] };
  return execFileSync('cargo', [...command.split(' '), '--locked', '--color=never'], options);
}
