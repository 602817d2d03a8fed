import type { RegisterOptions } from '../../checker/elle/check.ts';
import type { NodeLog } from '../../checker/health/log-patterns.ts';
import type { InvariantOptions } from '../../checker/invariants/registry.ts';
import type { Semantics } from '../../checker/linearizability/model.ts';
import type { HistoryFormat } from '../../history/formats/format.ts';
import type { ResourceLimits } from './search-limits.ts';

/** Options for checking a history. Missing ones are inferred from the history or its format. */
export interface CheckerOptions
  extends ResourceLimits,
    Partial<Semantics>,
    InvariantOptions,
    Omit<RegisterOptions, 'budget'> {
  readonly checker?: string;
  /** The model to check linearizability against. Setting it also selects that checker. */
  readonly model?: string;
  readonly format: HistoryFormat;
  /** The nodes' output, if the history belongs to a run. */
  readonly logs?: readonly NodeLog[];
}

/** Options that only some checkers support, mapped to their command-line flags. */
export const optionFlags = {
  model: '--model',
  initial: '--initial',
  nilRead: '--nil-read',
  failedCas: '--failed-cas',
  partial: '--partial',
  total: '--total-amount',
  negativeBalances: '--negative-balances',
  atLeastOnce: '--at-least-once',
  consistencyModels: '--consistency-models',
  anomalies: '--anomalies',
  memoryBytes: '--memory',
  timeMs: '--time',
} as const;

export type OptionName = keyof typeof optionFlags;
