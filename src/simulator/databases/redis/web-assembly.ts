/**
 * The parts of the global `WebAssembly` object used here. Node.js's type definitions do not declare
 * it.
 */
interface WebAssemblyObject {
  readonly Module: {
    new (bytes: Uint8Array): WasmModule;
    imports(module: WasmModule): readonly { readonly module: string; readonly name: string }[];
  };
  readonly Instance: new (
    module: WasmModule,
    imports: Readonly<Record<string, Readonly<Record<string, unknown>>>>,
  ) => { readonly exports: unknown };
}

/** A compiled program. Each instance has its own memory. */
export interface WasmModule {
  readonly [Symbol.toStringTag]?: 'WebAssembly.Module';
}

export interface WasmMemory {
  /** Replaced by a larger buffer when the memory grows. */
  readonly buffer: ArrayBuffer;
  grow(pages: number): number;
}

export const { WebAssembly: webAssembly } = globalThis as unknown as { readonly WebAssembly: WebAssemblyObject };
