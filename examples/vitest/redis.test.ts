import { runChaos } from 'raft-chaos';
import { it } from 'vitest';
import redis from '../../systems/redis.ts';

/**
 * This test fails: Redis with Sentinel loses acknowledged writes when its primary is partitioned.
 */
it('does not lose acknowledged set elements', { timeout: 300_000 }, async () => {
  const nemesis = 'partition:shape=isolate-leader:at=2:for=10';
  const result = await runChaos({ system: redis, workload: 'set', nemesis, timeLimit: '15s' });
  result.assertValid();
});
