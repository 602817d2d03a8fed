// Types shared by the adapters that make particular npm packages work in a simulated process.

/** Loads modules inside a simulated process. To load a file, pass its absolute path as `id`. */
export interface ProgramModules {
  require(id: string): unknown;
  import(id: string): Promise<unknown>;
}

/** A function of a native addon, or a callback that is passed to one. */
export type NativeFunction = (...args: readonly unknown[]) => unknown;
