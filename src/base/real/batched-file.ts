import { openSync, writeSync } from 'node:fs';

/**
 * Returns a function that appends to a file, in a single write per turn of the event loop. If the
 * process is killed, it loses only the lines of the current turn. The file is opened on the first
 * write, so its directory need not exist before that.
 */
export function batchedAppender(path: string): (lines: string) => void {
  let fd: number | null = null;
  let pending = '';
  const flush = (): void => {
    fd ??= openSync(path, 'a');
    writeSync(fd, pending);
    pending = '';
  };
  return (lines) => {
    if (pending === '') {
      setImmediate(flush);
    }
    pending += lines;
  };
}
