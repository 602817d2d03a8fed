import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { defineSystem, UsageError } from 'raft-chaos';
import { clients } from './maelstrom/clients.ts';
import { messageTraces } from './maelstrom/messages.ts';
import { commandOf, imageOf } from './maelstrom/program.ts';
import { sessionOf } from './maelstrom/session.ts';
import { topologies } from './maelstrom/topologies.ts';

/**
 * Maelstrom's workloads, each with the workload that stands for it. Its sets and counters have no
 * keys, so they have their own modules.
 */
const workloads = new Map([
  ['lin-kv', 'register'],
  ['txn-list-append', 'append'],
  ['txn-rw-register', 'rw-register'],
  ['unique-ids', 'unique-ids'],
  ...['broadcast', 'g-set', 'g-counter', 'pn-counter'].map((name) => [name, workloadModule(name)] as const),
]);
const otherWorkloads = ['register', 'append', 'rw-register', 'long-fork', 'session-guarantees'];

const defaults = { 'consistency-model': 'strict-serializable', topology: 'grid' };
const port = 8000;
const peerPort = 7000;

/**
 * Any program that speaks Maelstrom's protocol: `--option program=./my-node --workload lin-kv`. In
 * each container a bridge (maelstrom/bridge/) runs the program and carries its messages over TCP,
 * where faults hit them.
 */
export default defineSystem<'program' | 'folder' | 'packages' | 'consistency-model' | 'topology'>({
  name: 'maelstrom',
  kind: 'replicated',
  options: {
    program: { summary: 'a Linux binary, a script or a jar, relative to the working directory', default: '' },
    folder: {
      summary: "the folder to copy with the program; by default a script's own, and none otherwise",
      default: '',
    },
    packages: { summary: 'more Debian packages that the program needs, separated by spaces', default: '' },
    'consistency-model': { summary: 'what the txn workloads check', default: defaults['consistency-model'] },
    topology: {
      summary: 'the neighbours in the workload broadcast',
      default: defaults.topology,
      values: Object.keys(topologies),
    },
  },
  image: imageOf,
  command: ({ name }, { nodes, options }) => [
    'node',
    '/bridge/main.mjs',
    JSON.stringify({
      self: name,
      nodes: nodes.map((node) => ({ name: node.name, host: node.host, port: peerPort })),
      port,
      command: commandOf(options),
      dataFolder: '/data',
      // Disk faults spare the files with this prefix.
      stateFile: '/var/lib/raft-chaos-bridge.json',
    }),
  ],
  port,
  ready: {
    node: (node, cluster) => {
      // A program may use the services before it answers `init`.
      sessionOf(cluster).addNode(node);
      return node.get('/ready');
    },
  },
  // Maelstrom never kills a node, so most programs store nothing.
  survives: ['partition', 'pause'],
  // Maelstrom allows 10 s.
  convergenceMs: 30_000,
  guarantees: ({ 'consistency-model': model }) => ({ append: model, 'rw-register': model }),
  // The program need not be Raft, so its messages are shown, but no invariant is checked on them.
  observer: { traceFile: { clock: 'wall' }, traces: messageTraces },
  tuning: { resolveWorkload, validate },
  clients,
});

/** Refuses a program that cannot run, and options that the workload would ignore. */
function validate(options: Readonly<Record<string, string>>, { workload }: { readonly workload: string }): void {
  commandOf(options);
  const isUsed = {
    'consistency-model': workload === 'append' || workload === 'rw-register',
    topology: workload === 'eventual-broadcast',
  };
  for (const name of ['consistency-model', 'topology'] as const) {
    if (isUsed[name] || options[name] === defaults[name]) {
      continue;
    }
    throw new UsageError('bad-option', `--option ${name} has no effect on this workload`, { remedy: 'Omit it.' });
  }
}

function resolveWorkload(name: string): string {
  const workload = otherWorkloads.includes(name) ? name : workloads.get(name);
  if (workload !== undefined) {
    return workload;
  }
  const problem = ['echo', 'kafka'].includes(name)
    ? 'raft-chaos has no checker for it'
    : 'Maelstrom has no such workload';
  throw new UsageError('unknown-workload', `--workload ${name}: ${problem}`, {
    remedy: `Choose among ${[...workloads.keys()].join(', ')}.`,
  });
}

function workloadModule(name: string): string {
  return relative('.', fileURLToPath(new URL(`maelstrom/workloads/${name}.ts`, import.meta.url)));
}
