import { plural } from '../base/format.ts';
import type { Validity } from '../checker/verdict.ts';
import type { Fact } from '../report/finding-facts.ts';
import type { Entry } from '../report/inspection/entry.ts';
import type { Answer } from '../report/inspection/inspect.ts';
import { type Note, printNotes } from './print-verdict.ts';
import type { Terminal } from './terminal.ts';

/** What `inspect --json` prints. Times are in seconds, and null stands for an end of the run. */
interface Inspection extends Answer {
  readonly valid: Validity;
  readonly summary: string;
  /** The titles of all findings. */
  readonly findings: readonly string[];
  /** Null if the question was about a time, a key or a pattern. */
  readonly finding: { readonly number: number; readonly facts: readonly Fact[] } | null;
  readonly from: number | null;
  readonly to: number | null;
  /** The logs that could not be read in full. */
  readonly problems: readonly string[];
}

const maxTextLength = 260;

export function printInspection(terminal: Terminal, inspection: Inspection): void {
  const { valid, summary, findings, finding, from, to, entries, folded, omitted, omittedFrom, problems } = inspection;
  terminal.printVerdict(valid, findings[(finding?.number ?? 1) - 1] ?? summary);
  // One example is enough beside the list.
  const facts =
    finding?.facts.filter(([label], index, all) => !isExample(label) || !isExample(all[index - 1]?.[0])) ?? [];
  const others = findings.flatMap((title, index): Note[] =>
    finding === null || index + 1 === finding.number ? [] : [['also', `${title} (--finding ${index + 1})`]],
  );
  printNotes(terminal, [
    ...facts.map(
      ([label, text]): Note => [isExample(label) ? 'example' : label.toLowerCase().replace(' then', ''), text],
    ),
    ...others,
    ...problems.map((problem): Note => ['warning', problem]),
  ]);

  const period = from === null || to === null ? 'The whole run' : `From ${from.toFixed(1)} s to ${to.toFixed(1)} s`;
  const legend = entries.some(({ isCited }) => isCited) ? '; > marks what the finding names' : '';
  terminal.print('');
  terminal.print(`${period}${entries.length === 0 ? ' has no such entry.' : `${legend}:`}`);
  for (const entry of entries) {
    terminal.print(formatEntry(entry));
  }

  terminal.print('');
  const since = omittedFrom === null ? '' : `, the first at ${omittedFrom.toFixed(3)} s`;
  const leftOut = [
    omitted > 0 && `${plural(omitted, 'more entry', 'more entries')}${since} (--limit NUMBER)`,
    folded > 0 && plural(folded, 'routine or repeated log line').concat(' (--all)'),
  ].filter(Boolean);
  printNotes(terminal, [
    ...(leftOut.length === 0 ? [] : [['left out', leftOut.join(', ')] as const]),
    ['ask with', '--node NAME, --at SECONDS or FROM..TO, --key KEY, --grep PATTERN, --limit NUMBER, --json'],
  ]);
}

function isExample(label: string | undefined): boolean {
  return /^A\d+$/.test(label ?? '');
}

function formatEntry({ time, kind, nodes, text, isCited, repeats }: Entry): string {
  const source = kind === 'log' ? `${nodes[0]} logs` : kind;
  const shown = text.length > maxTextLength ? `${text.slice(0, maxTextLength)}…` : text;
  const count = repeats === undefined ? '' : ` (and ${repeats} like it)`;
  return `${isCited ? '>' : ' '} ${(time?.toFixed(3) ?? '?').padStart(8)}  ${source.padEnd(9)}  ${shown}${count}`;
}
