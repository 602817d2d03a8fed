import { brandErrorClass, ChaosError, messageOf } from '../base/errors.ts';
import type { RequestErrorCode, RequestReply } from './protocol/messages.ts';

/**
 * The error for a failed request to the cluster. Its code is either a `RequestErrorCode` or one of
 * `timeout`, `aborted`, `stopped`, `still-running`, `overloaded`, `too-large`, `bad-message`,
 * `bad-config`, `compacted`, `result-unknown`, `removed`, `stale-directory` and `cluster-mismatch`.
 */
export class RaftError extends ChaosError {
  override readonly name = 'RaftError';
  /**
   * True if the request did not and will never take effect. If false, it may have taken effect or
   * may still do so.
   */
  readonly definite: boolean;
  /**
   * The message's position in the delivery order, if it is known to be committed, as it always is
   * with `result-unknown`. Otherwise null.
   */
  readonly position: number | null;

  constructor(
    code: string,
    message: string,
    definite: boolean,
    options: { remedy?: string | undefined; cause?: unknown; position?: number | null } = {},
  ) {
    super(code, message, options);
    this.definite = definite;
    this.position = options.position ?? null;
  }

  /**
   * The HTTP status to respond with: 503 if the request definitely had no effect and is safe to
   * retry, 504 if it may have taken effect, and 400 or 413 if the request itself is invalid.
   * Express, Koa and Fastify use this property automatically.
   */
  get statusCode(): number {
    return httpStatusByCode[this.code] ?? (this.definite ? 503 : 504);
  }

  /**
   * Returns a copy of this error with `definite` set to false. Used when an earlier attempt at the
   * request may have taken effect.
   */
  toIndefinite(): RaftError {
    const { code, message, remedy, cause } = this;
    return new RaftError(code, message, false, { remedy, cause });
  }

  static {
    brandErrorClass(RaftError, 'RaftError');
  }
}

const httpStatusByCode: Readonly<Record<string, number>> = { 'bad-config': 400, 'bad-message': 400, 'too-large': 413 };

/**
 * Creates the error for requests to a stopped node. `failure` is the cause, or null if the user
 * stopped the node.
 */
export function stoppedError(failure: ChaosError | null, definite: boolean): RaftError {
  if (failure === null) {
    return new RaftError('stopped', 'the node was stopped', definite);
  }
  const { message, remedy } = failure;
  return new RaftError('stopped', `the node has stopped: ${message}`, definite, { remedy, cause: failure });
}

export function stillRunningError(running: readonly string[], timeoutMs: number, signal?: AbortSignal): RaftError {
  const when = signal?.aborted ? 'when `stop` was aborted' : `after ${timeoutMs} ms`;
  return new RaftError('still-running', `the node has stopped, but ${running.join(' and ')} still ran ${when}`, false, {
    remedy:
      'Do not close your store yet: call `stop` again to wait longer, or exit the process. Jobs, queries and state machines should end when their `signal` is aborted, and must not await `stop`, which waits for them.',
    cause: signal?.reason,
  });
}

export function abortedError(signal: AbortSignal, definite: boolean): RaftError {
  return new RaftError('aborted', 'the call was aborted by its signal', definite, { cause: signal.reason });
}

export function throwIfAborted(signal: AbortSignal | undefined, definite: boolean): void {
  if (signal?.aborted) {
    throw abortedError(signal, definite);
  }
}

/**
 * The remedy for a directory that its node cannot use. Every node may report the same problem, so
 * no remedy gives up a directory before a working cluster has taken over.
 */
export function replacementRemedy(node = 'this node'): string {
  return (
    `Keep all data directories. If the other nodes still commit writes, replace ${node}: start a node with \`join\`, a new name and a new directory, ` +
    'and call `addMember` and `removeMember`. Otherwise see "Recovering from permanent quorum loss" in docs/raft/operations.md.'
  );
}

/**
 * The reason the other members permanently reject this node: either it was removed, or its
 * directory is a copy or an old backup.
 */
export type ExclusionReason = 'removed' | 'stale-directory';

export function exclusionError(exclusion: ExclusionReason, definite: boolean): RaftError {
  if (exclusion === 'removed') {
    return new RaftError('removed', 'this node was removed from the cluster', definite, {
      remedy: 'Send requests to another node. Stop this one, or add it again with `addMember`.',
    });
  }
  const message = "this node's data directory is a copy or an old backup: a peer has seen a newer incarnation";
  return new RaftError('stale-directory', message, definite, {
    remedy: `Send requests to another node, and stop this one. ${replacementRemedy()}`,
  });
}

/**
 * Creates the error for an application database that contains messages the cluster does not have.
 */
export function databaseMismatchError(detail: string): RaftError {
  const summary = "the application's database may belong to another cluster, or to an earlier state of this one";
  return new RaftError('cluster-mismatch', `${summary}: ${detail}`, true, {
    remedy:
      "Keep this database, which may have the only copy of its messages. Check that `path` is the node's original directory. If you mean to go back to the cluster's state, move the database aside and restart.",
  });
}

const replyMessages: Record<RequestErrorCode, string> = {
  'no-leader': 'no leader is currently known',
  'not-leader': 'the node that received the request is no longer the leader',
  'leadership-lost': 'leadership was lost before the request was committed; it may still commit',
  overloaded: 'too many pending requests; retry later',
  'change-replaced': 'another membership change removed a member while this one waited for a new voter',
  transferring: 'a leadership transfer is in progress; retry shortly',
  'transfer-failed': 'the transfer target is silent, or did not catch up and become leader within an election timeout',
  'not-a-voter': 'only a voter can become leader',
  'change-in-progress': 'another membership change is in progress; retry later',
  'leader-too-new': 'the new leader has not committed an entry in its term yet; retry shortly',
  'bad-membership': 'member names must be unique, and at least one member must be a voter',
  'membership-changed': 'the members are no longer the expected ones',
  'no-live-majority':
    'a majority of the future voters is down, stuck or far behind, so the change would stop the cluster; the voters have not changed',
  'not-caught-up':
    'a new member did not catch up (see its `onNotice` output); it remains a learner, and the voters have not changed',
  'session-expired': 'the session was evicted, or lost in a restore; it is unknown whether the message was delivered',
  'already-acknowledged': 'the session already acknowledged this message and no longer stores its position',
  'out-of-order': 'the message arrived before the one that it must follow; send that one, and then this one again',
  overtaken: 'a later message of the session was delivered, so this one never will be; send it as a new message',
  deposed: 'this node is no longer the leader of the term in which the task started',
};

export function errorFromReply(reply: RequestReply & { readonly ok: false }): RaftError {
  return new RaftError(reply.code, replyMessages[reply.code], reply.definite);
}

/** The remedies for the error codes that mean that no file descriptor is free. */
export const descriptorRemedies: Readonly<Record<string, string> & Record<'EMFILE' | 'ENFILE', string>> = {
  EMFILE: 'Close files or connections of this process, or raise its limit (`ulimit -n`).',
  ENFILE: 'Close files or connections on this machine, or raise its limit (`fs.file-max`).',
};

const diskRemedies: Readonly<Record<string, string>> = {
  ENOSPC: 'Free up disk space outside the data directory, or enlarge the disk.',
  EDQUOT: 'Free up disk space outside the data directory, or raise the quota.',
  EIO: 'Repair the disk, or move the whole data directory to another one.',
  EROFS: 'Check the disk, and mount it writable.',
  EACCES: 'Grant the user of this process access to the directory and its files.',
  EPERM: 'Grant the user of this process access to the directory and its files.',
  ENOENT: 'Find out what deleted or moved files of the running node, and move them back. Older copies are not safe.',
};

/** Copies a disk error for the user, adding the `remedy` for its code if the error has none. */
export function withDiskRemedy(error: ChaosError): ChaosError {
  const { code, message } = error;
  const remedy = error.remedy ?? `${diskRemedies[code] ?? 'Fix the cause of this error.'} Then restart the node.`;
  return new ChaosError(code, message, { remedy, cause: error });
}

/**
 * Creates the error for a state that the protocol should never reach. Either this library has a
 * bug, or the disk has lost synced data.
 */
export function invariantError(thrown: unknown): ChaosError {
  return new ChaosError('invariant-violation', messageOf(thrown), {
    remedy: `Copy the directory for a bug report, and restart the node. Go on only if it stops again. ${replacementRemedy()}`,
    cause: thrown,
  });
}
