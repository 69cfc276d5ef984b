// One server in this process, with a map and with rights that a test can change. A token is the name of its user.

import type { Hamok } from 'hamok';
import { HamokClient, type HamokClientConfig, cbor } from 'hamok/client';
import { Rights } from 'hamok/node';
import WebSocket from 'ws';
import { PATIENCE, type World } from '../servers/support.js';

export const KEY = cbor.tuple(cbor.string, cbor.string);

export function notesOf(node: Hamok | HamokClient) {
  return node.createMap({ mapId: 'notes', keyCodec: KEY, valueCodec: cbor.string });
}

/** By default, a lease outlasts the patience of a test. So only a call can remove an owned entry. */
export async function startLimited(world: World, leaseTimeInMs = 2 * PATIENCE) {
  const [address, listen] = await world.addresses();
  const urls = [`ws://${listen}`];
  const access = { isGranted: true, isAvailable: true };

  function authorize(user: string): Rights {
    if (!access.isAvailable) return Rights.unavailable();
    if (!access.isGranted) return Rights.user(user);
    return Rights.user(user).read(notes).write(notes.prefix(user), { atMost: 100 });
  }

  const clients = { listen, authorize, leaseTimeInMs };
  const { hamok } = await world.local({ address, clients, requestTimeoutInMs: PATIENCE });
  const notes = notesOf(hamok);
  await hamok.waitUntilReady();

  function open(config: Partial<HamokClientConfig> = {}): HamokClient {
    const client = new HamokClient({
      urls,
      token: 'ada',
      WebSocket,
      requestTimeoutInMs: PATIENCE,
      ...config,
    });
    world.defer(() => client.close());
    return client;
  }

  return { notes, urls, access, open };
}
