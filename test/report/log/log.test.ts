import { describe, expect, it } from 'vitest';
import { present } from '../../../src/base/assert.ts';
import { clientPairs } from '../../../src/history/operation.ts';
import { importedTraits as traits } from '../../../src/history/operation-traits.ts';
import { describeAnomalyKind } from '../../../src/report/anomaly-descriptions.ts';
import { requestRow, responseRow } from '../../../src/report/explanation/operations.ts';
import { renderHistoryReport } from '../../../src/report/history-page.ts';
import { logDiagram } from '../../../src/report/log/log-diagram.ts';
import { LogIndex } from '../../../src/report/log/log-rows.ts';
import { describeOperation, indexPairs } from '../../../src/report/sections/cited-operations.ts';
import {
  broadcast,
  type Call,
  checkLog,
  compact,
  deliveries,
  event,
  events,
  failed,
  final,
  historyOf,
  logCases,
  poll,
  readEnd,
  seek,
  send,
  update,
  watch,
} from './histories.ts';

function draw(kind: string, calls: readonly Call[]) {
  const history = historyOf(calls);
  const anomaly = present(
    checkLog(history).anomalies.find((candidate) => candidate.kind === kind),
    kind,
  );
  const { text } = present(logDiagram(anomaly, new LogIndex(history, indexPairs(history))), 'a picture');
  const rows = [...text.matchAll(/<tr.*?<\/tr>/g)].map(([row]) =>
    row
      .split(/<\/t[hd]>/)
      .slice(0, -1)
      .map((cell) => cell.replaceAll(/<[^>]*>|&quot;|&#34;/g, '').trim()),
  );
  const marked = rows.flatMap((row) =>
    row.flatMap((cell, column) => (cell.includes('✗') ? `${row[0]!.match(/#\d+/)}@${rows[0]![column]}` : [])),
  );
  return { anomaly, text, rows, marked: marked.join(' ') };
}

describe('the picture of a log', () => {
  it.each(logCases)('marks %s: %s', (kind, _name, cells, calls) => {
    const { anomaly, rows, marked } = draw(kind, calls);
    expect(marked).toBe(cells);
    expect([describeAnomalyKind(kind, anomaly), ...rows.map((row) => row.join(' | '))].join('\n')).toMatchSnapshot();
  });

  it('stays small with many readers, long responses and distant offsets', () => {
    const readers = Array.from({ length: 200 }, (_, process) => poll(process + 2, [0]));
    const offsets = Array.from({ length: 5000 }, (_, index) => (index % 2) * 1e15);
    const { text, marked } = draw('nonmonotonic-poll', [send(0), send(1e15), ...readers, poll(1, offsets)]);
    expect(marked).toBe('#405@0');
    expect(text.length).toBeLessThan(5000);
  });

  it('is in the report, with names and values escaped and cut', () => {
    const hostile = '<img src=x>'.repeat(1000);
    const calls = [broadcast('a', 1), deliveries(hostile, ['a', hostile])];
    const operations = historyOf(calls);
    const page = renderHistoryReport({
      name: 'h',
      format: 'jsonl',
      command: '',
      warnings: [],
      operations,
      results: checkLog(operations),
    });
    const { text } = draw('phantom', calls);
    expect(page).toContain(text);
    expect(page).not.toContain('<img src=x>');
    expect(text.length).toBeLessThan(3000);
  });

  it('is left out if the stored operations are missing or malformed', () => {
    const history = historyOf([[{ process: 0, f: 'poll', value: 7 }]]);
    const anomaly = { kind: 'gap', sentence: '', operations: [1, 99], details: { position: 1 } };
    expect(logDiagram(anomaly, new LogIndex(history, indexPairs(history)))).toBeNull();
  });
});

describe('calls on logs', () => {
  it('are put into words', () => {
    const history = historyOf([
      send(3),
      failed(send(4)),
      [{ process: 1, f: 'assign', value: ['k'] }],
      seek(1, 0),
      poll(1, [0, 1, 2, 4, 5, 6]),
      final(poll(1, [])),
      update(2, { a: 1, b: null }),
      update(2, {}),
      compact(2),
      watch(1, 2, 'a'),
      events(1, event(2, 'a', 1), { progress: 4 }, { compacted: 9 }),
      readEnd(3),
      deliveries('n1', '', 3),
    ]);
    const anomaly = { kind: 'gap', sentence: '', operations: [], details: { key: 'k', position: 3, message: 'v3' } };
    const texts = clientPairs(history).map((pair) =>
      [
        describeOperation(pair),
        requestRow(pair, { anomaly, traits })?.text ?? '(a read)',
        responseRow(pair, { anomaly, traits }).text,
      ].join('\n  '),
    );
    expect(texts.join('\n')).toMatchSnapshot();
  });

  it('say that a read found null, although its request had that value too', () => {
    const [pair] = clientPairs(historyOf([[{ process: 0, f: 'read', value: null }]]));
    const anomaly = { kind: 'stale-read', sentence: '', operations: [], details: {} };
    expect(responseRow(pair!, { anomaly, traits }).text).toContain('client 0: null');
  });

  it.each(['send', 'poll', 'update', 'events'])('are not confused with the %s of another workload', (f) => {
    const [pair] = clientPairs(historyOf([[{ process: 0, f, value: [1] }, { value: [2] }]]));
    expect(describeOperation(pair!)).toBe(`${f} [1] → [2]`);
  });
});
