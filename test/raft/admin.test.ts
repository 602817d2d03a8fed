// @module-tag integration

import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Raft, RaftConfig } from '../../src/raft/index.ts';
import { bytes, configs, newDirectory, received, started } from './rafts.ts';

const program = join(import.meta.dirname, '../../dist/raft/admin.js');

function admin(args: readonly string[], cwd?: string) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, ...args], { cwd, encoding: 'utf8' });
  return { status, stdout, stderr };
}

it('backs up a running node, and recovers a new cluster from the backup', async () => {
  const [config] = (await configs(1)) as [RaftConfig];
  const [raft] = (await started([config])) as [Raft];
  for (const text of ['one', 'two']) {
    await raft.broadcast(bytes(text));
  }
  const backup = join(newDirectory(), 'backup');
  const copied = admin(['backup', config.path, backup]);
  expect(copied).toMatchObject({ status: 0, stderr: '' });
  expect(copied.stdout).toMatch(/has the log up to entry 3 of term 1, of a cluster with n1\.\n$/);
  const second = admin(['backup', config.path, backup]);
  expect(second).toMatchObject({ status: 1, stdout: '', stderr: expect.stringMatching(/is not empty/) });

  const [copy] = (await configs(1, () => ({ clusterId: 'staging' }))) as [RaftConfig & { peers: { n1: string } }];
  const first = ['--self', 'n1', '--address', copy.peers.n1, '--cluster-id', 'staging', '--json'];
  const refused = admin(['recover', config.path, copy.path, ...first]);
  expect([refused.status, JSON.parse(refused.stdout).error.code]).toEqual([1, 'directory-in-use']);
  const recovered = admin(['recover', backup, copy.path, ...first]);
  expect(JSON.parse(recovered.stdout)).toEqual({ lastTerm: 1, lastIndex: 3, members: ['n1'] });
  const [restored] = (await started([copy])) as [Raft];
  expect(await restored.broadcast(bytes('three'))).toBe(3);
  expect(await received(restored, 3)).toEqual(['one', 'two', 'three']);
});

it.each([
  [[], 'backup or recover'],
  [['bakup'], 'Did you mean backup?'],
  [['backup', 'a'], 'two directories'],
  [['backup', 'a', ''], 'two directories'],
  [['backup', 'a', 'b', 'c'], 'two directories'],
  [['backup', 'a', 'b', '--self', 'n1'], "'--self'"],
  [['recover', 'a', 'b', '--address', 'a:1'], 'needs --self'],
  [['recover', 'a', 'b', '--self', 'n1'], 'needs --address'],
  [['recover', 'a', 'b', '--self', 'n1', '--address', 'a'], 'not host:port'],
  [['recover', 'a', 'b', '--self', 'n1', '--self', 'n2', '--address', 'a:1'], '--self is given twice'],
])('refuses %j, and writes nothing', (args, reason) => {
  const folder = newDirectory();
  expect(admin(args, folder)).toEqual({ status: 2, stdout: '', stderr: expect.stringContaining(reason) });
  expect(readdirSync(folder)).toEqual([]);
});

it('prints its help, also after a command', () => {
  expect(admin(['recover', '--help'])).toMatchObject({ status: 0, stdout: expect.stringContaining('--cluster-id') });
});
