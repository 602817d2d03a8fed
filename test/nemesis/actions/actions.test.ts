// @module-tag slow

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { healthyWindows } from '../../../src/checker/health/timeline.ts';
import type { Results } from '../../../src/checker/verdict.ts';
import { ActionPoints } from '../../../src/nemesis/actions/action-points.ts';
import { runInProcess, withDirectory } from '../../cli/command-line.ts';
import { moduleOf, withService } from '../../support/tiny-service.ts';
import { argsOf, compactor, testBreakpoints } from './compactor.ts';

async function resultsOf(args: readonly string[]): Promise<Results & { readonly folder: string }> {
  return JSON.parse((await runInProcess(args)).stdout);
}

const historyIn = (folder: string): string => readFileSync(join(folder, 'history.jsonl'), 'utf8');

testBreakpoints('sim');

it.each([
  ['ok-plain', true],
  ['bad-remove-first', false],
])('finds the breakpoints of %s automatically, and replays them', (style, isValid) =>
  withDirectory(async (directory) => {
    const { valid, folder } = await resultsOf(argsOf('sim', style, 'action:every=0.5:for=0.1', directory, 15));
    expect(valid).toBe(isValid);
    const system = ['--system', compactor, '--option', `style=${style}`];
    const replayed = await resultsOf(['replay', folder, ...system, '--runs-dir', directory, '--json']);
    expect(replayed).toMatchObject({ identical: 1 });
  }),
);

it('is unknown if no requested fault was injected during an action', () =>
  withDirectory(async (directory) => {
    const { valid, warnings } = await resultsOf(argsOf('sim', 'ok-plain', 'action:before=rename *:nth=2', directory));
    expect(valid).toBe('unknown');
    expect(warnings?.map(({ sentence }) => sentence)).toContainEqual(
      expect.stringContaining('never reached a breakpoint'),
    );
  }));

it('keeps checking availability during actions without faults', () =>
  withDirectory(async (directory) => {
    const { folder } = await resultsOf(argsOf('sim', 'ok-plain', 'action:fault=none:every=0.5', directory));
    const history = historyIn(folder)
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(healthyWindows(history, 3e9)).toHaveLength(1);
  }));

it.each([
  ['pause', 'pause'],
  ['kill', 'kill'],
  ['disk:fault=full', 'disk'],
])('injects no other fault into a system that survives only %s', (claim, fault) => {
  const files = {
    'system.ts': moduleOf(`survives: ['${claim}'], actions: { note: (node) => node.get('/note') }`),
    'server.cjs': `require('node:http').createServer(({ url }, response) => {
      if (url === '/note') console.log('noted');
      response.end(String(Math.random()));
    }).listen(process.env.PORT);`,
  };
  return withService(files, async (args) => {
    const withActions = args.map((arg) => (arg === 'none' ? 'action:every=0.2' : arg));
    const { faults } = await resultsOf([...withActions.with(args.indexOf('--time-limit') + 1, '4'), '--json']);
    expect(new Set(faults.flatMap(({ action }) => action?.fault ?? []))).toEqual(new Set([fault]));
  });
});

it.each(['name=compress', 'nth=2', 'before=open *', 'before=*:after=*', 'fault=none:after=*'])(
  'refuses %s',
  (options) =>
    withDirectory(async (directory) => {
      expect((await runInProcess(argsOf('sim', 'ok-plain', `action:${options}`, directory))).status).toBe(254);
    }),
);

it("covers an action's own events, also late ones on a peer, however busy the log is", () => {
  const steady = Array.from({ length: 100 }, (_, index) => `${index % 2 ? 'sync' : 'write'} /data/${index}.wal`);
  const points = new ActionPoints();
  points.learn('leader', [
    { before: steady, during: [...steady, 'log 12:00:01 took 3ms', 'rename /data/db'] },
    { before: steady, during: [...steady, 'remove /data/00af.snap'] },
  ]);
  const random = seededRandom(1);
  const chosen = Array.from({ length: 4 }, () => points.next('leader', random, 'kill')!);
  const names = chosen.map(({ breakpoint: { when, event }, isOnPeer }) => `${isOnPeer ? 'peer ' : ''}${when} ${event}`);
  expect([...new Set(names)].sort()).toEqual([
    'before log * took *',
    'before rename /data/db',
    'before sync /data/*.wal',
    'peer before remove /data/*.snap',
  ]);
});

it('fills the disk at the writes of an action', () => {
  const points = new ActionPoints();
  points.learn('leader', [{ before: [], during: ['log begin', 'write /data/db.new', 'rename /data/db'] }]);
  const random = seededRandom(1);
  const events = Array.from({ length: 8 }, () => points.next('leader', random, 'full')?.breakpoint.event);
  expect(new Set(events)).toEqual(new Set(['write /data/db.new']));
});

it('injects faults into an action that shows no events, and rehearses it for each role', () => {
  const points = new ActionPoints();
  points.learn('leader', [{ before: [], during: [] }]);
  expect(points.next('leader', seededRandom(1), 'kill')?.breakpoint.event).toBe('*');
  expect(points.next('follower', seededRandom(1), 'kill')).toBeNull();
});

it('prefers the leader only until a follower has succeeded', () => {
  const points = new ActionPoints();
  const preferences = [false, true, false].map((hasSucceeded) => {
    points.recordOutcome('follower', hasSucceeded);
    return points.needsLeader;
  });
  expect(preferences).toEqual([true, false, false]);
});
