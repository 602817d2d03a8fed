import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import type { SimNode } from './sim-node.ts';

/**
 * Writes a node's output and trace to `directory/<node>/`. This module is the only part of a
 * simulation that writes real files.
 *
 * `stdout.log` has only what the node printed. Line n of `stdout.origins.jsonl` describes line n of
 * `stdout.log`: its time since `originNs`, the start of the history, and, if known, the line of the
 * user's code that printed it. For example: `{"time":1200000,"source":"src/db.ts:12"}`.
 * `crashes.json` has a `CrashOrigin` for each of the node's crashes, and `errors.json` a
 * `ServerError` for each of its 5xx responses.
 */
export function collectSimNode(node: SimNode, directory: string, originNs: number): void {
  const { name, log, logOrigins, crashOrigins } = node;
  const write = (path: string, content: string | Uint8Array) => writeFile(join(directory, name, path), content);

  write('stdout.log', log);
  const origins = logOrigins.map(({ time, source }) => `${JSON.stringify({ time: time - originNs, source })}\n`);
  write('stdout.origins.jsonl', origins.join(''));
  if (crashOrigins.length > 0) {
    write('crashes.json', JSON.stringify(crashOrigins));
  }
  const errors = node.serverErrors(originNs);
  if (errors.length > 0) {
    write('errors.json', JSON.stringify(errors));
  }
  write('trace.jsonl', node.wholeTrace());
}

/** Copies the files in a node's `/data` that match `keepPattern` to `directory/<node>/data/`. */
export function collectSimData({ name, host }: SimNode, directory: string, keepPattern: RegExp | undefined): void {
  // The pattern /^$/ is how a system asks to keep no files.
  if (keepPattern === undefined || keepPattern.source === '^$') {
    return;
  }
  const copy = (path: string): void => {
    const content = host.disk.content(posix.join('/data', path));
    if (content !== null && path.search(keepPattern) >= 0) {
      writeFile(join(directory, name, 'data', path), content);
    }
    for (const entry of host.disk.names(posix.join('/data', path))) {
      copy(posix.join(path, entry));
    }
  };
  copy('');
}

function writeFile(path: string, content: string | Uint8Array): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}
