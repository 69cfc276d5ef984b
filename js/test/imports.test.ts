import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { test } from 'node:test';

/** Returns files that import each other in a circle. Imports of types count, too. */
function circleIn(sources: Map<string, string>): string[] | undefined {
  const checked = new Set<string>();
  const visit = (file: string, path: string[]): string[] | undefined => {
    if (path.includes(file)) return [...path.slice(path.indexOf(file)), file];
    if (checked.has(file)) return undefined;
    checked.add(file);
    const names = (sources.get(file) ?? '').matchAll(/(?:from |import[ (])'(\.[^']*)\.js'/g);
    const files = Array.from(names, ([, name]) => posix.join(file, '..', `${name}.ts`));
    return files.map((next) => visit(next, [...path, file])).find(Boolean);
  };
  return [...sources.keys()].map((file) => visit(file, [])).find(Boolean);
}

test('no files import each other in a circle', () => {
  const root = new URL('..', import.meta.url);
  const files = ['src', 'playground', 'examples'].flatMap((folder) =>
    readdirSync(new URL(folder, root), { recursive: true }).map((name) => `${folder}/${name}`),
  );
  const read = (file: string): [string, string] => [
    file,
    readFileSync(new URL(file, root), 'utf8'),
  ];
  const sources = new Map(files.filter((file) => file.endsWith('.ts')).map(read));
  assert.equal(circleIn(sources), undefined);

  sources.set('src/cbor/format.ts', "import type { Type } from './type.js';");
  assert.deepEqual(new Set(circleIn(sources)), new Set(['src/cbor/format.ts', 'src/cbor/type.ts']));
});
