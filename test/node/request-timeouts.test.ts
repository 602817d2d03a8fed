import { expect, it } from 'vitest';
import { raftSettings } from '../../src/node/options.ts';
import { nodeTimeouts } from '../../src/node/program/settings.ts';
import { specOf } from '../support/spec.ts';

const drawn = (scenario: string) =>
  Array.from({ length: 40 }, (_, seed) => raftSettings(specOf({ backend: 'sim', scenario }, seed).system.options));

it.each(['interrupted-stores', 'slow-streams', 'slow-backups'])('%s draws no timeout that its pauses reach', (name) => {
  for (const { timing, streamDelayMs } of drawn(name)) {
    expect(streamDelayMs).toBeGreaterThan(0);
    expect(nodeTimeouts(timing).requestMs).toBeGreaterThanOrEqual(2 * streamDelayMs);
  }
});

it('refuses a timeout that the pauses of a store reach', () => {
  const systemOptions = { application: 'store', 'stream-delay': '200ms', 'request-timeout': '400ms' };
  expect(() => specOf({ backend: 'sim', systemOptions }, 1)).toThrow('could time out without any fault');
});
