// Runs the example `examples/rooms`, and checks the rules that both of its servers have.

import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { connect } from 'hamok/client';
import WebSocket from 'ws';
import { collectionsOf } from '../../examples/rooms/collections.js';
import { SECRET, login } from '../../examples/rooms/login.js';
import { type World, portOf } from '../servers/support.js';

export const HOUR = 3600;
/** The chat of the attic after {@link checkRights}. */
export const ATTIC = Array.from({ length: 52 }, (_, i) => `Eve: ${i}`);

export async function startExample(world: World, folder: string, flags: string[]) {
  const [[web, ...others], temporary] = [await world.addresses(), world.folder()];
  mkdirSync(temporary);
  const args = [`--port=${portOf(web)}`, '--restart-seconds=1', ...flags];
  const env = { ROOMS_SECRET: SECRET, TMPDIR: temporary };
  const example = world.node(`${folder}/start.ts`, args, env);
  const pids: number[] = [];
  const readUntil = async (start: string) => {
    for (let line = ''; !line.startsWith(start);) {
      line = await example.line();
      const [, server, pid] = /^Server (\d) is ready.* (\d+)$/.exec(line) ?? [];
      if (server) pids[Number(server)] = Number(pid);
    }
  };
  await readUntil(`Open http://${web}/`);
  const ports = others.slice(0, 3);
  const client = async (token: string) => {
    const urls = flags.includes('--rust')
      ? ports.map((port) => `ws://${port}`)
      : [`ws://${web}/hamok`];
    const connected = await connect({ urls, token, WebSocket, requestTimeoutInMs: Infinity });
    world.defer(() => connected.close());
    return connected;
  };
  return { url: `http://${web}/`, ports, pids, temporary, example, readUntil, client };
}

export type Example = Awaited<ReturnType<typeof startExample>>;

/** Eve tries what guests must not do, and fills the attic with messages. */
export async function checkRights({ client }: Example): Promise<void> {
  const { token } = login('Eve', HOUR);
  for (const refused of [token.replace('Eve', 'Otter'), login('Eve', -1).token, 'Eve']) {
    await assert.rejects(client(refused), { code: 'Unauthorized' });
  }
  const { tabs, cursors, chat, ranking, inbox } = collectionsOf(await client(token));
  for (const write of [
    () => cursors.set(['lobby', 'Otter'], { x: 1, y: 1 }, { owned: true }),
    () => cursors.delete(['lobby', 'Otter']),
    () => cursors.set(['lobby', 'Eve'], { x: 1, y: 1 }), // It would outlast her.
    () => tabs.set(['lobby', 'Otter', 'tab'], null, { owned: true }),
    () => chat.set(['lobby', 99], { author: 'Otter', text: 'forged' }),
    () => ranking.set(['lobby', 99, 'Eve'], null),
  ]) {
    await assert.rejects(write, { code: 'Denied' });
  }

  assert.equal(
    await inbox.request({ room: 'cellar', text: 'Hello?' }),
    'This room does not exist.',
  );
  assert.equal(await inbox.request({ room: 'lobby', text: ' ' }), 'The message is empty.');
  const refusals = await Promise.all(
    ATTIC.map((_, i) => inbox.request({ room: 'attic', text: `${i}` })),
  );
  assert.deepEqual(refusals.filter(Boolean), []);
}
