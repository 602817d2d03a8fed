import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { escapePath } from '../../base/escape.ts';
import { minCompressedTraceBytes } from '../cluster.ts';
import type { SimNode } from './sim-node.ts';

/**
 * Writes a node's output and trace to `directory/<node>/`.
 *
 * `stdout.log` has only what the node printed. Line n of `stdout.origins.jsonl` describes line n of
 * `stdout.log`: its time since `originNs`, the start of the history, and, if known, the line of the
 * user's code that printed it. For example: `{"time":1200000,"source":"src/db.ts:12"}`.
 * `crashes.json` has a `CrashOrigin` for each of the node's crashes, and `errors.json` a
 * `ServerError` for each of its 5xx responses.
 */
export function collectSimNode(node: SimNode, directory: string, originNs: number): void {
  const { name, crashOrigins } = node;
  const write = (path: string, parts: Iterable<string | Uint8Array>) => writeFile(join(directory, name, path), parts);

  node.output.flush();
  write('stdout.log', node.output.all.texts());
  write('stdout.origins.jsonl', originsSince(originNs, node));
  if (crashOrigins.length > 0) {
    write('crashes.json', [JSON.stringify(crashOrigins)]);
  }
  const errors = node.serverErrors(originNs);
  if (errors.length > 0) {
    write('errors.json', [JSON.stringify(errors)]);
  }
  const trace = node.updateTrace();
  if (trace.length < minCompressedTraceBytes) {
    write('trace.jsonl', trace.texts());
  } else {
    write('trace.jsonl.gz', trace.compressed());
  }
}

function* originsSince(originNs: number, node: SimNode): Generator<string> {
  for (const text of node.output.origins.texts()) {
    yield text.replace(/.+/g, (line) => {
      const { time, source } = JSON.parse(line);
      return JSON.stringify({ time: time - originNs, source });
    });
  }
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
      writeFile(join(directory, name, 'data', escapePath(path)), [content]);
    }
    for (const entry of host.disk.names(posix.join('/data', path))) {
      copy(posix.join(path, entry));
    }
  };
  copy('');
}

function writeFile(path: string, parts: Iterable<string | Uint8Array>): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, '');
  for (const part of parts) {
    appendFileSync(path, part);
  }
}
