// Measures how soon the default swarm finds mutants of the Raft library, on one core, and writes
// docs/mistakes.md. See `npm run mutants -- --help`. Needs `npm run build`. Exits with 1 if a swarm
// misses a hand-written mistake, or if a run fails without any mutant.

import { join } from 'node:path';
import { loadCode } from '../../dist/controller/spec/user-module.js';
import { swarm } from '../../dist/search/swarm/swarm.js';
import { measure } from './measure.mjs';
import { parseCommandLine } from './options.mjs';
import { writeMechanical, writeMistakes } from './page.mjs';
import { mistakes, root } from './planted.mjs';
import { mutantOf } from './switches.mjs';

/** Swarms rarely or never reach the situation that these need. The page says so too. */
const knownMisses = ['configurations-compared-by-index', 'slow-leader-takes-all', 'stop-picks-longest-log'];

const { names, set, page = join(root, 'docs/mistakes.md'), ...options } = parseCommandLine();
const product = { root, swarm, loadCode };
const isChosen = ({ name }) => names.length === 0 || names.includes(name);

const handWritten = set === 'mechanical' ? [] : mistakes.filter(isChosen).map((mistake) => mutantOf(root, mistake));
const sample = await drawSample();
const mechanical = sample.mutants.filter(isChosen);
const unknown = names.filter((name) => ![...handWritten, ...mechanical].some((mutant) => mutant.name === name));
if (unknown.length > 0) {
  throw new Error(`no such mutant in this set and sample: ${unknown.join(', ')}`);
}

if (handWritten.length > 0) {
  const { results, alarms } = await measure(product, handWritten, { cpuS: 300, ...options });
  if (!options.keepGoing) {
    writeMistakes(page, results);
  }
  const missed = results.filter(({ tallies }) => tallies.some(({ finds }) => finds.length === 0));
  if (alarms.length > 0 || missed.some(({ name }) => !knownMisses.includes(name))) {
    process.exitCode = 1;
  }
}

if (mechanical.length > 0) {
  const settings = { cpuS: 60, ...options };
  const { results, alarms } = await measure(product, mechanical, settings);
  // Mutants that someone has named are no longer a sample.
  if (!options.keepGoing && names.length === 0) {
    writeMechanical(page, results, { ...settings, total: sample.total });
  }
  if (alarms.length > 0) {
    process.exitCode = 1;
  }
}

/** Stryker takes seconds, so it is loaded only if it is needed. */
async function drawSample() {
  if (set === 'hand-written' || (names.length > 0 && names.length === handWritten.length)) {
    return { mutants: [] };
  }
  const { sampleMutants } = await import('./mechanical.mjs');
  return sampleMutants(root, options.sample, options.size);
}
