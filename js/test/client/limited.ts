// One server in this process, with a map and with rights that a test can change. A token is the name of its user.

import type { Hamok } from 'hamok';
import { HamokClient, type HamokClientConfig, cbor } from 'hamok/client';
import { type HamokServer, Rights } from 'hamok/node';
import WebSocket from 'ws';
import { PATIENCE, type World } from '../servers/support.js';

export const KEY = cbor.tuple(cbor.string, cbor.string);

export function notesOf(node: Hamok | HamokClient) {
  return node.createMap({ mapId: 'notes', keyCodec: KEY, valueCodec: cbor.string });
}

export function chatOf(node: Hamok | HamokClient) {
  const keyCodec = cbor.tuple(cbor.string, cbor.ascending(cbor.u32));
  return node.createMap({ mapId: 'chat', keyCodec, valueCodec: cbor.u32 });
}

export function choresOf(node: Hamok | HamokClient) {
  return node.createQueue({ queueId: 'chores', codec: cbor.u32 });
}

export function greetingsOf(node: Hamok | HamokClient) {
  return node.createJobs({ jobsId: 'greetings', codec: cbor.string, resultCodec: cbor.string });
}

/** By default, a lease outlasts the patience of a test. So only a call can remove an owned entry. */
export async function startLimited(world: World, leaseTimeInMs = 2 * PATIENCE) {
  const [address, listen] = await world.addresses();
  const urls = [`ws://${listen}`];
  const access = { isGranted: true, isAvailable: true };

  function authorize(user: string): Rights {
    if (!access.isAvailable) return Rights.unavailable();
    if (!access.isGranted) return Rights.user(user);
    return Rights.user(user)
      .read(chores)
      .pop(chores)
      .read(notes)
      .write(notes.prefix(user), { atMost: 100 })
      .read(chat.prefix('hall'))
      .push(greetings, { atMost: 1000, maxAttempts: 1 })
      .request(greetings, { atMost: 12 });
  }

  const clients = { listen, authorize, leaseTimeInMs };
  const { hamok } = await world.local({
    address,
    clients,
    requestTimeoutInMs: PATIENCE,
  });
  const notes = notesOf(hamok);
  const chores = choresOf(hamok);
  const chat = chatOf(hamok);
  const greetings = greetingsOf(hamok);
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

  return { hamok: hamok as HamokServer, notes, chat, chores, greetings, urls, access, open };
}
