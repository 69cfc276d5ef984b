// A server in Node.js with a port for clients.

import type { HamokError } from 'hamok';
import { type HamokClient, type HamokClientConfig, connect } from 'hamok/client';
import type { ClientPortConfig, HamokServer, Rights } from 'hamok/node';
import WebSocket from 'ws';
import { PATIENCE, type World } from './support.js';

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
