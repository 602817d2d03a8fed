import type { TlsOptions } from '../../base/ports/network.ts';
import type { LeaderChange, StoredPosition } from '../config.ts';
import type { ResolvedRaftConfig } from '../config-validation.ts';
import type { MemberPort } from '../local-member.ts';
import type { ThreadHooks } from '../member.ts';
import type { MemberMetrics } from '../metrics.ts';
import type { NoticeCode } from '../notices.ts';
import type { ChunkMessage } from './chunk-streams.ts';
import type { SerializedError } from './errors.ts';

/** The startup data for a member thread. */
export interface MemberThreadData {
  readonly settings: ResolvedRaftConfig;
  readonly hooks: ThreadHooks | null;
  readonly stored: StoredPosition;
}

/** The names of the member's methods that return a promise. */
export type MemberMethod = 'start' | 'submit' | 'read' | 'backup' | 'transferLeadership' | 'changeMembership' | 'stop';

/** A message from the application to its member thread. */
export type MemberCommand =
  | ChunkMessage
  /**
   * A batch of plain broadcasts, meaning those outside any session. They are the most frequent calls, so many of them share one message. The three
   * arrays have one element per broadcast.
   */
  | { readonly type: 'broadcast'; readonly calls: number[]; readonly timeoutsMs: number[]; payloads: Uint8Array[] }
  | {
      readonly type: 'call';
      readonly call: number;
      readonly method: MemberMethod;
      readonly parameters: readonly unknown[];
    }
  /** The application has restored the snapshot sent on `stream`. */
  | { readonly type: 'restored'; readonly stream: number }
  | { readonly type: 'certificates'; readonly tls: TlsOptions }
  | { readonly type: 'certificate-error'; readonly error: SerializedError }
  | { readonly type: 'pong' };

/** A message from a member thread to its application. Messages are sent in the order in which the events occurred. */
export type MemberMessage =
  | ChunkMessage
  /** Messages at consecutive positions starting at `position`, along with their log indices. */
  | { readonly type: 'deliver'; readonly position: number; readonly indices: readonly number[]; payloads: Uint8Array[] }
  | { readonly type: 'restore'; readonly position: number; readonly stream: number }
  | { readonly type: 'snapshot'; readonly stream: number }
  /**
   * The results of successful requests. `calls` lists their call ids. `positions` holds the log index and message position of each call, flattened as
   * `[index, position, index, position, ...]`.
   */
  | { readonly type: 'committed'; readonly calls: number[]; readonly positions: number[] }
  | { readonly type: 'done'; readonly call: number; readonly result: unknown }
  | { readonly type: 'rejected'; readonly call: number; readonly error: SerializedError }
  | { readonly type: 'notice'; readonly message: string; readonly code: NoticeCode; readonly count: number }
  | { readonly type: 'leader-changed'; readonly change: LeaderChange }
  | { readonly type: 'compacted'; readonly index: number }
  | { readonly type: 'stopped' | 'failed'; readonly error: SerializedError }
  | { readonly type: 'view'; readonly view: MemberView }
  | { readonly type: 'ping' };

/**
 * A copy of the member's status and metrics, kept in the application thread. `Raft.status` and `Raft.metrics` are synchronous, so they read this copy
 * instead of asking the member thread.
 */
export interface MemberView {
  /** The node's status; null until the node has started. */
  readonly status: ReturnType<MemberPort['status']> | null;
  readonly metrics: MemberMetrics;
}
