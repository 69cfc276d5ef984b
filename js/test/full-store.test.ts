// A full store fails the changes that add data, so that the deletions behind them can help.

import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { promisify } from 'node:util';
import type { RemoteChange } from 'hamok';
import { PACKAGE, PATIENCE } from './servers/support.js';
import { Group } from './support/group.js';
import { needs, program } from './support/needs.js';

test('a full store fails a set, excludes its late copy, and deletes in order', async (t) => {
  const entries = new Map([['old', 1]]);
  const refused: RemoteChange<string, number>[] = [];
  let [stored, trouble] = [undefined as string | undefined, 'full'];
  const remoteMap = {
    getAll: async (keys: string[]) => [...entries].filter(([key]) => keys.includes(key)),
    size: async () => entries.size,
    iterator: () => entries,
    token: async () => stored,
    isFull: (error: unknown) => (error as Error).message === 'full',
    async commit(change: RemoteChange<string, number>) {
      if (change.expectedToken !== stored) return false;
      if (trouble && change.set.length > 0) {
        const error = new Error(trouble);
        refused.push(change);
        trouble = '';
        throw error;
      }
      stored = change.token;
      change.set.forEach(([key, value]) => entries.set(key, value));
      change.remove.forEach((key) => entries.delete(key));
      return true;
    },
  };
  const group = await Group.of(t, 1);
  const [map] = group.each((node) => node.createRemoteMap({ mapId: 'm', remoteMap }));
  map.on('error', () => {});
  const calls = async () => {
    const [set, removed] = [map.set('new', 2), map.remove('old')];
    await assert.rejects(set, { message: /store is full/, outcome: 'not-executed' });
    assert.equal(await removed, true);
    assert.equal(await remoteMap.commit(refused[0]!), false);
    trouble = 'the connection is lost';
    await map.set('repeated', 3);
  };
  await group.run(calls());
  assert.deepEqual([...entries, refused.length], [['repeated', 3], 2]);
});

test('the example of Redis fails a set while Redis is full', needs('redis-server'), async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'hamok-'));
  const socket = join(folder, 'redis');
  const settings = ['--port', '0', '--unixsocket', socket, '--save', '', '--maxmemory', '1'];
  const redis = spawn(program('redis-server'), settings);
  t.after(() => (redis.kill('SIGKILL'), rmSync(folder, { recursive: true })));
  for await (const line of createInterface(redis.stdout)) if (/ready to accept/i.test(line)) break;
  const example = ['--import', 'tsx', 'examples/redis.ts', socket];
  const ended = promisify(execFile)(process.execPath, example, { cwd: PACKAGE, timeout: PATIENCE });
  await assert.rejects(ended, { stderr: /HamokError: .*store is full/ });
});
