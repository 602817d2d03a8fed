// @module-tag slow

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import type { RoleStep, StepWait } from '../../../src/history/episode.ts';
import { eventsOf, lastEvent } from '../../../src/history/events.ts';
import { root } from '../../support/pages.ts';
import { episodeAbout, plannedSpecOf } from './planned.ts';

let folder: string;
let textbook: Awaited<ReturnType<typeof loadSystem>>;

beforeAll(async () => {
  const { plant } = await import(join(root, 'scripts/mutants/subjects/textbook.mjs'));
  folder = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  textbook = await loadSystem(plant(folder));
});
afterAll(() => rmSync(folder, { recursive: true }));

const election: StepWait = { for: 'election', delayMs: 0 };

function step(kind: RoleStep['kind'], target: RoleStep['target'], wait?: StepWait): RoleStep {
  return { ...(wait && { wait }), kind, target, choice: 0, size: 0.5 };
}

/** Plays one episode about the leader of the textbook Raft. */
async function play(steps: RoleStep[], systemOptions: Record<string, string>, system = textbook) {
  const nemeses = ['partition', 'kill', 'membership'];
  const load = { workload: 'broadcast', rate: 60, concurrency: { count: 12 }, finalRestart: 'none' } as const;
  const spec = plannedSpecOf({ backend: 'sim', system, systemOptions, nemeses, ...load }, [
    episodeAbout('leader', steps),
  ]);
  const { results, operations } = await simulateRun(spec, { system: system.definition });
  return {
    valid: results.valid,
    sentences: results.anomalies.map(({ sentence }) => sentence).join('\n'),
    warnings: JSON.stringify(results.warnings),
    pausesMs: eventsOf(operations, 'load-pause').map(({ value }) => value.durationNs / 1e6),
    transcript: lastEvent(operations, 'episode')!.value.taken.map(({ sentence }) => sentence),
  };
}

const deposeSilently = [step('write', 'all'), step('silence', 'all'), step('isolate', 'focus')];

it.each(['yes', 'no'])('strikes three new leaders in a row, with traces=%s', async (traces) => {
  const round = () => [step('isolate', 'focus', election), step('return', 'absent')];
  const { valid, transcript } = await play([...deposeSilently, ...round(), ...round(), ...round()], { traces });
  expect(transcript.filter((line) => /^isolate the leader (n\d), as \1 becomes leader$/.test(line))).toHaveLength(3);
  expect(valid).toBe(true);
});

it.each([
  [
    'change-before-commit-in-term',
    [step('isolate', 'focus', election), step('toggle-member', 'other'), step('toggle-member', 'absent')],
    'changes the voters before an entry of its term is committed',
  ],
  [
    'step-down-rolls-back',
    // After a restart, no node knows how much is committed.
    [
      step('return', 'focus'),
      { ...step('kill', 'all'), forMs: 0 },
      step('isolate', 'focus', election),
      step('settle', 'all', { for: 'time', delayMs: 3000 }),
    ],
    'truncates committed entr',
  ],
  ['no-commit-until-next-write', [step('settle', 'all', election)], 'Clients sent no writes in that time'],
])('finds the mistake %s, and does not blame the correct Raft', async (mistake, steps, sentence) => {
  expect((await play([...deposeSilently, ...steps], { mistake })).sentences).toContain(sentence);
  const correct = await play([...deposeSilently, ...steps], {});
  expect(correct.transcript).toContainEqual(expect.stringMatching(/, as n\d becomes leader$/));
  expect(correct.transcript).toHaveLength(deposeSilently.length + steps.length);
  expect(correct.valid).toBe(true);
});

it('does not split an outage of reads in two, each of which could be short enough to pass', async () => {
  const steps = [...deposeSilently, step('read', 'all', election), step('settle', 'all', { for: 'progress' })];
  const { pausesMs } = await play(steps, { mistake: 'no-commit-until-next-write' });
  // The first pause outlasts the 3 s of the wait for progress, and goes on in the wait for a read.
  expect(pausesMs[0]).toBeGreaterThanOrEqual(10_000);
});

describe('a Raft without a no-op entry and without linearizable reads', () => {
  const steps = [step('write', 'all'), step('silence', 'all'), step('kill', 'all')];

  async function playWith(noOpEntry: boolean) {
    const path = join(folder, `no-op-${noOpEntry}.ts`);
    const broadcast = '(node) => ({ ...base.clients.broadcast(node), readEnd: undefined })';
    const fields = `noOpEntry: ${noOpEntry}, clients: { broadcast: ${broadcast} }`;
    writeFileSync(path, `import base from './system.ts';\nexport default { ...base, ${fields} };\n`);
    return play(steps, { mistake: 'no-commit-until-next-write' }, await loadSystem(path));
  }

  it('gets a warning', async () => {
    expect(await playWith(false)).toMatchObject({
      valid: true,
      warnings: expect.stringContaining('while no client wrote'),
    });
  });

  it('fails if it promises that entry', async () => {
    expect((await playWith(true)).sentences).toContain('without any fault or write, and its commit index stayed at');
  });
});
