// The settings, dependencies and callbacks of `RaftDriver` (driver.ts).

import type { ChaosError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { Random } from '../../base/random.ts';
import type { NoticeCode } from '../notices.ts';
import type { Effect, Event, Step } from '../protocol/events.ts';
import type { Message, NodeId } from '../protocol/messages.ts';
import type { ProtocolConfig, State } from '../protocol/state.ts';
import type { Storage } from '../storage/storage.ts';
import type { Transport } from '../transport/transport.ts';
import type { Timing } from './timers.ts';

export interface DriverSettings {
  readonly config: ProtocolConfig;
  /**
   * The number of times this node has started, including this time. Used to make request IDs
   * unique.
   */
  readonly boot: number;
  /** Whether this node's log already had a committed entry when the node started. */
  readonly hasLog: boolean;
  readonly timing: Timing;
  readonly requestTimeoutMs: number;
  /**
   * The number of committed entries after which the node takes a snapshot. Null disables snapshots.
   */
  readonly snapshotEvery: number | null;
  /**
   * The size of the log, in bytes, that triggers a snapshot even if there are only a few
   * entries.
   */
  readonly snapshotBytes: number;
  /** Beyond this log index, both thresholds grow in proportion to the last snapshot's index. */
  readonly fixedIntervalEntries: number;
  /**
   * Once this many bytes have been committed since the last snapshot, the node takes no new entries
   * until the snapshot in progress is stored.
   */
  readonly maxCommittedBytes: number;
  /**
   * The maximum chunk size for sending a snapshot, in bytes. Chunks start at `config.chunkBytes`
   * and grow up to this limit.
   */
  readonly maxChunkBytes: number;
  /**
   * The node takes no new entries while committed messages that the application has not applied yet
   * occupy more than this many bytes.
   */
  readonly maxUnappliedBytes: number;
}

/** The ports through which the driver reaches the outside world. */
export interface DriverDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly storage: Storage;
  readonly transport: Transport;
  /** Overrides the protocol's step function. Tests use this to plant a bug. */
  readonly step?: Step | undefined;
}

export interface DriverEvents {
  /** A log message for an operator. `count` is the number of occurrences that it stands for. */
  onNotice(message: string, code: NoticeCode, count: number): void;
  /** The node has stopped because its disk failed or an invariant was violated. */
  onFailure(error: ChaosError): void;
  readonly trace: DriverTrace | null;
}

/** Tracing callbacks for a node's protocol steps and messages. They must not throw. */
export interface DriverTrace {
  /** Called after every step of the protocol, before its effects are performed. */
  onStep(before: State, after: State, events: readonly Event[], effects: readonly Effect[]): void;
  /**
   * Called as soon as the disk writes up to sequence number `write` are durable. `onStep` also
   * shows this, as a `persisted` event, but on a busy node it does so much later.
   */
  onDurable?(write: number): void;
  onMessage(event: 'send' | 'receive' | 'drop', from: NodeId, to: NodeId, message: Message, id: string): void;
}
