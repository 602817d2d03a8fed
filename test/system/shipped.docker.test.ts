// @module-tag slow

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { run, withDirectory, writeFiles } from '../cli/command-line.ts';
import { needsDocker, needsProgram } from '../support/needs.ts';

it.runIf(await needsDocker())('runs a shipped system by name, and replays it only if it is named again', async () => {
  await withDirectory(async (folder) => {
    const first = await run('run --system etcd --nemesis none --time-limit 5'.split(' '), {}, folder);
    expect(first.stdout, first.stderr).toMatch(/^VALID .*raft-chaos run --system etcd /s);

    const unnamed = await run(['replay', 'runs/latest'], {}, folder);
    expect(unnamed).toMatchObject({ status: 254, stderr: expect.stringContaining('--system etcd') });

    writeFiles(folder, { 'raft-chaos.config.ts': "export default { system: 'etcd' };" });
    const { status, stderr } = await run(['replay', 'runs/latest'], {}, folder);
    expect(status, stderr).toBe(0);
  });
});

/** Resolves to the results of a run in which one machine is dead for longer than a failover takes. */
function resultsWithout(machine: string, seconds: number, system: string) {
  return withDirectory(async (folder) => {
    const fault = `--nemesis kill:nodes=${machine}:at=2:for=${seconds} --time-limit ${seconds + 4}`;
    const { stdout, stderr } = await run(`run --system ${system} ${fault} --final-restart none`.split(' '), {}, folder);
    expect(stdout, stderr).toMatch(/^(IN)?VALID /);
    return JSON.parse(readFileSync(join(folder, 'runs/latest/results.json'), 'utf8'));
  });
}

describe.runIf(await needsDocker())('a shipped system with groups', () => {
  it.runIf(needsProgram('micromamba', '--version'))(
    'owes the service of a Valkey shard without its primary',
    async () => {
      const broken = await resultsWithout('n2', 25, 'valkey-cluster --option failover=no');
      expect(broken.checkers.progress.anomalies).toMatchObject([
        { kind: 'no-progress', details: { group: 'shard-2' } },
      ]);

      const correct = await resultsWithout('n2', 25, 'valkey-cluster');
      expect(correct).toMatchObject({
        valid: true,
        checkers: { progress: { stats: { healthyWindowsUnderFault: 1 } } },
      });
    },
  );

  it('owes the service of Patroni without one member of etcd', async () => {
    const broken = await resultsWithout('etcd-1', 45, 'patroni --option endpoints=first');
    expect(broken.checkers.progress.anomalies).toMatchObject([{ kind: 'no-progress' }]);

    const correct = await resultsWithout('etcd-1', 45, 'patroni');
    expect(correct).toMatchObject({ valid: true, checkers: { progress: { stats: { healthyWindowsUnderFault: 1 } } } });
  });
});
