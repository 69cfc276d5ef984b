/** A WebAssembly module that is compiled once, when it is first needed. */
export interface PackedEngine {
  compile(): WebAssembly.Module;
  compileInBackground(): Promise<WebAssembly.Module>;
}

export function packedEngine(
  unpack: () => BufferSource,
  unpackInBackground: () => Promise<BufferSource>,
): PackedEngine {
  let compiled: WebAssembly.Module | undefined;
  let compiling: Promise<WebAssembly.Module> | undefined;
  const compileLater = async (): Promise<WebAssembly.Module> => {
    const bytes = await unpackInBackground();
    const module = compiled ?? (await WebAssembly.compile(bytes));
    return (compiled ??= module);
  };
  return {
    compile: () => (compiled ??= new WebAssembly.Module(unpack())),
    compileInBackground: async () => compiled ?? (compiling ??= compileLater()),
  };
}
