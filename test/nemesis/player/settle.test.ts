import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import type { RoleStep } from '../../../src/history/episode.ts';
import { eventsOf } from '../../../src/history/events.ts';
import { root } from '../../support/pages.ts';
import { episodeAbout, plannedSpecOf } from './planned.ts';

const { edit } = await import(join(root, 'scripts/mutants/planted.mjs'));
const { plantLazyRaft } = await import(join(root, 'test/verdicts/accuracy/lazy-raft.mjs'));
const folder = join(root, 'runs/planted/settle');

function step(delayMs: number, kind: RoleStep['kind'], target: RoleStep['target'] = 'focus'): RoleStep {
  return { wait: { for: 'time', delayMs }, kind, target, choice: 0, size: 0 };
}

/** Plays these steps in silence, and then an empty episode. */
async function play(steps: RoleStep[], path = plantLazyRaft(join(folder, 'lazy'))) {
  const system = await loadSystem(path);
  const spec = plannedSpecOf({ backend: 'sim', system, rate: 25, recoveryTimeoutMs: 5000, finalRestart: 'none' }, [
    episodeAbout('leader', [step(0, 'silence'), ...steps]),
    episodeAbout('leader', []),
  ]);
  const { results, operations } = await simulateRun(spec, { system: system.definition });
  const episodes = eventsOf(operations, 'episode');
  expect(episodes[0]?.value.taken, 'the steps that were taken').toHaveLength(1 + steps.length);
  const change = results.faults.find(({ nemesis }) => nemesis === 'membership')?.evidence.join() ?? '';
  return { valid: results.valid, played: episodes.length, change, text: JSON.stringify(results) };
}

describe('a Raft without a no-op entry', { tags: 'integration' }, () => {
  const removal = step(100, 'toggle-member', 'other');
  const committed = {
    valid: true,
    played: 2,
    change: expect.stringMatching(/before healing, committed according to n/),
  };
  const uncommitted = { valid: true, played: 2, change: expect.stringMatching(/accepted,all nodes are voters/) };

  it('gets the write that it needs to restore its members', async () => {
    expect(await play([removal, step(500, 'kill')])).toMatchObject(committed);
  });

  it("is not blamed for a deposed leader's uncommitted members", async () => {
    const steps = [step(500, 'isolate'), removal, step(5000, 'return'), step(5000, 'settle')];
    expect(await play(steps)).toMatchObject(uncommitted);
  });

  // The deposed leader has the longest log, and by its own members it needs the new leader's vote.
  it.each([
    ['while it is away', [{ ...step(0, 'isolate', 'leader'), wait: { for: 'progress' } }, step(0, 'return')]],
    ['after settling', [step(0, 'settle'), step(0, 'isolate', 'leader')]],
  ] as const)("owes no election to a majority with a deposed leader's uncommitted members, %s", async (_, ending) => {
    const selfRemoval = step(100, 'toggle-member');
    const awaitSuccessor: RoleStep = { ...step(0, 'silence'), wait: { for: 'progress' } };
    const write: RoleStep = { ...step(0, 'write', 'all'), wait: { for: 'progress' } };
    const steps = [step(500, 'isolate'), selfRemoval, step(3000, 'silence'), awaitSuccessor, ...ending, write];
    expect(await play(steps)).toMatchObject(uncommitted);
  });

  it('is not blamed for those members if their leader has not stepped down yet', async () => {
    const write: RoleStep = { ...step(0, 'write', 'all'), wait: { for: 'progress' } };
    const change = [step(500, 'isolate'), step(100, 'toggle-member')];
    for (const delayMs of [800, 900, 1000]) {
      const steps = [...change, step(delayMs, 'settle'), step(0, 'isolate', 'leader'), write];
      expect(await play(steps)).toMatchObject(uncommitted);
    }
  });

  it('is told why its episodes ended, if its members cannot be restored', async () => {
    const path = plantLazyRaft(join(folder, 'refusing'));
    edit(join(path, '../raft.js'), { from: 'if (!this.#isConfigCommitted ||', to: 'if (wanted.length === 3 ||' });
    const { played, text } = await play([removal, step(500, 'settle')], path);
    expect(played).toBe(1);
    expect(text).toContain('the faults ended early, because a fault could not be healed');
  });
});

it('gives no verdict if the time limit ends the first episode', { tags: 'integration' }, async () => {
  const request = { backend: 'sim', nodeCount: 3, timeLimitMs: 2000 } as const;
  const steps = [step(0, 'isolate'), step(5000, 'return')];
  const spec = plannedSpecOf(request, [episodeAbout('follower', steps, 600)]);
  const { results } = await simulateRun(spec);
  expect(results).toMatchObject({ valid: 'unknown', summary: expect.stringContaining('before its first episode') });
});

it('does not spend a request on each connection that a power cut has left dead', { tags: 'integration' }, async () => {
  const system = await loadSystem(join(root, 'test/verdicts/accuracy/systems/leader-only.mjs'));
  const request = { backend: 'sim', system, rate: 25, finalRestart: 'none' } as const;
  // Requests pile up at the paused nodes, and so open many connections.
  const steps = [step(0, 'pause', 'all'), step(0, 'write'), step(0, 'settle'), step(0, 'silence')];
  steps.push({ ...step(100, 'cut-power', 'all'), forMs: 0 });
  const spec = plannedSpecOf(request, [
    episodeAbout('leader', steps),
    episodeAbout('leader', [step(10_000, 'settle')]),
  ]);
  const { operations } = await simulateRun(spec, { system: system.definition });
  const lost = operations.filter(({ error }) => error?.code === 'connection-lost');
  expect(lost.length).toBeLessThanOrEqual(spec.nodes.length);
});

it('brings back the nodes that must add a replacement', { tags: 'integration' }, async () => {
  const system = await loadSystem(join(root, 'test/verdicts/accuracy/systems/replaced-mirrors.mjs'));
  const request = { backend: 'sim', system, rate: 5, finalRestart: 'none' } as const;
  // The wait outlasts the timeout of a replacement.
  const steps = [step(0, 'replace'), step(1000, 'kill', 'other'), step(0, 'return'), step(35_000, 'settle')];
  const spec = plannedSpecOf(request, [episodeAbout('follower', steps)]);
  const { results, operations } = await simulateRun(spec, { system: system.definition });
  expect(eventsOf(operations, 'episode')[0]?.value.taken[2]?.sentence).toMatch(/^n\d and n\d return$/);
  expect(eventsOf(operations, 'not-tried')).toEqual([]);
  expect(results.valid).toBe(true);
});
