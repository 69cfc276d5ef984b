// Writes `hamok/client`: one minified file in each format, which imports nothing. Also writes `hamok/react`.

import fs from 'node:fs';
import { build, transform } from 'esbuild';
import { minify } from 'terser';

/** Collections use these on their driver, which is always in the same bundle. So the minifier may shorten them. */
const HOST_MEMBERS = [
  'afterWaiting',
  'awaitsResults',
  'expectUnfollowed',
  'isWindingDown',
  'nextTask',
  'ownedKeys',
  'receivers',
  'requireOpen',
  'withCompletion',
  'withdrawsCalls',
];

/** @returns {Promise<void>} */
export async function writeClient() {
  const { outputFiles } = await build({
    entryPoints: ['src/client/index.ts'],
    format: 'esm',
    bundle: true,
    write: false,
    target: 'es2022',
    inject: ['src/engine/text.ts'],
    minify: true,
  });
  // Its output compresses 3 % better. Lines are short, since Node.js prints that of an uncaught error.
  const names = [...internalNames(), ...HOST_MEMBERS];
  const mangle = { properties: { regex: new RegExp(`^(${names.join('|')})$`) } };
  const compress = { passes: 2, sequences: false };
  const options = { module: true, ecma: 2020, compress, mangle, format: { max_line_len: 1000 } };
  const { code } = await minify(outputFiles[0].text, options);
  const asCommonJs = await transform(code, { format: 'cjs', minify: true, lineLimit: 1000 });
  fs.writeFileSync('dist/client.mjs', code);
  fs.writeFileSync('dist/client.cjs', asCommonJs.code);
}

/**
 * Returns the properties that the minifier may shorten. Only the client uses them, and no declaration or string
 * contains them. The minifier keeps the names of the platform by itself.
 *
 * @returns {string[]}
 */
function internalNames() {
  const ofClient = codeIn('src', (file) => file.startsWith('client'));
  const ofOthers = codeIn('src', (file) => !/^(client|node|browser|group)/.test(file));
  const declared = codeIn('dist/types', () => true);
  const quoted = ofClient.match(/'\w+'/g).join();

  const reserved = new Set([ofOthers, declared, quoted].join().match(/\w+/g));
  const properties = new Set(ofClient.match(/(?<=\.)[a-z]\w*/g));
  return [...properties].filter((name) => !reserved.has(name));
}

/**
 * Returns the TypeScript in a folder, without the lines of comments.
 *
 * @param {string} folder
 * @param {(file: string) => boolean} isSelected
 * @returns {string}
 */
function codeIn(folder, isSelected) {
  let code = '';
  for (const file of fs.readdirSync(folder, { recursive: true })) {
    if (file.endsWith('.ts') && isSelected(file))
      code += fs.readFileSync(`${folder}/${file}`, 'utf8');
  }
  return code.replace(/^ *(\/\/|\/\*|\* ).*/gm, '');
}

/**
 * Each format imports the client of the same format, so that a program has one copy of its classes.
 *
 * @returns {Promise<void>}
 */
export async function writeReact() {
  for (const [format, extension] of Object.entries({ esm: 'mjs', cjs: 'cjs' })) {
    const client = { path: `./client.${extension}`, external: true };
    const setup = (plugin) => plugin.onResolve({ filter: /client\/index\.js$/ }, () => client);

    await build({
      entryPoints: ['src/react/index.ts'],
      outfile: `dist/react.${extension}`,
      format,
      bundle: true,
      target: 'es2022',
      external: ['react'],
      plugins: [{ name: 'client', setup }],
      banner: { js: `'use client';` },
    });
  }
}
