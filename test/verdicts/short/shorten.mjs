// Derives a short suite from the cases of long ones. Each swarm shrinks to about one of its runs:
//
// - A broken system gets the seeds of the scenario that finds its bug, `foundBy`.
// - A correct system gets one seed of its swarm. The *rotation* is the number that selects it. The
//   long suite runs that seed too, so a failure is a regression, and not bad luck.
//
// The cases share processes, because starting and warming up one takes longer than a run.
import { availableParallelism } from 'node:os';
import { integerType, parseOption } from '../../../dist/base/options.js';
import { withLoadScaledTimeout } from '../../../dist/base/real/load-scaling.js';
import { Subprocess } from '../../../dist/base/subprocess/subprocess.js';
import { workerFlags } from '../../../dist/runner/simulation-pool.js';

const caseTimeoutMs = 300_000;

/** The cases that are left out. A case counts for the first reason that applies. */
const omissions = [
  { reason: 'need Docker or Kubernetes', applies: ({ backend }) => backend !== 'sim' },
  { reason: 'install npm packages', applies: ({ packages }) => packages !== undefined },
  {
    reason: 'are broken, but name no scenario that finds them quickly',
    applies: ({ is, swarmSize, foundBy }) => is === 'broken' && swarmSize !== undefined && foundBy === undefined,
  },
];

const idleSubprocesses = [];
const prepared = new Set();

/** Returns a suite, as ../run.mjs describes it. `rotation` is a non-negative integer. */
export function shorten(longCases, rotation) {
  const omissionOf = (testCase) => omissions.find(({ applies }) => applies(testCase));
  const countOf = (omission) => longCases.filter((testCase) => omissionOf(testCase) === omission).length;
  const workers = process.env.RAFT_CHAOS_SIM_WORKERS || availableParallelism();
  return {
    cases: longCases
      // Similar systems get different seeds, and so different scenarios.
      .map((testCase, index) => rotate(testCase, rotation + index))
      .filter((testCase) => omissionOf(testCase) === undefined),
    run,
    concurrency: parseOption('RAFT_CHAOS_SIM_WORKERS', integerType(1), workers),
    notes: [
      `RAFT_CHAOS_TEST_SEED=${rotation} repeats these seeds.`,
      'Not tested: whole swarms, the command line, stored runs, and the cases that',
      ...omissions.map((omission) => `  ${omission.reason}: ${countOf(omission)}`),
    ],
  };
}

function rotate(testCase, rotation) {
  const { is, swarmSize, seeds } = testCase;
  return is === 'correct' && swarmSize !== undefined
    ? { ...testCase, seeds: seeds.map((seed) => seed + (rotation % swarmSize)) }
    : testCase;
}

async function run({ prepare, ...testCase }, seed) {
  // Only once, because another case may be reading the files.
  if (!prepared.has(prepare)) {
    prepare?.();
    prepared.add(prepare);
  }

  const subprocess = idleSubprocesses.pop() ?? new Subprocess({ execArgv: [...workerFlags, '--single-threaded-gc'] });
  try {
    const call = subprocess.call(new URL('worker.mjs', import.meta.url), { testCase, firstSeed: seed });
    const result = await withLoadScaledTimeout(caseTimeoutMs, call, () => new Error('the case timed out'));
    idleSubprocesses.push(subprocess);
    return result;
  } catch (error) {
    await subprocess.end();
    throw error;
  }
}
