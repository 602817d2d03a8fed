/** The parts of PGlite's WebAssembly module that this package uses. PGlite exports them but documents only its own client API. */
export interface PostgresModule {
  /** The program's memory. This array is replaced whenever the memory grows. */
  readonly HEAPU8: Uint8Array;
  readonly FS: ModuleFiles;
  callMain(args: readonly string[]): number;
  stackSave(): number;
  stackRestore(stackPointer: number): void;
  /** Makes a function callable from WebAssembly and returns its function table index. */
  addFunction(callback: (pointer: number, length: number) => number, signature: string): number;
  stringToUTF8OnStack(text: string): number;
  _dlopen(path: number, flags: number): number;
  _pgl_set_rw_cbs(read: number, write: number): void;
  _pgl_setPGliteActive(isActive: number): void;
  _pgl_startPGlite(): void;
  _pgl_run_atexit_funcs(): void;
  _pgl_pq_flush(): void;
  _pq_buffer_remaining_data(): number;
  _PostgresMainLoopOnce(): void;
  _PostgresMainLongJmp(): void;
  _PostgresSendReadyForQueryIfNecessary(): void;
}

/** Emscripten's representation of a file or directory. */
export interface ModuleNode {
  readonly parent: ModuleNode;
  name: string;
  node_ops: object;
  stream_ops: object;
}

/** A file or directory in Emscripten's in-memory file system. */
export interface MemoryNode {
  readonly mode: number;
  /** A directory's entries by name, or a buffer that begins with a file's `usedBytes` bytes. */
  readonly contents: Readonly<Record<string, MemoryNode>> | Uint8Array | null;
  readonly usedBytes?: number;
  readonly mount: { readonly type: { mount(): ModuleNode } };
}

export interface ModuleStream {
  readonly node: ModuleNode;
  readonly flags: number;
  readonly position: number;
  readonly shared: { refcount?: number };
  /** The file descriptor on the simulated disk. */
  diskFd?: number;
}

/** Emscripten's file system. Errors are `ErrnoError` instances with WASI error numbers. */
export interface ModuleFiles {
  readonly streams: (ModuleStream | null | undefined)[];
  readonly ErrnoError: new (errno: number) => Error;
  createNode(parent: ModuleNode | null, name: string, mode: number): ModuleNode;
  isDir(mode: number): boolean;
  mount(type: { mount(): ModuleNode }, options: object, path: string): void;
  unmount(path: string): void;
  mkdirTree(path: string, mode?: number): void;
  chmod(path: string, mode: number): void;
  lookupPath(path: string): { readonly node: MemoryNode };
  createDevice(directory: string, name: string, read: () => number): void;
  writeFile(path: string, content: Uint8Array, options?: { readonly canOwn: boolean }): void;
  readdir(path: string): readonly string[];
  unlink(path: string): void;
}
