import { it } from 'vitest';
import { needsProgram } from '../support/needs.ts';
import { followTutorial } from './tutorial.ts';

it.runIf(needsProgram('python3', '--version'))('a reader can follow check-a-history', async () => {
  await followTutorial('check-a-history');
});

it('a reader can follow node-service, without shrinking, whose result depends on the machine load', async () => {
  await followTutorial('node-service', { environment: { RAFT_CHAOS_SHRINK: '0' } });
});
