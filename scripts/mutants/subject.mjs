// Measures which mistakes default commands find in a subject: a system that uses only documented
// fields. A Node.js program gets a swarm for each mistake, and any other a plain run in Docker.
//
// A module in subjects/ exports `mistakes`, each with a `name` and a `summary`. Its function
// `plant(folder)` resolves to the path of a system module. That system has the option `mistake`,
// whose value `none` is the correct version, and may have the option `traces` (`yes` or `no`).

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { loadSystem } from '#dist/controller/spec/user-module.js';
import { print } from './measure.mjs';
import { root } from './planted.mjs';
import { inParallel, runTrial } from './trial.mjs';

const dist = join(root, 'dist');
const control = { name: 'none', summary: 'the correct version' };

/**
 * Prints each mistake's result as soon as it is known. Resolves to false if the correct version is
 * not valid, or if a trial ends with an error.
 */
export async function measureSubject(folder, { subject, names, jobs = 1, firstSeeds, cpuS }) {
  const { mistakes, plant } = await import(`./subjects/${subject}.mjs`);
  const all = [control, ...mistakes];
  const known = all.map(({ name }) => name);
  const unknown = names.filter((name) => !known.includes(name));
  if (unknown.length > 0) {
    throw new Error(`${subject} has no mistake ${unknown.join(', ')}. Choose among: ${known.join(', ')}`);
  }

  mkdirSync(join(folder, subject));
  const system = await plant(join(folder, subject));
  const { definition } = await loadSystem(system);
  const method = definition.program === undefined ? dockerMethod(firstSeeds, cpuS) : swarmMethod(firstSeeds, cpuS);
  const traceValues = 'traces' in definition.options ? ['yes', 'no'] : [undefined];
  const chosen = all.filter(({ name }) => names.length === 0 || names.includes(name));
  const rows = traceValues.flatMap((traces) => chosen.map((mistake) => ({ ...mistake, traces, trials: [] })));

  await inParallel(rows, jobs, async (row) => {
    const { name, traces, trials } = row;
    const runsDir = join(folder, 'runs', traces === 'no' ? `${name}-untraced` : name);
    for (const seed of method.seeds) {
      trials.push(await method.run({ system, option: { mistake: name, traces }, seed, runsDir }));
      if (isFound(row)) {
        break;
      }
    }
    print(`${name}${traces ? ` with traces=${traces}` : ''} (${row.summary}): ${trials.map(describeTrial).join('; ')}`);
  });

  for (const traces of traceValues) {
    const planted = rows.filter((row) => row.traces === traces && row.name !== control.name);
    print(`# found ${planted.filter(isFound).length} of ${planted.length}${traces ? ` with traces=${traces}` : ''}`);
  }
  return rows.every(({ name, trials }) =>
    trials.every(({ verdict }) => (name === control.name ? verdict === 'valid' : verdict !== 'error')),
  );
}

function isFound({ trials }) {
  return trials.at(-1).verdict === 'invalid';
}

function describeTrial({ verdict, seed, runs, unknown, cpuS, summary, anomaly, scenario, cause }) {
  const cost = runs === undefined ? '' : `, runs: ${runs}, unknown: ${unknown}, CPU s: ${cpuS.toFixed(1)}`;
  const details = { valid: [], invalid: [`${anomaly} (${scenario})`, cause] }[verdict] ?? [summary];
  return [`${verdict} (seed ${seed}${cost})`, ...details].filter(Boolean).join(': ');
}

function dockerMethod(seeds = [1, 2], cpuS = undefined) {
  if (cpuS !== undefined) {
    throw new Error('--cpu-s limits swarms, but this subject runs in Docker. Omit it.');
  }
  return { seeds, run: (options) => runTrial(dist, { ...options, backend: 'docker' }) };
}

function swarmMethod(seeds = [1], cpuS = 60) {
  if (process.platform !== 'linux') {
    throw new Error("A swarm's CPU time is read from /proc. Measure this subject on Linux.");
  }
  const run = async (options) => {
    const trial = await runTrial(dist, { ...options, backend: 'sim', seeds: 1_000_000, shrink: 0 }, cpuS);
    const isFind = trial.verdict === 'invalid' && options.option.mistake !== control.name;
    if (isFind && !(await isValidWithoutMistake(trial.command, options))) {
      return { ...trial, verdict: 'error', summary: 'This seed is not valid without the mistake either.' };
    }
    return trial;
  };
  return { seeds, run };
}

/** Executes the command with which the swarm says to reproduce a run, on the correct version. */
async function isValidWithoutMistake(command, { option, runsDir }) {
  const args = command.replace(/^raft-chaos /, '').replace(`mistake=${option.mistake}`, `mistake=${control.name}`);
  const paths = [process.execPath, join(dist, 'cli/main.js'), join(runsDir, 'control')];
  const child = spawn('sh', ['-c', `"$0" "$1" ${args} --runs-dir "$2"`, ...paths], { stdio: 'ignore' });
  const [status] = await once(child, 'exit');
  return status === 0;
}
