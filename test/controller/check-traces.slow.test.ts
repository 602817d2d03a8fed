import { expect, it } from 'vitest';
import { checkProtocol, type ProtocolRule } from '../../src/checker/protocol.ts';
import { drawnSpecOf, specOf } from '../support/spec.ts';
import { findViolations, setUp, testCorrectTraces, violationsIn } from './check-traces.fixtures.ts';

setUp();

const randomSpecs = Array.from({ length: 30 }, (_, seed) => drawnSpecOf({ backend: 'sim', timeLimitMs: 15_000 }, seed));

testCorrectTraces(randomSpecs);

it.each<[string, ProtocolRule]>([
  ['forgotten-vote', 'one-vote'],
  ['hasty-membership', 'leader-completeness'],
])('traces show the same rule violation as the simulation with the bug %s', async (bug, rule) => {
  const { seen, traced } = await findViolations(specOf({ backend: 'sim', bug, timeLimitMs: 20_000 }, 3));
  const [broken] = violationsIn(traced);
  // The simulation may have found an earlier violation for which the traces lack details.
  const same = seen.find((each) => each.rule === rule);
  expect(same).toBeDefined();
  expect(broken).toMatchObject({ ...same, rule, timeNs: expect.any(Number) });
  expect(checkProtocol(traced).anomalies[0]).toMatchObject({ kind: rule, sentence: `${broken?.sentence}.` });
});
