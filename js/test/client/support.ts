// Real servers with a port for clients.

import assert from 'node:assert/strict';
import { type HamokClient, type HamokClientConfig, connect } from 'hamok/client';
import WebSocket from 'ws';
import { PATIENCE, Program, type World, until } from '../servers/support.js';
import { program } from '../support/needs.js';

/** That of `tokio/examples/clients.rs`. */
export const TOKEN = 'a-secret-for-clients';

export interface Servers {
  urls: string[];
  programs: Program[];
  client(config?: Partial<HamokClientConfig>): Promise<HamokClient>;
}

export async function startServers(world: World, count: number): Promise<Servers> {
  const addresses = await world.addresses();
  const [ports, seeds] = [addresses.slice(0, count), addresses.slice(count, 2 * count)];
  const start = (port: string, i: number) =>
    new Program(world, program('clients'), ['serve', port, seeds[i]!, ...seeds], {
      HAMOK_TOKEN: TOKEN,
    });
  const [urls, programs] = [ports.map((port) => `ws://${port}`), ports.map(start)];
  const client = async (config = {}) => {
    const options = { urls, token: TOKEN, WebSocket, requestTimeoutInMs: PATIENCE, ...config };
    const connected = await connect(options);
    world.defer(() => connected.close());
    return connected;
  };
  return { urls, programs, client };
}

/** Waits until a function returns this value. If it never does, the error shows the difference. */
export async function becomes<T>(read: () => T | Promise<T>, expected: T): Promise<void> {
  await until('the values are equal', async () => {
    assert.deepEqual(await read(), expected);
    return true;
  });
}
