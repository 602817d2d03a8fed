import { openSync, writeSync } from 'node:fs';

/**
 * Returns a function that appends to a file, in a single write per turn of the event loop. Written lines survive if the process is killed. The file is
 * opened on the first write, so its directory need not exist before that.
 */
export function batchedAppender(path: string): (lines: string) => void {
  let file: number | null = null;
  let waiting = '';
  const flush = (): void => {
    file ??= openSync(path, 'a');
    writeSync(file, waiting);
    waiting = '';
  };
  return (lines) => {
    if (waiting === '') setImmediate(flush);
    waiting += lines;
  };
}
