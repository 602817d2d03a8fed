import { openSync, writeSync } from 'node:fs';
import type { Clock } from '../../base/clock.ts';
import type { TraceSink } from './tracer.ts';

/**
 * Appends to the node's trace, in a single write per turn of the event loop. Written lines survive if the process is killed. The file is opened on
 * the first write, by which time the node has created the directory.
 */
export function traceFile(clock: Clock, directory: string): TraceSink {
  let file: number | null = null;
  let waiting = '';
  const flush = (): void => {
    file ??= openSync(`${directory}/trace.jsonl`, 'a');
    writeSync(file, waiting);
    waiting = '';
  };
  const append = (lines: string): void => {
    if (waiting === '') clock.soon(flush);
    waiting += lines;
  };
  return { nowNs: () => clock.nowNs(), append };
}
