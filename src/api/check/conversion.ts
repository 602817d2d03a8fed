// Keeps the meaning of a history that `export` writes in another format. The formats differ in what
// nil and a failed call mean.

import { UsageError } from '../../base/errors.ts';
import { acceptsHistory, models } from '../../checker/linearizability/check.ts';
import { readsNil } from '../../checker/meanings.ts';
import { checkHistory } from '../../controller/check/check-history.ts';
import type { CheckerOptions } from '../../controller/check/checker-options.ts';
import { isNilOpen, withOwnFailures } from '../../controller/check/format-meanings.ts';
import { inferChecker } from '../../controller/check/infer-checker.ts';
import type { HistoryFormat } from '../../history/formats/format.ts';
import type { Operation } from '../../history/operation.ts';

/** How long each of the two checks may search before the export is refused. */
const timeMs = 10_000;

/**
 * Returns the operations to write in the format `target`. If that format cannot say what some of
 * them mean, checks the original and the copy, and throws a `bad-option` UsageError unless both are
 * valid or both are invalid.
 */
export function convertHistory(
  history: readonly Operation[],
  source: Pick<CheckerOptions, 'format' | 'nilRead' | 'failedCas'>,
  target: HistoryFormat,
): readonly Operation[] {
  const own = withOwnFailures(history, source);
  const copy = source.nilRead === 'unknown' ? own.map(withUnknownNil) : own;
  const model = models.find((candidate) => acceptsHistory(candidate, history));
  if (model === undefined || inferChecker(history) !== 'linearizability') {
    return copy;
  }

  const isOpen = isNilOpen(history, model, source);
  const changesNil = source.nilRead === 'unknown' || isOpen !== isNilOpen(copy, model, { format: target });
  const losesNil = changesNil && copy.some(readsNil);
  const losesFailures = withOwnFailures(copy, { format: target }).some((operation, index) => operation !== copy[index]);
  if (!losesNil && !losesFailures) {
    return copy;
  }
  const { valid } = checkHistory(history, { ...source, timeMs });
  if (valid !== 'unknown' && valid === checkHistory(copy, { format: target, timeMs }).valid) {
    return copy;
  }

  const subject = [losesNil && 'reads of nil', losesFailures && 'failed calls'].filter(Boolean).join(' and ');
  const flags = [losesNil && '--nil-read unknown', losesFailures && '--failed-cas never-happened'].filter(Boolean);
  let remedy = `Use --format jsonl, or give up these results with ${flags.join(' ')}.`;
  if (source.nilRead === 'unknown' && losesNil) {
    remedy = 'Remove the reads of nil from the transactions, or check the original file.';
  } else if (isOpen) {
    remedy = 'Pass --nil-read absent if there was no value, or --nil-read unknown if the result was not recorded.';
  }
  throw new UsageError('bad-option', `${subject} mean something else in ${target}, so the verdict could change`, {
    remedy,
  });
}

/** Every format can say with `info` that the result of a read is unknown. */
function withUnknownNil(operation: Operation): Operation {
  const { process, type, f, value } = operation;
  const isNil = type === 'ok' && ['read', 'get', 'dequeue'].includes(f) && (value ?? null) === null;
  return isNil && process !== 'nemesis' ? { ...operation, type: 'info' } : operation;
}
