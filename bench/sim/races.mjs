// Measures how well default swarms find the seven races of bench/accuracy/services/races.js: for how many first seeds each is found within two runs,
// to how many calls it shrinks, and whether the corrected handlers raise an alarm. Needs `npm run build` and a PostgreSQL server.
// Exits with 1 if a race is found for fewer than 19 of 20 first seeds, shrinks to more than 4 calls, or if a corrected handler is not valid.
//
//   node bench/sim/races.mjs [--first-seeds 20] [--shrinks 1] [--corrected-runs 500] [HANDLER...]
//
// `--shrinks` is for each race, and `--corrected-runs` for all handlers together. Only shrinking uses a second process.
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import recordScript from '../../dist/controller/shrink/record-script.js';
import { shrinkScript } from '../../dist/controller/shrink/shrink.js';
import { simulateRun } from '../../dist/controller/simulation.js';
import { withPool } from '../../dist/controller/simulation-pool.js';
import { definitionsOf, loadCode } from '../../dist/controller/spec/user-module.js';
import { drawSpec } from '../../dist/controller/swarm/draw.js';
import { withRaceSearch } from '../../dist/controller/swarm/race-runs.js';
import { formatOperation } from '../../dist/history/writer.js';
import { handlers } from '../accuracy/systems/races-workload.mjs';

const maxCalls = 4;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    'first-seeds': { type: 'string', default: '20' },
    shrinks: { type: 'string', default: '1' },
    'corrected-runs': { type: 'string', default: '500' },
  },
});
const [firstSeeds, shrinks, correctedRuns] = ['first-seeds', 'shrinks', 'corrected-runs'].map((flag) => {
  if (!/^\d+$/.test(values[flag])) throw new Error(`--${flag} ${values[flag]} is not a count`);
  return Number(values[flag]);
});
const unknown = positionals.find((name) => !handlers.includes(name));
if (unknown !== undefined) throw new Error(`no handler ${unknown}; choose among ${handlers.join(', ')}`);
const selected = positionals.length === 0 ? handlers : positionals;
const pathOf = (name) => fileURLToPath(new URL(`../accuracy/systems/${name}.mjs`, import.meta.url));
const code = await loadCode({ system: pathOf('races'), workload: { workload: pathOf('races-workload'), options: {} } });
const definitions = definitionsOf(code);

let isMet = true;
for (const handler of selected) {
  const finds = [];
  for (let count = 0; count < firstSeeds; count++) finds.push(...(await findInTwoRuns(handler, 1 + 1000 * count)));
  const calls = [];
  for (const run of finds.slice(0, shrinks)) calls.push(await shrink(run));
  isMet &&= finds.length >= 0.95 * firstSeeds && calls.every((count) => count <= maxCalls);
  const shrunk = calls.length === 0 ? '' : `; shrunk to ${calls.join(', ')} calls`;
  print(`${handler}: found within 2 runs for ${finds.length} of ${firstSeeds} first seeds${shrunk}`);
}
let validCount = 0;
for (let count = 0; count < correctedRuns; count++) {
  // Only race runs are simulated, because the others have neither bursts nor late writes.
  const handler = selected[count % selected.length];
  const { valid, summary } = (await simulate(handler, 'ok', 0, count + 1)).results;
  if (valid === true) validCount++;
  else print(`corrected ${handler}, seed ${count + 1}: ${summary}`);
}
print(`corrected handlers: ${validCount} of ${correctedRuns} runs valid`);
process.exit(isMet && validCount === correctedRuns ? 0 : 1);

/** Simulates the run with this index of a swarm. */
async function simulate(handler, style, index, seed) {
  const workload = { ...code.workload, options: { handler: handlers.indexOf(handler) + 1 } };
  const request = { ...code, workload, backend: 'sim', systemOptions: { style: `${style}-${handler}` } };
  const spec = drawSpec(withRaceSearch(request, index, seed), seed);
  return { spec, ...(await simulateRun(spec, definitions)) };
}

/** Returns the run that found the race, or no run. */
async function findInTwoRuns(handler, firstSeed) {
  for (const index of [0, 1]) {
    const run = await simulate(handler, 'bad', index, firstSeed + index);
    if (run.results.anomalies[0]?.kind === 'race') return [run];
  }
  return [];
}

/** Returns the number of calls. The search stops at `maxCalls`. It has no time limit, so that the machine's speed does not matter. */
async function shrink({ spec, results, operations }) {
  const script = await recordScript({ options: spec, results, lines: operations.map(formatOperation) }, definitions);
  if (script === null) throw new Error(`the run of seed ${spec.seed} does not replay`);
  let calls = Number.POSITIVE_INFINITY;
  const request = {
    ...script,
    shouldStop: () => calls <= maxCalls,
    onProgress: ({ size }) => {
      calls = size.operations;
    },
  };
  const { smallest } = await withPool(code, (pool) => shrinkScript({ ...request, pool }), 1);
  return smallest?.size.operations ?? Number.POSITIVE_INFINITY;
}

function print(line) {
  process.stdout.write(`${line}\n`);
}
