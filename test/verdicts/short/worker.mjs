// Simulates a case of the short suite. A seed gives the same run as in the case's command.
import { Command } from 'commander';
import { UsageError } from '../../../dist/base/errors.js';
import { parseOptions } from '../../../dist/base/options.js';
import { addOptions } from '../../../dist/cli/options.js';
import { resolveInRotation, resolveSpec, scenarioPeriodOf } from '../../../dist/controller/spec/resolve.js';
import { definitionsOf } from '../../../dist/controller/spec/user-module.js';
import simulate from '../../../dist/runner/many/simulate.js';
import { runCommandOptions } from '../../../dist/runner/options.js';
import { loadRequest } from '../../../dist/runner/run-seed.js';
import { isFind } from '../case.mjs';

/**
 * A harmless change of timing may hide a bug from one seed, and swarms tolerate a few unknown
 * verdicts. So a case goes on after a miss or an unknown verdict, up to this many runs in all.
 */
const maxRuns = 6;

/** Returns the first `Run` that decides the case, or else the last. */
export default async function runCase({ testCase, firstSeed }) {
  // The first two words, `raft-chaos run`, are skipped like those of `process.argv`.
  const flags = addOptions(new Command(), runCommandOptions).parse(testCase.command.split(' ')).opts();
  const request = await loadRequest(parseOptions(runCommandOptions, flags));

  let run;
  for (const [index, spec] of specsOf(testCase, request, firstSeed).entries()) {
    const { outcome, historySha256 } = await simulate({ spec }, definitionsOf(request));
    const { summary, anomalies } = outcome;
    const valid = historySha256 === null ? null : outcome.valid;
    const kinds = anomalies.join(' ');
    run = { seed: spec.seed, valid, kinds, summary, simulations: index + 1 };
    if (valid === null || (testCase.is === 'broken' ? isFind(testCase, run) : valid !== 'unknown')) {
      break;
    }
  }
  return run;
}

function specsOf({ swarmSize, foundBy }, request, firstSeed) {
  if (swarmSize === undefined) {
    return [resolveSpec(request, firstSeed)];
  }

  const specs = [];
  const endSeed = firstSeed + maxRuns * scenarioPeriodOf(request);
  for (let seed = firstSeed; seed < endSeed && specs.length < maxRuns; seed++) {
    const spec = resolveInRotation(request, seed);
    if ([undefined, 'any', spec.scenario].includes(foundBy)) {
      specs.push(spec);
    }
  }
  if (specs.length === 0) {
    throw new UsageError('bad-option', `foundBy: this system's swarm has no scenario ${foundBy}`);
  }
  return specs;
}
