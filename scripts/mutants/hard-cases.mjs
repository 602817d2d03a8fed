// Checks that hard cases are reported as reached only if they arose, and measures how often they
// then expose the mistake that they aim at. Exits with 1 if the probe contradicts a run, or if a
// case is never reached. Usage, after a build: npm run hard-cases -- [NEMESIS:case=CASE...]

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { simulateRun } from '#dist/controller/simulation.js';
import { resolveSpec } from '#dist/controller/spec/resolve.js';
import { defaultLatencyUs } from '#dist/controller/spec/run-options.js';
import { definitionsOf, loadCode } from '#dist/controller/spec/user-module.js';
import { parseNemesis } from '#dist/nemesis/spec.js';
import { print } from './measure.mjs';
import { plantProbed, probedCases, probeRun } from './subjects/textbook-probe.mjs';

const seeds = [1, 2, 3, 4, 5];
const setups = [3, 5].flatMap((nodeCount) => ['yes', 'no'].map((traces) => ({ nodeCount, traces })));
// The seed would draw whatever is not fixed here.
const load = {
  backend: 'sim',
  timeLimitMs: 10_000,
  rate: 40,
  concurrency: { perNode: 6 },
  latencyUs: defaultLatencyUs,
};

const cases = new Map(
  Object.entries(probedCases).flatMap(([nemesis, byName]) =>
    Object.entries(byName).map(([name, probed]) => [`${nemesis}:case=${name}`, { ...probed, nemesis, caseName: name }]),
  ),
);
const known = [...cases.keys()];
const names = process.argv.length > 2 ? process.argv.slice(2) : known;
if (!names.every((name) => known.includes(name))) {
  throw new Error(`expected some of these cases: ${known.join(', ')}`);
}

const folder = mkdtempSync(join(tmpdir(), 'hard-cases-'));
try {
  const variants = [...new Set(names.map((name) => cases.get(name).mistake))];
  const code = await loadCode({
    system: plantProbed(folder, variants),
    workload: { workload: 'broadcast', options: {} },
  });
  for (const name of names) {
    let reachedRuns = 0;
    for (const setup of setups) {
      reachedRuns += await measure(code, name, setup);
    }
    process.exitCode ||= Number(reachedRuns === 0);
  }
} finally {
  rmSync(folder, { recursive: true });
}

/** Prints one line of results, and resolves to the number of runs that reached the case. */
async function measure(code, name, { nodeCount, traces }) {
  const { nemesis, caseName, mistake, otherNemeses = [] } = cases.get(name);
  const systemOptions = { traces, mistake: mistake.name };
  const nemeses = [name, ...otherNemeses].map((text) => parseNemesis(text));
  // Some cases kill all nodes, which only a run with a final restart allows.
  const finalRestart = nemesis === 'kill' ? 'all' : 'none';
  const request = { ...code, ...load, nodeCount, systemOptions, nemeses, finalRestart };
  const runs = [];
  for (const seed of seeds) {
    const run = await probeRun((hooks) =>
      simulateRun(resolveSpec(request, seed), { ...definitionsOf(code), ...hooks }),
    );
    const attempts = run.attempts.filter((attempt) => attempt.name === caseName);
    const claims = attempts.filter(({ reached }) => reached);
    if (claims.length === 0) {
      print(`  seed ${seed} (valid: ${run.valid}) did not reach it: ${attempts[0]?.outcome ?? 'no attempt'}`);
    } else {
      runs.push({ ...run, claims });
    }
    for (const { outcome } of claims.filter(({ isConfirmed }) => !isConfirmed)) {
      print(`  seed ${seed} claims what the probe did not see: ${outcome}`);
      process.exitCode = 1;
    }
  }

  const claims = runs.flatMap((run) => run.claims);
  const confirmed = claims.filter(({ isConfirmed }) => isConfirmed).length;
  const invalid = runs.filter(({ valid }) => valid === false).length;
  print(
    `${name}, ${nodeCount} nodes, traces=${traces}: ${runs.length} runs reached it, ${invalid} of them invalid; ${confirmed} of ${claims.length} claims confirmed`,
  );
  return runs.length;
}
