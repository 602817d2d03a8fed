import { freemem } from 'node:os';
import { describe, expect, it } from 'vitest';
import { resolveSearch } from '../../src/cli/model-options.ts';
import { resolveScope } from '../../src/cli/model-scope.ts';
import { createBudget, freeMemoryBytes } from '../../src/controller/check/search-limits.ts';
import { runOptions } from '../../src/controller/spec/run-options.ts';
import { describeDuration, type RunSpec } from '../../src/controller/spec/run-spec.ts';
import { expandTests } from '../../src/runner/nightly/plan.ts';
import { defineSystem } from '../../src/system/define-system.ts';
import { getWorkload, supportedWorkloads } from '../../src/workload/workloads.ts';
import { captured } from '../support/pages.ts';
import { drawnSpecOf, requestOf, specOf, type TestRequest } from '../support/spec.ts';
import { runInProcess } from './command-line.ts';

async function helpOf(command: string, flag: '--help' | '--help-all', columns = 80): Promise<string> {
  const { status, stdout, stderr } = await runInProcess([...command.split(' '), flag], { COLUMNS: String(columns) });
  expect(status, stderr).toBe(0);
  return stdout;
}

const flagsIn = (help: string): string[] => captured(help, /^ {2}(--[a-z-]+)/gm);

/** The defaults that a help text gives, by flag. */
function defaultsIn(help: string): Record<string, string> {
  const entries = help
    .replaceAll(/\n {6,}(?=\S)/g, ' ')
    .matchAll(/^ {2}(--[a-z-]+) .*\((?:default:|usually) (.*)\)$/gm);
  return Object.fromEntries([...entries].map(([, flag, value = '']) => [flag, value.replaceAll('"', '')]));
}

const defaultsOf = async (command: string) => defaultsIn(await helpOf(command, '--help-all'));

describe.each(['run', 'nightly', 'check', 'shrink', 'model check', 'model explore'])('the help of %s', (command) => {
  it('fits on a screen, with one line for each option', async () => {
    const help = await helpOf(command, '--help');
    const lines = help.trimEnd().split('\n');
    expect(lines.length).toBeLessThanOrEqual(35);
    expect(lines.filter((line) => line.length > 80)).toEqual([]);
    const options = /^Options:\n(.*?)\n(?:\n|$(?!.))/ms.exec(help)![1]!;
    expect(options.split('\n').filter((line) => !line.startsWith('  --'))).toEqual([]);
    expect(flagsIn(help).length).toBeLessThanOrEqual(11);
    expect(flagsIn(help).at(-1)).toBe('--help-all');
  });

  it('leaves the other options to --help-all, which has the same defaults', async () => {
    const short = await helpOf(command, '--help');
    const full = await helpOf(command, '--help-all');
    expect(flagsIn(full)).toEqual(expect.arrayContaining(flagsIn(short).slice(0, -1)));
    expect(flagsIn(full).length).toBeGreaterThan(flagsIn(short).length);
    for (const [flag, value] of Object.entries(defaultsIn(short))) {
      expect(defaultsIn(full)[flag], flag).toContain(value);
    }
  });
});

it('groups all options of run', async () => {
  expect(await helpOf('run', '--help-all')).toMatch(/\nLoad:\n {2}--workload .*\nRuns:\n {2}--seed /s);
});

it('has all options in the help of a command with few', async () => {
  expect(await helpOf('replay', '--help')).toBe(await helpOf('replay', '--help-all'));
});

// A default that is a value in an option table is applied from there. These tests cover the ones
// that are prose, or that other code may replace: they build the text from what a run would use.
describe('the defaults in the help are true', () => {
  const definition = defineSystem({
    name: 'store',
    kind: 'replicated',
    image: 'store:1',
    port: 80,
    clients: { append: () => ({ transact: async (operations) => operations }) },
  });
  const system = { module: './store.ts', definition };
  const ofRaft = (request: Partial<TestRequest> = {}) => specOf({ backend: 'sim', ...request }, 1);
  const ofModule = (request: Partial<TestRequest> = {}) => specOf({ backend: 'docker', system, ...request }, 1);
  const withFields = (fields: Partial<typeof definition>) =>
    ofModule({ system: { ...system, definition: { ...definition, ...fields } } });

  it('for the workload, whatever the order of the clients', async () => {
    const [, topic = ''] = /the first in list (\w+)$/.exec((await defaultsOf('run'))['--workload']!) ?? [];
    const listed: { name: string }[] = JSON.parse((await runInProcess(['list', topic, '--json'])).stdout)[topic];
    const set = () => ({ add: async () => {}, read: async () => [] });
    const register = () => ({ write: async () => {}, read: async () => null });
    const first = listed.find(({ name }) => name === 'set' || name === 'register')!;
    for (const clients of [
      { set, register },
      { register, set },
    ]) {
      expect(
        ofModule({ system: { ...system, definition: defineSystem({ ...definition, clients }) } }).workload.name,
      ).toBe(first.name);
    }
  });

  it('for run', async () => {
    const [raft, module, large] = [ofRaft(), ofModule(), ofModule({ nodeCount: 7 })];
    const { readersPerNode = 0 } = getWorkload('watch');
    expect(getWorkload('log').readersPerNode).toBe(readersPerNode);
    const timed = ofRaft({ nemeses: ['kill:every=5'] });
    const perNode = (spec: RunSpec, field: 'concurrency' | 'readers') => `${spec[field] / spec.nodes.length}n`;
    const faultsOf = (spec: RunSpec) => spec.nemeses.map(({ name }) => name).join(', ');

    expect(await defaultsOf('run')).toMatchObject({
      '--system': raft.system.name,
      '--nodes': `the system's \`nodes\`, or else ${module.nodes.length}`,
      '--nemesis': `the system's \`survives\`, or else ${faultsOf(module)} and the faults of its \`actions\``,
      '--scenario': `${raft.scenario}; ${timed.scenario} if a fault has a schedule; with --seeds, each in turn`,
      '--time-limit': `${describeDuration(raft)}, until each fault has had its turn; ${describeDuration(timed)} without faults or with a schedule`,
      '--rate': String(raft.rate),
      '--concurrency': `${perNode(large, 'concurrency')}, but at least ${ofModule({ nodeCount: 1 }).concurrency}; ${perNode(raft, 'concurrency')} for raft`,
      '--readers': `${perNode(raft, 'readers')}; ${perNode(ofRaft({ workload: { module: null, definition: { ...getWorkload('register'), readersPerNode }, options: {} } }), 'readers')} for the workloads log and watch; ${ofRaft({ concurrency: { count: 1 } }).readers} with fewer clients than nodes`,
      '--op-timeout': `${module.opTimeoutMs[0] / 1000} s; ${raft.opTimeoutMs[0] / 1000} s for raft`,
      '--recovery-timeout': `${raft.recoveryTimeoutMs / 1000} s; for a module in Docker or with \`ready.node\`, \`ready.nodeTimeoutMs\` or ${module.recoveryTimeoutMs / 1000} s`,
      '--latency': runOptions.latencyUs.type.format(raft.latencyUs!),
    });

    for (const other of [ofRaft({ backend: 'docker' }), module]) {
      expect([describeDuration(other), other.rate]).toEqual([describeDuration(raft), raft.rate]);
    }
    expect(describeDuration(ofRaft({ nemeses: [] }))).toBe(describeDuration(timed));
    expect(withFields({ nodes: 3 }).nodes).toHaveLength(3);
    expect(withFields({ ready: { nodeTimeoutMs: 90_000 } }).recoveryTimeoutMs).toBe(90_000);
    const onlyPauses = withFields({ survives: ['pause'] });
    expect([faultsOf(onlyPauses), onlyPauses.finalRestart, module.finalRestart]).toEqual(['pause', undefined, 'all']);
    expect(drawnSpecOf({ backend: 'docker', system }, 2).scenario).not.toBe(module.scenario);
  });

  it('for nightly', { tags: 'integration' }, async () => {
    expect(await defaultsOf('nightly')).toMatchObject({
      '--backend': 'each that can run the system',
      '--workload': 'each that the system supports',
      '--scenario': 'each in turn',
      '--time-limit': 'the scenario decides',
    });
    const tests = await expandTests(undefined, {
      defaults: {},
      overrides: {},
      hasDocker: true,
      onUnavailable: () => {},
    });
    expect(tests.map(({ backend }) => backend)).toEqual(['docker', 'sim']);
    const { queue = [] } = tests[0]!;
    const distinct = (field: 'workload' | 'scenario' | 'timeLimitMs') => new Set(queue.map((run) => run[field])).size;
    expect(distinct('workload')).toBe(supportedWorkloads(requestOf({ backend: 'sim' }).system.definition).length);
    expect(Math.min(distinct('scenario'), distinct('timeLimitMs'))).toBeGreaterThan(1);
  });

  it('for check', async () => {
    expect(await defaultsOf('check')).toMatchObject({
      '--memory': 'three quarters of the free memory',
      '--time': 'none',
    });
    const { memoryBytes, timeMs } = createBudget({});
    expect([memoryBytes / freeMemoryBytes(), timeMs]).toEqual([expect.closeTo(0.75, 1), undefined]);
  });

  it('for model check', { tags: 'integration' }, async () => {
    const scope = resolveScope({ lostWrites: true });
    const { depthLimit } = JSON.parse((await runInProcess(['model', 'check', '--nodes', '1', '--json'])).stdout);
    const share = resolveSearch({}, null).memoryBytes / freemem();
    expect(await defaultsOf('model check')).toMatchObject({
      '--nodes': String(scope.nodes),
      '--depth': `${depthLimit} for Raft`,
      '--memory': `${5 * Math.round(20 * share)} % of free memory`,
    });
    expect((await helpOf('model check', '--help-all')).replaceAll(/\s+/g, ' ')).toContain(
      `(default: ${scope.network})`,
    );
  });
});
