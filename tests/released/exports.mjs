// Prepares two outputs of rustdoc for cargo-semver-checks: `node exports.mjs BEFORE.json AFTER.json`.
//
// That tool ignores what a crate exports from other crates, so this program compares the exported names. The tool
// also ignores changes of a type whose export is hidden, so this program marks those exports as visible.

import { readFileSync, writeFileSync } from 'node:fs';

const files = process.argv.slice(2);
const [before, after] = files.map((file) => JSON.parse(readFileSync(file, 'utf8')));

/** Yields the path and the description of each public item of a module and its submodules. */
function* exportsOf(crate, module = crate.index[crate.root], path = module.name) {
  for (const item of module.inner.module.items.map((id) => crate.index[id])) {
    if (item?.visibility !== 'public') continue;
    const name = `${path}::${item.inner.use?.name ?? item.name}`;
    yield [name, item];

    // A module may be declared here, or exported from another place in the crate.
    const declaration = item.inner.use ? crate.index[item.inner.use.id] : item;
    if (declaration?.inner.module) yield* exportsOf(crate, declaration, name);
  }
}

const present = new Map(exportsOf(after));
const isHidden = (attribute) => JSON.stringify(attribute).includes('doc(hidden)');
for (const [name, released] of exportsOf(before)) {
  const item = present.get(name);
  if (!item) {
    console.error(`error: ${name} is no longer exported`);
    process.exitCode = 1;
  } else if (!released.attrs.some(isHidden)) {
    item.attrs = item.attrs.filter((attribute) => !isHidden(attribute));
  }
}
writeFileSync(files[1], JSON.stringify(after));
