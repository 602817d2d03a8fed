import { describe, expect, it } from 'vitest';
import { maxSteps } from '../../src/report/explanation/choose-steps.ts';
import { readDiagram } from '../../src/report/explanation/read-explanation.ts';
import { simulate } from '../support/simulate.ts';
import { specOf } from '../support/spec.ts';
import { runsDirectory, setUp, slow, testExplanations } from './explanation.fixtures.ts';

/** Runs whose explanation must name the cause. */
const causes = [
  ['lost-ack', 1, /responds to client .* although only n\d has (its entry|entry \d+) on disk/],
  ['stale-read', 1, /although its commit index is \d+ and entry \d+ was committed before the read began/],
  ['half-applied', 1, /appends entry .* only part of the transaction/],
  ['hasty-membership', 1, /applies a new configuration.* without joint consensus with n1, n2, n3/],
  ['unanimous-quorum', 1, /steps down, although n\d has just responded/],
] as const;

describe('of a simulated run', () => {
  setUp();

  it.each(causes)('with the bug %s, seed %i, the explanation names the cause', async (bug, seed, cause) => {
    const run = await simulate(specOf({ backend: 'sim', bug, nodeCount: 3, timeLimitMs: 20_000 }, seed), runsDirectory);
    const [explanation] = (await readDiagram(run.folder, run)).explanations;
    expect(explanation?.steps.length).toBeLessThanOrEqual(maxSteps);
    const wrong = explanation?.steps.filter(({ isViolation }) => isViolation).map(({ text }) => text);
    expect(wrong?.join('\n')).toMatch(cause);
    // The cause of a stall quotes the wrong step before it.
    expect(wrong?.some((text) => explanation?.cause?.text.includes(text))).toBe(true);
  });

  testExplanations(slow);
});
