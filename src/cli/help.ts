// What the help shows besides the descriptions of options. A command with many options has a short
// help, whose lines are in `commonOptions`, and prints the rest for `--help-all`.

import { type AddHelpTextContext, type Command, Help, type HelpConfiguration, Option } from 'commander';
import { terminalWidth, wrap } from './terminal.ts';

export const helpWidth = (): number => Math.min(terminalWidth(), 100);

type Lines = Readonly<Record<string, string>>;

const systemLine = 'your system, or a shipped one (default: raft)';
const workloadLine = 'what the clients do; see `list workloads`';
const nemesisLine = 'the faults to inject; see `list nemeses`';
const optionLine = 'an option of the system; can be repeated';
const checkerLines: Lines = {
  '--model': 'the model for linearizability; see `list models`',
  '--checker': 'any other checker; see `list checkers`',
};
const modelLines: Lines = {
  '--model': 'the module of your own model (default: Raft)',
  '--bug': 'plant a bug in the Raft model',
  '--nodes': 'the number of nodes',
  '--broadcasts': 'the number of client broadcasts',
  '--reads': 'the number of client reads',
  '--crashes': 'the maximum number of crashes',
};

/** The options in the short help of a command, each with a line that fits into 80 columns. */
const commonOptions: Readonly<Record<string, Lines>> = {
  run: {
    '--system': systemLine,
    '--option': optionLine,
    '--backend': 'where the nodes run (default: auto)',
    '--nodes': 'the number of nodes',
    '--workload': workloadLine,
    '--nemesis': nemesisLine,
    '--time-limit': 'how long the load lasts (usually 20 s to 240 s)',
    '--seed': 'the seed of all random choices (default: random)',
    '--seeds': 'the number of runs, each with other faults',
    '--bug': 'plant a bug in the built-in Raft; see `list bugs`',
  },
  nightly: {
    '--budget': 'how long to test (default: 1800 s)',
    '--system': systemLine,
    '--option': optionLine,
    '--backend': 'test only in Docker, or only in the simulator',
    '--workload': 'test only this workload; see `list workloads`',
    '--nemesis': 'inject only these faults; see `list nemeses`',
    '--shard': "run only this machine's share of the tests",
    '--resume': 'continue an unfinished nightly run',
    '--nightly-dir': 'where results are stored (default: nightly-runs)',
  },
  check: {
    ...checkerLines,
    '--consistency-models': 'the isolation levels of transactions',
    '--initial': 'the initial value of each object',
    '--rename': 'rename fields of the file, as in output=result',
    '--time': 'the time limit of the search (default: none)',
    '--report': 'write an HTML report to this file',
  },
  shrink: {
    '--budget': 'how long to shrink (default: 2 min, 10 in Docker)',
    '--system': "the run's system, unless it is raft",
    '--workload': "the run's workload, if it is user-defined",
    ...checkerLines,
  },
  'model check': {
    ...modelLines,
    '--depth': 'the maximum length of a path (default: 10 for Raft)',
    '--symmetry': 'merge states that differ only in node names',
    '--time': 'the time limit of the search (default: none)',
    '--diagram': 'draw the counterexample in this SVG file',
  },
  'model explore': { ...modelLines, '--port': 'the port to listen on; 0 picks a free one' },
};

/** The words that select a command, such as `model check`. */
export function pathOf(command: Command): string {
  return command.parent?.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();
}

/** The lines of the command's short help. Undefined if it has none, or `--help-all` is given. */
function shortHelpOf(command: Command): Lines | undefined {
  return command.optsWithGlobals<{ helpAll?: true }>().helpAll ? undefined : commonOptions[pathOf(command)];
}

export const helpConfiguration: HelpConfiguration = {
  minWidthToWrap: 20,
  visibleOptions(command) {
    const all = new Help().visibleOptions(command);
    const lines = shortHelpOf(command);
    if (lines === undefined) {
      return all;
    }
    const flagsOf = (flag: string): string => all.find(({ long }) => long === flag)!.flags;
    return [
      ...Object.entries(lines).map(([flag, line]) => new Option(flagsOf(flag), line)),
      new Option('--help-all', 'show all options, with their defaults'),
    ];
  },
};

/** The paragraphs that follow a command's options, except in a short help. */
export function helpText(text: string): (context: AddHelpTextContext) => string {
  const paragraphs = text.trim().split('\n\n');
  const wrapParagraph = (paragraph: string) => wrap(paragraph.replaceAll('\n', ' '), helpWidth()).join('\n');
  return ({ command }) => (shortHelpOf(command) ? '' : `\n${paragraphs.map(wrapParagraph).join('\n\n')}`);
}

/** The examples of each command, as a map from the arguments to a description. */
const examples: Readonly<Record<string, Lines>> = {
  '': {
    'run --bug lost-ack': 'find a planted bug in the built-in Raft',
    init: 'start testing your own system',
    'run --help': 'the options and examples of a command',
  },
  run: {
    '--bug lost-ack': 'find a planted bug in the built-in Raft',
    '--system etcd': 'test etcd; `list systems` names the others',
    '--system ./system.ts --workload register': 'test your own system',
    '--nemesis partition:shape=bridge,kill': 'choose the faults',
    '--backend sim --seeds 1000': 'simulate 1,000 runs, and shrink a failure',
  },
  check: {
    'runs/latest': 'check a stored run again',
    'history.edn --model cas-register': "check one of Jepsen's histories",
    'h.jsonl --model register --report h.html': 'also write a report',
  },
  replay: {
    'runs/latest': 'replay the latest run',
    'runs/latest --system ./system.ts': 'see whether your fix works',
    'runs/latest --times 10': 'see how often a failure in Docker recurs',
  },
  shrink: {
    'runs/latest --budget 5m': 'find fewer faults that cause the failure',
    'history.jsonl --model register': 'keep only the operations that prove an anomaly',
  },
  nightly: {
    '--system ./system.ts --budget 2h': 'test your own system for two hours',
    '--shard 2/8': "run this machine's share of the configured tests",
  },
  model: {
    'check --depth 12': "check Raft's properties on all paths of up to 12 states",
    explore: 'step through the states in the browser',
  },
  list: { nemeses: 'show one line for each nemesis', 'nemeses partition': 'show the options of one nemesis' },
  export: { 'runs/latest --format edn': 'convert the history of the latest run' },
  report: { 'runs/latest': 'write the report of the latest run again' },
  inspect: {
    'runs/latest': 'show what happened around the first finding',
    'runs/latest --node n2 --at 10..25 --all': 'show all that one node logged in a period',
    "runs/latest --grep 'snapshot|panic'": 'search the whole run',
  },
  serve: { '--runs-dir runs': 'browse the runs in this folder' },
};

/** The examples of a command, or of the program if `name` is empty. */
export function examplesOf(name: string): string {
  const rows = Object.entries(examples[name] ?? {}).map(
    ([args, purpose]) => `  # ${purpose}\n  ${['raft-chaos', name, args].filter(Boolean).join(' ')}`,
  );
  return rows.length === 0 ? '' : `\nExamples:\n${rows.join('\n')}`;
}
