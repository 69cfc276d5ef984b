import { joinOperands } from './operands.js';

/** A WebAssembly module that is compiled once, when it is first needed. */
export interface PackedEngine {
  compile(): WebAssembly.Module;
  compileInBackground(): Promise<WebAssembly.Module>;
}

/** Both functions return what `splitOperands` has made of the module. */
export function packedEngine(
  unpack: () => Uint8Array,
  unpackInBackground: () => Promise<Uint8Array>,
): PackedEngine {
  let compiled: WebAssembly.Module | undefined;
  let compiling: Promise<WebAssembly.Module> | undefined;
  const compileLater = async (): Promise<WebAssembly.Module> => {
    const bytes = await unpackInBackground();
    const module = compiled ?? (await WebAssembly.compile(joinOperands(bytes)));
    return (compiled ??= module);
  };
  return {
    compile: () => (compiled ??= new WebAssembly.Module(joinOperands(unpack()))),
    compileInBackground: async () => compiled ?? (compiling ??= compileLater()),
  };
}
