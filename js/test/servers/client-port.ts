// A server in Node.js with a port for clients.

import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { HamokError } from 'hamok';
import { type HamokClient, type HamokClientConfig, connect } from 'hamok/client';
import type { ClientPortConfig, HamokServer, Rights, TlsConfig } from 'hamok/node';
import WebSocket from 'ws';
import { PATIENCE, type World } from './support.js';

export const ECDSA = 'ec -pkeyopt ec_paramgen_curve:P-256';

export interface Served {
  hamok: HamokServer;
  problems: HamokError[];
  tokens: Map<string, () => Rights | Promise<Rights>>;
  address: string;
  listen: string;
  url: string;
  client(token: HamokClientConfig['token'], Socket?: typeof WebSocket): Promise<HamokClient>;
  admit(rights: Rights): Promise<HamokClient>;
}

/** Starts a server that looks tokens up in `tokens`. */
export async function serve(world: World, more: Partial<ClientPortConfig> = {}): Promise<Served> {
  const [address, listen] = await world.addresses();
  const tokens = new Map<string, () => Rights | Promise<Rights>>();
  const authorize = (token: string) => tokens.get(token)?.();
  const { hamok, problems } = await world.local({
    address,
    clients: { listen, authorize, ...more },
  });
  await hamok.waitUntilReady();
  const url = `${more.tls ? 'wss' : 'ws'}://${listen}`;
  const client = async (token: HamokClientConfig['token'], Socket = WebSocket) => {
    const it = await connect({
      urls: [url],
      token,
      WebSocket: Socket,
      requestTimeoutInMs: PATIENCE,
    });
    world.defer(() => it.close());
    return it;
  };
  const admit = (rights: Rights) => (tokens.set('token', () => rights), client('token'));
  return { hamok: hamok as HamokServer, problems, tokens, address, listen, url, client, admit };
}

export function trusting({ ca }: TlsConfig): typeof WebSocket {
  class Trusting extends WebSocket {
    constructor(url: string) {
      super(`${url}/hamok`, { ca: Buffer.from(ca), maxVersion: 'TLSv1.2' });
    }
  }
  return Trusting as never;
}

/** Returns a certificate as public authorities issue them: only for servers, and with an intermediate one. */
export async function issue(world: World, algorithm: string, days = 3650): Promise<TlsConfig> {
  const script = `set -e
    authority='req -x509 -newkey ${ECDSA} -nodes -days 3650'
    openssl $authority -subj /CN=root -keyout root.key -out root
    openssl $authority -subj /CN=issuer -keyout issuer.key -out issuer -CA root -CAkey root.key
    openssl req -newkey ${algorithm} -nodes -subj /CN=port -keyout key -out request \\
      -addext subjectAltName=IP:127.0.0.1 -addext extendedKeyUsage=serverAuth
    openssl x509 -req -in request -copy_extensions copy -days ${days} -CA issuer -CAkey issuer.key -out own`;
  const cwd = world.folder();
  mkdirSync(cwd);
  await promisify(execFile)('bash', ['-c', script], { cwd });

  const read = (name: string): string => readFileSync(join(cwd, name), 'utf8');
  return { ca: read('root'), cert: read('own') + read('issuer'), key: read('key') };
}
