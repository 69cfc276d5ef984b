// Builds the playground as one file, which needs no server. `build.mjs` runs this.

import fs from 'node:fs';
import { build } from 'esbuild';

const read = (name) => fs.readFileSync(`playground/${name}`, 'utf8');
const { outputFiles } = await build({
  entryPoints: ['playground/main.ts'],
  bundle: true,
  format: 'esm',
  minify: true,
  target: 'es2022',
  write: false,
});
const parts = {
  style: `<style>${read('style.css')}</style>`,
  program: highlighted(read('program.ts')),
  script: `<script type="module">${outputFiles[0].text}</script>`,
  notices: `<!--\n${fs.readFileSync('dist/NOTICES', 'utf8')}\n-->`,
};
const page = read('index.html').replace(/<!-- (\w+) -->/g, (_, name) => parts[name]);
fs.mkdirSync('playground/dist', { recursive: true });
fs.writeFileSync('playground/dist/index.html', page);

function highlighted(code) {
  const keywords = "async|await|class|const|export|for|from(?= ')|if|import|new|readonly|return";
  const token = new RegExp(`(/\\*\\*.*?\\*/)|('.*?')|\\b(?:${keywords})\\b`, 'g');
  const escaped = code.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  return escaped.replace(token, (text, comment, string) => {
    return `<span class="${comment ? 'comment' : string ? 'string' : 'keyword'}">${text}</span>`;
  });
}
