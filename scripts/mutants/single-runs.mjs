// Measures how many of the mutants that a swarm has found are also found by a single
// `raft-chaos run --nemesis partition`, in the simulator and in Docker.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { print } from './measure.mjs';
import { copyBuild, root } from './planted.mjs';
import { readLibraryFile } from './switches.mjs';
import { inParallel, runTrial } from './trial.mjs';

/**
 * Runs all `mutants` in the simulator, and the first `dockerCount` in Docker too. Resolves to
 * `{ name, what, sim, docker }` for each, with its trials.
 */
export async function measureSingleRuns(folder, mutants, { seed, dockerCount, jobs = 1 }) {
  const rows = mutants.map((mutant) => ({ ...mutant }));
  for (const [backend, chosen] of Object.entries({ sim: rows, docker: rows.slice(0, dockerCount) })) {
    if (chosen.length === 0) {
      continue;
    }
    const options = { backend, seed, nemesis: 'partition' };
    const control = await runTrial(join(root, 'dist'), { ...options, runsDir: join(folder, 'runs/none') });
    if (control.verdict !== 'valid') {
      throw new Error(`seed ${seed} is not valid on the backend ${backend} even without a mutant: ${control.summary}`);
    }

    await inParallel(chosen, jobs, async (row) => {
      const copy = join(folder, 'builds', row.name);
      const trial = await runTrial(buildWith(row, copy), { ...options, runsDir: join(folder, 'runs', row.name) });
      rmSync(copy, { recursive: true });
      row[backend] = trial;
      print(`single run of ${row.name} (${backend}): ${trial.verdict}: ${trial.summary}`);
    });
  }
  return rows;
}

/** Errors are counted separately, because the machine may have caused them. */
export function summarizeSingleRuns(results) {
  const tally = (rows, backend) => {
    const count = (verdict) => rows.filter((row) => row[backend].verdict === verdict).length;
    return `${count('invalid')} of ${rows.length} (errors instead of a verdict: ${count('error')})`;
  };
  const both = results.filter(({ docker }) => docker !== undefined);
  const comparison = ` In Docker: ${tally(both, 'docker')}. The same mutants in the simulator: ${tally(both, 'sim')}.`;
  return `Invalid in the simulator: ${tally(results, 'sim')}.${both.length > 0 ? comparison : ''}`;
}

/** Returns the copy's `dist`. A mechanical mutant has exactly one edit. */
function buildWith({ edits: [{ file, start, end, text }] }, copy) {
  const dist = copyBuild(root, copy);
  const source = readLibraryFile(root, file);
  writeFileSync(join(dist, 'raft', `${file}.js`), source.slice(0, start) + text + source.slice(end));
  return dist;
}
