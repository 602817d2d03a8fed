// Measures how soon the default swarm finds mutants of the Raft library, or which mistakes default
// commands find in another system, and prints the results. See `npm run mutants -- --help`.
// Needs `npm run build`. Exits with 1 if a swarm misses a hand-written mistake of the library, or
// if a run fails without any mutant.

import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { measure, print } from './measure.mjs';
import { parseCommandLine } from './options.mjs';
import { mistakes, root } from './planted.mjs';
import { measureSingleRuns, summarizeSingleRuns } from './single-runs.mjs';
import { measureSubject } from './subject.mjs';
import { mutantOf } from './switches.mjs';

/** Swarms rarely or never reach the situation that these need. */
const knownMisses = ['configurations-compared-by-index', 'slow-leader-takes-all', 'stop-picks-longest-log'];

/**
 * A miss fails the command, so this budget counts simulated events, which are the same on a slower
 * machine. The CPU time only ends the swarm of a mutant whose runs stall.
 */
const handWrittenBudget = { maxEvents: 14_000_000, cpuS: 1800 };

const { names, set, ...options } = parseCommandLine();
const { firstSeeds = [1, 100_001, 200_001] } = options;

const passed = await (options.subject === undefined
  ? measureLibrary()
  : withFolder((folder) => measureSubject(folder, { ...options, names })));
process.exitCode = passed ? 0 : 1;

async function measureLibrary() {
  const isChosen = ({ name }) => names.length === 0 || names.includes(name);
  const handWritten = set === 'mechanical' ? [] : mistakes.filter(isChosen).map((mistake) => mutantOf(root, mistake));
  const sample = await drawSample(handWritten);
  const mechanical = sample.mutants.filter(isChosen);
  const unknown = names.filter((name) => ![...handWritten, ...mechanical].some((mutant) => mutant.name === name));
  if (unknown.length > 0) {
    throw new Error(`no such mutant in this set and sample: ${unknown.join(', ')}`);
  }

  const handWrittenPassed = handWritten.length === 0 || (await measureHandWritten(handWritten));
  const mechanicalPassed = mechanical.length === 0 || (await measureMechanical(mechanical, sample.total));
  return handWrittenPassed && mechanicalPassed;
}

async function measureHandWritten(mutants) {
  const budget = options.cpuS === undefined ? handWrittenBudget : {};
  const { results, alarms } = await measure(root, mutants, { ...budget, ...options, firstSeeds });
  const missed = results.filter(({ tallies }) => tallies.some(({ finds }) => finds.length === 0));
  return alarms.length === 0 && missed.every(({ name }) => knownMisses.includes(name));
}

async function measureMechanical(mutants, total) {
  print(`# sample ${options.sample}: ${mutants.length} of ${total} mechanical mutants`);
  const { results, alarms } = await measure(root, mutants, { cpuS: 60, ...options, firstSeeds });

  if (options.singleRuns) {
    const found = results.filter(({ tallies }) => tallies.some(({ finds }) => finds.length > 0));
    const single = { ...options, seed: firstSeeds[0], dockerCount: options.docker ?? 0 };
    const rows = await withFolder((folder) => measureSingleRuns(folder, found, single));
    print(`# ${summarizeSingleRuns(rows)}`);
  }
  return alarms.length === 0;
}

/** Calls `work` with a new folder, which is removed afterwards unless --runs-dir is given. */
async function withFolder(work) {
  const parent = resolve(options.runsDir ?? tmpdir());
  mkdirSync(parent, { recursive: true });
  const folder = mkdtempSync(join(parent, `mutants-${options.subject ?? set}-`));
  if (options.runsDir === undefined) {
    return work(folder).finally(() => rmSync(folder, { recursive: true }));
  }
  print(`# the runs are kept in ${join(folder, 'runs')}`);
  return work(folder);
}

/** Stryker takes seconds, so it is loaded only if it is needed. */
async function drawSample(handWritten) {
  if (set === 'hand-written' || (names.length > 0 && names.length === handWritten.length)) {
    return { mutants: [] };
  }
  const { sampleMutants } = await import('./mechanical.mjs');
  return sampleMutants(root, options.sample, options.size);
}
