// @module-tag slow

import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import type { RunSpec } from '../../../src/controller/spec/run-spec.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import type { Episode } from '../../../src/history/episode.ts';
import { lastEvent, waitsFor } from '../../../src/history/events.ts';
import { raft } from '../../../src/node/raft.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { Refused } from '../../../src/system/tested-node.ts';
import { specOf, type TestRequest } from '../../support/spec.ts';

type Request = Partial<TestRequest> & Pick<RunSpec, 'plannedEpisodes'>;

async function run(definition: SystemDefinition, { plannedEpisodes, ...request }: Request) {
  const system = { module: '<other>', definition };
  const spec = specOf({ backend: 'sim', nodeCount: 3, timeLimitMs: 6000, rate: 10, system, ...request }, 1);
  const { results, operations } = await simulateRun(
    { ...spec, ...(plannedEpisodes && { plannedEpisodes }) },
    { system: definition },
  );
  const found = results.anomalies.map(({ kind, sentence }) => `${kind}: ${sentence}`).join('\n');
  const actions = waitsFor(operations, 'action').map(({ value }) => ({
    name: value.subject,
    outcome: value.warnings === undefined ? value.outcome : 'excused',
  }));
  return { ...results, operations, found, actions };
}

async function runStyle(style: string, request: Request, fields: Partial<SystemDefinition> = {}) {
  const loaded = await loadSystem(join(import.meta.dirname, '../../verdicts/accuracy/systems/stuck.mjs'));
  const system = { ...loaded, definition: { ...loaded.definition, ...fields } };
  return run(system.definition, { system, workload: 'unique-ids', systemOptions: { style }, ...request });
}

describe('a state that the next fault would cure', () => {
  it.each([
    ['bad-behind-once', /not-converged: n3 responded, but did not catch up/],
    ['bad-members-once', /members-differ: n3 and n\d still disagree/],
    ['bad-refusing-once', /no-recovery: .*leadership transfer in progress/],
  ])('is found: %s', async (style, expected) => {
    const { found, faults } = await runStyle(style, { nemeses: ['pause:nodes=n3'], timeLimitMs: 25_000 });
    expect(found).toMatch(expected);
    expect(faults).toHaveLength(1);
  });

  it('pauses the load, whose writes might cure it too', { tags: 'slow' }, async () => {
    const { found, operations } = await runStyle('bad-behind-once', {
      nemeses: ['pause:nodes=n3'],
      timeLimitMs: 40_000,
    });
    expect(found).toMatch(/not-converged/);
    expect(lastEvent(operations, 'load-pause')?.value.durationNs).toBeGreaterThan(10e9);
  });

  it('only delays that fault if it passes', async () => {
    const { valid, summary, faults } = await runStyle('ok-late', { nemeses: ['pause:nodes=n3'], timeLimitMs: 25_000 });
    expect(valid, summary).toBe(true);
    // The symptoms last for 7 s after the pause.
    expect(faults[1]!.startTime - faults[0]!.stopTime!).toBeGreaterThan(7e9);
  });
});

describe('overlapping faults', () => {
  const request = { scenario: 'own', timeLimitMs: 13_000, rate: 5 };
  // With this timing, it first settles after 2 to 10 seconds.
  const tuning = { timing: () => ({ electionTimeoutMs: [200, 400] as const, heartbeatIntervalMs: 50 }) };
  const scenarios = [{ name: 'own', weight: 1, faults: [['pause:nodes=n3:for=0.5'], ['action:fault=none']] }];

  it('include actions, and go on after the cluster has settled', async () => {
    const { valid, summary, faults } = await runStyle('ok-plain', request, { tuning, scenarios });
    expect(valid, summary).toBe(true);
    expect(new Set(faults.map(({ nemesis }) => nemesis))).toEqual(new Set(['pause', 'action']));
    expect(faults.at(-1)?.startTime).toBeGreaterThan(10e9);
  });

  it('notices a stuck node when it settles, before a later fault cures it', async () => {
    const pause = { atMs: 500, forMs: 500, kind: 'nemesis', nemesis: 0 } as const;
    const episode: Episode = { electionMs: 400, settlesSilently: true, steps: [pause] };
    const planned = { ...request, plannedEpisodes: [episode, episode] };
    const { found, faults } = await runStyle('bad-behind-once', planned, { tuning, scenarios });
    expect(found).toMatch(/not-converged: n3/);
    expect(faults).toHaveLength(1);
  });
});

describe('members that differ', { tags: 'slow' }, () => {
  it.each([
    ['between scheduled faults', ['pause:nodes=n3:at=1:for=1', 'pause:nodes=n3:at=16:for=1'], 18_000],
    ['at rest', ['pause:nodes=n3:at=4:for=1'], 6000],
  ])('are found %s', async (_, nemeses, timeLimitMs) => {
    expect((await runStyle('bad-members-once', { nemeses, timeLimitMs })).found).toMatch(/^members-differ/);
  });
});

describe('an action on a node', () => {
  const nemeses = ['action:fault=none:every=0.3:for=0.01', 'pause:nodes=n3:at=4.5:for=1'];

  it('must work again on each node', async () => {
    const { found } = await runStyle('bad-snapshot', { nemeses });
    expect(found).toMatch(/^no-recovery: .*the action snapshot still failed .* n3: .*a snapshot is in progress/);
  });

  it.each([
    ['unknown after ballast, which may have made it slow', 'ballast', 'unknown'],
    ['invalid otherwise', 'flood', false],
  ] as const)('that times out is %s', async (_, kind, valid) => {
    let calls = 0;
    const { observer: _observer, ...opaque } = raft;
    const backUp = () => (++calls > 2 ? new Promise(() => {}) : Promise.resolve());
    const system = {
      ...opaque,
      actions: { backUp },
      survives: ['pause'],
      scenarios: [],
      ballast: () => Promise.resolve(),
    };
    const backUps = [100, 400].map((atMs) => ({ kind: 'nemesis', nemesis: 0, atMs, forMs: 100 }) as const);
    const plannedEpisodes: Episode[] = [
      { electionMs: 300, steps: [...backUps, { kind: 'nemesis', nemesis: 1, atMs: 800, forMs: 500 }] },
      { electionMs: 300, steps: [{ kind, target: 'all', choice: 0, size: 0, amount: 10 }] },
    ];
    const request = { nemeses: ['action:fault=none', 'pause'], scenario: 'timed', finalRestart: 'none' } as const;
    const result = await run(system, { ...request, recoveryTimeoutMs: 5000, plannedEpisodes });
    expect([result.valid, result.summary]).toEqual([valid, expect.stringContaining('backUp still failed')]);
  });

  it('is not excused by its success on one node', async () => {
    const { found } = await runStyle('bad-snapshot', { nemeses: [...nemeses, 'pause:nodes=n2:at=4.5:for=1'] });
    expect(found).toMatch(/the action snapshot still failed/);
  });

  it.each([
    ['ok-late', 'settled'],
    ['ok-declining', 'settled'],
    ['ok-no-snapshots', undefined],
  ])('is not blamed: %s', async (style, outcome) => {
    const { valid, summary, actions } = await runStyle(style, { nemeses });
    expect(valid, summary).toBe(true);
    expect(actions[0]?.outcome).toBe(outcome);
  });
});

describe('on the Raft library', () => {
  const { observer: _observer, ...opaque } = raft;

  it.each([
    ['transferLeadership', 'transfer:hops=1', 1],
    ['changeMembers', 'membership:target=one:shape=demote', 2],
  ] as const)('%s must work again', async (name, nemesis, workingCalls) => {
    const request = { nemeses: [`${nemesis}:at=1:for=1`], recoveryTimeoutMs: 5000, finalRestart: 'none' } as const;
    expect(await run(raft, request)).toMatchObject({ valid: true, actions: [{ name, outcome: 'settled' }] });

    let calls = 0;
    const action = (...args: unknown[]) =>
      ++calls > workingCalls ? Promise.reject(new Error('busy')) : Reflect.apply(raft.actions![name]!, null, args);
    const { found } = await run({ ...opaque, actions: { ...raft.actions, [name]: action } }, request);
    expect(found).toMatch(new RegExp(`^no-recovery: .*the action ${name} still failed .*busy`));
  });

  const decline = () => Promise.reject(new Refused('cooling down', 'declined'));
  it.each([
    ['transferLeadership', 'is declined', 'transfer:hops=1', 1, decline],
    ['transferLeadership', 'has no effect', 'transfer:hops=1', 1, () => Promise.resolve()],
    ['changeMembers', 'is declined', 'membership:target=one:shape=demote', 2, decline],
  ] as const)('%s gets a warning if it %s', async (name, _, nemesis, workingCalls, respond) => {
    let calls = 0;
    const action = (...args: unknown[]) =>
      ++calls > workingCalls ? respond() : Reflect.apply(raft.actions![name]!, null, args);
    const request = { nemeses: [`${nemesis}:at=1:for=1`], recoveryTimeoutMs: 5000, finalRestart: 'none' } as const;
    const result = await run({ ...opaque, actions: { ...raft.actions, [name]: action } }, request);
    expect(result).toMatchObject({ valid: true, actions: [{ name, outcome: 'excused' }] });
  });

  it('plain faults replace the hard cases that prove impossible', async () => {
    const request = { nemeses: ['kill:case=interrupted-catch-up'], systemOptions: { 'snapshot-every': 'never' } };
    const { hardCases = [], faults } = await run(opaque, { ...request, timeLimitMs: 35_000 });
    expect(new Set(hardCases.map(({ reached }) => reached))).toEqual(new Set([false]));
    expect(faults.length).toBeGreaterThan(hardCases.flatMap((each) => each.faults).length);
  });

  it('members are compared after the final restart', async () => {
    const status: SystemDefinition['status'] = async (node, cluster) => {
      const reported = await raft.status!(node, cluster);
      return node.name === 'n3' && reported.boot! > 1 ? { ...reported, members: reported.members!.slice(1) } : reported;
    };
    const { found } = await run({ ...opaque, status }, { nemeses: ['kill:nodes=n1:at=1:for=1'] });
    expect(found).toMatch(/^same-members: n3 and/);
  });
});
