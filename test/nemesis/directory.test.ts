import { expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import { seededRandom } from '../../src/base/random.ts';
import { SimCluster } from '../../src/cluster/sim/sim-cluster.ts';
import { nodeStatus } from '../../src/cluster/status.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import type { Evidence } from '../../src/nemesis/nemesis.ts';
import { createNemesis, kindNamed, parseNemesis } from '../../src/nemesis/spec.ts';
import { raft } from '../../src/node/raft.ts';
import type { TestedNode } from '../../src/system/tested-node.ts';
import { untilBroadcast, untilDelivered } from '../cluster/conformance-steps.ts';
import { specOf } from '../support/spec.ts';

/** Injects a fault on n1 of three nodes, and returns the evidence of its beginning and of its end. */
async function hurt(fault: string, system = raft) {
  const latency = { kind: 'uniform', minNs: 50_000, maxNs: 500_000 } as const;
  const world = { linkLatency: latency, syncLatency: latency, readLatency: latency, timeoutMs: 60_000 };
  const same = { runId: 'test', nodes: ['n1', 'n2', 'n3'], seed: 4, traced: false, watched: true };
  const cluster = new SimCluster({ system, ...same, ...world });
  const broken: unknown[] = [];
  cluster.onRuleViolation((rule) => broken.push(rule));
  const scenario = async (): Promise<readonly Evidence[]> => {
    await cluster.start();
    for (const number of [1, 2, 3]) await untilBroadcast(cluster, 'n1', `before ${number}`);
    const { inject, heal } = kindNamed('directory').aim({ fault, nodes: ['n1'] }, cluster);
    const begun = await inject('fault');
    await untilBroadcast(cluster, 'n2', 'during');
    await sleep(cluster.clock, 2000);
    const ended = await heal('fault');
    await untilDelivered(cluster, 'n1', ['before 1', 'before 2', 'before 3', 'during']);
    expect((await nodeStatus(cluster, 'n1', 1000))?.leader).toEqual(expect.any(String));
    return [begun, ended];
  };
  const evidence = await cluster.drive(scenario());
  await cluster.stop();
  return {
    evidence: evidence.flatMap((each) => each.evidence),
    effective: evidence.some((each) => each.effective),
    broken,
  };
}

it.each([
  ['old-copy', /n1: is refused by n[23] .* a copy or an old backup/],
  ['empty', /n1: is refused by n[23] .* another directory/],
  ['copy', /a copy of all nodes runs on other machines: n[123] leads term/],
  ['backup', /begins a cluster with 3 messages, and 3 were committed before/],
] as const)('%s: the cluster keeps its promises, and says what it refuses', async (fault, words) => {
  const { evidence, effective, broken } = await hurt(fault);
  expect([evidence.join('\n'), effective, broken]).toEqual([expect.stringMatching(words), true, []]);
});

it('a backup that lacks a message from before breaks a rule', async () => {
  const directories = raft.observer?.directories;
  const backups = directories?.backups?.({});
  if (directories === undefined || backups === undefined) expect.unreachable();
  // The nodes say that they have one more message than they have.
  const position: typeof backups.position = async (node) =>
    (await backups.position(node)) + (node.host === node.name ? 1 : 0);
  const observer = { ...raft.observer, directories: { ...directories, backups: () => ({ ...backups, position }) } };
  const { broken } = await hurt('backup', { ...raft, observer });
  expect(broken).toMatchObject([
    { rule: 'backup', sentence: expect.stringMatching(/ 4 were .* but message 4 is missing/) },
  ]);
});

it('a first member can come late, and needs two others until then', async () => {
  const nemeses = ['directory:fault=late:nodes=n2:every=4:for=2'];
  const given = { backend: 'sim', nodeCount: 3, nemeses, timeLimitMs: 4000, rate: 20 } as const;
  const { results, operations } = await simulateRun(specOf(given, 1));
  const seen = operations
    .filter(({ f, type }) => f.endsWith('-directory') && type === 'info')
    .map(({ value }) => value);
  expect(results.valid).toBe(true);
  expect(seen).toMatchObject([
    { evidence: ['n2: at the beginning, start 0, process not started'] },
    { evidence: [expect.anything(), 'n2: afterwards, start 1, process running'], effective: true },
  ]);
  const two = { random: seededRandom(1), nodes: ['n1', 'n2'] };
  expect(() => createNemesis(parseNemesis('directory:fault=late'), two)).toThrow('2 nodes have no majority');
});

it('compares a backup only with the messages that a restarted original has applied again', async () => {
  const nodeWith = (...messages: string[]) => ({ get: async () => ({ messages }) }) as unknown as TestedNode;
  const firstDifference = raft.observer?.directories?.backups?.({})?.firstDifference;
  expect(await firstDifference?.(nodeWith('a'), nodeWith('a', 'b'), 2)).toBeNull();
  expect(await firstDifference?.(nodeWith('a', 'b'), nodeWith('a'), 2)).toBe(2);
});
