// *Notices* are a node's messages to its operator, such as "a peer is unreachable". They go to the
// `onNotice` callback. This file lists their codes, and suppresses repeats.

import { type Clock, nowMs } from '../base/ports/clock.ts';

/** The kind of notice. Codes are stable across versions, so alerts can rely on them. */
export type NoticeCode =
  /**
   * A connecting node was rejected because it is not a member (`unknown-node`), belongs to a
   * different cluster (`cluster-mismatch`), or was trying to reach a different node (`wrong-node`).
   */
  | 'unknown-node'
  | 'cluster-mismatch'
  | 'wrong-node'
  /**
   * A connection was closed because the other side did not identify itself (`handshake-timeout`) or
   * sent invalid data (`bad-connection`), or because there were too many connections
   * (`too-many-connections`).
   */
  | 'handshake-timeout'
  | 'bad-connection'
  | 'too-many-connections'
  /** A peer was rejected because its settings would make lease reads unsafe. */
  | 'lease-mismatch'
  /**
   * For 5 seconds, this node has had an empty log and no leader. It forms no new cluster, because
   * some of its peers have not said that they are new.
   */
  | 'awaiting-peers'
  /** At startup, `assumeNew` was still set, although the cluster has formed. */
  | 'already-formed'
  /** This node was removed from the cluster. */
  | 'removed'
  /** A removed node is still trying to connect. */
  | 'former-member'
  /** A member is using a different directory than before, so it may have lost its data. */
  | 'directory-mismatch'
  /**
   * This node's data directory is a copy or an old backup: another member has seen a more recent
   * start of this node than the directory records.
   */
  | 'stale-directory'
  /** This leader has found that a follower lacks entries which it had acknowledged. */
  | 'member-rolled-back'
  /** A delayed connection arrived from a peer's previous process, which has since exited. */
  | 'stale-incarnation'
  /** A peer has another `secret`, or its certificate was rejected or belongs to another node. */
  | 'untrusted'
  /** This node has started with `allowUnauthenticated`. */
  | 'unauthenticated'
  /**
   * This node's certificate expires soon (`expiring-certificate`) or has expired
   * (`expired-certificate`), or its replacement is unusable (`bad-certificate`).
   */
  | 'expiring-certificate'
  | 'expired-certificate'
  | 'bad-certificate'
  /** Another node rejected this one for a reason that has no dedicated code. */
  | 'refused'
  /**
   * A member has been disconnected for 5 seconds, or its address is invalid. A `reachable` notice
   * follows when it reconnects.
   */
  | 'unreachable'
  | 'reachable'
  /** For 5 seconds, this node has had more data for a member than the connection carries. */
  | 'slow-link'
  /**
   * The state machine hangs, or is half of `requestTimeoutMs` or 16 MiB behind. Overload of the
   * whole cluster does not cause that. Reported at most once a minute.
   */
  | 'slow-apply'
  /**
   * The leader has stopped keeping old log entries for a lagging follower, because they are too
   * many or damaged. The follower will need a new snapshot.
   */
  | 'catch-up-abandoned'
  /** A job of `whileLeading` has thrown. It will run again, on another node if possible. */
  | 'job-failed'
  /** A peer sent an invalid message. */
  | 'bad-message'
  /** This node cannot persist the ID by which it recognizes a new member's data directory. */
  | 'disk-error'
  /**
   * A disk call has been pending for more than 5 seconds, in the disk or in the queue of libuv's
   * thread pool. A `slow-disk` notice follows when it completes.
   */
  | 'hanging-disk'
  | 'slow-disk'
  /**
   * A file cannot be opened (`EMFILE`, `ENFILE`), and the node keeps retrying. A
   * `file-descriptors-free` notice follows when it succeeds.
   */
  | 'no-file-descriptors'
  | 'file-descriptors-free'
  /** An incomplete record, not known to have been synced, was dropped from the log at startup. */
  | 'torn-write'
  /** At startup, `peers` differed from the stored members. */
  | 'peers-mismatch';

/**
 * These notices come with ordinary restarts, membership changes, load and port scans. All others
 * need an operator, so they become process warnings if there is no `onNotice`.
 */
export const routineCodes: readonly NoticeCode[] = [
  'unknown-node',
  'handshake-timeout',
  'bad-connection',
  'removed',
  'former-member',
  'stale-incarnation',
  'unreachable',
  'reachable',
  'slow-link',
  'slow-disk',
  'catch-up-abandoned',
  'file-descriptors-free',
  'torn-write',
];

/**
 * The reason this node rejects an incoming connection. `description` follows "rejected connection:"
 * in the notice, and is sent to the other node.
 */
export interface ConnectionRejection {
  readonly code: NoticeCode;
  readonly description: string;
}

/** Reports a notice to the user. `count` is the number of events that it covers. */
export type NoticeListener = (message: string, code: NoticeCode, count: number) => void;

/** The number of recent notices that this node remembers in order to suppress duplicates. */
const maxNotices = 64;
/**
 * The rate-limiting window, in milliseconds, for notices that anyone who can connect to this node
 * can trigger. After one is reported, further notices with the same code are suppressed until the
 * window ends. The next report includes their count.
 */
const rateLimitWindowMs = 60_000;

/**
 * The codes of notices that anyone who can connect to this node can trigger. Suppressing identical
 * notices is not enough for these, because the sender can vary the text, for example by using a new
 * name each time. They are rate-limited by code instead. So is `slow-apply`, whose figures vary.
 */
const rateLimitedCodes: readonly NoticeCode[] = [
  'unknown-node',
  'cluster-mismatch',
  'lease-mismatch',
  'wrong-node',
  'handshake-timeout',
  'bad-connection',
  'too-many-connections',
  'bad-message',
  'slow-apply',
];

/**
 * Suppresses duplicate notices, so a node that retries every few milliseconds is reported only
 * once.
 */
export class NoticeFilter {
  readonly #clock: Clock;
  readonly #listener: NoticeListener;
  readonly #reported = new Set<string>();
  /**
   * For each notice code that outsiders can trigger, the time of the last report and the number of
   * events since then.
   */
  readonly #rateLimits = new Map<NoticeCode, { sinceMs: number; count: number }>();

  constructor(clock: Clock, listener: NoticeListener) {
    this.#clock = clock;
    this.#listener = listener;
  }

  report(message: string, code: NoticeCode): void {
    if (this.#reported.has(message)) {
      return;
    }

    const timeMs = nowMs(this.#clock);
    const rateLimit = this.#rateLimits.get(code);
    if (rateLimit !== undefined && timeMs - rateLimit.sinceMs < rateLimitWindowMs) {
      rateLimit.count++;
      return;
    }
    const count = 1 + (rateLimit?.count ?? 0);
    if (rateLimitedCodes.includes(code)) {
      this.#rateLimits.set(code, { sinceMs: timeMs, count: 0 });
    }

    // A set iterates in insertion order, so this makes room by forgetting the oldest notices.
    for (const oldest of this.#reported) {
      if (this.#reported.size < maxNotices) {
        break;
      }
      this.#reported.delete(oldest);
    }
    this.#reported.add(message);
    this.#listener(count === 1 ? message : `${message} (${count - 1} similar notices suppressed)`, code, count);
  }

  /** Forgets earlier notices, so they are reported again if their cause persists. */
  reset(): void {
    this.#reported.clear();
    this.#rateLimits.clear();
  }
}
