import { expect, it } from 'vitest';
import { exitStatus } from '../../src/api/status.ts';
import { SwarmTally } from '../../src/api/swarm-tally.ts';
import type { SwarmRun } from '../../src/search/swarm/worker.ts';
import { specOf } from '../support/spec.ts';

const killed: SwarmRun = {
  options: specOf({ backend: 'sim' }, 1),
  valid: true,
  hasPassedChecks: true,
  faultKinds: { kill: true },
  summary: '',
  anomalies: [],
  historySha256: '',
  livenessWindows: 0,
  virtualNs: 0,
  eventCount: 0,
  reachedStates: [],
  signatures: [],
};
const unaffected: SwarmRun = { ...killed, valid: 'unknown', faultKinds: { partition: false } };

it.each([
  ['only other faults affect the system', 'valid', [killed, unaffected]],
  ['no fault affects it', 'unknown', [unaffected]],
  ['other partitions affect it', 'unknown', [{ ...killed, faultKinds: { partition: true } }, unaffected]],
  ['another check has no verdict', 'unknown', [killed, { ...unaffected, hasPassedChecks: false }]],
] as const)('if a partition has no effect and %s, a swarm is %s', (_, verdict, runs) => {
  const tally = new SwarmTally(runs.length, []);
  for (const run of runs) {
    tally.add(run);
  }
  expect(tally.status(false)).toBe(exitStatus[verdict]);
});

it('warns of a dependency that no partition affects, although others are affected', () => {
  const aimedAt = (nodes: string) => ({
    ...killed.options,
    scenario: 'random',
    nemeses: [{ name: 'partition', options: { nodes } }],
  });
  const tally = new SwarmTally(2, []);
  tally.add({ ...killed, options: aimedAt('db'), faultKinds: { partition: true } });
  tally.add({ ...unaffected, options: aimedAt('cache') });
  expect(tally.status(false)).toBe(exitStatus.valid);
  expect(tally.warnings().map(({ sentence }) => sentence)).toEqual(['no partition (cache) fault took effect']);
});

it('neither excuses nor hides a fault that the user named', () => {
  const tally = new SwarmTally(
    2,
    [],
    ['kill', 'partition', 'clock'].map((name) => ({ name, options: {} })),
  );
  tally.add(killed);
  tally.add(unaffected);
  expect(tally.status(false)).toBe(exitStatus.unknown);
  expect(tally.warnings().map(({ ineffectiveFault }) => ineffectiveFault)).toEqual(['partition', 'clock']);
});

it('counts warnings by their topic, and keeps others apart even if only a number differs', () => {
  const tally = new SwarmTally(2, []);
  tally.add({ ...killed, warnings: [{ topic: 'damage', sentence: 'n1 is down' }, { sentence: 's3 has no stub' }] });
  tally.add({ ...killed, warnings: [{ topic: 'damage', sentence: 'n2 is mute' }, { sentence: 'ec2 has no stub' }] });
  expect(tally.warnings().map(({ runs }) => runs)).toEqual([2, 1, 1]);
});
