import { describe, expect, it } from 'vitest';
import { needsDocker } from '../support/needs.ts';
import { run, withDirectory } from './command-line.ts';

describe.skipIf(!(await needsDocker()))('shutdown of a Docker run', () => {
  it('reports a subnet that is in use', async () => {
    await withDirectory(async (runs) => {
      const { status, stderr } = await run(['run', '--runs-dir', runs], { RAFT_CHAOS_SUBNET: '172.17.0.0/28' });
      expect(stderr).toContain('172.17.0.0/28 is in use');
      expect(status).toBe(255);
    });
  });
});
