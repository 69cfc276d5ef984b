// Writes `hamok/client`: one minified file in each format, which imports nothing. Also writes `hamok/react`.

import fs from 'node:fs';
import { build, transform } from 'esbuild';
import { minify } from 'terser';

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
  const compress = { passes: 2, sequences: false };
  const options = { module: true, ecma: 2020, compress, format: { max_line_len: 1000 } };
  const { code } = await minify(outputFiles[0].text, options);
  const asCommonJs = await transform(code, { format: 'cjs', minify: true, lineLimit: 1000 });
  fs.writeFileSync('dist/client.mjs', code);
  fs.writeFileSync('dist/client.cjs', asCommonJs.code);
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
