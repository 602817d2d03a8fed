import type { Command } from 'commander';
import { UsageError, unknownNameError } from '../../base/errors.ts';
import { shellQuote } from '../../base/escape.ts';
import { plural } from '../../base/format.ts';
import { integerType, parseOption } from '../../base/options.ts';
import { resolveLatest } from '../../base/real/latest-run.ts';
import { titleWithClass } from '../../checker/findings.ts';
import { machinesOf } from '../../controller/spec/run-spec.ts';
import { findingFacts } from '../../report/finding-facts.ts';
import type { ReportInput } from '../../report/input.ts';
import type { Period } from '../../report/inspection/entry.ts';
import { answer, periodOf, wholeRun } from '../../report/inspection/inspect.ts';
import { keysOf } from '../../report/rows/panels.ts';
import { readReportInput } from '../../report/write-report.ts';
import { printInspection } from '../print-inspection.ts';
import { readCheckedRun } from '../read-run.ts';
import { Terminal } from '../terminal.ts';

interface Flags {
  readonly finding?: string;
  readonly at?: string;
  readonly node?: string;
  readonly key?: string;
  readonly grep?: string;
  readonly all?: boolean;
  readonly limit: string;
  readonly system?: string;
  readonly json?: boolean;
}

/** `--at` with a single time shows this many seconds on each side of it. */
const radiusS = 2;

export function configure(command: Command): void {
  command
    .argument('<folder>', 'a run folder', resolveLatest)
    .option('--finding <number>', 'show this finding instead of the first')
    .option('--at <seconds>', `show the ${2 * radiusS} s around this time, or a period such as 10..25`)
    .option('--node <name>', 'show only the operations and log lines of this node')
    .option('--key <key>', 'list the operations on this key')
    .option('--grep <pattern>', 'list what matches this regular expression, ignoring case')
    .option('--all', 'also list routine and repeated log lines')
    .option('--limit <number>', 'the length of the list', '40')
    .option('--system <file>', "the system's module, whose observer interprets the node traces")
    .option('--json', 'print one JSON document instead of text')
    .action(inspect);
}

async function inspect(folder: string, flags: Flags): Promise<void> {
  const terminal = new Terminal();
  const { node, key, at, grep } = flags;
  const limit = parseOption('--limit', integerType(1), flags.limit);
  const [chosenPeriod, pattern] = [
    at === undefined ? at : parsePeriod(at),
    grep === undefined ? grep : parsePattern(grep),
  ];
  const run = await readReportInput(folder, await readCheckedRun(folder, flags.system, terminal), null);
  requireKnown(run, flags);
  requireDuring(run, chosenPeriod, at);

  const { valid, summary, findings } = run.results;
  const number = parseOption('--finding', integerType(1), flags.finding ?? '1');
  const finding = findings[number - 1];
  if (finding === undefined && flags.finding !== undefined) {
    const message = `--finding ${number}: the run has ${plural(findings.length, 'finding')}`;
    throw new UsageError('bad-option', message, { remedy: 'Omit --finding.' });
  }
  // A search covers the whole run, unless it is about a finding.
  const isSearch = [key, grep, at].some((flag) => flag !== undefined);
  const isAboutFinding = finding !== undefined && (!isSearch || flags.finding !== undefined);
  const period = chosenPeriod ?? (isAboutFinding ? periodOf(run, finding) : wholeRun);
  const inspection = {
    valid,
    summary,
    findings: findings.map(titleWithClass),
    finding: isAboutFinding ? { number, facts: findingFacts(run, finding, run.explanations[number - 1]) } : null,
    from: Number.isFinite(period.from) ? period.from : null,
    to: Number.isFinite(period.to) ? period.to : null,
    ...answer(run, { finding, period, node, key, pattern, isUnfolded: flags.all, limit }),
    problems: run.output.problems,
  };
  if (flags.json) {
    terminal.printJson(inspection);
  } else {
    printInspection(terminal, inspection);
  }
}

function parsePeriod(text: string): Period {
  const [, from, to] = /^(-?\d+(?:\.\d+)?)s?(?:\.\.(-?\d+(?:\.\d+)?)s?)?$/.exec(text) ?? [];
  if (from === undefined || Number(to) < Number(from)) {
    throw new UsageError('bad-option', `--at ${shellQuote(text)} is neither a time nor a period`, {
      remedy: 'Give seconds since the run began, such as 12.5 or 10..25.',
    });
  }
  return to === undefined
    ? { from: Number(from) - radiusS, to: Number(from) + radiusS }
    : { from: Number(from), to: Number(to) };
}

function parsePattern(text: string): RegExp {
  try {
    return new RegExp(text, 'i');
  } catch (error) {
    const remedy = 'Put a backslash before each of ( ) [ ] * + ? that stands for itself.';
    throw new UsageError('bad-option', `--grep: ${(error as SyntaxError).message}`, { remedy });
  }
}

/** An empty list would look as if nothing had happened there. */
function requireKnown({ test, operations }: ReportInput, { node, key }: Flags): void {
  const nodes = machinesOf(test.options);
  if (node !== undefined && !nodes.includes(node)) {
    throw unknownNameError('bad-option', 'node', node, nodes);
  }
  const keys = key === undefined ? [] : [...new Set(operations.flatMap(keysOf))];
  if (key !== undefined && !keys.includes(key)) {
    throw keys.length === 0
      ? new UsageError('bad-option', `--key does not apply to the workload ${test.options.workload.name}`, {
          remedy: 'Use --grep.',
        })
      : new UsageError('bad-option', `the run has no key ${shellQuote(key)}`, {
          remedy: `Its first key is ${keys[0]}.`,
        });
  }
}

function requireDuring({ operations }: ReportInput, period: Period | undefined, at = ''): void {
  const endS = (operations.at(-1)?.time ?? Number.POSITIVE_INFINITY) / 1e9;
  if (period !== undefined && period.from > endS) {
    throw new UsageError('bad-option', `--at ${at}: the run ended at ${endS.toFixed(1)} s`, {
      remedy: 'Give seconds since the run began.',
    });
  }
}
