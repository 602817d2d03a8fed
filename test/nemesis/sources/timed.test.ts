import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { timed } from '../../../src/nemesis/sources/timed.ts';
import { specOf } from '../../support/spec.ts';
import { drain } from './drain.ts';

const seeds = Array.from({ length: 20 }, (_, index) => index + 1);

function startsMsOf(nemeses: readonly string[], timeLimitMs: number, seed: number, nemesis = 0): number[] {
  const steps = drain(timed, { nemeses, timeLimitMs, seed }).flatMap((episode) => episode.steps);
  return steps.flatMap((step) => (step.kind === 'nemesis' && step.nemesis === nemesis ? step.atMs! : []));
}

describe('timed', () => {
  it('yields one episode, whose faults are in the order of time, and which lasts until the end', () => {
    expect(drain(timed, { nemeses: ['kill:at=3:for=1', 'pause:at=2'], timeLimitMs: 9000 })).toMatchObject([
      {
        steps: [
          { nemesis: 1, atMs: 2000, forMs: 5000 },
          { nemesis: 0, atMs: 3000, forMs: 1000 },
          { kind: 'settle', wait: { for: 'end' } },
        ],
      },
    ]);
  });

  it('leaves gaps of half to one and a half times their mean', () => {
    const startsMs = startsMsOf(['kill:every=3:for=1'], 900_000, 1);
    const gapsMs = startsMs.map((atMs, index) => atMs - (startsMs[index - 1] ?? -1000) - 1000);
    expect(Math.min(...gapsMs)).toSatisfy((gapMs: number) => gapMs >= 1000 && gapMs < 1100);
    expect(Math.max(...gapsMs)).toSatisfy((gapMs: number) => gapMs > 2900 && gapMs <= 3000);
    expect(Math.abs(startsMs.length - 300)).toBeLessThan(15);
  });

  it('starts only faults that fit, but at least one', () => {
    const lastMs = seeds.map((seed) => startsMsOf(['kill:every=3:for=1'], 20_000, seed).at(-1)!);
    expect(Math.max(...lastMs)).toBeLessThanOrEqual(19_000);
    expect(startsMsOf(['kill:every=60:for=4'], 5000, 1)).toEqual([1000]);
  });

  it('gives each nemesis its own times, which a later one does not change', () => {
    const both = ['kill:every=3', 'pause:every=3'];
    expect(startsMsOf(both, 30_000, 1)).toEqual(startsMsOf(both.slice(0, 1), 30_000, 1));
    expect(startsMsOf(both, 30_000, 1)).not.toEqual(startsMsOf(both, 30_000, 1, 1));
  });

  it('heals an isolated leader after for=, although it has no successor yet', { tags: 'integration' }, async () => {
    const nemeses = ['partition:shape=isolate-leader:every=1:for=50ms'];
    const { results } = await simulateRun(specOf({ backend: 'sim', nemeses, rate: 20, timeLimitMs: 4000 }, 1));
    const durationsMs = results.faults.map(({ injectedTime, stopTime }) => (stopTime! - injectedTime!) / 1e6);
    expect(new Set(durationsMs)).toEqual(new Set([50]));
  });
});
