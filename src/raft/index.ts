/** The Raft library. It depends on neither Docker nor the harness. */

export type { Callback, Outcome } from '../base/errors.ts';
export { ChaosError } from '../base/errors.ts';
/**
 * A node's building blocks, such as the disk, network and protocol. They are exported for users who
 * supply their own storage or transport.
 */
export type { Clock, Timer } from '../base/ports/clock.ts';
export type { DirectoryLock, Disk, DiskFile } from '../base/ports/disk.ts';
export type {
  Address,
  Connection,
  ConnectionEvents,
  Listener,
  Network,
  TlsNetwork,
  TlsOptions,
  ValidityPeriod,
} from '../base/ports/network.ts';
export { type Random, seededRandom } from '../base/random.ts';
export { realClock } from '../base/real/clock.ts';
export { realDisk } from '../base/real/disk.ts';
export { tcpNetwork } from '../base/real/network.ts';
export { tlsNetwork } from '../base/real/tls-network.ts';
export type { Incarnation, KnownCluster, KnownPeer } from './codec/directories.ts';
export type {
  AnyStateMachine,
  ChangeOptions,
  Compaction,
  LeaderChange,
  Membership,
  Notice,
  RaftConfig,
  StateMachine,
  StopOptions,
  StoredPosition,
  StreamedStateMachine,
} from './config.ts';
export { defaultCompaction } from './config.ts';
export type { DeliveredMessage } from './deliveries.ts';
export type { Application } from './driver/application-queue.ts';
export type { StalledDiskCall } from './driver/disk-watchdog.ts';
export { RaftDriver } from './driver/driver.ts';
export type { DriverDeps, DriverEvents, DriverSettings, DriverTrace } from './driver/driver-ports.ts';
export type { Leadership } from './driver/leadership.ts';
export type { LogPosition } from './driver/pending-calls.ts';
export type { SnapshotStats } from './driver/snapshot-store.ts';
export { defaultTiming, type Timing } from './driver/timers.ts';
export { RaftError } from './errors.ts';
export type { AppliedMessage } from './local-application.ts';
export type { BroadcastInfo, NodeLimits, RaftPorts, RequestResult } from './member.ts';
export { defaultProtocolConfig } from './member.ts';
export type { RaftMetrics } from './metrics.ts';
export type { NoticeCode } from './notices.ts';
export { type DeferredEffect, EffectQueue } from './protocol/effect-queue.ts';
export type * from './protocol/events.ts';
export type * from './protocol/messages.ts';
export type { Sequence } from './protocol/sequence.ts';
export type * from './protocol/state.ts';
export { recover, step } from './protocol/step.ts';
export { Raft } from './raft.ts';
export {
  type BackupConfig,
  backUp,
  type Recovery,
  type RecoveryConfig,
  type RecoveryDeps,
  recoverCluster,
} from './recovery.ts';
export type { Session, SessionDeps, SessionMessage } from './requests/session.ts';
export type { ChangeStatus, FollowerStatus, RaftStatus } from './status.ts';
export type { BootInfo, DirectoryOwner } from './storage/boot-record.ts';
export { FileStorage, type FileStorageOptions } from './storage/file-storage.ts';
export type {
  LogRange,
  RecoveredState,
  SnapshotChunk,
  SnapshotChunkWrite,
  Storage,
  StorageEvents,
} from './storage/storage.ts';
export type { ConnectionProblem } from './transport/outage.ts';
export type { IdentityStore } from './transport/peer-identities.ts';
export { PeerTransport, type PeerTransportSettings } from './transport/peer-transport.ts';
export type { Peer, Transport, TransportEvents } from './transport/transport.ts';
