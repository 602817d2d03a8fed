// @module-tag integration

import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Raft, RaftConfig } from '../../../src/raft/index.ts';
import { bytes, configs, newDirectory, received, started } from '../../raft/rafts.ts';
import { run, runInProcess } from '../command-line.ts';

it('backs up a running node, and recovers a new cluster from the backup', async () => {
  const [config] = (await configs(1)) as [RaftConfig];
  const [raft] = (await started([config])) as [Raft];
  for (const text of ['one', 'two']) {
    await raft.broadcast(bytes(text));
  }
  const backup = join(newDirectory(), 'backup');
  const copied = await run(['raft', 'backup', config.path, backup]);
  expect(copied).toMatchObject({ status: 0, stderr: '' });
  expect(copied.stdout).toMatch(/has the log up to entry 3 of term 1, of a cluster with n1\n$/);
  const second = await runInProcess(['raft', 'backup', config.path, backup]);
  expect(second).toMatchObject({ status: 255, stderr: expect.stringMatching(/is not empty/) });

  const [copy] = (await configs(1, () => ({ clusterId: 'staging' }))) as [RaftConfig & { peers: { n1: string } }];
  const first = ['--self', 'n1', '--address', copy.peers.n1, '--cluster-id', 'staging', '--json'];
  const recovered = await runInProcess(['raft', 'recover', backup, copy.path, ...first]);
  expect(JSON.parse(recovered.stdout)).toEqual({ lastTerm: 1, lastIndex: 3, members: ['n1'] });
  const [restored] = (await started([copy])) as [Raft];
  expect(await restored.broadcast(bytes('three'))).toBe(3);
  expect(await received(restored, 3)).toEqual(['one', 'two', 'three']);
});
