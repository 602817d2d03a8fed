import { expect, it } from 'vitest';
import { chooseRows } from '../../../src/report/explanation/choose-rows.ts';
import { ExplanationBuilder } from '../../../src/report/explanation/explanation-builder.ts';
import { chooseFocus } from '../../../src/report/explanation/focus.ts';
import type { DiagramRow } from '../../../src/system/explanation.ts';

it('explains a late anomaly in the same way without keeping all rows', () => {
  const rows = Array.from({ length: 130_000 }, (_, timeNs): DiagramRow => {
    const row = { timeNs, nodes: ['n1'], text: `row ${timeNs}` };
    return timeNs % 7000 === 0
      ? { ...row, kind: 'event', priority: 2, election: 'won' }
      : { ...row, kind: timeNs % 3 === 0 ? 'event' : 'message', priority: 6 };
  });
  const focus = { ...chooseFocus({ kind: 'lost', sentence: '', operations: [] }, [], []), fromNs: 30_000 };
  const kept = new ExplanationBuilder(focus, (addRow) => void rows.map(addRow)).finish();
  expect(kept.length).toBeLessThan(rows.length / 3);
  expect(chooseRows(kept, focus)).toEqual(chooseRows(rows, focus));
});
