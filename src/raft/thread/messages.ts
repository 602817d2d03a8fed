import type { TlsOptions } from '../../base/ports/network.ts';
import type { LeaderChange, StoredPosition } from '../config.ts';
import type { CheckedConfig } from '../config-checks.ts';
import type { MemberPort } from '../local-member.ts';
import type { ThreadHooks } from '../member.ts';
import type { MemberMetrics } from '../metrics.ts';
import type { NoticeCode } from '../notices.ts';
import type { ErrorData } from './errors.ts';
import type { PieceMessage } from './pieces.ts';

/** The startup data for a member thread. */
export interface MemberThreadData {
  readonly settings: CheckedConfig;
  readonly hooks: ThreadHooks | null;
  readonly stored: StoredPosition;
}

/** The names of the member's methods that return a promise. */
export type Method = 'start' | 'ask' | 'read' | 'backup' | 'transferLeadership' | 'changeMembership' | 'stop';

/** A message from the application to its member thread. */
export type ToMember =
  | PieceMessage
  /**
   * A batch of plain broadcasts, meaning those outside any session. They are the most frequent calls, so many of them share one message. The three
   * arrays have one element per broadcast.
   */
  | { readonly type: 'broadcast'; readonly calls: number[]; readonly timeoutsMs: number[]; payloads: Uint8Array[] }
  | { readonly type: 'call'; readonly call: number; readonly method: Method; readonly parameters: readonly unknown[] }
  /** The application has restored the snapshot sent on `stream`. */
  | { readonly type: 'restored'; readonly stream: number }
  | { readonly type: 'certificates'; readonly tls: TlsOptions }
  | { readonly type: 'no-certificates'; readonly error: ErrorData }
  | { readonly type: 'awake' };

/** A message from a member thread to its application. Messages are sent in the order in which the events occurred. */
export type ToApplication =
  | PieceMessage
  /** Messages at consecutive positions starting at `position`, along with their log indices. */
  | { readonly type: 'deliver'; readonly position: number; readonly indices: readonly number[]; payloads: Uint8Array[] }
  | { readonly type: 'restore'; readonly position: number; readonly stream: number }
  | { readonly type: 'snapshot'; readonly stream: number }
  /**
   * The results of successful requests. `calls` lists their call ids. `places` holds the log index and message position of each call, flattened as
   * `[index, position, index, position, ...]`.
   */
  | { readonly type: 'placed'; readonly calls: number[]; readonly places: number[] }
  | { readonly type: 'done'; readonly call: number; readonly result: unknown }
  | { readonly type: 'refused'; readonly call: number; readonly error: ErrorData }
  | { readonly type: 'noticed'; readonly what: string; readonly code: NoticeCode; readonly count: number }
  | { readonly type: 'leader-changed'; readonly change: LeaderChange }
  | { readonly type: 'dropped'; readonly index: number }
  | { readonly type: 'ended'; readonly error: ErrorData }
  | { readonly type: 'failed'; readonly error: ErrorData }
  | { readonly type: 'view'; readonly view: View }
  | { readonly type: 'are-you-awake' };

/**
 * A copy of the member's status and metrics, kept in the application thread. `Raft.status` and `Raft.metrics` are synchronous, so they read this copy
 * instead of asking the member thread.
 */
export interface View {
  /** The node's status; null until the node has started. */
  readonly status: ReturnType<MemberPort['status']> | null;
  readonly metrics: MemberMetrics;
}
