// Runs the default swarm against a set of mutants, from each first seed, and prints the results.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { resolveInRotation } from '#dist/controller/spec/resolve.js';
import { loadRequest } from '#dist/runner/run-seed.js';
import { Search } from './search.mjs';
import { buildWithSwitches } from './switches.mjs';
import { Workers } from './workers.mjs';

/**
 * `root` is the folder of a built checkout. The options are `{ firstSeeds,
 * cpuS, maxEvents?, groups, keepGoing }`. Returns the seeds that fail without a mutant, and for
 * each mutant one tally per first seed.
 */
export async function measure(root, mutants, options) {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-mutants-'));
  const budget = options.maxEvents === undefined ? `${options.cpuS} CPU s` : `${options.maxEvents} events`;
  const searches = [];
  let workers;
  try {
    const switchable = buildWithSwitches(root, mutants, folder);
    workers = new Workers(join(folder, 'dist'), switchable);
    for (const firstSeed of options.firstSeeds) {
      print(`# first seed ${firstSeed}: ${mutants.length} mutants, ${budget} each`);
      const search = new Search(switchable, workers, { ...options, print });
      await runSwarm(firstSeed, search, workers);
      printSummary(search, workers, options);
      searches.push(search);
    }
  } finally {
    workers?.close();
    rmSync(folder, { recursive: true });
  }
  return {
    alarms: searches.flatMap(({ alarms }) => alarms),
    results: mutants.map((mutant, id) => ({ ...mutant, tallies: searches.map(({ tallies }) => tallies[id]) })),
  };
}

/** Gives the search the runs of the default swarm, which their seeds alone determine. */
async function runSwarm(firstSeed, search, workers) {
  const request = { ...(await loadRequest({})), backend: /** @type {const} */ ('sim') };
  let seed = firstSeed;
  do {
    const spec = resolveInRotation(request, seed++);
    await workers.warmUp(spec);
    await search.examine(spec);
  } while (!search.isOver());
}

function printSummary({ tallies, unattributed }, { spentS }, { keepGoing }) {
  for (const { mutant, finds, runs, reached, unknown, alone, diverged, suspected, events, cpuS } of tallies) {
    const details = [
      `${events} events, ${cpuS.toFixed(1)} CPU s`,
      `reached in ${reached} of ${runs} runs, ${unknown} unknown`,
      `changed ${diverged} of ${alone} histories`,
      `in ${suspected} unattributed failures`,
    ].join('; ');
    if (keepGoing) {
      print(`rate ${mutant.name}: ${finds.length} finds, ${(finds.length / cpuS).toFixed(4)} per CPU s; ${details}`);
    } else if (finds.length === 0) {
      print(`survived ${mutant.name} (${mutant.what}): ${details}`);
    }
  }
  const found = tallies.filter(({ finds }) => finds.length > 0).length;
  const cost = `all runs so far took ${spentS.toFixed(0)} CPU s`;
  print(`# found ${found} of ${tallies.length}; ${unattributed} unattributed failures; ${cost}`);
}

export function print(line) {
  process.stdout.write(`${line.replaceAll('\n', ' ')}\n`);
}
