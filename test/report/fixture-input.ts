import { packRows } from '../../src/report/explanation/run-rows.ts';
import type { ReportInput, RunData } from '../../src/report/input.ts';
import type { Explanation } from '../../src/system/explanation.ts';
import { nodeTraces } from './fixture-traces.ts';

/**
 * Creates an explanation with every kind of row, including malicious strings. Empty for a run
 * without an anomaly.
 */
function explain({ results, test }: RunData): Explanation[] {
  const [anomaly] = results.anomalies;
  const [node = '', other = ''] = test.options.nodes;
  if (anomaly === undefined) {
    return [];
  }
  const at = (seconds: number) => ({ timeNs: seconds * 1e9, nodes: [node], priority: 1 as const });
  const cause = {
    ...at(8.8),
    kind: 'event',
    text: anomaly.sentence,
    isViolation: true,
    operation: anomaly.operations[0] ?? 0,
  } as const;
  return [
    {
      cause,
      rows: [
        { ...at(8), kind: 'crash', text: `Fault F2 begins: kill ${node}`, fault: 1 },
        { ...at(8.5), kind: 'start', text: `${node} starts again in term 3` },
        { ...at(8.6), kind: 'message', from: other, sentNs: 8.1e9, text: `${other} votes for ${node} in term 4` },
        { ...at(8.7), kind: 'lost', from: other, text: `${other} sends ${node} entry 7: message lost` },
        cause,
      ],
      omitted: { messages: 1234, others: 1 },
    },
  ];
}

const FILES = [
  { path: 'history.jsonl', bytes: 812_345 },
  { path: 'nodes/n1/trace.jsonl', bytes: 5_555_555 },
  { path: 'results.json', bytes: 2345 },
  { path: 'test.json', bytes: 900 },
];

/** The complete input for the report of a generated run. */
export function reportInput(run: RunData, changes: Partial<ReportInput> = {}): ReportInput {
  return {
    ...run,
    traces: nodeTraces(),
    explanations: explain(run),
    runRows: {
      packed: packRows(explain(run)[0]?.rows ?? []),
      momentsNs: [0],
      radiusNs: { important: null, routine: null },
      tracedUntilNs: null,
      hasUnreadTraces: false,
      hasElectionTraces: true,
    },
    output: { lines: [], problems: [] },
    files: FILES,
    ...changes,
  };
}
