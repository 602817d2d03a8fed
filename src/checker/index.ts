/**
 * `raft-chaos/checker` checks histories from any source. A history is an array of operations, such
 * as the one `JsonlParser` reads from a `history.jsonl` file. A checker is a pure function of a
 * history. It validates the operations as the parsers do, and throws a `bad-history` UsageError if
 * they are malformed.
 */
export { ChaosError, UsageError } from '../base/errors.ts';
export { EdnHistoryParser, JsonHistoryParser } from '../history/formats/edn-history.ts';
export { JepsenLinesParser } from '../history/formats/jepsen-lines.ts';
export { JsonlParser } from '../history/formats/jsonl.ts';
export type { ParsedHistory, ReadOptions } from '../history/history-builder.ts';
export type { HistoryInput } from '../history/in-memory.ts';
export type { Operation, Pair } from '../history/operation.ts';
export type { Budget } from './budget.ts';
export type { Checker } from './compose.ts';
export type { ClientCall, InvariantViolation } from './define-invariant.ts';
export { anomalyNames } from './elle/anomalies.ts';
export type { RegisterOptions } from './elle/check.ts';
export { consistencyModelNames } from './elle/models.ts';
export type { TransactionOptions } from './elle/request.ts';
export { checkLogs, type LogPattern, type NodeLog } from './health/log-patterns.ts';
export type { BankOptions } from './invariants/bank.ts';
export type { QueueOptions } from './invariants/queue.ts';
export type { SetFullOptions } from './invariants/set-full.ts';
export { getModel, type LinearizabilityOptions, models } from './linearizability/check.ts';
export { defineModel, type ModelDefinition, type ModelOperation } from './linearizability/define.ts';
export type { Semantics, SequentialModel } from './linearizability/model.ts';
export {
  checkBank,
  checkCounter,
  checkLinearizability,
  checkListAppend,
  checkLongFork,
  checkOffsets,
  checkQueue,
  checkRegister,
  checkRwRegister,
  checkSessions,
  checkSetFull,
  checkTotalOrder,
  checkTotalQueue,
  checkUniqueIds,
  checkWatch,
  compose,
  defineInvariant,
  independently,
  pairOperations,
} from './validating.ts';
export { type Anomaly, type CheckerResult, mergeValidity, type Results, type Validity } from './verdict.ts';
