// The programs that some tests need.

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const target =
  process.env.CARGO_TARGET_DIR ?? fileURLToPath(new URL('../../../target', import.meta.url));
const ELSEWHERE: Record<string, string> = {
  with_typescript: process.env.HAMOK_RUST_SERVER ?? join(target, 'debug/examples/with_typescript'),
  clients: process.env.HAMOK_CLIENTS_SERVER ?? join(target, 'debug/examples/clients'),
  changed_types: join(target, 'debug/examples/changed_types'),
  // Only root can run a program as another user.
  root: process.platform === 'linux' && process.getuid!() === 0 ? process.execPath : '',
  rooms: join(target, 'debug/examples/rooms'),
  released_server: join(target, 'debug/examples/released_server'),
  HAMOK_RELEASED_SERVER: process.env.HAMOK_RELEASED_SERVER ?? '',
  HAMOK_RELEASED_NODEJS: process.env.HAMOK_RELEASED_NODEJS ?? '',
};
/** What `cli/examples/hamok_client.py` needs. */
const PYTHON_IMPORTS = 'import cbor2, websockets.asyncio.client; from typing import Self';

/** The previous release, which `tests/released/run` builds, and its latest format version. */
export const RELEASE = '0.1.6';
export const RELEASED_FORMAT = 8;

/** Returns the path of a program, or throws. */
export function program(name: string): string {
  const path = find(name);
  if (!path) throw new Error(`needs ${name}`);
  return path;
}

/** Returns the folder with the sources of a release, and the bundles of its npm package. */
export function releasedPackage(release: string): string {
  return join(program('HAMOK_RELEASED_NODEJS'), '../..', release);
}

/**
 * Returns the options of a test that is skipped if a program is missing. With `HAMOK_REQUIRE_ALL`,
 * the test runs, and fails when it calls `program`.
 */
export function needs(...names: string[]): { skip: string | false } {
  const missing = names.filter((name) => !find(name)).join(', ');
  return { skip: missing && !process.env.HAMOK_REQUIRE_ALL ? `needs ${missing}` : false };
}

function find(name: string): string | undefined {
  if (name === 'python3' && spawnSync(name, ['-c', PYTHON_IMPORTS]).status !== 0) return undefined;
  const onPath = (process.env.PATH ?? '').split(delimiter).map((folder) => join(folder, name));
  return (name in ELSEWHERE ? [ELSEWHERE[name]!] : onPath).find(existsSync);
}
