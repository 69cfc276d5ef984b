// An ordinary web server, with the page and a login. That login has no passwords: a visitor can choose any guest.

import { readFileSync } from 'node:fs';
import { type Server, createServer } from 'node:http';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import { GUESTS } from './constants.js';
import { login } from './login.js';

const path = (name: string) => fileURLToPath(new URL(name, import.meta.url));

/** The page connects to these URLs. */
export function createSite(urls: string[], tokenSeconds: number): Server {
  const files = new Map([
    ['/', { type: 'text/html', content: readFileSync(path('index.html'), 'utf8') }],
    ['/style.css', { type: 'text/css', content: readFileSync(path('style.css'), 'utf8') }],
    ['/page.js', { type: 'text/javascript', content: bundlePage(urls) }],
  ]);
  const otherServers = urls.filter((url) => !url.startsWith('/')).join(' ');
  const policy = `default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self' ${otherServers}; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'`;

  return createServer(({ url = '' }, response) => {
    response.setHeader('content-security-policy', policy).setHeader('cache-control', 'no-cache');
    const send = (type: string, content: string) =>
      response.setHeader('content-type', `${type}; charset=utf-8`).end(content);

    const file = files.get(url.split('?')[0]!);
    if (file) return send(file.type, file.content);

    const guest = GUESTS.find((name) => url === `/login/${name}`);
    if (!guest) return response.writeHead(404).end();
    response.setHeader('cache-control', 'no-store');
    send('application/json', JSON.stringify(login(guest, tokenSeconds)));
  });
}

function bundlePage(urls: string[]): string {
  const { outputFiles } = buildSync({
    entryPoints: [path('page/main.tsx')],
    // An installed package needs no aliases.
    alias: {
      'hamok/client': path('../../src/client/index.ts'),
      'hamok/react': path('../../src/react/index.ts'),
    },
    define: { SERVERS: JSON.stringify(urls) },
    bundle: true,
    format: 'esm',
    write: false,
  });
  return outputFiles[0]!.text;
}
