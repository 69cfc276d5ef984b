// Selects the engine that the entry of the package has loaded.

import type { PackedEngine } from './packed.js';

/** The parts of the package that are loaded. `scripts/parts.mjs` provides them. */
declare const PARTS: { smallEngine: PackedEngine; serverEngine?: PackedEngine };

const selected = (): PackedEngine => PARTS.serverEngine ?? PARTS.smallEngine;

export function engineModule(): WebAssembly.Module {
  return selected().compile();
}

/**
 * Unpacks and compiles the engine in the background. Otherwise the first `new Hamok()` does so, and
 * blocks its thread meanwhile. `import … from 'hamok/async'` calls this function.
 * With Vite, that import only begins the work, so also `await load()`.
 */
export async function load(): Promise<void> {
  await selected().compileInBackground();
}
