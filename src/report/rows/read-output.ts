// Reads the nodes' logs for the Logs panel. Beside `stdout.log` there may be
// `stdout.origins.jsonl`, whose line N says when line N of the log was printed, and by which line
// of code.

import { asChaosError } from '../../base/errors.ts';
import { formatCount } from '../../base/format.ts';
import { resolveFile } from '../../base/real/folder-files.ts';
import { runFiles } from '../../controller/store/run-folder.ts';
import { parseOrigin, readLines } from '../../controller/store/stored-logs.ts';
import type { LogLine, NodeOutput } from '../input.ts';

/** These limits on the lines and characters of one stream are divided equally among the nodes. */
const maxLines = 1_500_000;
const maxChars = 300_000_000;

/**
 * Reads what the nodes printed. A file that is unreadable or unsafe, such as a symlink, is skipped
 * and listed in `problems`.
 */
export function readOutput(folder: string, nodes: readonly string[]): NodeOutput {
  const lines: LogLine[] = [];
  const problems: string[] = [];
  for (const node of nodes) {
    for (const stream of ['stdout', 'stderr']) {
      const path = `${runFiles.nodes}/${node}/${stream}`;
      using origins = linesOf(folder, `${path}.origins.jsonl`);

      let line = 0;
      let chars = 0;
      try {
        for (const text of linesOf(folder, `${path}.log`)) {
          const isShareUsed = line >= maxLines / nodes.length || chars >= maxChars / nodes.length;
          if (isShareUsed) {
            problems.push(`${path}.log is too large, and was only read up to line ${formatCount(line)}.`);
            break;
          }
          chars += text.length;
          line++;
          const { timeNs, source } = parseOrigin(origins.next().value);
          lines.push({ node, stream, line, time: timeNs === undefined ? null : timeNs / 1e9, source, text });
        }
      } catch (error) {
        const { message } = asChaosError(error, `Cannot read ${path}.log`);
        problems.push(`${message.replaceAll(`${folder}/`, '')}.`);
      }
    }
  }

  lines.sort((a, b) => (a.time ?? Number.MAX_VALUE) - (b.time ?? Number.MAX_VALUE));
  return { lines, problems };
}

function* linesOf(folder: string, path: string): Generator<string, void> {
  const file = resolveFile(folder, path);
  if (file !== null) {
    yield* readLines(file);
  }
}
