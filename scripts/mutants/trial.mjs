// A trial is one call of the public `runChaos`, as a user would make it. Each has a process of its
// own (trial-process.mjs), so that its CPU time can be measured while others run.

import { fork } from 'node:child_process';

/**
 * Calls `runChaos(options)` of the build in `dist`. With `budgetS`, the call must be a swarm, which
 * is stopped after that many CPU seconds. Resolves to `{ verdict, seed, anomaly, scenario, cause,
 * summary }`, and for a swarm also `{ runs, unknown, cpuS, command }`. The verdict is
 * `valid`, `invalid`, `unknown` or `error`.
 */
export function runTrial(dist, options, budgetS) {
  const child = fork(new URL('./trial-process.mjs', import.meta.url), [JSON.stringify({ dist, options, budgetS })], {
    // With one worker, a swarm's runs end in the order of their seeds.
    env: { ...process.env, RAFT_CHAOS_SIM_WORKERS: '1' },
  });
  return new Promise((resolve) => {
    child.once('message', resolve);
    child.once('close', (status, signal) => {
      resolve({ verdict: 'error', seed: options.seed, summary: `the trial's process ended with ${signal ?? status}` });
    });
  });
}

/** Calls `work` with each item, with at most `jobs` calls at a time. */
export async function inParallel(items, jobs, work) {
  const queue = [...items];
  const drain = async () => {
    while (queue.length > 0) {
      await work(queue.shift());
    }
  };
  await Promise.all(Array.from({ length: jobs }, drain));
}
