// @module-tag slow

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import type { RoleStep, StepWait } from '../../../src/history/episode.ts';
import { lastEvent } from '../../../src/history/events.ts';
import { clientPairs } from '../../../src/history/operation.ts';
import { root } from '../../support/pages.ts';
import { episodeAbout, plannedSpecOf } from './planned.ts';

const progress: StepWait = { for: 'progress' };
const nemeses = ['partition', 'kill', 'membership'];
let folder: string;
let system: Awaited<ReturnType<typeof loadSystem>>;

beforeAll(async () => {
  const { plant } = await import(join(root, 'scripts/mutants/subjects/textbook.mjs'));
  folder = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  system = await loadSystem(plant(folder));
});
afterAll(() => rmSync(folder, { recursive: true }));

function step(kind: RoleStep['kind'], target: RoleStep['target'], wait?: StepWait): RoleStep {
  return { ...(wait && { wait }), kind, target, choice: 0, size: 0.5 };
}

/** Plays one episode on the textbook Raft. */
async function play(focus: 'leader' | 'follower', steps: RoleStep[], systemOptions = {}) {
  const load = { workload: 'broadcast', rate: 60, concurrency: { count: 12 }, finalRestart: 'none' } as const;
  const spec = plannedSpecOf({ backend: 'sim', system, systemOptions, nemeses, ...load }, [episodeAbout(focus, steps)]);
  const { results, operations } = await simulateRun(spec, { system: system.definition });
  const played = lastEvent(operations, 'episode')!.value;
  const transcript = played.taken.map(({ sentence }) => sentence.replaceAll(played.focus!, 'FOCUS'));
  return { ...results, operations, transcript };
}

it('tells the steps that it took, and skips impossible ones', async () => {
  const { valid, transcript } = await play('leader', [
    step('kill', 'focus'),
    step('kill', 'focus'),
    step('write', 'all', progress),
    step('silence', 'all'),
    step('return', 'focus'),
    step('return', 'focus'),
    step('settle', 'all'),
  ]);
  expect(valid).toBe(true);
  expect(transcript.map((line) => line.replace(/\d+/, 'N'))).toMatchInlineSnapshot(`
    [
      "kill the leader FOCUS",
      "clients make N writes",
      "clients fall silent",
      "FOCUS returns",
      "heal everything, and wait without writes",
    ]
  `);
});

it('sends no write while the cluster settles', async () => {
  // Without a leader, settling takes at least the shortest election timeout.
  const { valid, operations, faults } = await play('leader', [step('kill', 'all')]);
  const writes = operations.filter(({ type, f }) => type === 'invoke' && f === 'broadcast');
  const next = writes.find(({ time }) => time! > faults[0]!.stopTime!)!;
  expect(valid).toBe(true);
  expect(next.time! - faults[0]!.stopTime!).toBeGreaterThan(600e6);
});

it.each([
  ['an event of its trace', 'yes', /^kill .*FOCUS.*, as FOCUS becomes follower$/],
  ['a change of its status', 'no', /^kill .*FOCUS.*, as FOCUS reports a new role$/],
])('strikes the focus at %s', async (_, traces, strike) => {
  const stepsDown: StepWait = { for: 'event', topic: 'election', nth: 1, delayMs: 0 };
  const steps = [step('isolate', 'focus'), step('kill', 'focus', stepsDown)];
  const { valid, transcript } = await play('leader', steps, { traces });
  expect(valid).toBe(true);
  expect(transcript[1]).toMatch(strike);
});

const returnForSnapshot = [
  step('isolate', 'focus'),
  step('fill-log', 'all'),
  step('silence', 'all'),
  // By then, no old connection can still deliver the missing entries.
  step('return', 'focus', { for: 'time', delayMs: 5000 }),
];

it('crashes the focus while it stores a received snapshot', async () => {
  const crash = step('kill', 'focus', { for: 'io', when: 'before', isUnusual: true, nth: 2 });
  const { valid, transcript } = await play('follower', [...returnForSnapshot, crash]);
  expect(valid).toBe(true);
  expect(transcript.at(-1)).toMatch(/^kill .*FOCUS.*, just before ".*snapshot\.received/);
});

it('crashes the focus at another sync or rename each time it returns', async () => {
  const crash = step('kill', 'focus', { for: 'sync' });
  const retry = [step('return', 'focus', progress), crash];
  const { valid, transcript } = await play('follower', [...returnForSnapshot, crash, ...retry, ...retry]);
  expect(valid).toBe(true);
  expect(transcript.slice(3)).toMatchInlineSnapshot(`
    [
      "FOCUS returns",
      "kill FOCUS, just before "sync /data/snapshot.received"",
      "FOCUS returns",
      "kill FOCUS, just before "rename /data/wal"",
      "FOCUS returns",
      "kill FOCUS, just before "sync /data"",
    ]
  `);
});

it('waits for an election that the cluster owes, which shows a refused candidate', async () => {
  // The old leader removes a node from its own members only, and must later vote for that node.
  const stepsOf = (choice: number) => [
    step('isolate', 'focus'),
    { ...step('toggle-member', 'other'), choice },
    step('write', 'all', progress),
    step('isolate', 'leader-side', progress),
    step('return', 'focus'),
    step('write', 'all', progress),
  ];
  const playWith = (mistake: string, choice: number) => play('leader', stepsOf(choice), { mistake });

  // The mistake stays hidden if the removed node is the next leader. Then remove the other one.
  const first = await playWith('unknown-candidate-refused', 0.5);
  const choice = first.valid === true ? 0 : 0.5;
  const broken = first.valid === true ? await playWith('unknown-candidate-refused', choice) : first;
  expect(broken, broken.transcript.join('\n')).toMatchObject({ valid: false, findings: [{ kind: 'no-progress' }] });
  expect((await playWith('none', choice)).valid).toBe(true);
});

it('floods a cluster, and strikes once the focus has got some of that over a slow link', async () => {
  const { valid, transcript } = await play('follower', [
    step('kill', 'focus'),
    step('flood', 'all'),
    step('silence', 'all'),
    step('limit-bandwidth', 'focus'),
    step('return', 'focus'),
    step('kill', 'focus', { for: 'data', bytes: 1000 }),
  ]);
  expect(valid).toBe(true);
  expect(transcript[1]).toMatch(/^clients make 13\d writes$/);
  expect(transcript.at(-1)).toMatch(/^kill .*FOCUS.*, once FOCUS was sent 1 kB$/);
});

it("writes only about as much as a deposed leader's log is ahead", async () => {
  const steps = [step('isolate', 'focus'), step('flood', 'all'), step('match-log', 'all', progress)];
  const { valid, transcript } = await play('leader', steps);
  expect(valid).toBe(true);
  expect(transcript[1]).toBe('clients try to write');
  expect(transcript[2]).toMatch(/^clients make 1?\d writes?$/);
});

it('lets clients only read', async () => {
  const steps = [step('kill', 'focus'), step('read', 'all'), step('return', 'focus', { for: 'time', delayMs: 4000 })];
  const { valid, operations, faults } = await play('leader', steps);
  const { startTime, stopTime } = faults[0]!;
  const calls = clientPairs(operations)
    .map(({ invocation }) => invocation)
    .filter(({ time }) => time! > startTime + 1e9 && time! < stopTime!);
  expect(valid).toBe(true);
  expect(new Set(calls.map(({ f }) => f))).toEqual(new Set(['read-end']));
});

it('repeats a request about an absent node only after its response', async () => {
  const request = step('transfer', 'absent', { for: 'response' });
  const { valid, faults } = await play('leader', [request, step('kill', 'other'), request, request]);
  const [kill, first, second] = faults;
  expect(valid).toBe(true);
  expect(faults.slice(1).map(({ description }) => description)).toEqual(Array(2).fill(`to ${kill!.hit}`));
  expect(second!.startTime).toBeGreaterThanOrEqual(first!.injectedTime!);
});
