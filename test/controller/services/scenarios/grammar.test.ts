import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../src/base/random.ts';
import type { Cluster } from '../../../../src/cluster/cluster.ts';
import { drawOutage } from '../../../../src/controller/services/scenarios/grammar.ts';
import { simulateRun } from '../../../../src/controller/simulation.ts';
import { loadSystem } from '../../../../src/controller/spec/user-module.ts';
import { isRoleStep, type RoleStep } from '../../../../src/history/episode.ts';
import { stepsByKind } from '../../../../src/nemesis/player/fault-steps.ts';
import { needsSimulatedRedis } from '../../../support/needs.ts';
import { root } from '../../../support/pages.ts';
import { specOf, type TestRequest } from '../../../support/spec.ts';

/** The kinds of steps that the nth episodes of many runs aim at a target. */
function kindsAt(target: RoleStep['target'], nth: number, dependencies: object) {
  const vocabulary = {
    kinds: stepsByKind.service,
    electionMs: 1000,
    seesProtocol: false,
    hasBreakpoints: false,
    isRealTime: false,
  };
  const cluster = { system: { dependencies }, backend: 'sim' } as Cluster;
  const steps = Array.from(
    { length: 200 },
    (_, seed) => drawOutage(seededRandom(seed), vocabulary, nth, cluster).steps,
  );
  return new Set(
    steps
      .flat()
      .filter(isRoleStep)
      .flatMap((step) => (step.target === target ? step.kind : [])),
  );
}

it.each([
  [[], ['refuse']],
  [['restart'], ['terminate']],
  [
    ['kill', 'pause'],
    ['kill', 'pause'],
  ],
])('lets a dependency that survives %j leave by %j, or by a cut', (survives, kinds) => {
  const always = ['isolate', 'return', 'slow-links', 'reset-connections'];
  expect(kindsAt('focus', 1, { db: { survives } })).toEqual(new Set([...always, ...kinds]));
});

it('restarts workers by what they survive, and nothing in even episodes', () => {
  const dependencies = { db: {}, jobs: { instances: 2, survives: ['restart'] } };
  expect([...kindsAt('workers', 1, dependencies)]).toEqual(['terminate']);
  expect([...kindsAt('workers', 2, dependencies), ...kindsAt('one', 2, dependencies)]).toEqual([]);
});

describe('an outage', { tags: 'integration' }, () => {
  function step(delayMs: number, kind: RoleStep['kind'], target: RoleStep['target']): RoleStep {
    return { wait: { for: 'time', delayMs }, kind, target, choice: 0, size: 0 };
  }

  function outageSpecOf(request: Omit<TestRequest, 'backend'>, steps: readonly RoleStep[]) {
    const episode = { focus: { role: 'dependency', choice: 0 }, electionMs: 1000, steps } as const;
    return {
      ...specOf({ backend: 'sim', scenario: 'random', ...request }, 1),
      episodes: 1,
      plannedEpisodes: [episode],
    };
  }

  async function resultsOf(name: string, style: string, outageMs: number, ...meanwhile: RoleStep[]) {
    const system = await loadSystem(join(root, `test/verdicts/accuracy/systems/${name}.mjs`));
    const steps = [step(60_000, 'terminate', 'focus'), ...meanwhile, step(outageMs, 'return', 'focus')];
    const spec = outageSpecOf({ system, systemOptions: { style }, rate: 8, recoveryTimeoutMs: 5000 }, steps);
    const { results } = await simulateRun(spec, { system: system.definition });
    const { valid, findings, checkers } = results;
    return { valid, kinds: findings.map(({ kind }) => kind), hasRestarts: 'stats' in checkers['crashes']! };
  }

  it.each([
    ['bad-lazy', ['no-recovery']],
    ['ok-lazy', []],
    ['ok-exits', []],
    ['ok-waits', []],
  ])('during which %s starts gives %j', async (style, kinds) => {
    const results = await resultsOf('starting', style, 15_000, { ...step(100, 'kill', 'one'), forMs: 0 });
    expect(results).toEqual({ valid: kinds.length === 0, kinds, hasRestarts: style === 'ok-exits' });
  });

  it('is followed by the time for a backoff, even if the load ends early', async () => {
    const system = await loadSystem(join(root, 'test/verdicts/accuracy/systems/starting.mjs'));
    const steps = [step(1000, 'terminate', 'focus'), step(70_000, 'return', 'focus')];
    const spec = outageSpecOf({ system, systemOptions: { style: 'ok-lazy' }, rate: 2 }, steps);
    // One node reports a crash, which decides the run during the outage.
    const prepare = (cluster: Cluster) => {
      const crash = { node: 'n1', cause: 'itself', exitCode: 1, output: '' } as const;
      cluster.onCrash = (listener) => void cluster.clock.setTimer(10_000, () => listener(crash));
    };
    const { results, operations } = await simulateRun(spec, { system: system.definition, prepare });

    const { startTime, stopTime = Infinity } = results.faults[0]!;
    const recoveryNs = operations.find(({ f }) => f === 'recovery')!.time!;
    expect(stopTime).toBeLessThan(30e9);
    expect(recoveryNs - stopTime).toBeGreaterThanOrEqual(2 * (stopTime - startTime));
  });

  it.skipIf(!needsSimulatedRedis()).each([
    ['worker', 'ok-backoff', undefined],
    ['worker', 'bad-gives-up', 'not-resumed'],
    // A restart keeps the data, but not the scripts.
    ['cached', 'bad-warm-once', undefined],
    ['cached', 'bad-script-once', 'no-recovery'],
  ])('through which %s lives in the style %s gives %s', async (name, style, kind) => {
    const expected = kind === undefined ? { valid: true } : { kinds: expect.arrayContaining([kind]) };
    expect(await resultsOf(name, style, 25_000)).toMatchObject(expected);
  });
});
