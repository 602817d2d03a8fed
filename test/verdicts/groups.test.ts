// @module-tag slow

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run, withDirectory, writeFiles } from '../cli/command-line.ts';

const pathOf = (file: string) => JSON.stringify(join(import.meta.dirname, 'accuracy', file));

/** Simulates a system of the accuracy suite. `fields` replace its own, and may refer to `base`. */
function simulate(name: string, flags: string, fields = '') {
  const module = `import base from ${pathOf(`systems/${name}.mjs`)};
    const quorum = base.dependencies?.quorum;
    export default {
      ...base,
      program: ${pathOf(`services/${name}.js`)},
      ...(quorum && { dependencies: { quorum: { ...quorum, program: ${pathOf('services/coordinator.js')} } } }),
      ${fields}
    };`;
  return withDirectory((directory) => {
    writeFiles(directory, { 'system.mjs': module });
    const options = `--backend sim --seed 1 --final-restart none --json ${flags}`.split(' ');
    return run(['run', '--system', join(directory, 'system.mjs'), '--runs-dir', directory, ...options]);
  });
}

const resultsOf = async (...args: Parameters<typeof simulate>) => JSON.parse((await simulate(...args)).stdout);

const killOwner = '--nemesis kill:nodes=n2:at=1:for=9 --time-limit 10 --rate 20';
const killMember = '--nemesis kill:nodes=quorum-1:at=1:for=9 --time-limit 10 --rate 5';
const withoutStatus = "kind: 'replicated', status: undefined";

it('finds a dead shard without a status, although the workload would soon replace its keys', async () => {
  const flags = `--option style=bad-no-failover --workload set:keys=3:operations=20 ${killOwner}`;
  const { anomalies, faults, stats } = await resultsOf('shards', flags, withoutStatus);
  expect(anomalies).toMatchObject([{ kind: 'no-progress', details: { key: expect.any(String) } }]);
  expect(stats.duringFaults.kill.ok).toBeGreaterThan(20);
  expect(faults[0].longestPauseNs).toBeGreaterThan(5e9);
});

it('keeps a default fault until such a shard has missed its failover', { tags: ['slow'] }, async () => {
  const flags = '--option style=bad-no-failover --workload register --nemesis kill --rate 10';
  const { anomalies } = await resultsOf('shards', flags, `${withoutStatus}, failoverMs: undefined`);
  expect(anomalies).toMatchObject([{ kind: 'no-progress' }]);
});

it('names the dead shard', async () => {
  const { anomalies } = await resultsOf('shards', `--option style=bad-no-failover --workload register ${killOwner}`);
  expect(anomalies).toMatchObject([{ kind: 'no-progress', details: { group: 's2' } }]);
});

it('blames nodes that need one member of their coordinator', async () => {
  const { anomalies } = await resultsOf('coordinated', `--option style=bad-first-member ${killMember}`);
  expect(anomalies).toMatchObject([{ kind: 'no-progress', sentence: expect.stringContaining('kill (quorum-1)') }]);
});

it('blames such a service too, after the default failoverMs', { tags: ['slow'] }, async () => {
  const flags = '--option style=bad-first-member --nemesis kill:nodes=quorum-1:at=1:for=20 --time-limit 21 --rate 5';
  const { anomalies } = await resultsOf('coordinated', flags, "kind: 'service', failoverMs: undefined");
  expect(anomalies).toMatchObject([{ kind: 'no-progress' }]);
});

it.each([
  ['shards', `--workload register ${killOwner}`, ''],
  ['shards', `--workload register ${killOwner}`, withoutStatus],
  ['coordinated', killMember, ''],
])('passes %s that fail over: %s %s', { tags: ['slow'] }, async (name, flags, fields) => {
  const { valid, checkers } = await resultsOf(name, flags, fields);
  expect(valid).toBe(true);
  expect(checkers.progress.stats.answeredInThese).toBeGreaterThan(10);
});

it('gives no verdict if `holds` throws', async () => {
  const status =
    "status: async (node) => ({ groups: { a: { isLeader: node.name === 'n1', holds: (key) => key.slot() } } })";
  const { status: exitStatus, stdout, stderr } = await simulate('shards', '--nemesis none --time-limit 1', status);
  expect(stdout + stderr).toMatch(/`holds` for the group a.*key\.slot is not a function/s);
  expect(exitStatus).toBe(254);
});
