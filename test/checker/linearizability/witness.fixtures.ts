import { type ObjectCalls, partitionHistory } from '../../../src/checker/linearizability/calls.ts';
import { getModel } from '../../../src/checker/linearizability/check.ts';
import { defaultSemantics } from '../../../src/checker/linearizability/model.ts';
import type { Operation } from '../../../src/history/operation.ts';

/** A lock that is repeatedly acquired and released, with one double acquire. */
export function lockedTwice(times: number, twiceAfter: number): ObjectCalls {
  const functions = Array.from({ length: times }, (_, turn) =>
    turn === twiceAfter ? ['acquire', 'acquire', 'release'] : ['acquire', 'release'],
  );
  const history = functions.flat().flatMap((f, number): Operation[] => [
    { index: 2 * number, type: 'invoke', process: 0, f },
    { index: 2 * number + 1, type: 'ok', process: 0, f },
  ]);
  const model = getModel('mutex');
  return partitionHistory(history, model, defaultSemantics).parts[0]!;
}
