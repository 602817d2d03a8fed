/**
 * The `raft-chaos` package: functions for defining your own systems, workloads and nemeses, and for
 * running tests with them.
 */

export type { CallOptions } from './api/call.ts';
export type { ChaosResult } from './api/chaos-result.ts';
export type { CheckResult } from './api/check/check.ts';
export type { CheckOptions } from './api/check/options.ts';
export { check, nightly, replay, runChaos, shrink } from './api/index.ts';
export type { ReplayOptions, ShrinkOptions } from './api/options.ts';
export type { ReplayResult } from './api/replay.ts';
export type { ShrinkResult } from './api/shrink/shrink.ts';
export { UsageError } from './base/errors.ts';
export type { WatchEvent, WatchResponse } from './checker/log/watch.ts';
export type { Breakpoint } from './cluster/breakpoints.ts';
export { type Config, defineConfig } from './config.ts';
export type { OperationTraits } from './history/operation-traits.ts';
export { defineNemesis, type InjectionContext, type NemesisDefinition } from './nemesis/define-nemesis.ts';
export type { ManyResult } from './runner/many/report/write-report.ts';
export type { SeedsResult } from './runner/many/seeds.ts';
export type { NightlyOptions } from './runner/nightly/options.ts';
export type { ChaosOptions } from './runner/options.ts';
export type { ProgressEvent } from './runner/progress.ts';
export type { RunResult } from './runner/run-result.ts';
export { type PostgresOptions, postgres } from './simulator/databases/postgres.ts';
export { type RedisSettings, redis } from './simulator/databases/redis.ts';
export type { Action, Actions, ClusterChanges } from './system/actions.ts';
export { clientProgram } from './system/client-program.ts';
export type { ClusterInfo, ClusterSecrets, NodeDescriptor } from './system/cluster-info.ts';
export { defineSystem } from './system/define-system.ts';
export type {
  Dependency,
  FinalCheck,
  PrepareRequest,
  RaftLibraryOptions,
  Readiness,
  ScenarioDefinition,
  SystemClients,
  SystemDefinition,
  SystemOption,
} from './system/definition.ts';
export type { AnomalyFocus, DiagramRow } from './system/explanation.ts';
export type { ImageSetup, ImageSource } from './system/image.ts';
export type { AppliedState, GroupedStatus, GroupStatus, NodeStatus, SystemMember } from './system/node-status.ts';
export { raftTraces, type TraceObserver } from './system/observer.ts';
export { type HttpResponse, NotLeader, Refused, ResponseError, type TestedNode } from './system/tested-node.ts';
export type { SystemTuning } from './system/tuning.ts';
export type {
  BankClient,
  BroadcastClient,
  ClosableClient,
  CounterClient,
  IdClient,
  KeyedRequestClient,
  ListClient,
  ListOperation,
  LockClient,
  LogClient,
  PolledRecords,
  PredicateClient,
  QueueClient,
  RegisterClient,
  RegisterOperation,
  RowOperation,
  RowRanges,
  SessionClient,
  SetClient,
  StockClient,
  TransactionClient,
  Versioned,
  WatchClient,
  WorkloadClients,
} from './system/typed-clients.ts';
export { defineWorkload } from './workload/define-workload.ts';
export { readAt } from './workload/final-reads.ts';
export { limit, mix, phases, reserve, stagger, timeLimit } from './workload/generators.ts';
export { type KeyRun, perKey } from './workload/per-key.ts';
export type {
  CheckerContext,
  FinalRead,
  KeyProbes,
  OperationGenerator,
  Workload,
  WorkloadChecker,
  WorkloadContext,
  WorkloadRun,
} from './workload/workload.ts';
