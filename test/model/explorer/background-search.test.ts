import { describe, expect, it } from 'vitest';
import { twoPhaseCommit } from '../../../examples/models/two-phase-commit.ts';
import { ChaosError } from '../../../src/base/errors.ts';
import type { Clock } from '../../../src/base/ports/clock.ts';
import { searchBreadthFirst } from '../../../src/model/breadth-first.ts';
import {
  BackgroundSearch,
  describeProperty,
  describeStatus,
  type SearchBounds,
  type SearchReport,
} from '../../../src/model/explorer/background-search.ts';
import type { Model } from '../../../src/model/model.ts';
import { pathOfFingerprints } from '../../../src/model/path.ts';
import { raftModel } from '../../../src/model/raft/raft-model.ts';
import { defaultScope } from '../../../src/model/raft/scope.ts';
import { ballGame } from '../ball-game.ts';

const wide: SearchBounds = { depth: 1000, timeMs: 1e9, memoryBytes: 1e12 };

/**
 * A clock on which each report takes a millisecond, so that slices end; its timers are run one
 * after another.
 */
function steppedClock(): { clock: Clock; run(): number } {
  let nowMs = 0;
  const due: (() => void)[] = [];
  const clock: Clock = {
    nowNs: () => ++nowMs * 1e6,
    wallMs: () => 0,
    setTimer: (_delayMs, fire) => {
      due.push(fire);
      return { cancel: () => due.splice(due.indexOf(fire), 1) };
    },
    soon: (callback) => void due.push(callback),
    promise: (executor) => new Promise(executor),
  };
  const run = (): number => {
    let slices = 0;
    for (let fire = due.shift(); fire !== undefined; fire = due.shift(), slices++) {
      fire();
    }
    return slices;
  };
  return { clock, run };
}

function search<State, Action>(model: Model<State, Action>, bounds: Partial<SearchBounds> = {}): SearchReport {
  const { clock, run } = steppedClock();
  const background = new BackgroundSearch(model, { ...wide, ...bounds }, clock);
  background.start();
  run();
  return background.report();
}

const descriptions = <State, Action>(model: Model<State, Action>, report: SearchReport): string[] =>
  model.properties.map((property, at) => describeProperty(property, report, report.paths[at] ?? null));

describe('background search', () => {
  it.each([3, 4])('counts the same states as the engine, in many slices (%d managers)', (managers) => {
    const model = twoPhaseCommit({ managers, symmetry: false });
    const { clock, run } = steppedClock();
    const background = new BackgroundSearch(model, wide, clock);
    background.start();
    expect(background.report()).toMatchObject({ status: 'searching', unique: 1 });
    expect(run()).toBeGreaterThan(1);
    // The regular search stops once every property has an example, so remove the properties to make
    // it exhaustive.
    const { states, unique, depth } = searchBreadthFirst({ ...model, properties: [] });
    expect(background.report()).toMatchObject({ status: 'done', states, unique, depth });
  });

  it('finds shortest paths that the model can replay', () => {
    const model = raftModel({ ...defaultScope, symmetry: false, crashes: 0 });
    const report = search(model, { depth: 7 });
    const path = pathOfFingerprints(model, report.paths[0] ?? []);
    expect(model.properties[0]?.name).toBe('Election Liveness');
    expect(model.properties[0]?.holds(path?.steps.at(-1)?.state ?? [])).toBe(true);
    const shortest = searchBreadthFirst(model, { depth: 7 }).findings[0]?.path?.steps.length;
    expect(path?.steps).toHaveLength(shortest ?? 0);
  });

  it('continues after a counterexample, and reports on each property', () => {
    const model = ballGame({ maxPasses: 20 });
    const report = search(model);
    expect(report.status).toBe('done');
    expect(report.paths.map((path) => path?.length ?? null)).toEqual([5, 3, 21, null]);
    expect(descriptions(model, report)).toEqual([
      'violated after 4 steps',
      'holds after 2 steps',
      'holds after 20 steps',
      'holds on every terminating path',
    ]);
  });

  it('stops at the depth limit, and leaves undecided properties open', () => {
    const model = ballGame();
    const report = search(model, { depth: 2 });
    expect(report).toMatchObject({ status: 'depth', depth: 2, completeDepth: 2 });
    expect(descriptions(model, report)).toEqual([
      'no violation so far',
      'no example so far',
      'no example so far',
      'no violation so far',
    ]);
    expect(describeStatus(report, { ...wide, depth: 2 })).toContain('Stopped at depth 2');
  });

  it.each([
    ['time', { timeMs: 40 }, 'Stopped after 0.04 s: every path of up to'],
    ['memory', { memoryBytes: 1 }, 'Stopped at 0 MiB: every path of up to'],
  ])('stops at the %s limit and reports its coverage', (status, bounds, description) => {
    const model = twoPhaseCommit({ managers: 5, symmetry: false });
    const report = search(model, bounds);
    expect(report.status).toBe(status);
    expect(report.unique).toBeLessThan(8832);
    expect(describeStatus(report, { ...wide, ...bounds })).toContain(description);
  });

  it('fails with the error that the model throws', () => {
    const model = ballGame({ maxPasses: 20 });
    const small: typeof model = {
      ...model,
      next: (state, action) => {
        if (state.passes === 3) {
          throw new ChaosError('model-too-large', 'the model is too large');
        }
        return model.next(state, action);
      },
    };
    const report = search(small);
    expect(report.status).toBe('failed');
    expect(describeStatus(report, wide)).toMatch(/^Failed: the model is too large; every path of up to \d states/);
    expect(descriptions(small, report)[0]).toBe('violated after 4 steps');
    expect(descriptions(small, report)[2]).toBe('no example so far');
  });

  it('stops on request', () => {
    const { clock, run } = steppedClock();
    const background = new BackgroundSearch(twoPhaseCommit({ managers: 3, symmetry: false }), wide, clock);
    background.start();
    background.stop();
    expect(run()).toBe(0);
    expect(background.report().status).toBe('searching');
  });
});
