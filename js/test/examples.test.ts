import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { needs, program } from './support/needs.js';

async function linesOf(example: string, ...args: string[]): Promise<string[]> {
  const file = fileURLToPath(new URL(`../examples/${example}.ts`, import.meta.url));
  const command = ['--import', 'tsx', file, ...args];
  const { stdout } = await promisify(execFile)(process.execPath, command, { timeout: 120_000 });
  return stdout.trim().split('\n');
}

test('the example of a record', async () => {
  assert.deepEqual(await linesOf('record'), [
    "Inserted: { key: 'bar', value: 42 }",
    'Not inserted, since it has: 42',
    "Updated: { key: 'foo', oldValue: 'value1', newValue: 'value2' }",
    'Value updated successfully',
    "Removed: { key: 'bar', value: 42 }",
    'Cleared all entries',
    'Record closed',
    'The record is closed',
  ]);
});

test('the example of tickets', async () => {
  const expected = ['ada has paid', 'bob was too late', 'mail: ada has seat 4a', 'seats sold: 1'];
  assert.deepEqual(await linesOf('tickets'), expected);
});

test('the example of Redis, twice on one store', needs('redis-server'), async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'hamok-'));
  const socket = join(folder, 'redis');
  const redis = spawn(program('redis-server'), [
    '--port',
    '0',
    '--unixsocket',
    socket,
    '--save',
    '',
  ]);
  t.after(() => (redis.kill('SIGKILL'), rmSync(folder, { recursive: true })));
  for await (const line of createInterface(redis.stdout)) if (/ready to accept/i.test(line)) break;
  for (const _ of [1, 2]) {
    assert.deepEqual(await linesOf('redis', socket), [
      'Inserted: 1 = first',
      'Updated: 1 from first to second',
      "1 { id: 'b', value: 'second' }",
      'Removed: 1 = second',
      'Empty: true',
    ]);
  }
});
