import { join } from 'node:path';
import { Argument, type Command } from 'commander';
import { present } from '../../base/assert.ts';
import { ChaosError, unknownNameError } from '../../base/errors.ts';
import { models } from '../../checker/linearizability/check.ts';
import type { Validity } from '../../checker/verdict.ts';
import { type NamedChecker, namedCheckers } from '../../controller/check/named-checkers.ts';
import { scenariosOf, whyNot } from '../../controller/scenarios/choice.ts';
import { builtInSystems } from '../../controller/spec/definitions.ts';
import { scenarioContext } from '../../controller/spec/resolve.ts';
import { loadCode, loadSystem } from '../../controller/spec/user-module.ts';
import { findRuns, readVerdict, runsDepth } from '../../controller/store/run-list.ts';
import { nemesisKinds } from '../../nemesis/spec.ts';
import { timingOptions } from '../../nemesis/timing.ts';
import { canBeSimulated, canRunInDocker } from '../../system/backends.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { describeNeeds, type ShippedSystem, shippedFileOf, shippedSystems } from '../../system/shipped.ts';
import { supportedWorkloads, workloads } from '../../workload/workloads.ts';
import { Terminal } from '../terminal.ts';

interface ListItem {
  readonly name: string;
  readonly summary: string;
  /** Sentences that are shown only with the options. */
  readonly details?: readonly string[];
  readonly options?: Readonly<Record<string, string>>;
  /** The verdict of a run; null if it was not checked. */
  readonly valid?: Validity | null;
}

/**
 * Describes the built-in workloads' options by name. Several workloads may have the same option.
 */
const workloadOptions: Readonly<Record<string, string>> = {
  keys: 'number of keys (in long-fork, groups of keys) in use at a time',
  operations: 'number of operations after which a key is replaced with a new one',
  writes: 'number of writes after which a key is replaced with a new one',
  length: 'maximum number of reads and writes in a transaction',
  reads: 'number of additional linearizable reads for every nine broadcasts',
  changes: 'maximum number of keys that one update changes',
  quantity: 'maximum number of units with which an item is created',
};

interface ListArgs {
  readonly runsDir: string;
  readonly system?: string;
  readonly json?: boolean;
}

/** `selected` is the name of the item that will be shown in full, if any. */
type Lister = (args: ListArgs, selected?: string) => readonly ListItem[] | Promise<readonly ListItem[]>;

/** The items of each topic. */
const lists: Readonly<Record<string, Lister>> = {
  scenarios: listScenarios,
  nemeses: () =>
    nemesisKinds.map(({ name, summary, options }) => ({ name, summary, options: { ...options, ...timingOptions } })),
  workloads: () =>
    workloads.map(({ name, summary, options = {} }) => ({
      name,
      summary,
      options: Object.fromEntries(
        Object.entries(options).map(([option, value]) => [
          option,
          `${present(workloadOptions[option], `a description of ${option}`)} (default: ${value})`,
        ]),
      ),
    })),
  checkers: () => namedCheckers.map(withAliases),
  models: () => models.map(withAliases),
  bugs: () =>
    builtInSystems.flatMap(({ tuning }) => tuning?.bugs ?? []).map(({ name, summary }) => ({ name, summary })),
  systems: listSystems,
  runs: listRuns,
};

/** Says for each scenario on which backends it applies to the system, or else why it does not. */
async function listScenarios({ system }: ListArgs): Promise<ListItem[]> {
  const loaded = await loadCode(system === undefined ? {} : { system });
  const { definition } = loaded.system;
  const backends = [
    ...(canRunInDocker(definition) ? (['docker'] as const) : []),
    ...(canBeSimulated(definition) ? (['sim'] as const) : []),
  ];
  const contexts = backends.map((backend) => scenarioContext({ ...loaded, backend }));
  const items = scenariosOf(contexts[0]!).map((scenario) => {
    const { name, summary } = scenario;
    const reasons = contexts.map((context) => whyNot(scenario, context));
    const usable = backends.filter((_, index) => reasons[index] === undefined);
    const only = usable.length < backends.length ? ` [only --backend ${usable[0]}]` : '';
    return {
      name,
      summary: summary + (usable.length > 0 ? only : ` [not for ${definition.name}: ${reasons.at(-1)}]`),
      backends: usable,
    };
  });
  return items.sort((a, b) => Number(a.backends.length === 0) - Number(b.backends.length === 0));
}

/** Loads only the selected module: the others may lack their drivers, and loading is slow. */
async function listSystems(_args: ListArgs, selected?: string): Promise<ListItem[]> {
  const shipped = shippedSystems.map(async (system) => {
    const needs = describeNeeds(system);
    const summary = needs === '' ? system.summary : `${system.summary}; needs ${needs}`;
    return { name: system.name, summary, ...(system.name === selected && (await describeModule(system))) };
  });
  return [
    ...builtInSystems.map((system) => ({
      name: system.name,
      summary: 'the built-in Raft server, which also runs without Docker',
      ...describeDefinition(system),
    })),
    ...(await Promise.all(shipped)),
    { name: './FILE.ts', summary: 'your own system: `raft-chaos init` writes a module to start from' },
  ];
}

async function describeModule(system: ShippedSystem): Promise<Pick<ListItem, 'details' | 'options'>> {
  const source = `Module: ${shippedFileOf(system)}`;
  try {
    const { details, options } = describeDefinition((await loadSystem(system.name)).definition);
    return { details: [source, ...details], options };
  } catch (error) {
    if (error instanceof ChaosError && error.code === 'not-installed') {
      return { details: [source, `Its workloads and options are shown once its driver is installed. ${error.remedy}`] };
    }
    throw error;
  }
}

function describeDefinition(system: SystemDefinition): Required<Pick<ListItem, 'details' | 'options'>> {
  const names = supportedWorkloads(system).map(({ name }) => name);
  const options = Object.entries(system.options ?? {}).map(([name, { summary, values, default: usual }]) => {
    const choices = values === undefined ? '' : `one of ${values.join(', ')}; `;
    return [name, `${summary} (${choices}default: ${usual === '' ? 'none' : usual})`] as const;
  });
  return {
    details: [`Built-in workloads: ${names.join(', ')}`, 'Options, for --option NAME=VALUE:'],
    options: Object.fromEntries(options),
  };
}

function withAliases({ name, aliases = [], summary }: Pick<NamedChecker, 'name' | 'aliases' | 'summary'>): ListItem {
  return { name, summary: [summary, ...aliases].join('; or ') };
}

/** The number of runs that fit a screen. */
const maxRuns = 36;

export function configure(command: Command): void {
  command
    .addArgument(new Argument('[topic]', 'what to list (default: the names in all topics)').choices(Object.keys(lists)))
    .argument('[name]', 'the item to show in full, with its options')
    .option('--runs-dir <directory>', 'directory of stored runs', 'runs')
    .option('--system <name|file>', 'the system whose scenarios to list (default: raft)')
    .option('--json', 'print one JSON document instead of text')
    .action(async (topic: string | undefined, name: string | undefined, args: ListArgs) => {
      const terminal = new Terminal();
      const selected = await Promise.all(
        Object.entries(lists)
          .filter(([title]) => topic === undefined || title === topic)
          .map(async ([title, list]) => [title, select(await list(args, name), title, name)] as const),
      );
      if (args.json) {
        return terminal.printJson(Object.fromEntries(selected));
      }

      for (const [title, items] of selected) {
        if (topic === undefined) {
          printNames(terminal, title, items);
        } else if (name === undefined) {
          printList(terminal, title, items);
        } else {
          printDetails(terminal, items);
        }
      }
      if (topic === undefined) {
        terminal.print('More: raft-chaos list TOPIC [NAME]');
      }
    });
}

function select(items: readonly ListItem[], topic: string, name: string | undefined): readonly ListItem[] {
  const names = items.map((item) => item.name);
  if (name === undefined) {
    return items;
  }
  if (!names.includes(name)) {
    throw unknownNameError('bad-option', `name among the ${topic}`, name, names.slice(-maxRuns));
  }
  return items.filter((item) => item.name === name);
}

function printNames(terminal: Terminal, topic: string, items: readonly ListItem[]): void {
  const names = topic === 'runs' ? `${items.length} stored` : items.map(({ name }) => name).join(', ');
  terminal.printText(`${topic}:`.padEnd(12), names);
}

function printList(terminal: Terminal, topic: string, items: readonly ListItem[]): void {
  terminal.print(`${topic}:${items.length === 0 ? ' none' : ''}`);
  if (topic === 'runs') {
    for (const { valid = null, name, summary } of items.slice(-maxRuns)) {
      terminal.printRow(valid, name, summary);
    }
    if (items.length > maxRuns) {
      terminal.print(`These are the newest ${maxRuns}. --json lists all ${items.length}.`);
    }
    return;
  }

  const width = Math.max(...items.map(({ name }) => name.length));
  for (const { name, summary } of items) {
    terminal.printText(`  ${name.padEnd(width)}  `, summary);
  }
  if (items.some(({ options }) => options !== undefined)) {
    terminal.print(`Options: raft-chaos list ${topic} NAME`);
  }
}

function printDetails(terminal: Terminal, items: readonly ListItem[]): void {
  for (const { name, summary, details = [], options = {} } of items) {
    terminal.print(name);
    for (const text of [summary, ...details]) {
      terminal.printText('  ', text);
    }
    const width = Math.max(...Object.keys(options).map((option) => option.length)) + 1;
    for (const [option, description] of Object.entries(options)) {
      terminal.printText(`    ${`${option}=`.padEnd(width)}  `, description);
    }
  }
}

/** All stored runs, newest last. */
function listRuns({ runsDir: runsDirectory }: ListArgs): ListItem[] {
  return findRuns(runsDirectory, runsDepth).map((path) => {
    const folder = join(runsDirectory, path);
    return { name: folder, ...readVerdict(folder) };
  });
}
