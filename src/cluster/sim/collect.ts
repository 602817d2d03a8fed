import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import type { SimNode } from './sim-node.ts';

/**
 * Writes a node's output and trace to `directory/<node>/`, and the files in `/data` that match `keepPattern` to `data/` below it. This is the only part of a
 * simulation that writes real files.
 */
export function collectSimNode(
  { name, log, trace, host }: SimNode,
  directory: string,
  keepPattern: RegExp | undefined,
): void {
  const write = (path: string, content: string | Uint8Array): void => {
    mkdirSync(dirname(join(directory, name, path)), { recursive: true });
    writeFileSync(join(directory, name, path), content);
  };
  write('stdout.log', log);
  write('trace.jsonl', trace);
  if (keepPattern === undefined || keepPattern.source === '^$') return;
  const copy = (path: string): void => {
    const content = host.disk.content(posix.join('/data', path));
    if (content !== null && path.search(keepPattern) >= 0) write(`data/${path}`, content);
    for (const entry of host.disk.names(posix.join('/data', path))) copy(posix.join(path, entry));
  };
  copy('');
}
