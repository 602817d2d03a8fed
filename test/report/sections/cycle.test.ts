import { describe, expect, it } from 'vitest';
import { present } from '../../../src/base/assert.ts';
import { checkListAppend } from '../../../src/checker/elle/check.ts';
import type { Anomaly } from '../../../src/checker/verdict.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { indexPairs } from '../../../src/report/sections/cited-operations.ts';
import { cycleDiagram } from '../../../src/report/sections/cycle-diagram.ts';
import { atOnce } from '../../checker/elle/scripts.ts';

function cycleOf(history: readonly Operation[]): Anomaly {
  return present(
    checkListAppend(history).anomalies.find(({ kind }) => kind === 'G2-item'),
    'a cycle',
  );
}

/** The text of the diagram, with one line for each part. */
function diagram(history: readonly Operation[], stored = history): string {
  const { text } = present(cycleDiagram(cycleOf(history), indexPairs(stored)), 'a picture');
  return text
    .replaceAll(/<[^>]*>/g, '')
    .replaceAll('&#39;', "'")
    .replaceAll(/\n+/g, '\n')
    .trim();
}

describe('the cycle diagram', () => {
  it('shows the transactions, the reasons for their order, and the edge back to the first', () => {
    expect(diagram(atOnce('ryax1', 'rxay2'))).toMatchSnapshot();
  });

  it('shows the end of a long list', () => {
    const history = atOnce('ay1ay2ay3ay4ay5ay6ay7ay8ay9', 'ry123456789ax1', 'rxay0');
    expect(diagram(history)).toContain('r y [… 2 3 4 5 6 7 8 9] · append x 1');
  });

  it('only exists for cycles', () => {
    const details = { edges: [], transactions: [] };
    expect(cycleDiagram({ kind: 'lost', sentence: '', operations: [] }, indexPairs([]))).toBeNull();
    expect(cycleDiagram({ kind: 'G0', sentence: '', operations: [], details }, indexPairs([]))).toBeNull();
  });

  it('reports if an operation is missing in the stored history', () => {
    const history = atOnce('ryax1', 'rxay2');
    expect(diagram(history, history.slice(0, 3))).toContain('T3 missing');
  });
});
