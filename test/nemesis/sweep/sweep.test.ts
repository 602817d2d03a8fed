// @module-tag integration

import { join } from 'node:path';
import * as v from 'valibot';
import { describe, expect, it } from 'vitest';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { commandOf } from '../../../src/controller/spec/command.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import { specToRepeat } from '../../../src/controller/store/run-folder.ts';
import { describeSweep, selectionOfFailure, sweptBy } from '../../../src/controller/swept.ts';
import { episodesOf, eventsOf } from '../../../src/history/events.ts';
import { progressOf } from '../../../src/nemesis/sweep/progress.ts';
import { selectionType } from '../../../src/nemesis/sweep/selection.ts';
import { specOf } from '../../support/spec.ts';
import { compactor, testLeftovers } from './leftovers.ts';

describe('what a strike leaves behind', { tags: 'slow' }, () => testLeftovers('sim'));

async function sweepCompactor(style: string) {
  const system = await loadSystem(compactor);
  const sweep = { causes: ['action'], strikes: ['kill'] } as const;
  const spec = specOf(
    {
      backend: 'sim',
      system,
      systemOptions: { style },
      sweep,
      timeLimitMs: 100_000,
      rate: 20,
      nemeses: ['kill', 'action'],
    },
    1,
  );
  const { operations, results } = await simulateRun(spec, { system: system.definition });
  return { spec, operations, results, progress: progressOf(sweptBy(spec, operations, results)!) };
}

it('learns the points of an action, and strikes all of them', async () => {
  const { results, progress } = await sweepCompactor('ok-plain');
  expect(results.valid).toBe(true);
  expect(progress).toMatchObject({ remaining: [], fatal: [], points: { struck: 6, known: 6 } });
});

it('blames only the strike that has caused a loss, in a command that makes it at once', async () => {
  const { spec, operations, results, progress } = await sweepCompactor('bad-remove-first');
  const sweep = selectionOfFailure(spec, operations, results)!;
  expect(results.valid).toBe(false);
  expect(progress.fatal).toEqual(['cause=action/compact:strike=kill:before=rename /data/log']);
  const command = commandOf(specToRepeat({ options: spec, ending: { historySha256: '', interrupted: false, sweep } }));
  expect(command).toContain(`--sweep '${progress.fatal[0]}'`);
  expect(command).not.toContain('--time-limit');
});

it('uses only the faults that a system claims, and disk errors only at the end', async () => {
  const nemeses = ['kill', 'disk:fault=full', 'disk:fault=eio'];
  const spec = specOf({ backend: 'sim', scenario: 'sweep', nemeses, workload: 'register', nodeCount: 3 }, 1);
  const { operations, results } = await simulateRun(spec);
  const strikes = episodesOf(operations).flatMap(({ episode }) => episode.sweep?.strike ?? []);
  expect(strikes.join(' ')).toMatch(/^((kill|kill-peer) )+(full ?)*(full|eio)$/);
  expect(new Set(results.faults.map(({ nemesis }) => nemesis))).toEqual(new Set(['kill', 'disk']));
  expect(results.valid).toBe(true);
});

it.each([
  ['its cause', 'cause=lag/600:strike=kill:before=rename /no/such/file', 4000],
  ['its aftermath', 'cause=start:strike=kill', 2600],
])('has no verdict if the time for its only strike ends in %s', async (_, selection, timeLimitMs) => {
  const sweep = v.parse(selectionType.value, selectionType.parse(selection, '--sweep'));
  const spec = specOf({ backend: 'sim', workload: 'register', nemeses: ['kill', 'network'], sweep, timeLimitMs }, 1);
  const { results } = await simulateRun(spec);
  expect(results.faults.length).toBeGreaterThan(0);
  expect(results).toMatchObject({ valid: 'unknown', summary: expect.stringContaining('had finished a strike') });
});

const small = { workload: 'register', nodeCount: 3 };

async function sweepRaft(selection: string, options = {}) {
  const sweep = v.parse(selectionType.value, selectionType.parse(selection, '--sweep'));
  const spec = specOf({ backend: 'sim', sweep, ...options }, 1);
  return { spec, ...(await simulateRun(spec)) };
}

it('counts a refused call as an effect, even if the node logs nothing', async () => {
  const { results } = await sweepRaft('cause=start:strike=full', small);
  const effects = results.faults.filter(({ nemesis }) => nemesis === 'disk').map(({ effective }) => effective);
  expect(new Set(effects)).toEqual(new Set([true]));
});

it('names a selected cause that no selected strike suits', async () => {
  const { spec, operations, results } = await sweepRaft('cause=start+lag/600:strike=kill-peer', small);
  expect(describeSweep(spec, operations, results)?.gaps).toContain(
    'the points of start, which no selected strike suits',
  );
});

it('has no verdict if its strikes suit no point', async () => {
  const { results } = await sweepRaft('cause=election+transfer:strike=full');
  expect(results).toMatchObject({ valid: 'unknown', summary: expect.stringContaining('no point that its strikes') });
});

it('goes on as soon as `applied` shows that the nodes have caught up', async () => {
  const system = await loadSystem(join(import.meta.dirname, 'without-commit-index.mjs'));
  const surveyMs = async (applied: string) => {
    const spec = specOf({ backend: 'sim', system, systemOptions: { applied }, sweep: { causes: ['start'] } }, 1);
    const { operations } = await simulateRun({ ...spec, episodes: 2 }, { system: system.definition });
    const { time, episode } = episodesOf(operations)[1]!;
    expect(episode).toMatchObject({ electionMs: 1000, sweep: { cause: 'start' } });
    return (eventsOf(operations, 'episode')[1]!.time! - time!) / 1e6;
  };
  // Without it, the nodes get two election timeouts, but only once.
  expect((await surveyMs('no')) - (await surveyMs('yes'))).toSatisfy((ms) => ms > 1000 && ms < 3000);
});
