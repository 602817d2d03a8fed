import { type Clock, nowMs } from '../base/ports/clock.ts';

/** The kind of notice. Codes are stable across versions, so alerts can rely on them. */
export type NoticeCode =
  /**
   * A connecting node was rejected because it is not a member (`unknown-node`), belongs to a different cluster (`other-cluster`), or was trying to
   * reach a different node (`wrong-node`).
   */
  | 'unknown-node'
  | 'other-cluster'
  | 'wrong-node'
  /**
   * A connection was closed because the other side did not identify itself (`no-greeting`) or sent invalid data (`bad-connection`), or because there
   * were too many connections (`too-many-connections`).
   */
  | 'no-greeting'
  | 'bad-connection'
  | 'too-many-connections'
  /** This node was removed from the cluster. */
  | 'removed'
  /** A removed node is still trying to connect. */
  | 'former-member'
  /** A member is using a different directory than before, so it may have lost its data. */
  | 'other-directory'
  /** This node's directory is a copy or an old backup. It has no record of a later start of this node, which another member remembers. */
  | 'old-directory'
  /** A delayed connection arrived from a peer's previous process, which has since exited. */
  | 'earlier-life'
  /** A certificate was rejected or belongs to a different node. */
  | 'untrusted'
  /**
   * This node's certificate expires soon (`ending-certificate`) or has expired (`expired-certificate`), or its replacement is unusable
   * (`bad-certificate`).
   */
  | 'ending-certificate'
  | 'expired-certificate'
  | 'bad-certificate'
  /** Another node rejected this one for a reason that has no dedicated code. */
  | 'refused'
  /** A member has been disconnected for 5 seconds, or its address is invalid. A `reachable` notice follows when it reconnects. */
  | 'unreachable'
  | 'reachable'
  /** For 5 seconds, this node has had more data for a member than the connection carries. */
  | 'slow-link'
  | 'bad-message'
  | 'failed-disk'
  /** A disk call has been in progress for more than 5 seconds. A `slow-disk` notice follows when it completes. */
  | 'hanging-disk'
  | 'slow-disk'
  /** A file cannot be opened (`EMFILE`, `ENFILE`), and the node keeps retrying. A `file-descriptors-free` notice follows when it succeeds. */
  | 'no-file-descriptors'
  | 'file-descriptors-free'
  /** An incomplete record, not known to have been synced, was dropped from the log at startup. */
  | 'unfinished-write'
  /** At startup, `peers` differed from the stored members. */
  | 'other-members';

/**
 * The reason this node rejects an incoming connection. `who` describes the connecting node. It is inserted after the word "refused" in the notice.
 */
export interface Refusal {
  readonly code: NoticeCode;
  readonly who: string;
}

/** Reports a notice to the user. `count` is the number of events that it covers. */
export type Tell = (what: string, code: NoticeCode, count: number) => void;

/** The number of recent notices that this node remembers in order to suppress duplicates. */
const maxNotices = 64;
/**
 * The rate-limiting window, in milliseconds, for notices that anyone who can connect to this node can trigger. After one is reported, further notices
 * with the same code are suppressed until the window ends. The next report includes their count.
 */
const countingMs = 60_000;

/**
 * The codes of notices that anyone who can connect to this node can trigger. Suppressing identical notices is not enough for these, because the
 * sender can vary the text, for example by using a new name each time. They are rate-limited by code instead.
 */
const causedByOutsiders: readonly NoticeCode[] = [
  'unknown-node',
  'other-cluster',
  'wrong-node',
  'no-greeting',
  'bad-connection',
  'too-many-connections',
  'bad-message',
];

/** Suppresses duplicate notices, so a node that retries every few milliseconds is reported only once. */
export class Notices {
  readonly #clock: Clock;
  readonly #tell: Tell;
  readonly #told = new Set<string>();
  /** For each notice code that outsiders can trigger, the time of the last report and the number of events since then. */
  readonly #counted = new Map<NoticeCode, { sinceMs: number; count: number }>();

  constructor(clock: Clock, tell: Tell) {
    this.#clock = clock;
    this.#tell = tell;
  }

  notice(what: string, code: NoticeCode): void {
    if (this.#told.has(what)) return;
    const atMs = nowMs(this.#clock);
    const counted = this.#counted.get(code);
    if (counted !== undefined && atMs - counted.sinceMs < countingMs) {
      counted.count++;
      return;
    }
    const count = 1 + (counted?.count ?? 0);
    if (causedByOutsiders.includes(code)) this.#counted.set(code, { sinceMs: atMs, count: 0 });
    for (const oldest of this.#told) {
      if (this.#told.size < maxNotices) break;
      this.#told.delete(oldest);
    }
    this.#told.add(what);
    this.#tell(count === 1 ? what : `${what}; and ${count - 1} more like that since the last notice`, code, count);
  }

  /** Forgets earlier notices, so they are reported again if their cause persists. */
  forget(): void {
    this.#told.clear();
    this.#counted.clear();
  }
}
