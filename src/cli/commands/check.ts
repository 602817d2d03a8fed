import { existsSync, statSync } from 'node:fs';
import type { Command } from 'commander';
import type { CheckResult } from '../../api/check/check.ts';
import { type CheckOptions, checkOptions } from '../../api/check/options.ts';
import { Interrupt } from '../../base/interrupt.ts';
import { heapLimitBytes } from '../../base/real/heap-limit.ts';
import { resolveLatest } from '../../base/real/latest-run.ts';
import { FileSource } from '../../history/source.ts';
import type { ProgressEvent } from '../../runner/progress.ts';
import { exitStatus } from '../../runner/status.ts';
import { helpText } from '../help.ts';
import { addOptions, type Exit, type WithJsonFlag } from '../options.ts';
import { headlineOf, printReportPath, printResults } from '../print-verdict.ts';
import { Terminal } from '../terminal.ts';

const help = `
By default, the checker is inferred from the history. If the verdict depends on something that the file leaves open, such as the
initial value, it is unknown, and names the option that decides. docs/reference/history-format.md describes the formats.`;

export function configure(command: Command, exit: Exit): void {
  addOptions(
    command.argument('<path>', 'a run folder, a history file, or - for standard input', resolveLatest),
    checkOptions,
  )
    .addHelpText('after', helpText(help))
    .action(async (path: string, { json, ...options }: WithJsonFlag<CheckOptions>) => {
      const terminal = new Terminal();
      // A check cannot stop gracefully, so Ctrl-C keeps its default action.
      const emit = (event: ProgressEvent): void => {
        if ('message' in event) {
          terminal.logText(`${event.type === 'warning' ? 'warning: ' : ''}${event.message}`);
        }
      };
      const result = await check(path, options, emit);

      const isChecked = Object.keys(result.checkers).length > 0;
      if (isChecked && result.error !== undefined) {
        terminal.printError(result.error);
      }
      if (json) {
        terminal.printJson(result);
      } else if (isChecked) {
        printCheck(terminal, result, options.report);
      } else {
        terminal.printVerdict(result.valid, result.summary);
      }
      exit(result.status);
    });
}

/**
 * A file counts as small if its size is at most this fraction of the heap limit: 21 MB for a heap
 * of 4 GB. Loading it cannot exhaust the heap, and the checkers limit the memory of their searches.
 */
const smallFileShare = 1 / 200;

/** A compressed file is never small, because its size says little about that of its history. */
function isSmallFile(path: string): boolean {
  const input = statSync(path);
  if (!input.isFile() || input.size > smallFileShare * heapLimitBytes()) {
    return false;
  }
  using source = new FileSource(path);
  return !source.isGzip();
}

/**
 * Checks a small file in this process, which is faster. Anything else gets a subprocess, so that
 * running out of memory can be reported.
 */
async function check(path: string, options: CheckOptions, emit: (event: ProgressEvent) => void): Promise<CheckResult> {
  if (path !== '-' && (!existsSync(path) || isSmallFile(path))) {
    const { checkRunOrFile } = await import('../../api/check/check.ts');
    return checkRunOrFile(path, options, { interrupt: new Interrupt(), emit });
  }
  const { checkIsolated } = await import('../../api/check/isolated.ts');
  return checkIsolated(path, options, { onProgress: emit });
}

function printCheck(terminal: Terminal, result: CheckResult, report: string | undefined): void {
  const { status, valid, summary, error } = result;
  if (status !== exitStatus.failure) {
    terminal.printVerdict(valid, headlineOf(result));
  } else {
    // The status `failure` means that the command itself failed, here while writing the report. The
    // history cannot be invalid, because the status would then report that instead.
    const verdict = valid === 'unknown' ? `of unknown validity: ${summary}` : 'valid';
    terminal.printVerdict(null, `The report was not written. The history is ${verdict}`);
  }

  printResults(terminal, result);
  if (report !== undefined && error === undefined) {
    printReportPath(terminal, report);
  }
}
