// @module-tag slow

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { runChaos } from 'raft-chaos';
import { assert, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import inGo from '../../examples/clients/etcd-go.ts';
import inPython from '../../examples/clients/etcd-python.ts';
import { present } from '../../src/base/assert.ts';
import { checkRegister } from '../../src/checker/linearizability/register.ts';
import { DockerCluster } from '../../src/cluster/docker/docker-cluster.ts';
import type { Operation } from '../../src/history/operation.ts';
import type { SystemDefinition } from '../../src/system/definition.ts';
import { TestedNode } from '../../src/system/tested-node.ts';
import inTypeScript from '../../systems/etcd.ts';
import { withDirectory } from '../cli/command-line.ts';
import { log, newRunId, until } from '../cluster/docker/support.ts';
import { needsDocker, needsProgram } from '../support/needs.ts';
import { expectValidUnlessStalled } from '../support/real-time.ts';

const canRun = needsProgram('python3', '--version') && needsProgram('go', 'version') && (await needsDocker());

describe.runIf(canRun)('etcd clients in TypeScript, Python and Go', () => {
  beforeAll(() => {
    const cwd = join(import.meta.dirname, '../../examples/clients');
    execFileSync('go', ['build', '-o', 'etcd-client', 'etcd.go'], { cwd });
  });

  it('all find that registers are linearizable', async () => {
    await withDirectory(async (runsDir) => {
      const runs = [inTypeScript, inPython, inGo].map((system) =>
        runChaos({
          system,
          workload: 'register',
          nemesis: 'partition:nodes=n1:at=1:for=5',
          timeLimit: '7s',
          seed: 5,
          nodes: 3,
          concurrency: 3,
          opTimeout: '5s',
          runsDir,
        }),
      );
      for (const { details } of await Promise.all(runs)) {
        assert('checkers' in details);
        expectValidUnlessStalled(details);
      }
    });
  });

  it('all find a stale read when a partitioned node serves reads locally', async () => {
    // TypeScript treats the package's types and those of its sources as distinct.
    const systems = [inTypeScript, inPython, inGo] as unknown as [SystemDefinition, ...SystemDefinition[]];
    const cluster = new DockerCluster(
      { runId: newRunId(), nodes: ['n1', 'n2', 'n3'], seed: 1 },
      { log, system: systems[0], systemOptions: { version: 'debian', upgrade: 'none', reads: 'serializable' } },
    );
    onTestFinished(() => cluster.stop());
    await cluster.start();
    const open = async ({ clients }: SystemDefinition, node: string, timeoutMs: number) => {
      const client = await clients.register?.(new TestedNode(node, cluster, timeoutMs), cluster.plan);
      onTestFinished(() => client?.close?.());
      return present(client, 'etcd has registers');
    };
    const pairs = await Promise.all(
      systems.map(async (system) => ({
        isolated: await open(system, 'n1', 60_000),
        other: await open(system, 'n2', 2000),
      })),
    );

    await Promise.all(pairs.map(({ isolated }, key) => isolated.write(`k${key}`, 1)));
    const links = ['n2', 'n3'].flatMap((node) => [
      { from: 'n1', to: node },
      { from: node, to: 'n1' },
    ]);
    await cluster.partitions.cut('alone', links);
    const verdicts = pairs.map(async ({ isolated, other }, key) => {
      await until('a write without n1', 30_000, () => other.write(`k${key}`, 2).then(() => true));
      const read = await isolated.read(`k${key}`);
      const history = historyOf([
        ['write', 1],
        ['write', 2],
        ['read', typeof read === 'number' ? read : (read?.value ?? null)],
      ]);
      return checkRegister(history).anomalies.map(({ kind }) => kind);
    });
    expect(await Promise.all(verdicts)).toEqual([['stale-read'], ['stale-read'], ['stale-read']]);
  });
});

/** Builds a sequential history of one register. */
function historyOf(operations: readonly (readonly [f: string, value: number | null])[]): Operation[] {
  return operations.flatMap(([f, value], index) => [
    { index: 2 * index, type: 'invoke', process: 0, f, key: 'k', value: f === 'read' ? null : value },
    { index: 2 * index + 1, type: 'ok', process: 0, f, key: 'k', value },
  ]);
}
