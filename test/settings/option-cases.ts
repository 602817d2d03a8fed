import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Latencies } from '../../src/controller/scenarios/scenario.ts';
import type { raftOptions } from '../../src/node/options.ts';
import { sumCounts } from '../../src/runner/many/summarize.ts';
import type { Summary } from '../../src/runner/many/summary.ts';
import { run } from '../cli/command-line.ts';
import { lockClean } from '../support/clean-lock.ts';
import { type Case, expectUsageError, expectVerdict, invocations, type Outcome, type Runner } from './scenario.ts';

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
  trace(outcome).filter((item) => item.event === event && (kind === undefined || item.kind === kind)).length;

const seconds = ({ history }: Outcome, f: string, type = 'invoke') =>
  (history().findLast((item) => item.f === f && item.type === type)?.time ?? Number.NaN) / 1e9;

/** The mean time from an invocation to its successful completion, in milliseconds. */
function latencyMs({ history }: Outcome): number {
  const operations = history().filter(({ process }) => process !== 'nemesis');
  const latencies = operations.flatMap(({ type, process, time = 0 }, index) =>
    type === 'ok' ? [time - (operations.slice(0, index).findLast((item) => item.process === process)?.time ?? 0)] : [],
  );
  return latencies.reduce((sum, item) => sum + item, 0) / latencies.length / 1e6;
}

const defaultRun = ({ raft }: Runner) => expectVerdict(raft(''), true);

/** One run that exercises every workload option. */
const loadedRun = ({ raft }: Runner) =>
  expectVerdict(raft('--nodes 2 --workload set --rate 80 --time-limit 3 --concurrency 3 --readers 2'), true);

/** An option of the built-in node, which a user-defined system rejects. */
const nodeOptionCase =
  (args: string, check: (outcome: Outcome, runner: Runner) => Promise<void> | void): Case =>
  async (runner) => {
    // The error omits the value, which may be a secret.
    await expectUsageError(runner.probe('', args), args.replace(/(=|(?<!^--option) ).*/, ''));
    await check(await runner.raft(args), runner);
  };

/** An option of the simulator, which Docker rejects. */
const simulatorOptionCase = (
  args: string,
  check: (outcome: Outcome, runner: Runner) => Promise<void> | void,
): Case => ({
  sim: async (runner) => check(await runner.raft(args), runner),
  docker: ({ raft }) => expectUsageError(raft(args), args.replace(/ .*/, '')),
});

/** A node misses entries, and gets them in batches whose size depends on that of the entries. */
const catchingUp = '--option limits=maxBytesPerMessage=2000 --nemesis kill:nodes=n1:at=0.2:for=3 --time-limit 4';
const batchSizes = (outcome: Outcome) =>
  trace(outcome).flatMap(({ entries }) => (typeof entries === 'number' ? [entries] : []));

const isolatingLeaders = '--nemesis partition:shape=isolate-leader:every=3:for=2 --time-limit 6';
const hanging = `environment: () => ({ HANG: 'later' })`;
const failing = `environment: () => ({ PRINT: 'INVARIANT broken' }), failurePatterns: [/broken/]`;

/** The options of `raft-chaos run`. A test compares these names with those that the command has. */
export const optionCases: Readonly<Record<string, Case>> = {
  '--backend': async (runner) => {
    const { cluster } = JSON.parse((await defaultRun(runner)).file('test.json') ?? '');
    expect(cluster).toHaveProperty(runner.backend === 'sim' ? 'simulated' : 'engine');
  },
  '--system': async ({ probe }) => expect((await probe('')).file('nodes/n1/stdout.log')).toContain('greeting'),
  '--option': async ({ probe, raft }) => {
    const fields = `options: { a: { summary: '', default: '1' } }, environment: (_, { options }) => ({ GREETING: options.a })`;
    expect((await probe(fields, '--option a=2')).file('nodes/n1/stdout.log')).toContain('greeting 2');
    await expectUsageError(probe(fields, '--option a=2 --option a=3'), '--option a is given twice');
    await expectUsageError(raft('--option a=2'), '--option');
  },
  '--nodes': async (runner) =>
    expect(new Set(invocations(await loadedRun(runner)).map(({ node }) => node))).toEqual(new Set(['n1', 'n2'])),
  '--workload': async (runner) => {
    expect(new Set(invocations(await loadedRun(runner)).map(({ f }) => f))).toEqual(new Set(['add', 'read']));
    await expectUsageError(runner.raft('--workload set --workload bank'), '--workload is given twice');
    await expectUsageError(runner.raft('--workload append:keys=2:keys=3'), 'keys is given twice');
  },
  '--nemesis': async ({ raft }) => {
    const { json } = await raft('--nemesis pause:at=0.5:for=0.5 --nemesis kill:at=1.2:for=0.5');
    expect(json.faults.map(({ nemesis }) => nemesis)).toEqual(['pause', 'kill']);
    await expectUsageError(raft('--nemesis kill:for=1:for=2'), 'for is given twice');
  },
  '--time-limit': {
    sim: async (runner) => expect(seconds(await loadedRun(runner), 'recovery')).toBeCloseTo(3, 0),
    docker: async (runner) => {
      const loadS = seconds(await loadedRun(runner), 'recovery');
      expect([loadS > 2.5, loadS < 15]).toEqual([true, true]);
    },
  },
  '--rate': async (runner) => {
    const outcome = await defaultRun(runner);
    // The scenario's rate is 30. A real machine may reach less, but not more.
    expect(invocations(outcome).filter(({ time = 0 }) => time < 2e9).length).toBeLessThan(120);
    if (runner.backend === 'sim') {
      expect(invocations(await loadedRun(runner)).length).toBeGreaterThan(2 * invocations(outcome).length);
    }
  },
  '--scenario': async ({ raft }) => {
    const outcome = await expectVerdict(raft('--scenario random --nemesis partition --time-limit 10'), true);
    expect(outcome.json['scenario']).toBe('random');
    expect(outcome.history().find(({ f }) => f === 'episode')?.value).toHaveProperty('episode.focus');
    await expectUsageError(raft('--scenario randon'), '--scenario');
    await expectUsageError(raft('--scenario random --nemesis kill --nodes 2'), 'at least 3 nodes');
    await expectUsageError(raft('--scenario random --nemesis pause,kill:every=1'), 'belongs to the scenario timed');
    for (const nemesis of ['none', 'transfer', 'kill:target=one']) {
      await expectUsageError(
        raft(`--scenario random --nemesis ${nemesis}`),
        'it needs partition, kill, power or pause',
      );
    }
  },
  // test/nemesis/sweep/ has its other values.
  '--sweep': async ({ raft }) => {
    const { json, history } = await raft('--nemesis kill --sweep cause=start:strike=kill --time-limit 8');
    const causes = history().flatMap(({ value }) => JSON.stringify(value ?? '').match(/(?<="cause":")\w+(?=")/) ?? []);
    expect([json['scenario'], ...new Set(causes)]).toEqual(['sweep', 'write', 'start']);
  },
  '--concurrency': async (runner) => {
    const outcome = await loadedRun(runner);
    const early = invocations(outcome).filter(({ time = 0 }) => time < 2.9e9);
    expect(new Set(early.filter(({ f }) => f === 'add').map(({ process }) => process)).size).toBe(3);
  },
  '--readers': async (runner) => {
    const early = invocations(await loadedRun(runner)).filter(({ time = 0 }) => time < 2.9e9);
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
  '--final-restart': async ({ raft }) => {
    expect((await raft('--final-restart none')).history().map(({ f }) => f)).not.toContain('final-restart');
    const outcome = await expectVerdict(raft('--final-restart all'), true);
    expect(seconds(outcome, 'recovery')).toBeGreaterThanOrEqual(seconds(outcome, 'final-restart'));
  },
  '--latency': simulatorOptionCase('--latency link=10ms..11ms,sync=30ms..31ms', async (outcome, { raft }) => {
    expect(latencyMs(outcome)).toBeGreaterThan(20 + 30);
    await expectUsageError(raft('--latency lnik=1ms'), 'lnik');
  }),
  '--kubernetes': {
    sim: ({ raft }) => expectUsageError(raft('--kubernetes absent/shop'), '--kubernetes'),
    docker: async ({ raft }) => expect((await raft('--kubernetes absent/shop')).stderr).toContain('kubectl'),
  },
  '--seed': async ({ raft }) => {
    const target = async (args: string) =>
      (await raft(`--nodes 5 --nemesis pause:target=one:at=0.5:for=0.5 ${args}`)).json.faults[0]?.hit;
    expect(await target('--seed 2')).not.toEqual(await target('--seed 3'));
    expect(await target('--seed 2')).toEqual(await target('--seed 2 --rate 31'));
  },
  '--bug': nodeOptionCase(`--bug lost-ack ${isolatingLeaders}`, ({ status }) => expect(status).toBe(1)),
  '--seeds': {
    sim: async ({ probe }) => expect(runCountOf(await probe('', '--seeds 2'))).toBe(2),
    docker: async ({ probe }) => expect(runCountOf(await probe('', '--seeds 2'))).toBe(2),
  },
  // test/runner/many/cluster-pool.test.ts has its effect.
  '--parallel': {
    sim: ({ raft }) => expectUsageError(raft('--parallel 2 --seeds 2'), '--parallel'),
    docker: ({ raft }) => expectUsageError(raft('--parallel 2 --seeds 2 --keep'), '--parallel'),
  },
  '--keep-going': {
    sim: async ({ probe }) => {
      expect(runCountOf(await probe(failing, '--seeds 12 --shrink 0 --keep-going'))).toBe(12);
      expect(runCountOf(await probe(failing, '--seeds 200 --shrink 0'))).toBeLessThan(200);
    },
    docker: async ({ probe }) => expect(runCountOf(await probe(failing, '--seeds 2 --keep-going'))).toBe(2),
  },
  '--shrink': async ({ probe, raft, backend }) => {
    await expectUsageError(raft('--shrink 10'), '--shrink');
    if (backend === 'docker') {
      return;
    }
    expect(JSON.stringify((await probe(failing, '--seeds 200 --shrink 0')).json)).not.toContain('"shrunk"');
    expect(JSON.stringify((await probe(failing, '--seeds 2 --shrink 5')).json)).toContain('"shrunk"');
  },
  '--keep': {
    sim: async ({ raft }) => {
      await expectUsageError(raft('--keep'), '--keep');
      await expectUsageError(raft('--keep --seeds 2'), '--keep');
    },
    docker: async ({ probe }) => {
      await lockClean();
      const { json } = await probe(failing, '--keep');
      await run(['doctor', 'clean']);
      expect(json['detached']).toHaveLength(1);
    },
  },
  '--runs-dir': async (runner) => {
    await defaultRun(runner);
    expect(existsSync(join(runner.directory, 'runs/latest/results.json'))).toBe(true);
  },
  '--json': async (runner) => expect(JSON.parse((await defaultRun(runner)).stdout)).toMatchObject({ status: 0 }),
};

/** The options of the built-in node. */
export const raftOptionCases: Readonly<Record<keyof typeof raftOptions, Case>> = {
  'election-timeout': nodeOptionCase('--option election-timeout=1.5..2', (outcome) => {
    const waits = ['n1', 'n2', 'n3'].map((node) => {
      const events = trace(outcome, [node]);
      return (events.find(({ role }) => role === 'pre-candidate')?.time ?? Infinity) - (events[0]?.time ?? 0);
    });
    expect(Math.min(...waits)).toBeGreaterThan(1.4e9);
  }),
  heartbeat: nodeOptionCase('--option heartbeat=10ms', async (outcome, runner) =>
    expect(count(outcome, 'send')).toBeGreaterThan(1.5 * count(await defaultRun(runner), 'send')),
  ),
  'request-timeout': nodeOptionCase('--option request-timeout=400ms', async (_, { raft }) => {
    const outcome = await raft(
      '--option request-timeout=400ms --nemesis pause:target=majority:at=0.5:for=1.5 --time-limit 3',
    );
    // By default, all requests would outlast the pause.
    expect(outcome.history().map(({ error }) => error?.code)).toContain('no-leader');
  }),
  'lease-clock-drift': nodeOptionCase('--option lease-clock-drift=0.1 --workload unique-ids', async (_, { raft }) => {
    // A leader with a lease serves reads without a round of messages.
    const args = '--workload register --rate 200';
    const leased = await raft(`${args} --option lease-clock-drift=0.1`);
    const other = await raft(args);
    const perOperation = (outcome: Outcome) => count(outcome, 'send') / invocations(outcome).length;
    expect(perOperation(leased)).toBeLessThan(0.85 * perOperation(other));
  }),
  'snapshot-every': nodeOptionCase('--option snapshot-every=10', async (outcome, runner) =>
    expect(count(outcome, 'snapshot')).toBeGreaterThan(2 * count(await defaultRun(runner), 'snapshot')),
  ),
  limits: nodeOptionCase(
    '--option limits=maxEntriesPerMessage=1 --nemesis kill:nodes=n1:at=0.2:for=1.5',
    async (outcome, { raft }) => {
      expect(new Set(batchSizes(outcome))).toEqual(new Set([1]));
      await expectUsageError(raft('--option limits=maxSessions=1,maxSessions=2'), 'maxSessions is given twice');
    },
  ),
  application: nodeOptionCase('--option application=disk', async (outcome, runner) => {
    // Only this application opens sessions for its broadcasts.
    const hasSessions = ({ file }: Outcome) => /"summary":"[^"]*session/.test(file('nodes/n1/trace.jsonl') ?? '');
    expect([hasSessions(outcome), hasSessions(await defaultRun(runner))]).toEqual([true, false]);
  }),
  padding: nodeOptionCase(`--option padding=100000 ${catchingUp}`, async (outcome, { raft }) =>
    expect(Math.max(...batchSizes(outcome))).toBeLessThan(Math.max(...batchSizes(await raft(catchingUp))) / 2),
  ),
  'apply-delay': nodeOptionCase('--option apply-delay=20ms --nodes 1', async (outcome, { raft, backend }) => {
    // On a busy machine, the latency without the delay can be of any size.
    expect(latencyMs(outcome)).toBeGreaterThan(backend === 'sim' ? 1.5 * latencyMs(await raft('--nodes 1')) : 10);
    await expectUsageError(
      raft('--option apply-delay=1ms --option application=deliveries'),
      'requires a state machine',
    );
  }),
  'stream-delay': nodeOptionCase('--option stream-delay=1s --option snapshot-every=4', async (outcome, { raft }) => {
    const prompt = await raft('--option snapshot-every=4');
    expect(count(outcome, 'snapshot')).toBeLessThan(count(prompt, 'snapshot'));
    await expectUsageError(
      raft('--option stream-delay=1s --option application=deliveries'),
      'requires a state machine',
    );
  }),
  settings: nodeOptionCase('--option settings=uneven --option snapshot-every=20', async (outcome, { raft }) => {
    // Each node draws a shorter interval.
    const perOperation = (run: Outcome) => count(run, 'snapshot') / invocations(run).length;
    expect(perOperation(outcome)).toBeGreaterThan(perOperation(await raft('--option snapshot-every=20')));
  }),
  bug: nodeOptionCase(`--option bug=lost-ack ${isolatingLeaders}`, ({ status }) => expect(status).toBe(1)),
};

export const latencyCases: Readonly<Record<keyof Latencies, Case>> = {
  link: simulatorOptionCase('--latency link=10ms..11ms', (outcome) => expect(latencyMs(outcome)).toBeGreaterThan(20)),
  sync: simulatorOptionCase('--latency sync=30ms..31ms', (outcome) => expect(latencyMs(outcome)).toBeGreaterThan(15)),
  read: simulatorOptionCase(`--latency read=100ms..101ms ${catchingUp}`, async (outcome, { raft }) => {
    const recoveredNs = (result: Outcome) =>
      trace(result, ['n1']).findLast(({ event }) => event === 'recovered')?.time ?? 0;
    expect(recoveredNs(outcome) - recoveredNs(await raft(catchingUp))).toBeGreaterThan(100e6);
  }),
};

function runCountOf({ json }: { readonly json: object }): number {
  const { valid, invalid, inconclusive } = sumCounts((json as Summary).tests);
  return valid + invalid + inconclusive;
}
