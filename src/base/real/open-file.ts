import { closeSync, type OpenMode, openSync } from 'node:fs';

/** Opens a file for a `using` declaration, which closes it. Throws the errors of `openSync`. */
export function openFile(path: string, flags: OpenMode): Disposable & { readonly fd: number } {
  const fd = openSync(path, flags);
  return { fd, [Symbol.dispose]: () => closeSync(fd) };
}
