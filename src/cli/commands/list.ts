import { join } from 'node:path';
import { Argument, type Command } from 'commander';
import type { Validity } from '../../checker/verdict.ts';
import { checkerNames, modelNames } from '../../controller/check/named-checkers.ts';
import { builtInSystems } from '../../controller/spec/definitions.ts';
import { findRuns, readVerdict, runsDepth } from '../../controller/store/run-list.ts';
import { scheduleOptions } from '../../nemesis/schedule.ts';
import { nemesisKinds } from '../../nemesis/spec.ts';
import { workloads } from '../../workload/workloads.ts';
import { Terminal } from '../terminal.ts';

interface ListItem {
  readonly name: string;
  readonly summary: string;
  readonly options?: Readonly<Record<string, string>>;
  /** The verdict of a run; null if it was not checked. */
  readonly valid?: Validity | null;
}

const systems: readonly ListItem[] = [
  ...builtInSystems.map(({ name, options = {} }) => ({
    name,
    summary: 'built in; set its options with --option',
    options: Object.fromEntries(
      Object.entries(options).map(([key, option]) => [key, `${option.summary} (${option.default})`]),
    ),
  })),
  { name: './FILE.ts', summary: 'any other system: a module with `export default defineSystem({ ... })`' },
];

const lists: Readonly<Record<string, (runsDirectory: string) => readonly ListItem[]>> = {
  nemeses: () =>
    nemesisKinds.map(({ name, summary, options }) => ({ name, summary, options: { ...options, ...scheduleOptions } })),
  workloads: () =>
    workloads.map(({ name, summary, options = {} }) => ({
      name,
      summary,
      options: Object.fromEntries(Object.entries(options).map(([option, value]) => [option, `default: ${value}`])),
    })),
  checkers: () => checkerNames,
  models: () => modelNames,
  bugs: () =>
    builtInSystems.flatMap(({ tuning }) => tuning?.bugs ?? []).map(({ name, summary }) => ({ name, summary })),
  systems: () => systems,
  runs: listRuns,
};

export function configure(command: Command): void {
  command
    .addArgument(new Argument('[category]', 'what to list (default: everything)').choices(Object.keys(lists)))
    .option('--runs-dir <directory>', 'directory of stored runs', 'runs')
    .option('--json', 'print one JSON document instead of text')
    .action((category: string | undefined, args: { runsDir: string; json?: boolean }) => {
      const terminal = new Terminal();
      const selected = Object.entries(lists).filter(([name]) => category === undefined || name === category);
      const results = Object.fromEntries(selected.map(([name, list]) => [name, list(args.runsDir)]));
      if (args.json) terminal.printJson(results);
      else for (const [name, items] of Object.entries(results)) printList(terminal, name, items);
    });
}

function printList(terminal: Terminal, title: string, items: readonly ListItem[]): void {
  terminal.print(`${title}:${items.length === 0 ? ' none' : ''}`);
  for (const { name, summary, options, valid } of items) {
    if (valid === undefined) terminal.print(`  ${name}  ${summary}`);
    else terminal.printRow(valid, `${name}  ${summary}`);
    for (const [option, description] of Object.entries(options ?? {}))
      terminal.print(`      ${option}=  ${description}`);
  }
}

/** All stored runs, newest last. */
function listRuns(runsDirectory: string): ListItem[] {
  return findRuns(runsDirectory, runsDepth).map((path) => {
    const folder = join(runsDirectory, path);
    return { name: folder, ...readVerdict(folder) };
  });
}
