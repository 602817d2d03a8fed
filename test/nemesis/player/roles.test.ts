// What the player makes of steps that name roles. role-steps.test.ts plays them in whole runs.

import { describe, expect, it } from 'vitest';
import type { RoleStep, StepWait } from '../../../src/history/episode.ts';
import { episodeAbout } from './planned.ts';
import { transcriptOf } from './transcript.ts';

const progress: StepWait = { for: 'progress' };

function step(kind: RoleStep['kind'], target: RoleStep['target'] = 'all', fields: Partial<RoleStep> = {}): RoleStep {
  return { kind, target, choice: 0, size: 0, ...fields };
}

/**
 * Returns the steps that were taken, each with its index, and whether a failover was measured.
 * Names and counts are masked, because they depend on the nodes.
 */
async function play(focus: 'leader' | 'follower', ...steps: RoleStep[]): Promise<string> {
  const transcript = await transcriptOf({ nemeses: [] }, episodeAbout(focus, steps, 200));
  const lines = transcript.match(/#\d.*|measured a failover|stuck/g) ?? [];
  const masked = lines.map((line) => line.replaceAll(/\bn\d\b/g, 'NODE').replace(/\d+ writes?/, 'N writes'));
  return `\n${masked.join('\n')}\n`;
}

describe('a step is skipped', () => {
  it('if its node is already stopped or cut off, or has already returned', async () => {
    const twice = (each: RoleStep) => [each, each];
    const steps = [step('pause', 'focus'), step('return', 'focus'), step('isolate', 'focus')].flatMap(twice);
    expect(await play('follower', ...steps)).toMatchInlineSnapshot(`
      "
      #0 pause FOCUS
      #2 FOCUS returns
      #4 isolate FOCUS
      "
    `);
  });

  it('if it would crash the last node', async () => {
    const steps = [step('kill', 'focus'), step('cut-power', 'other'), step('kill', 'leader'), step('pause', 'leader')];
    expect(await play('follower', ...steps)).toMatchInlineSnapshot(`
      "
      #0 kill FOCUS
      #1 cut the power of NODE
      #3 pause the leader NODE
      "
    `);
  });

  it('if it needs a running leader or a majority, and there is none', async () => {
    const needy = [step('transfer', 'other'), step('toggle-member', 'other'), step('kill', 'other'), step('fill-log')];
    expect(await play('leader', step('kill', 'focus'), ...needy)).toMatchInlineSnapshot(`
      "
      #0 kill the leader FOCUS
      #3 kill NODE
      "
    `);
  });

  it('if it would change nothing', async () => {
    expect(
      await play('follower', step('restore-members'), step('return', 'other'), step('settle')),
    ).toMatchInlineSnapshot(`
      "
      #2 heal everything, and wait without writes
      "
    `);
  });

  it('if it changes the members in an episode that may wipe a node', async () => {
    const steps = [step('toggle-member', 'focus'), step('replace', 'absent'), step('silence')];
    expect(await play('follower', ...steps)).toMatchInlineSnapshot(`
      "
      #2 clients fall silent
      "
    `);
  });
});

describe('a failover is measured', () => {
  const write = step('write', 'all', { wait: progress });

  it.each<[string, RoleStep[], boolean]>([
    ['after the leader is killed', [step('kill', 'focus')], true],
    ['after the leader is cut off', [step('isolate', 'focus')], true],
    ['not after a graceful stop', [step('terminate', 'focus')], false],
    ['not after a follower is killed', [step('kill', 'other')], false],
    ['not beside another fault', [step('slow-disk', 'other'), step('kill', 'focus')], false],
    ['not if the leader returns first', [step('kill', 'focus'), step('return', 'focus')], false],
  ])('%s', async (_, steps, isMeasured) => {
    expect((await play('leader', ...steps, write)).includes('measured a failover')).toBe(isMeasured);
  });
});

it('returns the focus by name, and other nodes in the order in which they left', async () => {
  const leave = [step('isolate', 'focus'), step('kill', 'other'), step('pause', 'leader')];
  const transcript = await transcriptOf(
    { nemeses: [] },
    episodeAbout('follower', [...leave, step('return'), step('return'), step('return', 'focus')], 200),
  );
  expect(transcript.match(/(?<=heal +)[a-z]+/g)).toEqual(['kill', 'pause', 'partition']);
});

it('ends a fault with a duration by itself', async () => {
  const steps = [step('kill', 'focus', { forMs: 50 }), step('return', 'focus', { wait: progress })];
  expect(await play('follower', ...steps)).toMatchInlineSnapshot(`
    "
    #0 briefly kill FOCUS
    "
  `);
});

it('takes the vote from a node, and gives it back', async () => {
  const toggle = (kind: RoleStep['kind']) => step(kind, 'focus', { wait: progress });
  const steps = [toggle('toggle-voter'), toggle('toggle-voter'), toggle('isolate'), toggle('toggle-member')];
  expect(await play('follower', ...steps)).toMatchInlineSnapshot(`
    "
    #0 ask NODE to change the members (voters NODE NODE, learners FOCUS)
    #1 ask NODE to change the members (voters NODE FOCUS NODE)
    #2 isolate FOCUS
    #3 ask NODE to change the members (voters NODE NODE, removed FOCUS)
    "
  `);
});

it('transfers the leadership to the target, or away from it if it leads', async () => {
  const transfer = step('transfer', 'focus', { wait: progress });
  expect(await play('follower', transfer, transfer)).toMatchInlineSnapshot(`
    "
    #0 ask NODE to transfer the leadership to FOCUS
    #1 ask FOCUS to transfer the leadership to NODE
    "
  `);
});

it('tells whether clients could write', async () => {
  const steps = [step('silence'), step('write'), step('pause', 'all'), step('write')];
  expect(await play('follower', ...steps)).toMatchInlineSnapshot(`
    "
    #0 clients fall silent
    #1 clients make N writes
    #2 pause FOCUS, NODE and the leader NODE
    #3 clients try to write
    "
  `);
});

it('names the moment of a step, and takes it anyway if that does not come', async () => {
  const wait = { for: 'event', topic: 'election', nth: 1, delayMs: 5 } as const;
  const write = { for: 'io', when: 'after', nth: 1, isUnusual: false } as const;
  expect(await play('follower', step('pause', 'focus', { wait }))).toMatchInlineSnapshot(`
    "
    #0 pause FOCUS
    "
  `);
  expect(await play('follower', step('transfer', 'focus'), step('pause', 'focus', { wait }))).toMatchInlineSnapshot(`
    "
    #0 ask NODE to transfer the leadership to FOCUS
    #1 pause the leader FOCUS, 5 ms after FOCUS starts an election
    "
  `);
  expect(await play('follower', step('kill', 'focus', { wait: write }))).toMatchInlineSnapshot(`
    "
    #0 kill FOCUS, just after "write /data/log-00000001.wal"
    "
  `);
});
