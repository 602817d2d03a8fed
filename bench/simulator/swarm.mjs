// Measures how many episodes and elections a default swarm has, and what it costs. Needs GNU time.
// A swarm keeps no histories, so its seeds are simulated once more to count.
//
//   node bench/simulator/swarm.mjs [--json] [--system MODULE] SEEDS
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { simulateUnchecked } from '#dist/controller/simulation.js';
import { resolveInRotation } from '#dist/controller/spec/resolve.js';
import { definitionsOf, loadCode } from '#dist/controller/spec/user-module.js';
import { eventsOf } from '#dist/history/events.js';
import { measureCommand } from '../runner/commands.mjs';

const { values, positionals } = parseArgs({
  options: { json: { type: 'boolean' }, system: { type: 'string' } },
  allowPositionals: true,
});
const { json, system } = values;
const runs = Number(positionals[0]);
if (!(runs > 1)) {
  throw new Error('give the number of seeds, such as: 50');
}
const result = { runs, cpuS: measureCpuS(), ...(await count()) };
process.stdout.write(`${JSON.stringify(result, null, json ? 0 : 2)}\n`);

/** Throws unless all runs are valid, because a swarm ends at its first failure. */
function measureCpuS() {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-bench-'));
  try {
    const args = `run --backend sim --seed 1 --seeds ${runs}`.split(' ');
    return measureCommand([...args, ...(system ? ['--system', system] : []), '--runs-dir', folder], folder).cpuS;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function count() {
  const code = await loadCode({ system });
  const counts = { episodes: 0, elections: 0 };
  const prepare = (cluster) => onElection(cluster, () => counts.elections++);
  for (let seed = 1; seed <= runs; seed++) {
    const spec = resolveInRotation({ backend: 'sim', ...code }, seed);
    const { operations } = await simulateUnchecked(spec, { ...definitionsOf(code), prepare });
    counts.episodes += eventsOf(operations, 'episode').length;
  }
  return counts;
}

/** The built-in node reports an election as a trigger, and a program in its trace. */
function onElection({ inspector }, listener) {
  const started = new Set();
  inspector.onTrigger(({ kind, node }) => {
    if (kind === 'elected') {
      listener();
    } else if (kind === 'start' && !started.has(node)) {
      started.add(node);
      inspector.onTraceLine(node, (line) => line.includes('"role":"leader"') && listener());
    }
  });
}
