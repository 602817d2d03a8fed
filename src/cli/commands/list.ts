import { join } from 'node:path';
import { Argument, type Command } from 'commander';
import { exitStatus } from '../../api/status.ts';
import type { Validity } from '../../checker/verdict.ts';
import { checkerNames, modelNames } from '../../controller/check/named-checkers.ts';
import { namedSystems } from '../../controller/spec/definitions.ts';
import { findRuns, levelsOfRuns, verdictIn } from '../../controller/store/run-list.ts';
import { scheduleOptions } from '../../nemesis/schedule.ts';
import { nemesisKinds } from '../../nemesis/spec.ts';
import { workloads } from '../../workload/workloads.ts';
import { Terminal } from '../terminal.ts';

interface Item {
  readonly name: string;
  readonly summary: string;
  readonly options?: Readonly<Record<string, string>>;
  /** The verdict of a run; null if it was not judged. */
  readonly valid?: Validity | null;
}

const systems: readonly Item[] = [
  ...namedSystems.map(({ name, options = {} }) => ({
    name,
    summary: 'built in; set its options with --option',
    options: Object.fromEntries(
      Object.entries(options).map(([key, option]) => [key, `${option.summary} (${option.default})`]),
    ),
  })),
  { name: './FILE.ts', summary: 'any other system: a module with `export default defineSystem({ ... })`' },
];

const lists: Readonly<Record<string, (runsDirectory: string) => readonly Item[]>> = {
  nemeses: () =>
    nemesisKinds.map(({ name, summary, options }) => ({ name, summary, options: { ...options, ...scheduleOptions } })),
  workloads: () =>
    workloads.map(({ name, summary, options = {} }) => ({
      name,
      summary,
      options: Object.fromEntries(Object.entries(options).map(([option, value]) => [option, `${value} unless given`])),
    })),
  checkers: () => checkerNames,
  models: () => modelNames,
  bugs: () => namedSystems.flatMap(({ tuning }) => tuning?.bugs ?? []).map(({ name, summary }) => ({ name, summary })),
  systems: () => systems,
  runs: listRuns,
};

export function configure(command: Command, exit: (status: number) => void): void {
  command
    .addArgument(new Argument('[what]', 'which list; all of them unless given').choices(Object.keys(lists)))
    .option('--runs-dir <directory>', 'the directory for the folders of runs', 'runs')
    .option('--json', 'print one JSON document instead of text')
    .action((what: string | undefined, given: { runsDir: string; json?: boolean }) => {
      const terminal = new Terminal();
      const wanted = Object.entries(lists).filter(([name]) => what === undefined || name === what);
      const found = Object.fromEntries(wanted.map(([name, list]) => [name, list(given.runsDir)]));
      if (given.json) terminal.printJson(found);
      else for (const [name, items] of Object.entries(found)) printList(terminal, name, items);
      exit(exitStatus.valid);
    });
}

function printList(terminal: Terminal, title: string, items: readonly Item[]): void {
  terminal.print(`${title}:${items.length === 0 ? ' none' : ''}`);
  for (const { name, summary, options, valid } of items) {
    if (valid === undefined) terminal.print(`  ${name}  ${summary}`);
    else terminal.printListed(valid, `${name}  ${summary}`);
    for (const [option, meaning] of Object.entries(options ?? {})) terminal.print(`      ${option}=  ${meaning}`);
  }
}

/** All stored runs, newest last. */
function listRuns(runsDirectory: string): Item[] {
  return findRuns(runsDirectory, levelsOfRuns).map((path) => {
    const folder = join(runsDirectory, path);
    return { name: folder, ...verdictIn(folder) };
  });
}
