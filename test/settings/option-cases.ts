import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Latencies } from '../../src/controller/spec/run-options.ts';
import type { raftOptions } from '../../src/node/options.ts';
import { run } from '../cli/command-line.ts';
import { lockClean } from '../support/clean-lock.ts';
import { type Case, expectRefused, expectVerdict, invocations, type Outcome, type Runner } from './scenario.ts';

interface TraceEvent {
  readonly time: number;
  readonly event: string;
  readonly kind?: string;
  readonly role?: string;
  readonly entries?: unknown;
}

function trace({ file }: Outcome, nodes = ['n1', 'n2', 'n3']): readonly TraceEvent[] {
  const lines = nodes.flatMap((node) => (file(`nodes/${node}/trace.jsonl`) ?? '').trim().split('\n'));
  return lines.map((line) => JSON.parse(line));
}

const count = (outcome: Outcome, event: string, kind?: string) =>
  trace(outcome).filter((each) => each.event === event && (kind === undefined || each.kind === kind)).length;

const seconds = ({ history }: Outcome, f: string, type = 'invoke') =>
  (history().findLast((each) => each.f === f && each.type === type)?.time ?? Number.NaN) / 1e9;

/** The mean time from an invocation to its successful completion, in milliseconds. */
function latencyMs({ history }: Outcome): number {
  const all = history().filter(({ process }) => process !== 'nemesis');
  const latencies = all.flatMap(({ type, process, time = 0 }, index) =>
    type === 'ok' ? [time - (all.slice(0, index).findLast((each) => each.process === process)?.time ?? 0)] : [],
  );
  return latencies.reduce((sum, each) => sum + each, 0) / latencies.length / 1e6;
}

const plain = ({ raft }: Runner) => expectVerdict(raft(''), true);

/** One run that shows every option of the load. */
const loaded = ({ raft }: Runner) =>
  expectVerdict(
    raft('--nodes 2 --workload set --rate 80 --time-limit 3 --concurrency 3 --readers 2 --quiet-time 2'),
    true,
  );

/** An option of the built-in node, which a user's system refuses. */
const ofNode =
  (args: string, check: (outcome: Outcome, runner: Runner) => Promise<void> | void): Case =>
  async (runner) => {
    await expectRefused(runner.probe('', args), args.replace(/(?<!^--option) .*/, ''));
    await check(await runner.raft(args), runner);
  };

/** An option of the simulator, which Docker refuses. */
const ofSimulator = (args: string, check: (outcome: Outcome, runner: Runner) => Promise<void> | void): Case => ({
  sim: async (runner) => check(await runner.raft(args), runner),
  docker: ({ raft }) => expectRefused(raft(args), args.replace(/ .*/, '')),
});

/** A node misses entries, and gets them in batches whose size depends on that of the entries. */
const catchingUp = '--option limits=maxBytesPerMessage=2000 --nemesis kill:nodes=n1:at=0.2:for=3 --time-limit 4';
const batchSizes = (outcome: Outcome) =>
  trace(outcome).flatMap(({ entries }) => (typeof entries === 'number' ? [entries] : []));

const isolatingLeaders = '--nemesis partition:shape=isolate-leader:every=3:for=2 --time-limit 6';
const hanging = `environment: () => ({ HANG: 'later' })`;
const failing = `environment: () => ({ PRINT: 'INVARIANT broken' })`;

/** The options of `raft-chaos run`. A test compares these names with those that the command has. */
export const optionCases: Readonly<Record<string, Case>> = {
  '--backend': async (runner) => {
    const { cluster } = JSON.parse((await plain(runner)).file('test.json') ?? '');
    expect(cluster).toHaveProperty(runner.backend === 'sim' ? 'simulated' : 'engine');
  },
  '--system': async ({ probe }) => expect((await probe('')).file('nodes/n1/stdout.log')).toContain('greeting'),
  '--option': async ({ probe, raft }) => {
    const fields = `options: { a: { summary: '', default: '1' } }, environment: (_, { options }) => ({ GREETING: options.a })`;
    expect((await probe(fields, '--option a=2')).file('nodes/n1/stdout.log')).toContain('greeting 2');
    await expectRefused(probe(fields, '--option a=2 --option a=3'), '--option a is given twice');
    await expectRefused(raft('--option a=2'), '--option');
  },
  '--nodes': async (runner) =>
    expect(new Set(invocations(await loaded(runner)).map(({ node }) => node))).toEqual(new Set(['n1', 'n2'])),
  '--workload': async (runner) => {
    expect(new Set(invocations(await loaded(runner)).map(({ f }) => f))).toEqual(new Set(['add', 'read']));
    await expectRefused(runner.raft('--workload set --workload bank'), '--workload is given twice');
    await expectRefused(runner.raft('--workload append:keys=2:keys=3'), 'keys is given twice');
  },
  '--nemesis': async ({ raft }) => {
    const { json } = await raft('--nemesis pause:at=0.5:for=0.5 --nemesis kill:at=1.2:for=0.5');
    expect(json.faults.map(({ nemesis }) => nemesis)).toEqual(['pause', 'kill']);
    await expectRefused(raft('--nemesis kill:for=1:for=2'), 'for is given twice');
  },
  '--time-limit': async (runner) => expect(seconds(await loaded(runner), 'recovery')).toBeCloseTo(3, 0),
  '--rate': async (runner) =>
    expect(invocations(await loaded(runner)).length).toBeGreaterThan(2 * invocations(await plain(runner)).length),
  '--concurrency': async (runner) => {
    const outcome = await loaded(runner);
    const early = invocations(outcome).filter(({ time = 0 }) => time < 2.9e9);
    expect(new Set(early.filter(({ f }) => f === 'add').map(({ process }) => process)).size).toBe(3);
  },
  '--readers': async (runner) => {
    const early = invocations(await loaded(runner)).filter(({ time = 0 }) => time < 2.9e9);
    expect(new Set(early.map(({ process }) => process)).size).toBe(3 + 2);
  },
  '--op-timeout': async ({ probe }) =>
    expect((await probe(hanging, '--op-timeout 300ms --recovery-timeout 1')).file('history.jsonl')).toContain(
      'within 300 ms',
    ),
  '--recovery-timeout': async ({ probe }) => {
    const outcome = await probe(hanging, '--op-timeout 300ms --recovery-timeout 1');
    const waitedS = seconds(outcome, 'recovery', 'info') - seconds(outcome, 'recovery');
    expect([waitedS >= 1, waitedS < 15]).toEqual([true, true]);
  },
  '--convergence-timeout': async ({ probe }) => {
    // The nodes do not replicate, so they never converge.
    const fields = `nodes: 2, promises: () => ({ set: 'eventual' }), clients: { set: (node) => ({
      add: (key, value) => node.get('/add/' + key + '/' + value), read: (key) => node.get('/set/' + key) }) }`;
    const outcome = await expectVerdict(probe(fields, '--convergence-timeout 2'), false);
    const waitedS = seconds(outcome, 'read') - seconds(outcome, 'recovery', 'info');
    expect([waitedS >= 1.5, waitedS < 15]).toEqual([true, true]);
    await expectRefused(probe('', '--convergence-timeout 2'), '--convergence-timeout');
  },
  '--quiet-time': async (runner) => {
    const outcome = await loaded(runner);
    expect(seconds(outcome, 'read') - seconds(outcome, 'recovery', 'info')).toBeGreaterThan(1.9);
  },
  '--latency': ofSimulator('--latency link=10ms..11ms,sync=30ms..31ms', async (outcome, { raft }) => {
    expect(latencyMs(outcome)).toBeGreaterThan(20 + 30);
    await expectRefused(raft('--latency lnik=1ms'), 'lnik');
  }),
  '--engines': {
    sim: ({ raft }) => expectRefused(raft('--engines unix:///a.sock'), '--engines'),
    docker: async ({ raft }) =>
      expect((await raft('--engines unix:///no/such.sock')).stderr).toContain('/no/such.sock'),
  },
  '--client-addresses': {
    sim: ({ raft }) => expectRefused(raft('--client-addresses loopback'), '--client-addresses'),
    docker: async ({ probe }) => {
      const fields = `clients: { 'unique-ids': (node) => ({ generate: async () => node.host + (await node.get('/id')) }) }`;
      expect((await probe(fields, '--client-addresses loopback')).file('history.jsonl')).toContain('127.0.0.1n1-');
    },
  },
  '--seed': async ({ raft }) => {
    const target = async (args: string) =>
      (await raft(`--nodes 5 --nemesis pause:target=one:at=0.5:for=0.5 ${args}`)).json.faults[0]?.hit;
    expect(await target('--seed 2')).not.toEqual(await target('--seed 3'));
    expect(await target('--seed 2')).toEqual(await target('--seed 2 --rate 31'));
  },
  '--bug': ofNode(`--bug lost-ack ${isolatingLeaders}`, ({ status }) => expect(status).toBe(1)),
  '--seeds': {
    sim: async ({ probe }) => expect((await probe('', '--seeds 2')).json['made']).toBe(2),
    docker: async ({ probe }) => expect((await probe('', '--seeds 2')).json['runs']).toHaveLength(2),
  },
  '--keep-going': {
    sim: async ({ probe }) => {
      expect((await probe(failing, '--seeds 12 --shrink 0 --keep-going')).json['made']).toBe(12);
      expect((await probe(failing, '--seeds 200 --shrink 0')).json['made']).toBeLessThan(200);
    },
    docker: async ({ probe }) => expect((await probe(failing, '--seeds 2 --keep-going')).json['runs']).toHaveLength(2),
  },
  '--shrink': async ({ probe, raft, backend }) => {
    await expectRefused(raft('--shrink 10'), '--shrink');
    if (backend === 'docker') return;
    expect((await probe(failing, '--seeds 200 --shrink 0')).json['shrunk']).toBeNull();
    expect((await probe(failing, '--seeds 2 --shrink 5')).json['shrunk']).not.toBeNull();
  },
  '--keep': {
    sim: async ({ raft }) => {
      await expectRefused(raft('--keep'), '--keep');
      await expectRefused(raft('--keep --seeds 2'), '--keep');
    },
    docker: async ({ probe }) => {
      await lockClean();
      const { json } = await probe(failing, '--keep');
      await run(['doctor', 'clean']);
      expect(json['detached']).toHaveLength(1);
    },
  },
  '--runs-dir': async (runner) => {
    await plain(runner);
    expect(existsSync(join(runner.directory, 'runs/latest/results.json'))).toBe(true);
  },
  '--json': async (runner) => expect(JSON.parse((await plain(runner)).stdout)).toMatchObject({ status: 0 }),
};

/** The options of the built-in node. */
export const raftOptionCases: Readonly<Record<keyof typeof raftOptions, Case>> = {
  'election-timeout': ofNode('--option election-timeout=1.5..2', (outcome) => {
    const waits = ['n1', 'n2', 'n3'].map((node) => {
      const events = trace(outcome, [node]);
      return (events.find(({ role }) => role === 'pre-candidate')?.time ?? Infinity) - (events[0]?.time ?? 0);
    });
    expect(Math.min(...waits)).toBeGreaterThan(1.4e9);
  }),
  heartbeat: ofNode('--option heartbeat=10ms', async (outcome, runner) =>
    expect(count(outcome, 'send')).toBeGreaterThan(1.5 * count(await plain(runner), 'send')),
  ),
  'lease-clock-drift': ofNode('--option lease-clock-drift=0.1 --workload unique-ids', async (_, { raft }) => {
    // A leader with a lease serves reads without a round of messages.
    const args = '--workload register --rate 200';
    const [leased, other] = [await raft(`${args} --option lease-clock-drift=0.1`), await raft(args)];
    const perOperation = (outcome: Outcome) => count(outcome, 'send') / invocations(outcome).length;
    expect(perOperation(leased)).toBeLessThan(0.85 * perOperation(other));
  }),
  'snapshot-every': ofNode('--option snapshot-every=10', async (outcome, runner) =>
    expect([count(outcome, 'snapshot') > 0, count(await plain(runner), 'snapshot')]).toEqual([true, 0]),
  ),
  limits: ofNode(
    '--option limits=maxEntriesPerMessage=1 --nemesis kill:nodes=n1:at=0.2:for=1.5',
    async (outcome, { raft }) => {
      expect(new Set(batchSizes(outcome))).toEqual(new Set([1]));
      await expectRefused(raft('--option limits=maxSessions=1,maxSessions=2'), 'maxSessions is given twice');
    },
  ),
  application: ofNode('--option application=disk', async (outcome, runner) => {
    // Only this application opens sessions for its broadcasts.
    const hasSessions = ({ file }: Outcome) => /"what":"[^"]*session/.test(file('nodes/n1/trace.jsonl') ?? '');
    expect([hasSessions(outcome), hasSessions(await plain(runner))]).toEqual([true, false]);
  }),
  padding: ofNode(`--option padding=100000 ${catchingUp}`, async (outcome, { raft }) =>
    expect(Math.max(...batchSizes(outcome))).toBeLessThan(Math.max(...batchSizes(await raft(catchingUp))) / 2),
  ),
  thread: {
    sim: ({ raft }) => expectRefused(raft('--option thread=true'), 'thread=true'),
    docker: async ({ raft }) =>
      expect((await raft('--option thread=true')).file('nodes/n1/stdout.log')).toContain('with a thread'),
  },
  bug: ofNode(`--option bug=lost-ack ${isolatingLeaders}`, ({ status }) => expect(status).toBe(1)),
};

export const latencyCases: Readonly<Record<keyof Latencies, Case>> = {
  link: ofSimulator('--latency link=10ms..11ms', (outcome) => expect(latencyMs(outcome)).toBeGreaterThan(20)),
  sync: ofSimulator('--latency sync=30ms..31ms', (outcome) => expect(latencyMs(outcome)).toBeGreaterThan(15)),
  read: ofSimulator(`--latency read=100ms..101ms ${catchingUp}`, async (outcome, { raft }) => {
    const recoveredNs = (of: Outcome) => trace(of, ['n1']).findLast(({ event }) => event === 'recovered')?.time ?? 0;
    expect(recoveredNs(outcome) - recoveredNs(await raft(catchingUp))).toBeGreaterThan(100e6);
  }),
};
