/** How a process loads modules. Files are given by their absolute path. */
export interface ProgramModules {
  require(id: string): unknown;
  import(id: string): Promise<unknown>;
}

export type NativeFunction = (...args: readonly unknown[]) => unknown;
