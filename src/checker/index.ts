/**
 * `raft-chaos/checker` checks histories from any source. A history is an array of operations, such
 * as the one `JsonlParser` reads from a `history.jsonl` file. A checker is a pure function of a
 * history. It validates the history like a file, and throws a `bad-history` UsageError.
 */
export { ChaosError, UsageError } from '../base/errors.ts';
export { EdnHistoryParser, JsonHistoryParser } from '../history/formats/edn-history.ts';
export { JepsenLinesParser } from '../history/formats/jepsen-lines.ts';
export { JsonlParser } from '../history/formats/jsonl.ts';
export type { ParsedHistory, ReadOptions } from '../history/history-builder.ts';
export type { HistoryInput } from '../history/in-memory.ts';
export type {
  BroadcastValue,
  DeliveriesValue,
  NewOperation,
  Operation,
  OperationError,
  OperationType,
  Pair,
} from '../history/operation.ts';
export type { Budget } from './budget.ts';
export type { Checker } from './compose.ts';
export type { ClientCall, InvariantViolation } from './define-invariant.ts';
export { anomalyNames } from './elle/anomalies.ts';
export type { RegisterOptions } from './elle/check.ts';
export { type Boundary, boundaryOf, consistencyModelNames } from './elle/models.ts';
export type { TransactionOptions } from './elle/request.ts';
export { checkLogs, crashPatterns, type LogPattern, type NodeLog } from './health/log-patterns.ts';
export type { BankOptions } from './invariants/bank.ts';
export type { QueueOptions } from './invariants/queue.ts';
export type { Invariant, InvariantOptions } from './invariants/registry.ts';
export type { SetFullOptions } from './invariants/set-full.ts';
export { getModel, type LinearizabilityOptions, models } from './linearizability/check.ts';
export { decide } from './linearizability/decide.ts';
export { defineModel, type ModelDefinition, type ModelOperation } from './linearizability/define.ts';
export {
  type ActionEffect,
  type ActionText,
  type Call,
  type CallRef,
  type Decision,
  defaultSemantics,
  InvalidOpError,
  type Problem,
  type Reduction,
  type Semantics,
  type SequentialModel,
  type VersionRole,
} from './linearizability/model.ts';
export { type LinearizationResult, search } from './linearizability/search/search.ts';
export { verifyLinearization } from './linearizability/verify.ts';
export { findWitness, type Witness } from './linearizability/witness.ts';
export type { WatchEvent, WatchResponse } from './log/watch.ts';
export {
  analyzeHistory,
  checkBank,
  checkCounter,
  checkLinearizability,
  checkListAppend,
  checkLongFork,
  checkOffsets,
  checkProgress,
  checkQueue,
  checkRegister,
  checkRunSanity,
  checkRwRegister,
  checkSessions,
  checkSetFull,
  checkTotalOrder,
  checkTotalQueue,
  checkUniqueIds,
  checkWatch,
  compose,
  defineInvariant,
  extractFaults,
  independently,
  invariants,
  pairOperations,
  splitByKey,
} from './validating.ts';
export {
  type Anomaly,
  type CheckerResult,
  type ErrorGroup,
  type FaultRecord,
  type Finding,
  type HardCaseRecord,
  type HistoryStats,
  mergeValidity,
  type Outage,
  type OutcomeCounts,
  type Results,
  type Validity,
} from './verdict.ts';
