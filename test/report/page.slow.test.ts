import { describe, expect, it } from 'vitest';
import { renderReport } from '../../src/report/page.ts';
import { reportInput } from './fixture-input.ts';
import { lostRun, NODES } from './fixture-run.ts';
import { flappingTrace } from './fixture-traces.ts';

const MEGABYTE = 1_000_000;

describe('size', () => {
  it('stays below 5 MB with 30,000 operations and constantly changing roles', () => {
    const run = lostRun(1000);
    const traces = new Map(NODES.map((node) => [node, flappingTrace(node)]));
    const page = renderReport(reportInput(run, { traces }));
    expect(page).toMatch(/a sample of [34],\d{3} of 30,000 operations/);
    expect(Buffer.byteLength(page)).toBeLessThan(2 * MEGABYTE);
  });

  it('stays below 5 MB with endless anomalies and enormous values', () => {
    const run = lostRun();
    const operations = run.operations.map((operation) => ({ ...operation, value: 'v'.repeat(20_000) }));
    const all = operations.map((operation) => operation.index);
    const anomalies = Array.from({ length: 5000 }, () => ({
      kind: 'lost',
      sentence: 'Lost.',
      operations: all.slice(0, 300),
    }));
    const findings = run.results.findings
      .slice(0, 1)
      .map((finding) => ({ ...finding, anomalies: [...anomalies.keys()] }));
    const page = renderReport(reportInput({ ...run, operations, results: { ...run.results, anomalies, findings } }));
    expect(page).toContain('And 4,950 further anomalies');
    expect(Buffer.byteLength(page)).toBeLessThan(5 * MEGABYTE);
  });
});
