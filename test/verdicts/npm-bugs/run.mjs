// Measures how many of the bugs in cases.mjs a default swarm finds. Each NAME selects a case. A
// swarm ends at its find, and nothing is shrunk. A find counts only if no other failure came before
// it, because that would have ended a user's swarm. `--controls` runs the controls instead. Needs
// `npm run build`, `npm run redis` and Linux. Exits with 1 if a first seed misses more than one
// bug, or a control without a second bug fails.
//
//   node test/verdicts/npm-bugs/run.mjs [--seed FIRST]... [--seeds 60] [--controls] [NAME...]
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { executeRuns } from '../../../dist/api/run.js';
import { Interrupt } from '../../../dist/base/interrupt.js';
import { cases, installServices, moduleOf } from './cases.mjs';

const { values, positionals: names } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: 'string', multiple: true, default: ['1', '1001', '2001'] },
    seeds: { type: 'string', default: '60' },
    controls: { type: 'boolean', default: false },
  },
});
const unknown = names.find((name) => !cases.some((entry) => entry.name === name));
if (unknown !== undefined) {
  process.stderr.write(`there is no case ${unknown}; choose among ${cases.map(({ name }) => name).join(', ')}\n`);
  process.exit(254);
}
const selected = cases.filter(({ name }) => names.length === 0 || names.includes(name));
process.chdir(join(import.meta.dirname, '../../..'));
installServices();

for (const seed of values.seed) {
  let passed = 0;
  for (const entry of selected) {
    if (await measure(entry, seed)) {
      passed++;
    }
  }
  print(`first seed ${seed}: ${passed} of ${selected.length} ${values.controls ? 'controls pass' : 'bugs found'}`);
  if (passed < selected.length - (values.controls ? 0 : 1)) {
    process.exitCode = 1;
  }
}

/**
 * Runs one swarm and prints its result. Returns whether the bug was found, or the control has
 * passed.
 */
async function measure({ name, workload, kinds, control, secondBug }, seed) {
  const interrupt = new Interrupt();
  const startS = cpuSeconds();
  const others = [];
  let [find, counts] = [];
  const emit = (event) => {
    if (event.type !== 'swarm' || interrupt.requested) {
      return;
    }
    const { failure } = event;
    counts = event.counts;
    if (failure && !values.controls && failure.anomalies.some(({ kind }) => kinds.includes(kind))) {
      find = failure;
    } else if (failure) {
      others.push(failure);
    }
    // Ending by force skips the reports.
    if (find !== undefined || counts.completed === counts.requested) {
      interrupt.force();
    }
  };
  const option = { lib: values.controls ? control : 'old' };
  const options = { system: moduleOf(name), workload, option, backend: 'sim', seed, seeds: values.seeds };
  const { notValid } = await executeRuns(
    { ...options, keepGoing: true, shrink: 0, runsDir: 'runs/npm-bugs' },
    { interrupt, emit },
  );
  const outcome = find ? `found in run ${counts.completed}` : `${counts.valid} of ${counts.completed} runs valid`;
  const cpu = `${Math.round(cpuSeconds() - startS)} s of CPU`;
  print(`${name.padEnd(11)} ${outcome}, ${counts.unknown} unknown, ${others.length} other failures, ${cpu}`);
  for (const run of [
    ...notValid.filter(({ valid }) => valid === 'unknown').slice(0, 3),
    ...others.slice(0, 3),
    ...(find ? [find] : []),
  ]) {
    print(
      `    ${run.anomalies.map(({ kind }) => kind).join(' ') || run.valid}: ${run.summary.slice(0, 200)}\n      ${run.command}`,
    );
  }
  if (!values.controls) {
    return find !== undefined && others.length === 0;
  }
  if (others.length > 0 && secondBug) {
    print(`    Compare with its second bug: ${secondBug}`);
  }
  return others.every(({ valid }) => valid === false && secondBug !== undefined);
}

/** The processor time of this process and of its children that have ended. */
function cpuSeconds() {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1).split(' ');
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
}

function print(line) {
  process.stdout.write(`${line}\n`);
}
