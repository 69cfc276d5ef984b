// Writes `hamok/client`: one minified file in each format, which imports nothing.

import fs from 'node:fs';
import path from 'node:path';
import { build, transform } from 'esbuild';
import { minify } from 'terser';

/**
 * Needs the declarations in `dist/types`. A property that no declaration has, neither of this package nor of its
 * platforms, is internal. So it gets a short name.
 */
export async function writeClient() {
  const declared = new Set([
    ...wordsIn('dist/types', /^(?!(browser|config|engine|group|hamok|node|status)\b).*\.ts$/),
    ...wordsIn('node_modules/typescript/lib', /^lib\.(dom|es\d+)(\.[\w.]+)?\.d\.ts$/),
    // These are of Node.js, or pass between the codecs of `hamok` and of `hamok/client`.
    ...wordsIn('src', /^(context|cbor.\w+)\.ts$/),
    // The code may use a string as the name of a property.
    ...wordsIn('src', /^(client|collections).\w+\.ts$/, /(?<=')\w+(?=')/g),
  ]);
  const internal = new Set(wordsIn('src', /\.ts$/).filter((word) => !declared.has(word)));
  const { outputFiles } = await build({
    entryPoints: ['src/client/index.ts'],
    format: 'esm',
    bundle: true,
    write: false,
    target: 'es2022',
    inject: ['src/engine/text.ts'],
    minify: true,
    mangleProps: new RegExp(`^(${[...internal].join('|')})$`),
  });
  // Its output compresses 3 % better. Lines are short, since Node.js prints that of an uncaught error.
  const options = { module: true, ecma: 2020, format: { max_line_len: 1000 } };
  const { code } = await minify(outputFiles[0].text, options);
  const asCommonJs = await transform(code, { format: 'cjs', minify: true, lineLimit: 1000 });
  fs.writeFileSync('dist/client.mjs', code);
  fs.writeFileSync('dist/client.cjs', asCommonJs.code);
}

/** @type {(folder: string, names: RegExp, word?: RegExp) => string[]} */
function wordsIn(folder, names, word = /\w+/g) {
  const files = fs.readdirSync(folder, { recursive: true }).filter((name) => names.test(name));
  const code = files.map((name) => fs.readFileSync(path.join(folder, name), 'utf8')).join('\n');
  return code.replace(/^ *(\/\/|\/?\*).*/gm, '').match(word);
}
