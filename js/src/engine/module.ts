// Compiles the WebAssembly module, once.

import { Lzma } from './lzma.js';
import { nextTurn } from './time.js';

/** The build inserts the module, compressed and in Base64. */
declare const ENGINE: string;

let compiled: WebAssembly.Module | undefined;
let loading: Promise<void> | undefined;

export function engineModule(): WebAssembly.Module {
  if (compiled) return compiled;
  const lzma = decoder();
  lzma.decode(Infinity);
  return (compiled = new WebAssembly.Module(lzma.output));
}

/**
 * Unpacks and compiles the engine in the background. Otherwise the first `new Hamok()` does so, and
 * blocks its thread meanwhile. `import … from 'hamok/async'` calls this function.
 */
export function load(): Promise<void> {
  return (loading ??= compile());
}

async function compile(): Promise<void> {
  if (compiled) return;
  const lzma = decoder();
  while (!lzma.decode(32 << 10)) await new Promise<void>(nextTurn);
  compiled ??= await WebAssembly.compile(lzma.output);
}

function decoder(): Lzma {
  const text = atob(ENGINE);
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return new Lzma(bytes);
}
