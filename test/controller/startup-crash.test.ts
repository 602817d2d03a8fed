import { join } from 'node:path';
import { expect, it } from 'vitest';
import { checkRun } from '../../src/controller/check/check-run.ts';
import { leaderIsElected } from '../../src/controller/phases/startup-checks.ts';
import { settle } from '../../src/controller/settle/settle.ts';
import { signaturesOf } from '../../src/controller/signature.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import { readTestRecord } from '../../src/controller/store/run-folder.ts';
import { recordEvent } from '../../src/history/events.ts';
import { raft } from '../../src/node/raft.ts';
import { run } from '../cli/command-line.ts';
import { parseSummary, readRecords } from '../runner/many/records.ts';
import { moduleOf, serverOf, withService } from '../support/tiny-service.ts';
import { fakeRun } from './settle/fake-run.ts';

const signatures = [{ severity: 'crash', sentence: expect.stringContaining('no shards') }];

it('a crash of all built-in nodes at their start makes the run invalid', async () => {
  const { options } = readTestRecord(join(import.meta.dirname, 'stored-runs/stale-read'));
  const system = { ...raft, simulate: () => Promise.reject(new RangeError('no shards')) };
  const { results, operations } = await simulateRun(options, { system });
  expect(results.valid).toBe(false);
  expect(signaturesOf(options, results, operations)).toMatchObject(signatures);
});

it("that of a user's system is bad usage with a signature, also in a swarm", { tags: 'integration' }, async () => {
  await withService({ 'server.cjs': 'throw new RangeError("no shards");' }, async (args) => {
    const single = await run([...args, '--json']);
    const swarm = await run([...args, '--json', '--seeds', '2']);
    expect([single.status, swarm.status]).toEqual([254, 254]);
    const result = JSON.parse(single.stdout);
    expect(result).toMatchObject({ valid: 'unknown', signatures });
    expect(readRecords(parseSummary(swarm.stdout).folder)[0]?.signatures).toMatchObject([
      { id: result.signatures[0].id },
    ]);
  });
});

const noLeader = [{ id: 'liveness: no-leader' }];

it('built-in nodes that elect no leader make the run invalid', async () => {
  const { options } = readTestRecord(join(import.meta.dirname, 'stored-runs/stale-read'));
  // No election timer fires that soon.
  const { results, operations } = await simulateRun({ ...options, recoveryTimeoutMs: 1 }, { system: raft });
  expect(results.valid).toBe(false);
  expect(signaturesOf(options, results, operations)).toMatchObject(noLeader);

  // With a signature, a nightly run would blame the system for the host's lack of memory.
  const history = [...operations];
  const kill = { node: 'n1', cause: 'machine-memory', exitCode: 137, output: '' } as const;
  recordEvent((operation) => history.push({ ...operation, index: history.length }), 'node-crash', kill, { node: 'n1' });
  expect(signaturesOf(options, checkRun(options, history), history)).toEqual([]);
});

it("those of a user's system make it unknown, with their output", { tags: 'integration' }, async () => {
  const files = {
    'system.ts': moduleOf('status: async () => ({ isLeader: false })'),
    'server.cjs': serverOf('console.log("no peers");'),
  };
  await withService(files, async (args) => {
    const { status, stdout } = await run([...args, '--json']);
    expect(status).toBe(2);
    expect(JSON.parse(stdout)).toMatchObject({ summary: expect.stringContaining('no peers'), signatures: noLeader });
  });
});

it.each([
  ['n1', 'settled'],
  [null, 'stuck'],
])('an overloaded host gets a second wait, which with the leader %s is %s', async (leader, outcome) => {
  const system = { status: async ({ name }: { name: string }) => ({ isLeader: name === leader }) };
  const {
    run: starting,
    clock,
    machine,
  } = fakeRun({ options: { recoveryTimeoutMs: 1000, system: { module: null } } }, { system });
  Object.assign(machine, { wasOverloaded: true });
  expect(await clock.drive(settle(starting, [leaderIsElected(starting)]))).toEqual({ outcome });
});
