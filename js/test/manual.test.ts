// The TypeScript programs of the manual compile with the declarations of the built package.

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));
/** `tests/released/run manual` sets the folder of the previous release. */
const manual = process.env.HAMOK_MANUAL ?? root;

interface Program {
  file: string;
  text: string;
}

/** A program has the name in its first line, if others import it, and otherwise that of its page and line. */
function programsOf(page: string): Program[] {
  const content = fs.readFileSync(join(manual, page), 'utf8');
  const programs = [];
  for (const block of content.matchAll(/^```(tsx?)\n(.*?)^```/gms)) {
    const [, extension, text = ''] = block;
    const line = content.slice(0, block.index).split('\n').length;
    const name = /^\/\/ (\w+\.tsx?)\n/.exec(text)?.[1];
    programs.push({ file: name ?? `${basename(page, '.md')}-${line}.${extension}`, text });
  }
  return programs;
}

test('the programs of the manual compile', (t) => {
  const chapters = fs.readdirSync(join(manual, 'docs')).map((name) => `docs/${name}`);
  const programs = [...chapters, 'js/README.md'].flatMap(programsOf);
  assert(programs.length > 20, `only ${programs.length} programs were found`);

  // Within a package, its name refers to the package itself.
  const folder = fs.mkdtempSync(join(root, 'js/build/manual-'));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  for (const { file, text } of programs) fs.writeFileSync(join(folder, file), text, { flag: 'wx' });
  fs.copyFileSync(join(manual, 'tests/released/manual.d.ts'), join(folder, 'manual.d.ts'));

  const compilerOptions = { noUnusedLocals: false, noUnusedParameters: false };
  const project = { extends: '../../tsconfig.json', include: ['.'], compilerOptions };
  fs.writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(project));

  const tsc = join(root, 'js/node_modules/typescript/bin/tsc');
  const { status, stdout } = spawnSync(process.execPath, [tsc], { cwd: folder, encoding: 'utf8' });
  assert.equal(status, 0, stdout);
});
