import { terminalWidth, wrap } from './terminal.ts';

export const helpWidth = (): number => Math.min(terminalWidth(), 100);

/** The paragraphs that follow a command's options. They are wrapped only if the help is shown. */
export function helpText(text: string): () => string {
  const paragraphs = text.trim().split('\n\n');
  const wrapParagraph = (paragraph: string) => wrap(paragraph.replaceAll('\n', ' '), helpWidth()).join('\n');
  return () => `\n${paragraphs.map(wrapParagraph).join('\n\n')}`;
}

/** The examples of each command, as a map from the arguments to a description. */
const examples: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  '': {
    'run --bug lost-ack': 'find a planted bug in the built-in Raft',
    init: 'start testing your own system',
    'run --help': 'the options and examples of a command',
  },
  run: {
    '--bug lost-ack': 'find a planted bug in the built-in Raft',
    '--system ./system.ts --workload register': 'test your own system',
    '--nemesis partition:shape=bridge,kill': 'choose the faults',
    '--backend sim --seeds 1000': 'simulate a swarm, and shrink a failure',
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
    'runs/latest --budget 5m': 'shrink a simulated run',
    'history.jsonl --model register': 'keep only the operations that prove an anomaly',
  },
  nightly: {
    '--budget 2h': 'run the configured tests for two hours',
    '--shard 2/8': "run this machine's share of them",
  },
  model: {
    'check --depth 12': "check Raft's properties on all paths of up to 12 states",
    explore: 'step through the states in the browser',
  },
  list: { nemeses: 'show one line for each nemesis', 'nemeses partition': 'show the options of one nemesis' },
  export: { 'runs/latest --format edn': 'convert the history of the latest run' },
  report: { 'runs/latest': 'write the report of the latest run again' },
  serve: { '--runs-dir runs': 'browse the runs in this folder' },
};

/** The examples of a command, or of the program if `name` is empty. */
export function examplesOf(name: string): string {
  const rows = Object.entries(examples[name] ?? {}).map(
    ([args, purpose]) => `  # ${purpose}\n  ${['raft-chaos', name, args].filter(Boolean).join(' ')}`,
  );
  return rows.length === 0 ? '' : `\nExamples:\n${rows.join('\n')}`;
}
