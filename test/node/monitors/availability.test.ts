// @module-tag integration

import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it, type TestOptions } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import type { RareState } from '../../../src/node/monitors/rare-states.ts';
import { specOf, type TestRequest } from '../../support/spec.ts';
import { v8Flags } from '../../support/v8-flags.ts';

interface Mutation {
  readonly name: string;
}

const root = join(import.meta.dirname, '../../..');

const { mistakes, plant } = (await import(join(root, 'scripts/mutants/planted.mjs'))) as {
  readonly mistakes: readonly Mutation[];
  readonly plant: (mutation: Mutation | undefined, folder: string) => string;
};
const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-availability-'));

const transfers = 'transfer:every=0.5:for=0.2';
const removals = 'membership:target=leader:shape=remove:every=1:for=0.5';

const bugs = [
  ['transfer-abandons-forwarded', transfers, 'spurious-error'],
  ['removed-leader-names-no-successor', removals, 'spurious-election'],
  ['transfer-never-times-out', `${transfers},kill:target=one:every=2:for=1.5`, 'stalled'],
] as const;

function testBugs(cases: readonly (typeof bugs)[number][], options: TestOptions = {}): void {
  it.each(cases)('%s', options, (name, nemesis, rule) => {
    const dist = plant(
      mistakes.find((mutation) => mutation.name === name),
      folder,
    );
    const options = `--backend sim --seed 1 --time-limit 5 --rate 200 --latency link=1ms..5ms --nemesis ${nemesis}`;
    const args = [join(dist, 'cli/main.js'), 'run', ...options.split(' '), '--runs-dir', join(folder, 'runs')];
    const { stdout, status } = spawnSync(process.execPath, [...v8Flags, ...args], { encoding: 'utf8' });
    expect(stdout).toContain(rule);
    expect(status).toBe(1);
  });
}

afterAll(() => rmSync(folder, { recursive: true }));

describe('a bug that affects only availability is found in one run', () => {
  testBugs(bugs.slice(0, 1));
  testBugs(bugs.slice(1), { tags: 'slow' });
});

describe('the unmodified library returns no error', { tags: 'slow' }, () => {
  const run = async (overrides: Partial<TestRequest>) => {
    const options = { backend: 'sim', timeLimitMs: 5000, rate: 200, ...overrides } as const;
    return await simulateRun(specOf({ ...options, latencyUs: { link: [1000, 5000], ...overrides.latencyUs } }, 1));
  };

  it('during leadership transfers', async () => {
    const { results, operations, reachedStates } = await run({ nemeses: [transfers] });
    expect(reachedStates).toContain('a leader transfers leadership');
    expect(results.valid, results.summary).toBe(true);
    expect(operations.filter(({ process, error }) => process !== 'nemesis' && error !== undefined)).toEqual([]);
  });

  it('without cause, if leaders crash during a transfer', async () => {
    const nemeses = ['transfer:hops=3', 'kill:target=leader'];
    const latencyUs = { link: [100, 20_000] } as const;
    const spec = specOf({ backend: 'sim', scenario: 'timed', nemeses, timeLimitMs: 20_000, rate: 200, latencyUs }, 1);
    const trigger = { kind: 'candidacy', nth: 1, timeoutMs: 3000, delayMs: 0 } as const;
    const steps = [
      { kind: 'nemesis', nemesis: 0, atMs: 1500, forMs: 600 },
      { kind: 'nemesis', nemesis: 1, trigger, forMs: 50 },
    ] as const;
    const plannedEpisodes = Array.from({ length: 6 }, () => ({ electionMs: 300, steps }));
    const { results } = await simulateRun({ ...spec, plannedEpisodes });
    const kills = results.faults.filter(({ nemesis }) => nemesis === 'kill');
    expect(kills).toHaveLength(6);
    const isDuringTransfer = ({ startTime: time }: (typeof kills)[number]) =>
      results.faults.some(
        (fault) => fault.nemesis === 'transfer' && fault.startTime < time && time < fault.injectedTime!,
      );
    expect(kills.filter(isDuringTransfer)).not.toEqual([]);
    expect(results.valid, results.summary).not.toBe(false);
  });

  it.each<[string, RareState, Partial<TestRequest>]>([
    ['while leaders are removed', 'a leader removes itself', { nemeses: [removals] }],
    [
      'with the smallest log files',
      'a log segment is full',
      { nemeses: ['kill:target=one:every=0.5:for=0.1'], systemOptions: { limits: 'segmentBytes=1024' }, rate: 20 },
    ],
    [
      'that counts as a violation, if the disks are too slow for its timeouts',
      'a leader transfers leadership',
      { nemeses: [transfers], latencyUs: { sync: [1000, 200_000] } },
    ],
  ])('%s', async (_, state, overrides) => {
    const { results, reachedStates } = await run(overrides);
    expect(reachedStates).toContain(state);
    expect(results.valid, results.summary).not.toBe(false);
  });
});
