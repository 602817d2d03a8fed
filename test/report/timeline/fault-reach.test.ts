import { expect, it } from 'vitest';
import type { FaultRecord } from '../../../src/checker/verdict.ts';
import { affectedNodes } from '../../../src/report/timeline/fault-reach.ts';

it('a rolling restart is drawn on the lanes of the nodes that it restarts', () => {
  const fault: FaultRecord = {
    nemesis: 'restart',
    description: 'n2, then n1',
    operations: [0],
    startTime: 0,
    effective: true,
    leavesQuorum: true,
    effects: [{ kind: 'restarted', nodes: ['n2', 'n1'], by: 'term' }],
    hit: [],
    evidence: [],
  };
  expect([...affectedNodes(fault)]).toEqual(['n2', 'n1']);
});
