import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { present } from '../../../src/base/assert.ts';
import { raft } from '../../../src/node/raft.ts';
import { parseTraceLine } from '../../../src/raft-rules/parse-trace.ts';
import { TraceCollector } from '../../../src/raft-rules/trace-summary.ts';
import { commitSteps, laneMarks, roleSegments, silentPeriods } from '../../../src/report/timeline/lane-segments.ts';
import { readTraces } from '../../../src/report/timeline/node-traces.ts';
import { NODES, SECOND, traceStart } from '../fixture-run.ts';
import { flappingTrace, nodeTraces, traceEvents } from '../fixture-traces.ts';

const summarize = present(raft.observer?.traces?.summarize, 'our own node writes traces');

const END = 30 * SECOND;

describe('a line of a trace', () => {
  it.each([
    '',
    '{',
    'null',
    '[]',
    '{"time":1}',
    '{"time":1,"boot":1,"event":"role","role":"king","term":1}',
    '{"time":"1","boot":1,"event":"start"}',
    '{"time":1,"boot":1,"event":"snapshot","index":1}',
    '{"time":1,"boot":1,"event":"members","members":[{"id":"n1"}]}',
  ])('is rejected: %s', (line) => expect(parseTraceLine(line, 'n1')?.event ?? 'invalid').toBe('invalid'));

  it('may have unknown fields', () => {
    const line = '{"time":5,"node":"n1","boot":1,"event":"commit","term":2,"commitIndex":7,"position":0,"more":true}';
    expect(parseTraceLine(line, 'n1')).toMatchObject({ event: 'commit', commitIndex: 7 });
  });
});

describe('reading traces', () => {
  let folder = '';
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'report-traces-'));
  });
  afterEach(() => rm(folder, { recursive: true }));

  async function store(node: string, text: string): Promise<void> {
    await mkdir(join(folder, 'nodes', node), { recursive: true });
    await writeFile(join(folder, 'nodes', node, 'trace.jsonl'), text);
  }

  it('reads complete lines, counts damaged ones, and omits missing traces', async () => {
    const lines = traceEvents('n1').map((event) => JSON.stringify(event));
    await store('n1', `${lines.join('\n')}\n{"time":12,"no`);
    await store('n2', '');
    const traces = await readTraces(folder, NODES, summarize);
    expect([...traces.keys()]).toEqual(['n1', 'n2']);
    expect(traces.get('n1')).toMatchObject({ lines: lines.length, malformedLines: 1, truncatedAt: null });
    expect(traces.get('n1')?.roles).toEqual(nodeTraces().get('n1')?.roles);
    expect(traces.get('n2')).toMatchObject({ lines: 0, malformedLines: 0 });
  });

  it('stops at the size limit, and records the time', async () => {
    const lines = traceEvents('n1').map((event) => JSON.stringify(event));
    await store('n1', lines.join('\n'));
    const trace = present((await readTraces(folder, ['n1'], summarize, 20_000)).get('n1'), 'a trace');
    expect(trace.lines).toBeLessThan(lines.length);
    expect(trace.truncatedAt).not.toBeNull();
    const last = roleSegments(trace, -traceStart(0), END).at(-1);
    expect(last?.toNs).toBeLessThan(END);
  });

  it('handles an endless line', async () => {
    await store('n1', `${JSON.stringify(traceEvents('n1')[0])}\n${'x'.repeat(3_000_000)}`);
    const trace = (await readTraces(folder, ['n1'], summarize)).get('n1');
    expect(trace).toMatchObject({ lines: 1 });
    expect(trace?.truncatedAt).not.toBeNull();
  });
});

describe('lanes', () => {
  const traces = nodeTraces();
  const lane = (node: string): Parameters<typeof roleSegments> => {
    return [present(traces.get(node), node), -traceStart(NODES.indexOf(node)), END];
  };

  it('converts roles to the run’s time axis', () => {
    const segments = roleSegments(...lane('n1')).map(({ role, term, fromNs, toNs }) => [
      role,
      term,
      fromNs / SECOND,
      toNs / SECOND,
    ]);
    expect(segments).toEqual([
      ['leader', 1, 0, 9.3],
      ['follower', 3, 9.3, 30],
    ]);
  });

  it('shows killed and paused nodes as silent, but not running ones', () => {
    const seconds = (node: string): number[][] => {
      return silentPeriods(...lane(node)).map(({ fromNs, toNs }) =>
        [fromNs, toNs].map((ns) => Math.round(ns / SECOND)),
      );
    };
    expect(seconds('n3')).toEqual([[8, 12]]);
    expect(seconds('n4')).toEqual([[14, 17]]);
    expect(seconds('n1')).toEqual([]);
  });

  it('thins the commit indexes of a long run, instead of ending early', () => {
    const collector = new TraceCollector('n1');
    for (let commitIndex = 1; commitIndex <= 200_000; commitIndex++) {
      collector.add({ node: 'n1', boot: 1, time: commitIndex * 10e6, event: 'commit', term: 1, commitIndex });
    }
    const { truncatedAt, commits } = collector.finish();
    expect([truncatedAt, commits.at(-1)?.commitIndex]).toEqual([null, 200_000]);
    expect(commits.length).toBeLessThan(60_000);
  });

  it('shows a constant commit index while a node is cut off', () => {
    const steps = commitSteps(...lane('n1'));
    const before = steps.filter(({ atNs }) => atNs < 4 * SECOND).at(-1);
    const after = steps.find(({ atNs }) => atNs > 4.2 * SECOND);
    expect((after?.atNs ?? 0) / SECOND).toBeCloseTo(9.3, 0);
    expect((after?.commitIndex ?? 0) - (before?.commitIndex ?? 0)).toBeGreaterThan(300);
  });

  it('marks snapshots and membership changes', () => {
    const collector = new TraceCollector('n1');
    const line = { node: 'n1', boot: 1 };
    const at = (seconds: number): number => traceStart(0) + seconds * SECOND;
    const content = { term: 1, members: [] };
    for (const index of [10, 20]) {
      collector.add({
        ...line,
        time: at(1) + index,
        event: 'snapshot',
        index,
        position: 0,
        installed: false,
        ...content,
      });
    }
    collector.add({ ...line, time: at(2), event: 'snapshot', index: 90, position: 0, installed: true, ...content });
    const members = [
      { id: 'n1', role: 'voter' },
      { id: 'n2', role: 'incoming' },
    ];
    collector.add({ ...line, time: at(2), event: 'members', members });
    collector.add({ ...line, time: at(3), event: 'members', members });
    const marks = laneMarks(collector.finish(), -traceStart(0), END);
    expect(marks.map(({ kind, detail }) => [kind, detail])).toEqual([
      ['snapshot', '10'],
      ['snapshot', '20'],
      ['installed', '90'],
      ['members', 'n1, n2 (voter in the new configuration only)'],
    ]);
  });

  it('draws constant role changes with few shapes and without gaps', () => {
    const segments = roleSegments(flappingTrace('n1', 40_000), -traceStart(0), END);
    expect(segments.length).toBeLessThan(200);
    expect(segments[0]?.fromNs).toBe(0);
    expect(segments.at(-1)?.toNs).toBe(END);
    for (const [at, segment] of segments.entries()) {
      if (at > 0) {
        expect(segment.fromNs).toBe(segments[at - 1]?.toNs);
      }
    }
  });
});
