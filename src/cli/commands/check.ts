import type { Command } from 'commander';
import { type CheckResult, checkRunOrFile } from '../../api/check/check.ts';
import { type CheckOptions, checkOptions } from '../../api/check/options.ts';
import type { ProgressEvent } from '../../api/progress.ts';
import { exitStatus } from '../../api/status.ts';
import { Interrupt } from '../../base/interrupt.ts';
import { formatList } from '../../checker/verdict.ts';
import { addOptions, type Exit, type WithJsonFlag } from '../options.ts';
import { Terminal } from '../terminal.ts';

const help = `
Formats (docs/history-format.md): jsonl has one JSON object per line, as written by \`raft-chaos run\`; json is an array or
a sequence of objects; edn and txt are Jepsen's history.edn, history.txt and jepsen.log; porcupine is Porcupine's test log
format; csv has a header row with the field names.

The defaults are --nil-read absent and --failed-cas value-differed. For edn and txt they are unknown and never-happened,
as in Knossos.`;

export function configure(command: Command, exit: Exit): void {
  addOptions(command.argument('<path>', 'a run folder or a history file'), checkOptions)
    .addHelpText('after', help)
    .action(async (path: string, { json, ...options }: WithJsonFlag<CheckOptions>) => {
      const terminal = new Terminal();
      // A check cannot stop gracefully, so Ctrl-C keeps its default action.
      const emit = (event: ProgressEvent): void => {
        if ('message' in event) terminal.log(`${event.type === 'warning' ? 'warning: ' : ''}${event.message}`);
      };
      const result = await checkRunOrFile(path, options, { interrupt: new Interrupt(), emit });
      if (result.error !== undefined) terminal.printError(result.error);
      if (json) terminal.printJson(result);
      else printCheck(terminal, result);
      exit(result.status);
    });
}

function printCheck(
  terminal: Terminal,
  { status, valid, summary, anomalies, checkers, warnings = [] }: CheckResult,
): void {
  const verdict = valid === 'unknown' ? 'of unknown validity' : 'valid';
  if (status !== exitStatus.failure) terminal.printVerdict(valid, summary);
  else terminal.printVerdict(null, `the report was not written. The history is ${verdict}: ${summary}`);
  for (const { kind, sentence, lines = [] } of anomalies)
    terminal.print(`  ${kind}: ${sentence}${lines.length === 0 ? '' : ` See ${describeLines(lines)}.`}`);
  for (const [name, checker] of Object.entries(checkers))
    terminal.print(`  ${name}: ${checker.valid} (${checker.reason})`);
  for (const sentence of warnings) terminal.print(`  warning: ${sentence}`);
}

const maxLines = 8;

function describeLines(lines: readonly number[]): string {
  const more = lines.length > maxLines ? [`${lines.length - maxLines} more`] : [];
  return `${lines.length === 1 ? 'line' : 'lines'} ${formatList([...lines.slice(0, maxLines).map(String), ...more])}`;
}
