// A transcript is a snapshot. After `vitest -u`, read the difference before you keep it.

import { describe, expect, it } from 'vitest';
import type { NemesisStep } from '../../../src/history/episode.ts';
import { defineNemesis, toNemesisKind } from '../../../src/nemesis/define-nemesis.ts';
import { settleAfter } from '../../../src/nemesis/sources/source.ts';
import { episodeOf, transcriptOf } from './transcript.ts';

function fault(nemesis: number, fields: Partial<NemesisStep> = {}): NemesisStep {
  return { kind: 'nemesis', nemesis, ...fields };
}

const nemeses = ['kill:nodes=n1', 'pause:nodes=n2:method=signal'];
const [kill, pause] = [0, 1];

describe('steps', () => {
  it('follow each other, and a fault without a duration lasts until the episode ends', async () => {
    const delay = (delayMs: number) => ({ for: 'time', delayMs }) as const;
    const first = episodeOf(fault(kill, { forMs: 300 }), fault(pause, { wait: delay(100) }), settleAfter(delay(200)));
    expect(await transcriptOf({ nemeses }, first, episodeOf(fault(kill)))).toMatchInlineSnapshot(`
      "
      episode 1
           0  inject kill-1.1: n1
         300  heal   kill-1.1: n1
         400  inject pause-1.2: n2 (with SIGSTOP)
         600  heal   pause-1.2: n2 (with SIGSTOP)
              settled
              steps taken: 0, 1, 2
      episode 2
           0  inject kill-2.1: n1
           0  heal   kill-2.1: n1
              settled
              steps taken: 0
      "
    `);
  });

  it('overlap if they have times of their own', async () => {
    const episode = episodeOf(
      fault(kill, { atMs: 100, forMs: 500 }),
      fault(pause, { atMs: 200, forMs: 100 }),
      fault(pause, { atMs: 500, forMs: 300 }),
    );
    expect(await transcriptOf({ nemeses }, episode)).toMatchInlineSnapshot(`
      "
      episode 1
         100  inject kill-1.1: n1
         200  inject pause-1.2: n2 (with SIGSTOP)
         300  heal   pause-1.2: n2 (with SIGSTOP)
         500  inject pause-1.3: n2 (with SIGSTOP)
         600  heal   kill-1.1: n1
         800  heal   pause-1.3: n2 (with SIGSTOP)
              settled
              steps taken: 0, 1, 2
      "
    `);
  });

  it('are skipped while their nemesis is busy', async () => {
    const episode = episodeOf(...[100, 300, 500].map((atMs) => fault(kill, { atMs, forMs: 300 })));
    expect(await transcriptOf({ nemeses }, episode)).toMatchInlineSnapshot(`
      "
      episode 1
         100  inject kill-1.1: n1
         400  heal   kill-1.1: n1
         500  inject kill-1.2: n1
         800  heal   kill-1.2: n1
              settled
              steps taken: 0, 2
      "
    `);
  });

  /** A kill of the nth of the three nodes, which may join others. */
  const killOf = (nth: number, atMs: number, fields: Partial<NemesisStep> = {}) =>
    fault(0, { atMs, forMs: 450, aim: { at: 'any', choice: (nth - 0.5) / 3 }, mayOverlap: true, ...fields });

  it('of one nemesis may overlap if they say so, but not on one node', async () => {
    const episode = episodeOf(killOf(1, 100), killOf(1, 200), killOf(2, 300));
    expect(await transcriptOf({ nemeses: ['kill:target=one'] }, episode)).toMatchInlineSnapshot(`
      "
      episode 1
         100  inject kill-1.1: n1
         300  inject kill-1.2: n2
         550  heal   kill-1.1: n1
         750  heal   kill-1.2: n2
              settled
              steps taken: 0, 2
      "
    `);
  });

  it('that require a quorum are skipped while they would leave none', async () => {
    const required = { quorum: 'required' } as const;
    const episode = episodeOf(killOf(1, 100, required), killOf(2, 300, required), killOf(2, 700, required));
    expect(await transcriptOf({ nemeses: ['kill:target=one'] }, episode)).toMatchInlineSnapshot(`
      "
      episode 1
         100  inject kill-1.1: n1
         550  heal   kill-1.1: n1
         700  inject kill-1.2: n2
        1150  heal   kill-1.2: n2
              settled
              steps taken: 0, 2
      "
    `);
  });

  it('may give their fault in full', async () => {
    const target = { shape: 'isolate-one', groups: [['n3'], ['n1', 'n2']] };
    const episode = episodeOf({ atMs: 100, forMs: 200, kind: 'fault', nemesis: 'partition', target });
    expect(await transcriptOf({ nemeses: [] }, episode)).toMatchInlineSnapshot(`
      "
      episode 1
         100  inject partition-1.1: n3 | n1 n2
         300  heal   partition-1.1: n3 | n1 n2
              settled
              steps taken: 0
      "
    `);
  });

  it('may come from a user-defined nemesis', async () => {
    const calls: string[] = [];
    const definition = defineNemesis({
      name: 'flicker',
      summary: 'only notes its calls',
      inject: async ({ nodes }) => void calls.push(`inject ${nodes.map(({ name }) => name)}`),
      heal: async ({ nodes }) => void calls.push(`heal ${nodes.map(({ name }) => name)}`),
      observe: async () => calls.length,
      hasEffect: () => true,
    });
    const userNemeses = new Map([['./its.ts', toNemesisKind(definition)]]);
    const episode = episodeOf(fault(kill, { atMs: 100, forMs: 400 }), fault(2, { atMs: 200, forMs: 100 }));
    const setting = { nemeses: [...nemeses, './its.ts:nodes=n3'], userNemeses };
    expect(await transcriptOf(setting, episode)).toMatchInlineSnapshot(`
      "
      episode 1
         100  inject kill-1.1: n1
         200  inject flicker-1.2: n3
         300  heal   flicker-1.2: n3
         500  heal   kill-1.1: n1
              settled
              steps taken: 0, 1
      "
    `);
    expect(calls).toEqual(['inject n3', 'heal n3']);
  });
});

describe('a step that waits for a trigger', () => {
  const setting = { nemeses: ['kill:nodes=n3', 'pause:target=one:method=signal'] };
  const episodeWith = (timeoutMs: number) =>
    episodeOf(
      fault(kill, { atMs: 100, forMs: 300 }),
      fault(pause, {
        atMs: 200,
        forMs: 100,
        trigger: { kind: 'start', nth: 1, timeoutMs, delayMs: 30 },
        aim: { at: 'trigger', choice: 0 },
      }),
    );

  it('strikes the node that reports it, after its delay', async () => {
    expect(await transcriptOf(setting, episodeWith(1000))).toMatchInlineSnapshot(`
      "
      episode 1
         100  inject kill-1.1: n3
         400  heal   kill-1.1: n3
         430  inject pause-1.2: n3 (with SIGSTOP)
         530  heal   pause-1.2: n3 (with SIGSTOP)
              settled
              steps taken: 0, 1
      "
    `);
  });

  it('is skipped if that does not come in time', async () => {
    expect(await transcriptOf(setting, episodeWith(150))).toMatchInlineSnapshot(`
      "
      episode 1
         100  inject kill-1.1: n3
         400  heal   kill-1.1: n3
              settled
              steps taken: 0
      "
    `);
  });
});

describe('the episodes end', () => {
  it('if the cluster is stuck, even in the middle of one', async () => {
    const settle = settleAfter({ for: 'time', delayMs: 100 });
    const episodes = [episodeOf(fault(kill), settle, fault(pause)), episodeOf(fault(pause))];
    expect(await transcriptOf({ nemeses, staysStuck: async () => true }, ...episodes)).toMatchInlineSnapshot(`
      "
      episode 1
           0  inject kill-1.1: n1
         100  heal   kill-1.1: n1
              stuck
              steps taken: 0, 1
      "
    `);
  });

  it('at the time limit, which heals everything', async () => {
    const episode = episodeOf(
      fault(kill, { atMs: 100, forMs: 5000 }),
      fault(pause, { atMs: 200 }),
      fault(kill, { atMs: 6000 }),
    );
    expect(await transcriptOf({ nemeses, timeLimitMs: 500 }, episode, episode)).toMatchInlineSnapshot(`
      "
      episode 1
         100  inject kill-1.1: n1
         200  inject pause-1.2: n2 (with SIGSTOP)
         500  heal   kill-1.1: n1
         500  heal   pause-1.2: n2 (with SIGSTOP)
              steps taken: 0, 1
              cut short
      "
    `);
  });
});

describe('a long fault', () => {
  const episode = episodeOf(fault(0), settleAfter({ for: 'reaction', minMs: 1000 }));

  it.each([
    ['for its minimum if clients are served by then', 0, 1000],
    ['until clients are served again', 2000, 2000],
    ['until the failover timeout if clients are never served', 60_000, 3000],
  ])('lasts %s', async (_, servedAtMs, endMs) => {
    const transcript = await transcriptOf({ nemeses: ['kill:target=leader'], servedAtMs }, episode);
    expect(Number(transcript.match(/(\d+) +heal/)?.[1])).toBeCloseTo(endMs, -2);
  });
});

/** Keeps only the order of the lines, and numbers the nodes as they appear. */
function withoutChance(transcript: string): string {
  const nodes = [...new Set(transcript.match(/\bn\d\b/g))];
  return transcript.replaceAll(/^ *\d+/gm, '      ').replaceAll(/\bn\d\b/g, (node) => 'ABC'[nodes.indexOf(node)]!);
}

it('keeps a fault at the leader until the others have reacted, and measures that', async () => {
  const episode = episodeOf(fault(0, { aim: { at: 'leader', choice: 0 } }), settleAfter({ for: 'reaction' }));
  const transcript = await transcriptOf({ nemeses: ['kill:target=one'] }, episode);
  expect(withoutChance(transcript)).toMatchInlineSnapshot(`
    "
    episode 1
            inject kill-1.1: A
            heal   kill-1.1: A
            settled
            steps taken: 0, 1
            measured a failover
    "
  `);
  expect(Number(transcript.match(/(\d+) +heal/)?.[1])).toBeGreaterThan(100);
});

describe('a hard case', () => {
  const step = { kind: 'hard-case', name: 'deposed-leader', nemesis: 'pause', guess: 0, seed: 1 } as const;
  const episode = episodeOf({ wait: { for: 'writes' }, ...step });

  it('injects its own faults, and has a result', async () => {
    expect(withoutChance(await transcriptOf({ nemeses: [] }, episode))).toMatchInlineSnapshot(`
      "
      episode 1
              inject pause-1.1: A (like docker pause)
              heal   pause-1.1: A (like docker pause)
              settled
              steps taken: 0
              measured a failover
              deposed-leader reached: A was paused, and was sent 1 request after the new leader B had committed writes
      "
    `);
  });

  it('is missed if the time limit comes first', async () => {
    expect(withoutChance(await transcriptOf({ nemeses: [], timeLimitMs: 150 }, episode))).toMatchInlineSnapshot(`
      "
      episode 1
              inject pause-1.1: A (like docker pause)
              heal   pause-1.1: A (like docker pause)
              steps taken: 0
              deposed-leader missed: the run ended first
              cut short
      "
    `);
  });
});
