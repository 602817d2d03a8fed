import type { Command } from 'commander';
import { type CheckResult, checkRunOrFile } from '../../api/check/check.ts';
import { type CheckOptions, checkOptions } from '../../api/check/options.ts';
import type { ProgressEvent } from '../../api/progress.ts';
import { exitStatus } from '../../api/status.ts';
import { Interrupt } from '../../base/interrupt.ts';
import { formatList } from '../../checker/verdict.ts';
import { addOptions, type Exit, type WithJson } from '../options.ts';
import { Terminal } from '../terminal.ts';

const help = `
docs/history-format.md shows how to write a history. Formats: jsonl has one JSON object per line, as \`raft-chaos run\` writes
them; json has them in an array, or over several lines; edn and txt are Jepsen's history.edn, history.txt and jepsen.log;
porcupine is that of Porcupine's tests; csv is a table whose first row names the fields. By default, a read of null found
nothing (absent), and a failed cas found another value (value-differed). In edn and txt neither implies anything (unknown,
never-happened), as in Knossos.`;

export function configure(command: Command, exit: Exit): void {
  addOptions(command.argument('<path>', 'the folder of a run, or a history file'), checkOptions)
    .addHelpText('after', help)
    .action(async (path: string, { json, ...options }: WithJson<CheckOptions>) => {
      const terminal = new Terminal();
      // A check cannot stop gracefully, so Ctrl-C keeps its default action.
      const emit = (event: ProgressEvent): void => {
        if ('message' in event) terminal.say(`${event.type === 'warning' ? 'warning: ' : ''}${event.message}`);
      };
      const result = await checkRunOrFile(path, options, { interrupt: new Interrupt(), emit });
      if (result.error !== undefined) terminal.fail(result.error);
      if (json) terminal.printJson(result);
      else printCheck(terminal, result);
      exit(result.status);
    });
}

function printCheck(
  terminal: Terminal,
  { status, valid, summary, anomalies, checkers, warnings: neverHit = [] }: CheckResult,
): void {
  const verdict = valid === 'unknown' ? 'of unknown validity' : 'valid';
  if (status !== exitStatus.failure) terminal.printVerdict(valid, summary);
  else terminal.printVerdict(null, `the report was not written. The history is ${verdict}: ${summary}`);
  for (const { kind, sentence, lines = [] } of anomalies)
    terminal.print(`  ${kind}: ${sentence}${lines.length === 0 ? '' : ` See ${describeLines(lines)}.`}`);
  for (const [name, checker] of Object.entries(checkers))
    terminal.print(`  ${name}: ${checker.valid} (${checker.reason})`);
  for (const sentence of neverHit) terminal.print(`  warning: ${sentence}`);
}

const maxLines = 8;

function describeLines(lines: readonly number[]): string {
  const more = lines.length > maxLines ? [`${lines.length - maxLines} more`] : [];
  return `${lines.length === 1 ? 'line' : 'lines'} ${formatList([...lines.slice(0, maxLines).map(String), ...more])}`;
}
