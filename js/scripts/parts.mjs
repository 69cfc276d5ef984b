// Writes the JavaScript of the package: its parts, and the entries that combine them.
//
// A part is a script that is valid as a module and as CommonJS, since it imports nothing. It stores a
// function in a global object, whose name depends on the content of all parts. The first entry that
// needs the part calls that function with the modules of Node.js. So all entries share one copy of
// each class, and a bundle in either format has no `require` of the wrong kind.

import assert from 'node:assert';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import { build, transformSync } from 'esbuild';
import { withLinesOnly } from './source-maps.mjs';

/** In the part `node`, these imports lead to other parts. */
const OTHER_PARTS = { '../index.js': 'core', '../error.js': 'core', './engine.js': 'serverEngine' };

/**
 * @param {Buffer} small the packed engine for browsers
 * @param {Buffer} server the packed engine for Node.js
 */
export async function writeCode(small, server) {
  const parts = await Promise.all([
    bundle('core', 'core.js', 'src/index.ts', { inject: ['src/engine/text.ts'] }),
    bundle('smallEngine', 'engine.js', 'src/engine/small.ts', { engine: small }),
    bundle('serverEngine', 'server-engine.js', 'src/node/engine.ts', { engine: server }),
    bundle('node', 'server.js', 'src/node/index.ts', { others: OTHER_PARTS }),
  ]);
  const hash = createHash('sha256').update(parts.map(({ code }) => code).join(''));
  const shared = `globalThis[Symbol.for('hamok ${hash.digest('hex').slice(0, 16)}')]`;
  for (const { file, code, map } of parts) {
    const link = map ? `\n//# sourceMappingURL=${file}.map` : '';
    write(file, `${code}})(${shared} ??= { make: {} });${link}`);
    if (map) write(`${file}.map`, map);
  }
  // So Node.js and TypeScript take `.js` and `.d.ts` for CommonJS, which both formats can load.
  write('package.json', '{ "type": "commonjs" }');
  const [core, smallEngine, serverEngine, node] = parts;
  writeEntry('hamok', [smallEngine, core], shared);
  writeEntry('hamok-node', [serverEngine, core], shared);
  writeWithFallback('hamok-node.mjs', { fast: serverEngine, small: smallEngine, core }, shared);
  writeEntry('node', [serverEngine, core, node], shared);
  writeAsync('async.mjs', 'hamok.mjs', 'await load();');
  writeAsync('async-node.mjs', 'hamok-node.mjs', 'await load();');
  // Up to version 6, Vite refuses an `await` outside of functions. `new Hamok()` reports a failure.
  writeAsync('async-vite.mjs', 'hamok.mjs', 'load().catch(() => {});');
}

/**
 * @typedef {{ name: string, file: string, code: string, map?: string, builtins: string[] }} Part
 * @param {string} name
 * @param {string} file
 * @param {string} entry
 * @param {{ inject?: string[], engine?: Buffer, others?: Record<string, string> }} options
 * @returns {Promise<Part>}
 */
async function bundle(name, file, entry, { inject = [], engine, others = {} }) {
  const builtins = new Set();
  // Each import from outside becomes a module that returns what the entry has passed.
  const outside = (build) => {
    build.onResolve({ filter: /./ }, ({ path, importer }) => {
      const other = /(node|browser)[\\/][^\\/]*$/.test(importer) && others[path];
      if (path.startsWith('node:')) builtins.add(path);
      else if (!other) return undefined;
      return { namespace: 'outside', path: other ? `PARTS.${other}` : `BUILTINS['${path}']` };
    });
    build.onLoad({ filter: /./, namespace: 'outside' }, ({ path }) => ({
      contents: `module.exports = ${path};`,
    }));
  };
  // It is not minified, since Node.js prints the line of an uncaught error.
  const { outputFiles } = await build({
    entryPoints: [entry],
    outfile: `dist/${file}`,
    bundle: true,
    write: false,
    format: 'iife',
    globalName: 'part',
    target: 'es2022',
    inject,
    plugins: [{ name: 'outside', setup: outside }, withoutComments],
    banner: { js: `'use strict';\n((PARTS) => {\nPARTS.make.${name} = (BUILTINS) => {` },
    sourcemap: !engine && 'external',
    // With the sources, the packed file would exceed its limit.
    sourcesContent: false,
  });
  const [code, map] = ['.js', '.map'].map((end) => outputFiles.find((it) => it.path.endsWith(end)));
  // Minifiers keep the lines of a template.
  const text = engine?.toString('base64').replace(/.{4000}/g, '$&\n');
  const constant = text ? `const ENGINE = \`\n${text}\`;\n` : '';
  const rest = `${constant}return part;\n};\n`;
  return {
    name,
    file,
    code: withoutIndentation(code.text + rest),
    map: map && withLinesOnly(map.text),
    builtins: [...builtins].sort(),
  };
}

/**
 * Removes the indentation, and the comments of the bundler. The lines remain, and so does their source map.
 *
 * @param {string} code a part without its closing brackets
 * @returns {string}
 */
function withoutIndentation(code) {
  const result = code.replace(/^ +(\/\/ .*)?/gm, '');

  /** @type {(part: string) => string} */
  const minified = (part) => transformSync(`${part}})();`, { minifyWhitespace: true }).code;
  assert(minified(result) === minified(code), 'a text with several lines has lost its indentation');
  return result;
}

/** Empties the lines that contain only a comment. The declarations have those that matter to users. */
const withoutComments = {
  name: 'comments',
  /** @param {import('esbuild').PluginBuild} build */
  setup(build) {
    const comments = /^ *(\/\/.*|\/\*\*(?:(?!\*\/)[^])*\*\/)$/gm;
    build.onLoad({ filter: /\.ts$/ }, ({ path }) => ({
      contents: fs.readFileSync(path, 'utf8').replace(comments, (it) => it.replace(/./g, '')),
      loader: 'ts',
    }));
  },
};

/**
 * Writes a module and a file of CommonJS that export the last part.
 *
 * @param {string} name
 * @param {Part[]} parts
 * @param {string} shared
 */
function writeEntry(name, parts, shared) {
  const builtins = [...new Set(parts.flatMap((part) => part.builtins))];
  const setUp = (module) => [
    `const parts = ${shared};`,
    `const builtins = { ${builtins.map((it, i) => `'${it}': ${module(it, i)}`).join(', ')} };`,
    ...parts.map(({ name }) => `parts.${name} ??= parts.make.${name}(builtins);`),
  ];
  const exported = `parts.${parts.at(-1).name}`;
  write(
    `${name}.cjs`,
    ...parts.map(({ file }) => `require('./${file}');`),
    ...setUp((it) => `require('${it}')`),
    `module.exports = ${exported};`,
  );
  const names = Object.keys(createRequire(import.meta.url)(`../dist/${name}.cjs`)).join(', ');
  write(
    `${name}.mjs`,
    ...builtins.map((it, i) => `import builtin${i} from '${it}';`),
    ...parts.map(({ file }) => `import './${file}';`),
    ...setUp((_, i) => `builtin${i}`),
    `export const { ${names} } = ${exported};`,
  );
}

/**
 * Replaces the module that Node.js loads for `hamok` by one without imports of Node.js. A page can then load
 * it, too, from a server that has found it with `import.meta.resolve`.
 *
 * @param {string} file
 * @param {{ fast: Part, small: Part, core: Part }} parts
 * @param {string} shared
 */
function writeWithFallback(file, { fast, small, core }, shared) {
  const builtins = fast.builtins.map((it) => `'${it}': builtin('${it}')`).join(', ');
  write(
    file,
    ...[fast, small, core].map((part) => `import './${part.file}';`),
    `const parts = ${shared};`,
    `const builtin = globalThis.process?.getBuiltinModule;`,
    `if (builtin) parts.${fast.name} ??= parts.make.${fast.name}({ ${builtins} });`,
    `else parts.${small.name} ??= parts.make.${small.name}({});`,
    `parts.${core.name} ??= parts.make.${core.name}({});`,
    fs.readFileSync(`dist/${file}`, 'utf8').trimEnd().split('\n').at(-1),
  );
}

/** @type {(file: string, entry: string, statement: string) => void} */
function writeAsync(file, entry, statement) {
  write(file, `import { load } from './${entry}';`, statement, `export * from './${entry}';`);
}

/** @type {(name: string, ...lines: string[]) => void} */
export function write(name, ...lines) {
  fs.writeFileSync(`dist/${name}`, `${lines.join('\n')}\n`);
}
