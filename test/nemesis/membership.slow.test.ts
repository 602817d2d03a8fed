import { describe, expect, it } from 'vitest';
import { config, withCluster } from './membership.fixtures.ts';

describe('a membership change', () => {
  it('has no effect without a quorum, and stays active if healing fails', () =>
    withCluster(async (fault, cluster) => {
      for (const node of ['n1', 'n2', 'n3']) {
        await cluster.kill(node);
      }
      const { inject, heal } = fault(config(['n4', 'n5']));
      const { effective, evidence } = await inject('fault');
      expect([effective, evidence.join()]).toEqual([false, expect.stringContaining('change failed')]);
      expect(await heal('fault')).toMatchObject({ effective: false, stillActive: true });
    }));
});
