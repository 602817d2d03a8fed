import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import type { Bar, ChartData, LaneData } from '../../../src/report/page-data.ts';
import { explainSilence } from '../../../src/report/timeline/lane-segments.ts';
import { overview } from '../../../src/report/timeline/overview.ts';
import { buildTimeline } from '../../../src/report/timeline/timeline.ts';
import { runInProcess, withDirectory } from '../../cli/command-line.ts';
import { validRun } from '../fixture-run.ts';

/** Simulates a run, and returns a function from an attribute of a chart or lane to its bars. */
function barsOfRun(flags: string): Promise<(attribute: string) => readonly Bar[]> {
  return withDirectory(async (directory) => {
    await runInProcess([...`run --backend sim --nodes 3 --seed 1 ${flags}`.split(' '), '--runs-dir', directory]);
    const page = readFileSync(join(directory, 'latest/report.html'), 'utf8');
    return (attribute: string) => {
      const packed = new RegExp(`${attribute}[^>]* data-packed="([^"]*)"`).exec(page)![1]!;
      const data: ChartData | LaneData = JSON.parse(gunzipSync(Buffer.from(packed, 'base64')).toString());
      return 'bands' in data ? data.bands : data.tracks.flatMap(({ bars }) => bars);
    };
  });
}

const phaseNames = (bars: readonly Bar[]) => bars.flatMap(({ labels }) => labels?.[1] ?? []).join(', ');

it('names the phases, and draws the final restart as a kill', { tags: 'integration' }, async () => {
  const barsOf = await barsOfRun('--nemesis none --final-restart all --time-limit 2');
  expect(phaseNames(barsOf('data-lane="phases"'))).toBe(
    'load, recovery, final reads, closing load, final reads, final restart, final reads',
  );
  for (const picture of ['data-lane="faults"', 'id="charts"']) {
    expect(barsOf(picture).map(({ labels }) => labels?.[0])).toContain('final kill');
  }
  const styles = barsOf('aria-label="n1:').map(({ style }) => style);
  expect(styles.filter((style) => style.startsWith('silent'))).toEqual(['silent killed']);
});

it('names episodes, and any settling that takes time', { tags: 'integration' }, async () => {
  const barsOf = await barsOfRun('--nemesis partition --scenario random --final-restart none');
  expect(phaseNames(barsOf('data-lane="phases"'))).toMatch(
    /^(episode 1, settling, )+(episode 1, )?episode 2, .*recovery/,
  );
  expect(barsOf('data-lane="faults"').map(({ labels }) => labels?.[0])).not.toContain('final kill');
});

it('does not call a removed node unresponsive', { tags: 'integration' }, async () => {
  const barsOf = await barsOfRun('--nemesis membership:shape=remove:for=3 --final-restart none --time-limit 8');
  const styles = ['n1', 'n2', 'n3'].flatMap((node) => barsOf(`aria-label="${node}:`).map(({ style }) => style));
  expect(new Set(styles.filter((style) => style.startsWith('silent')))).toEqual(new Set(['silent removed']));
});

it.each([
  ['killed', 10.1, 19, ['killed 10']],
  ['crashed', 9.9, 9.9, ['crashed 10']],
  ['killed', 15, 19, ['unresponsive 10', 'killed 15']],
  ['paused', 10, 12, ['paused 10', 'unresponsive 12']],
  ['killed', 10, 12, ['killed 10', 'unresponsive 12']],
  ['removed', 9, 12, ['removed 10', 'unresponsive 12']],
  ['killed', 5, 8, ['unresponsive 10']],
])('explains a silence from 10 to 20 s, if the node was %s from %d to %d s', (cause, from, to, expected) => {
  const parts = explainSilence({ fromNs: 10e9, toNs: 20e9 }, [{ cause, fromNs: from * 1e9, toNs: to * 1e9 }]);
  expect(parts.map((part) => `${part.cause} ${part.fromNs / 1e9}`)).toEqual(expected);
});

it.each([
  [10, 21, [0], 'while faults hit a majority'],
  [3, 20, [0], 'beginning before the faults'],
  [10, 28, [0], 'outlasting the faults'],
  [30, 35, [], 'during the recovery'],
  [24, 60, [], 'while no fault was active'],
])('says of an outage from %i to %i s only what explains all of it', (from, to, faults, expected) => {
  const run = validRun();
  const reach = { hit: ['n1', 'n2'], nodeCount: 3, leavesQuorum: false };
  const fault = { ...run.results.faults[0]!, ...reach, startTime: 10e9, endTime: 20e9 };
  const timeline = buildTimeline({ ...run, results: { ...run.results, faults: [fault] } });
  const phases = [{ kind: 'recovery', fromNs: 30e9, toNs: 60e9 }] as const;
  const outage = { fromNs: from * 1e9, toNs: to * 1e9, served: 0, hasEnded: true, faults };
  expect(overview({ ...timeline, phases }, [outage]).text).toContain(`>1 × ${expected}<`);
});

const shortFault = (node: string, from: number, to: number, effective = true) => ({
  hit: [node],
  nodeCount: 3,
  leavesQuorum: true,
  startTime: from * 1e9,
  endTime: to * 1e9,
  effective,
});

it.each([
  ['just after a fault', [shortFault('n1', 10.1, 10.2)]],
  ['just after faults hit a majority', [shortFault('n1', 10.1, 10.3), shortFault('n2', 10.2, 10.3)]],
  ['just after a fault', [shortFault('n1', 10.1, 10.2), shortFault('n2', 10.2, 10.3)]],
  ['around a fault', [shortFault('n1', 10.8, 10.9)]],
  ['around a fault', [shortFault('n1', 10.1, 10.2, false)]],
])('says that an outage from 10 to 12 s was "%s" (%#)', (expected, records) => {
  const run = validRun();
  const faults = records.map((record) => ({ ...run.results.faults[0]!, ...record }));
  const timeline = buildTimeline({ ...run, results: { ...run.results, faults } });
  const outage = { fromNs: 10e9, toNs: 12e9, served: 0, hasEnded: true, faults: [...faults.keys()] };
  expect(overview({ ...timeline, phases: [] }, [outage]).text).toContain(`>1 × ${expected}<`);
});
