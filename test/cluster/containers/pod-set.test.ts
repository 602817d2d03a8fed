import { expect, it } from 'vitest';
import { Lifecycle } from '../../../src/cluster/containers/lifecycle.ts';
import type { Pod } from '../../../src/cluster/containers/pod.ts';
import { PodSet } from '../../../src/cluster/containers/pod-set.ts';
import { raftSystem } from '../../../src/node/raft.ts';

it('reports the cause of an exit, even if the next process exits while its output is fetched', async () => {
  let lastCause: string | null = 'liveness-probe';
  const process = {
    killCause: async () => lastCause,
    lastOutput: async () => {
      lastCause = null;
      return '';
    },
  };
  const pods = new PodSet({ nodes: ['n1'], system: raftSystem(), exitHandling: async () => 'crash' });
  pods.add({ node: 'n1', process } as unknown as Pod);
  const causes: string[] = [];
  pods.crashListeners.push(({ cause }) => causes.push(cause));

  const lifecycle = new Lifecycle();
  await pods.handleExit({ node: 'n1', lifecycle, exitCode: null, exitRequested: false, kill: null, signalled: false });

  expect(causes).toEqual(['liveness-probe']);
});
