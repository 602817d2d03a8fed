/** The Raft library. It depends on neither Docker nor the harness. `core.ts` has its protocol. */

export { ChaosError } from '../base/errors.ts';
export type { TlsOptions } from '../base/ports/network.ts';
export type {
  BroadcastOptions,
  CallOptions,
  ChangeOptions,
  Compaction,
  LeaderChange,
  Membership,
  Notice,
  RaftConfig,
  StopOptions,
} from './config.ts';
export type { DeliveredMessage } from './deliveries.ts';
export type { StalledDiskCall } from './driver/disk-watchdog.ts';
export type { Leadership } from './driver/leadership.ts';
export { RaftError } from './errors.ts';
export type { AppliedMessage } from './local-application.ts';
export type { RaftMetrics } from './metrics.ts';
export type { NoticeCode } from './notices.ts';
export type { SessionStamp } from './protocol/messages.ts';
export { Raft } from './raft.ts';
export { type Recovery, type RecoveryConfig, recoverCluster } from './recovery.ts';
export type { Session, SessionMessage } from './requests/session.ts';
export type { CallContext, SnapshotReader, StateMachine, StoredPosition } from './state-machine.ts';
export type { ChangeStatus, FollowerStatus, RaftStatus } from './status.ts';
