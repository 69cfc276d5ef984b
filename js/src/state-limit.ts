// The limit of the state, which must be lower in WebAssembly than in a native program.

import { MAX_STATE_BYTES } from './config.js';
import type { Driver } from './engine/driver.js';
import { requireInteger } from './error.js';
import { log } from './logging.js';
import type { HamokStatus } from './status.js';

const CHECK_INTERVAL = 1000;

export function requireStateLimit(bytes: unknown): number {
  return requireInteger('bytes', bytes, 0, MAX_STATE_BYTES);
}

/** Warns once if the data grows large in a group that allows more than this node can store. */
export async function watchStateSize(driver: Driver, node: { status: HamokStatus }): Promise<void> {
  for (;;) {
    await driver.perform('sleep', [CHECK_INTERVAL], true);
    const { stateLimitInBytes = Infinity, dataInBytes } = node.status;
    if (stateLimitInBytes <= MAX_STATE_BYTES || dataInBytes <= MAX_STATE_BYTES / 2) continue;
    const size = `the group has ${dataInBytes} bytes of data, and allows more than this node can store`;
    return log('warn', `hamok: ${size}; call setStateLimit with at most ${MAX_STATE_BYTES}`);
  }
}
