import { expect, it } from 'vitest';
import { extractFaults } from '../../../src/checker/health/faults.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { cutLinks } from '../../../src/nemesis/faults/partition-shapes.ts';
import { Html } from '../../../src/report/html.ts';
import type { RunData } from '../../../src/report/input.ts';
import { systemMap } from '../../../src/report/sections/system-map.ts';
import { buildTimeline } from '../../../src/report/timeline/timeline.ts';

const connection = (from: string, to: string, isOutside = false) => ({ from, to, port: 80, isOutside });

/** The map of three nodes with a database and an outside service, after a partition and a kill. */
function mapOf(value: readonly unknown[]): string {
  const partition = { fault: 'p', description: 'n1 | n2 n3 db', leavesQuorum: true, hit: ['n1'] };
  const kill = { fault: 'k', description: 'n2', leavesQuorum: true, hit: ['n2'], target: { nodes: ['n2'] } };
  const effects = [{ kind: 'cut', links: cutLinks('halves', [['n1'], ['n2', 'n3', 'db']]) }];
  const recorded: readonly Pick<Operation, 'type' | 'f' | 'value'>[] = [
    { type: 'invoke', f: 'start-partition', value: { ...partition, effects } },
    { type: 'info', f: 'start-partition', value: { fault: 'p', evidence: [], effective: true } },
    { type: 'invoke', f: 'start-kill', value: kill },
    { type: 'info', f: 'start-kill', value: { fault: 'k', evidence: [], effective: true } },
    { type: 'info', f: 'connections', value },
  ];
  const operations = recorded.map((each, index) => ({ ...each, index, time: index, process: 'nemesis' as const }));
  const options = { nodes: ['n1', 'n2', 'n3'], system: { dependencies: ['db'] }, timeLimitMs: 1000 };
  const results = { faults: extractFaults(operations), anomalies: [], findings: [] };
  const run = { test: { options }, operations, results } as unknown as RunData;
  const map = systemMap(run, buildTimeline(run));
  return map instanceof Html ? map.text : '';
}

it('draws which connections the faults affected, and which they cannot reach', () => {
  const map = mapOf([connection('n1', 'db'), connection('n2', 'db'), connection('n3', 'pay', true)]);
  const titles = [...map.matchAll(/<title>([^<]*)/g)].map(([, title]) => title);
  expect(titles).toHaveLength(4);
  expect(titles).toMatchSnapshot();
  expect(/aria-label="([^"]*)"/.exec(map)?.[1]).toMatchSnapshot();
});

it('draws nothing if the run recorded no usable connections', () => {
  expect(mapOf([{ from: 'n1' }])).toBe('');
});
