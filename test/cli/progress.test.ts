import { expect, it } from 'vitest';
import { SwarmTally } from '../../src/api/swarm-tally.ts';
import { describeCounts, describeStatus } from '../../src/cli/print-progress.ts';

const event = {
  type: 'phase',
  phase: 'running',
  backend: 'docker',
  timeLimitMs: 3000,
  runsDirectory: 'runs',
  detail: '',
  waitingFor: '',
  elapsedMs: 2000,
  counts: { ok: 0, fail: 0, info: 0 },
  fault: '',
  lastError: '',
  episodes: [],
} as const;

it('shows the time limit only until it has passed', () => {
  expect(describeStatus(event)).toBe('running 2 of 3 s');
  expect(describeStatus({ ...event, elapsedMs: 4000 })).toBe('running 4 s');
});

it('reports what the final reads wait for', () => {
  const status = describeStatus({ ...event, phase: 'final reads', waitingFor: '3 missing values to appear' });
  expect(status).toBe('final reads 2 s: waiting for 3 missing values to appear');
});

it('states the speed of a swarm only if it is a multiple of real time', () => {
  const counts = { ...new SwarmTally(1, []).counts(), simulatedSeconds: 9, seconds: 15 };
  expect(describeCounts(counts)).toMatch(/9 s simulated in 15 s$/);
});
