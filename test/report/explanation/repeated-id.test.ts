import { expect, it } from 'vitest';
import { checkUniqueIds } from '../../../src/checker/invariants/unique-ids.ts';
import { recordEvent } from '../../../src/history/events.ts';
import type { NewOperation, Operation } from '../../../src/history/operation.ts';
import { repeatedIdRow } from '../../../src/report/explanation/repeated-id.ts';

/** In a script, `n1=5` means that n1 returns the id 5, and `n1` alone that it restarts. */
function blamesRestart(script: string): boolean {
  const history: Operation[] = [];
  const record = (operation: NewOperation): Operation => {
    history.push({ ...operation, index: history.length, time: history.length * 1e9 });
    return history.at(-1)!;
  };
  for (const [node = '', id] of script.split(' ').map((word) => word.split('='))) {
    if (id === undefined) {
      recordEvent(record, 'final-restart', [node]);
    } else {
      record({ type: 'invoke', process: 0, f: 'generate', node });
      record({ type: 'ok', process: 0, f: 'generate', node, value: id });
    }
  }
  return repeatedIdRow(checkUniqueIds(history).anomalies[0]!, history, ['db']) !== null;
}

it.each([
  ['a node starts again from an old id', 'n1=1 n1=2 n1=3 n1 n1=2 n1=3 n1=4'],
  ['a shared counter does so', 'n1=1 n2=2 db n2=1 n2=2'],
])('blames the restart if %s', (_, script) => {
  expect(blamesRestart(script)).toBe(true);
});

it.each([
  ['another node restarted', 'n1=1 n2 n1=1'],
  ['the counters of two nodes collide', 'n1=1 n1=2 n2 n2=1 n2=2'],
  ['they collide after a dependency restarted', 'n1=1 n1=2 db n2=1 n2=2'],
  ['they collide, and only a later restart resets one', 'n1=1 n2 n2=1 n2=2 n2 n2=1'],
  ['the counter wraps around later', 'n1=1 n1=2 n1 n1=3 n1=1'],
  ['ids also repeat without a restart', 'n1=1 n1 n1=1 n1=2 n1=2'],
])('does not blame a restart between the two ids if %s', (_, script) => {
  expect(blamesRestart(script)).toBe(false);
});
