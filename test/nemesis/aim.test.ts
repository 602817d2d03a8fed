// @module-tag integration

import { describe, expect, it } from 'vitest';
import type { FaultRecord } from '../../src/checker/verdict.ts';
import { faultStepsOf } from '../../src/controller/fault-steps.ts';
import { eventsOf } from '../../src/history/events.ts';
import { settleAfter } from '../../src/nemesis/sources/source.ts';
import { nemesesIn } from '../support/spec.ts';
import { groupedSpecOf, type Layout, runGrouped } from './grouped-system.ts';

/** Each node is a shard of its own. */
const singles: Layout = { nodes: 3, groups: { a: 'n1', b: 'n2', c: 'n3' } };
const overlapping: Layout = { nodes: 5, groups: { a: 'n1 n2 n3', b: 'n2 n3 n4', c: 'n3 n4 n5' } };
/** Shards that cannot lose a member, and a voting set that can. */
const pairs: Layout = {
  nodes: 6,
  groups: { a: 'n1 n2', b: 'n3 n4', c: 'n5 n6', _voters: 'n1 n3 n5' },
  leaderless: ['_voters'],
  shardOf: (key) => 'abc'[Number(key.slice(1)) % 3]!,
  quorum: 2,
};
const membersOf = (layout: Layout, { group = '' }: FaultRecord) =>
  (layout.groups as Record<string, string>)[group]!.split(' ');

async function faultsOf(layout: Layout, nemeses: string, seconds: number) {
  const { results } = await runGrouped(layout, { nemeses: nemeses.split(','), timeLimitMs: seconds * 1000 });
  expect(results.faults.length).toBeGreaterThan(0);
  return results.faults;
}

const outline = ({ group, hit = [] }: FaultRecord) => `${group ?? '-'} ${hit.join(' ')}`;
const hitsLeader = ({ hit, leader }: FaultRecord) => hit!.includes(leader!);

describe('targets', () => {
  it('target=leader hits the leader of one group after another, and skips groups without one', async () => {
    const layout = { nodes: 4, groups: { ...singles.groups, d: 'n4' }, leaderless: ['d'] };
    const faults = await faultsOf(layout, 'kill:target=leader:every=2:for=0.5', 10);
    expect(faults.slice(0, 4).map(outline)).toEqual(['a n1', 'b n2', 'c n3', 'a n1']);
  });

  it('group= and target=follower hit only the followers of that group', async () => {
    const faults = await faultsOf(overlapping, 'pause:group=b:target=follower:every=1:for=0.1', 5);
    expect(new Set(faults.map(outline))).toEqual(new Set(['b n3', 'b n4']));
  });

  it.each(['pause:target=minority', 'partition:shape=halves'])('%s leaves a quorum in every group', async (nemesis) => {
    const layout = { nodes: 5, groups: { large: 'n1 n2 n3 n4 n5', small: 'n1 n2 n3' } };
    const faults = await faultsOf(layout, `${nemesis}:group=large:every=0.5:for=0.1`, 6);
    for (const { hit, leavesQuorum } of faults) {
      expect([hit!.length, leavesQuorum]).toEqual([2, true]);
      expect(hit!.filter((node) => node < 'n4').length).toBeLessThan(2);
    }
  });

  it('a bridge that splits another group leaves no quorum', async () => {
    const layout = { nodes: 3, groups: { all: 'n1 n2 n3', pair: 'n1 n2' } };
    const faults = await faultsOf(layout, 'partition:shape=bridge:group=all:every=0.5:for=0.1', 5);
    expect(new Set(faults.map(({ hub, leavesQuorum }) => `${hub === 'n3'} ${leavesQuorum}`))).toEqual(
      new Set(['true false', 'false true']),
    );
  });

  it('target=all means all nodes, or all members of a named group', async () => {
    const faults = await faultsOf(
      overlapping,
      'pause:target=all:at=1:for=0.1,pause:target=all:group=c:at=2:for=0.1',
      3,
    );
    expect(faults.map(outline)).toEqual(['- n1 n2 n3 n4 n5', 'c n3 n4 n5']);
  });

  it('follows groups that appear and vanish', async () => {
    const groups = (ageMs: number) => ({ a: 'n1', ...(ageMs < 4000 ? { old: 'n2' } : { young: 'n3' }) });
    const faults = await faultsOf({ nodes: 3, groups }, 'pause:target=leader:every=1:for=0.1', 9);
    const late = faults.filter(({ startTime }) => startTime > 5e9);
    expect(faults.map(outline)).toContain('old n2');
    expect(new Set(late.map(outline))).toEqual(new Set(['a n1', 'young n3']));
  });

  it("transfers each group's leadership among its members, also in the closing phase", async () => {
    const request = { nemeses: ['transfer:hops=1:every=1:for=0.1'], timeLimitMs: 4000 };
    const { results } = await runGrouped(overlapping, request);
    expect(results.faults.slice(0, 3).map(({ group, effective }) => `${group} ${effective}`)).toEqual(
      ['a', 'b', 'c'].map((group) => `${group} true`),
    );
    for (const fault of results.faults) {
      expect(membersOf(overlapping, fault)).toContain(fault.description.replace('to ', ''));
    }
    expect(results.valid, results.summary).toBe(true);
  });

  it.each<[string, Layout, string]>([
    ['kill:group=bb', overlapping, 'Choose from: a, b, c.'],
    ['kill:group=a', { nodes: 3 }, 'the system has none'],
    ['kill:group=a:nodes=n1', overlapping, 'either group= or nodes='],
    ['kill:target=follower', singles, 'needs a group that has a follower'],
    ['kill:target=follower', { nodes: 1 }, 'needs several nodes'],
    ['kill:target=leader:group=a', { ...overlapping, leaderless: ['a'] }, 'needs a group that has a leader'],
    ['transfer:group=quorum', { nodes: 3, claims: [] }, 'cannot be aimed at a coordinator'],
    ['disk:files=*.log', overlapping, 'last good copy'],
    ['membership', { ...overlapping, fields: { actions: { changeMembers: async () => {} } } }, 'whole cluster'],
  ])('refuses %s', async (nemesis, layout, reason) => {
    const error = await runGrouped(layout, { nemeses: [nemesis], timeLimitMs: 1000 }).catch((thrown) => thrown);
    expect(`${error.message} ${error.remedy}`).toContain(reason);
  });
});

describe('the scenario standard', () => {
  it('tests the failover of every group first, and settles at once between faults', async () => {
    const layout = { ...overlapping, claims: ['kill:target=one'] };
    const { results, operations } = await runGrouped(layout, { timeLimitMs: 40_000 });
    const tests = results.faults.slice(0, 4);
    expect(tests.map(({ group }) => group)).toEqual(['a', 'quorum', 'b', 'c']);
    expect(tests.filter((fault) => hitsLeader(fault) && fault.leavesQuorum)).toEqual(tests);
    const episodes = eventsOf(operations, 'episode').map(({ value }) => value);
    expect(episodes.slice(0, 4).map(({ failoversMs }) => failoversMs.length)).toEqual([1, 1, 1, 1]);
    // Waiting in vain for a leader would last for the timeout of a reaction.
    expect(tests[1]!.startTime - tests[0]!.stopTime!).toBeLessThan(5e9);
  });

  it('hits every leader before a group without one, and then gives each shard each kind of fault', async () => {
    const { results } = await runGrouped(pairs, {});
    const { faults } = results;
    expect(
      faults
        .slice(0, 3)
        .filter(hitsLeader)
        .map(({ group }) => group),
    ).toEqual(['a', 'b', 'c']);
    for (const kind of ['kill', 'pause']) {
      const groups = faults.filter(({ nemesis }) => nemesis === kind).map(({ group }) => group);
      expect(groups.slice(0, 3).sort()).toEqual(['a', 'b', 'c']);
    }
  });

  it("does not take a coordinator's election for one of the nodes", async () => {
    const request = { nemeses: ['kill:group=quorum'], timeLimitMs: 4000 };
    const { results, operations } = await runGrouped({ nodes: 3, claims: ['kill'] }, request);
    expect(eventsOf(operations, 'episode')[0]!.value.failoversMs).toHaveLength(1);
    expect(results.hardCases![0]!.outcome).toContain('no election was seen');
  });

  it('hits leaders that have no successor, and names those that it had no time for', async () => {
    const groups = Object.fromEntries(Array.from({ length: 12 }, (_, index) => [`s${index + 10}`, `n${index + 1}`]));
    const { results } = await runGrouped({ nodes: 12, groups }, { nemeses: ['kill'], timeLimitMs: 4000 });
    const { faults, warnings } = results;
    expect(faults.length).toBeGreaterThan(1);
    expect(faults.filter(hitsLeader).map(({ group }) => group)).toEqual(Object.keys(groups).slice(0, faults.length));
    expect(JSON.stringify(warnings)).toMatch(new RegExp(`leaders of s${faults.length + 10}, .* never killed`));
    expect(results.hardCases![0]!.outcome).toBe('no group with a leader has three members');
  });

  it.each([
    ['has three members', pairs],
    ['can lose a member', { nodes: 3, groups: { a: 'n1 n2 n3' }, shardOf: () => 'a', quorum: 3 }],
  ])('says why it tested little if no shard %s', async (reason, layout) => {
    const { results } = await runGrouped(layout, { nemeses: ['pause'], timeLimitMs: 4000 });
    expect(results.hardCases![0]!.outcome).toBe(`no group with a leader ${reason}`);
    expect(results.checkers['progress']!.reason).toContain('no shard can lose a member');
  });

  it('expects no hard cases of a group without a leader', async () => {
    const layout = { nodes: 4, groups: { a: 'n1 n2', b: 'n3 n4', all: 'n1 n2 n3 n4' }, leaderless: ['all'] };
    const { results } = await runGrouped(layout, { nemeses: ['kill'], timeLimitMs: 4000 });
    expect(results.hardCases![0]!.outcome).toBe('no group with a leader has three members');
  });
});

describe('the load', () => {
  const layout = { nodes: 6, groups: { a: 'n1 n2 n3', b: 'n4 n5 n6' } };
  const request = { nemeses: ['pause:group=b:target=one'], timeLimitMs: 6000 };

  it('reaches a shard before and during its fault, although the first keys are elsewhere', async () => {
    const { results, operations } = await runGrouped(
      { ...layout, shardOf: (key) => (key === 'k50' ? 'b' : 'a') },
      request,
    );
    const { startTime, stopTime } = results.faults[0]!;
    const times = operations.filter(({ type, key }) => type === 'ok' && key === 'k50').map(({ time }) => time!);
    expect(times[0]).toBeLessThan(startTime);
    expect(times.filter((time) => time > startTime && time < stopTime!)).not.toEqual([]);
    expect(results.notTried!.join()).not.toContain('no request');
    expect(results.checkers['progress']!.untested).toBeUndefined();
  });

  it('does not vouch for a shard that it cannot reach', async () => {
    const { results } = await runGrouped({ ...layout, shardOf: () => 'a' }, request);
    expect(results.notTried![0]).toMatch(/^b, which got no request/);
    expect(results.checkers['progress']).toMatchObject({ untested: true, stats: { healthyWindowsUnderFault: 0 } });
  });
});

describe('episodes', () => {
  const layout = { nodes: 6, groups: { a: 'n1 n2 n3', b: 'n4 n5 n6' } };

  it.each(['random', 'overlap', 'hard-cases'])('of %s take turns, and stay in their group', async (scenario) => {
    const request = { scenario, nemeses: ['pause'], timeLimitMs: 30_000, rate: 10 };
    const { results, operations } = await runGrouped(layout, request);
    expect(new Set(eventsOf(operations, 'episode').map(({ value }) => value.group))).toEqual(new Set(['a', 'b']));
    expect(new Set(results.faults.map(({ group }) => group))).toEqual(new Set(['a', 'b']));
    for (const fault of results.faults) {
      expect(membersOf(layout, fault)).toEqual(expect.arrayContaining([...fault.hit!]));
    }
  });

  it('count a hard case as reached only if its writes are known to be those of the group', async () => {
    const request = { nemeses: ['pause:case=deposed-leader:group=a'], timeLimitMs: 12_000, rate: 40 };
    const [apart, shared] = [await runGrouped(layout, request), await runGrouped(overlapping, request)];
    expect(apart.results.hardCases![0]).toMatchObject({ reached: true });
    expect(shared.results.hardCases![0]).toMatchObject({ reached: false, outcome: expect.stringContaining('holds') });
  });

  it('play hard cases in the group that holds the keys, and not in one beside it', async () => {
    const stream = { nodes: 3, groups: { data: 'n1 n2 n3', meta: 'n1 n2 n3' }, holder: 'data' };
    const { results } = await runGrouped(stream, {
      nemeses: ['pause:case=deposed-leader'],
      timeLimitMs: 12_000,
      rate: 40,
    });
    expect(results.hardCases![0]).toMatchObject({ reached: true });
    expect(new Set(results.faults.map(({ group }) => group))).toEqual(new Set(['data']));
  });

  it('keep the group of each fault if they are pinned', async () => {
    const request = { nemeses: ['transfer:hops=1:every=1:for=0.1'], timeLimitMs: 3000 };
    const original = await runGrouped(overlapping, request);
    const steps = [...faultStepsOf(original.operations), settleAfter({ for: 'end' })];
    const pinned = await runGrouped(overlapping, request, { plannedEpisodes: [{ electionMs: 500, steps }] });
    const summarize = ({ results }: typeof pinned) => results.faults.map(({ title, effective }) => [title, effective]);
    expect(summarize(original)[1]).toEqual([expect.stringContaining('leadership of b'), true]);
    expect(summarize(pinned)).toEqual(summarize(original));
  });

  it('skip the steps of a group that has vanished, and refuse a fault that a coordinator does not claim', async () => {
    const kill = { kind: 'kill', target: 'focus', choice: 0, size: 0 } as const;
    const play = (group: string) => {
      const episode = { group, focus: { role: 'leader', choice: 0 }, electionMs: 500, steps: [kill] } as const;
      const request = { nemeses: ['kill'], timeLimitMs: 3000 };
      return runGrouped({ ...layout, claims: [] }, request, { plannedEpisodes: [episode] });
    };
    expect((await play('b')).results.faults.map(outline)).toEqual(['b n4']);
    expect((await play('gone')).results.faults).toEqual([]);
    await expect(play('quorum')).rejects.toThrow('this run does not allow');
  });
});

describe("a dependency's claims", () => {
  const nemesesFor = (layout: Omit<Layout, 'nodes'>, ...nemeses: string[]) =>
    nemesesIn(groupedSpecOf({ nodes: 3, ...layout }, { ...(nemeses.length > 0 && { nemeses }) })).join();

  it('add the nemeses that the system does not share with it', () => {
    expect(nemesesFor({ claims: ['kill:target=one', 'pause', 'clock'] })).toBe(
      'kill,pause,kill:target=one:group=quorum,clock:group=quorum',
    );
    expect(nemesesFor({ claims: ['kill:target=one'] }, 'kill')).toBe('kill,kill:target=one:group=quorum');
    expect(nemesesFor({ claims: ['kill:target=one'] }, 'kill:group=quorum')).toBe('kill:target=one:group=quorum');
  });

  it.each([undefined, true] as const)('limit its faults; it is a worker: %s', async (hasNoStatus) => {
    const layout = { nodes: 3, claims: ['kill:target=one'], ...(hasNoStatus && { hasNoStatus }) };
    const { results } = await runGrouped(layout, { scenario: 'timed', timeLimitMs: 30_000 });
    const own = results.faults.filter(({ hit }) => hit!.some((node) => node.startsWith('quorum')));
    expect(own.length).toBeGreaterThan(1);
    expect(new Set(own.map(({ nemesis, hit }) => `${nemesis} ${hit!.length}`))).toEqual(new Set(['kill 1']));
  });

  it("give a coordinator its turn in the system's nemesis", async () => {
    const faults = await faultsOf({ nodes: 3, claims: ['pause'] }, 'pause:target=leader:every=1:for=0.1', 3);
    expect(faults.slice(0, 2).map(outline)).toEqual(['- n1', 'quorum quorum-1']);
  });

  it.each([
    ['kil', 'there is no nemesis "kil"'],
    ['kill:target=two', 'there is no target "two"'],
    ['kill:nodes=n1', 'cannot have nodes='],
    ['kill:target=leader', 'needs to know the leader'],
    ['partition:shape=ring', 'cannot be limited'],
  ])('may not be %s', (claim, reason) => {
    const plan = () => nemesesFor({ claims: [claim], hasNoStatus: true });
    expect(plan).toThrow('dependencies.quorum.survives of');
    expect(plan).toThrow(reason);
  });
});
