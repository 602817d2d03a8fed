import { ChaosError, recognizeCopies } from '../base/errors.ts';
import type { Answer, AnswerCode } from './protocol/messages.ts';

/**
 * The error for a failed request to the cluster. Its code is either an `AnswerCode` or one of `timeout`, `stopped`, `overloaded`, `too-large`,
 * `bad-message`, `bad-config`, `compacted`, `result-unknown`, `removed`, `old-directory` and `other-cluster`.
 */
export class RaftError extends ChaosError {
  override readonly name = 'RaftError';
  /** True if the request did not and will never take effect. If false, it may have taken effect or may still do so. */
  readonly definite: boolean;
  /** The position of the committed message if the code is `result-unknown`, otherwise null. */
  readonly position: number | null;

  constructor(
    code: string,
    message: string,
    definite: boolean,
    options: { remedy?: string | undefined; cause?: unknown; position?: number } = {},
  ) {
    super(code, message, options);
    this.definite = definite;
    this.position = options.position ?? null;
  }

  /**
   * The HTTP status to respond with: 503 if the request definitely had no effect and is safe to retry, 504 if it may have taken effect, and 400 or
   * 413 if the request itself is invalid. Express, Koa and Fastify use this property automatically.
   */
  get statusCode(): number {
    return statusOfRefusals[this.code] ?? (this.definite ? 503 : 504);
  }

  /** Returns a copy of this error with `definite` set to false. Used when an earlier attempt at the request may have taken effect. */
  indefinite(): RaftError {
    const { code, message, remedy, cause } = this;
    return new RaftError(code, message, false, { remedy, cause });
  }

  static {
    recognizeCopies(RaftError, 'RaftError');
  }
}

const statusOfRefusals: Readonly<Record<string, number>> = { 'bad-config': 400, 'bad-message': 400, 'too-large': 413 };

/** Creates the error for requests to a stopped node. `failure` is the cause, or null if the user stopped the node. */
export function stoppedError(failure: ChaosError | null, definite: boolean): RaftError {
  if (failure === null) return new RaftError('stopped', 'the node was stopped', definite);
  const { message, remedy } = failure;
  return new RaftError('stopped', `the node has stopped: ${message}`, definite, { remedy, cause: failure });
}

/** The reason the other members permanently reject this node: either it was removed, or its directory is a copy or an old backup. */
export type Exclusion = 'removed' | 'old-directory';

export function exclusionError(exclusion: Exclusion, definite: boolean): RaftError {
  if (exclusion === 'removed') {
    return new RaftError('removed', 'this node was removed from the members', definite, {
      remedy: 'Ask another node. Stop this one, or add it again with `changeMembership`.',
    });
  }
  const what = 'the directory of this node is a copy or an old backup: a member has met a later start of the node';
  return new RaftError('old-directory', what, definite, {
    remedy: 'Ask another node. Stop this one, and let it join under a new name, on an empty directory.',
  });
}

/** Creates the error for an application database that contains messages the cluster does not have. */
export function otherCluster(what: string): RaftError {
  const whose = "the application's database belongs to another cluster, or to an earlier state of this one";
  return new RaftError('other-cluster', `${whose}: ${what}`, true, {
    remedy: 'Begin with an empty database, or with a copy of that of another node.',
  });
}

const words: Record<AnswerCode, string> = {
  'no-leader': 'this node knows no leader at the moment',
  'not-leader': 'the node that received the request is no longer the leader',
  'leadership-lost': 'the leader was deposed before the request was committed; it may still be',
  overloaded: 'too many requests wait for the cluster; ask again when some are answered',
  'change-replaced': 'another change replaced this one while new members were catching up; the voters have not changed',
  transferring: 'the leader is transferring its leadership; ask again in a moment',
  'transfer-failed': 'the other node did not become the leader within an election time-out',
  'not-a-voter': 'only a voter can lead',
  'change-in-progress': 'another change of the membership is in progress; ask again later',
  'leader-too-new': 'the new leader has not committed an entry yet; ask again in a moment',
  'bad-membership': 'members need different names, and at least one of them must be a voter',
  'not-caught-up':
    'a new member does not answer or is refused, see its notices; it stays a learner, and the voters have not changed',
  'session-expired': 'newer sessions have replaced this one; it is unknown whether the message was delivered',
  'already-acknowledged': 'the session has acknowledged this message and forgotten its position',
  deposed: 'this node no longer leads in the term of this work',
};

export function errorOfAnswer(answer: Answer & { readonly ok: false }): RaftError {
  return new RaftError(answer.code, words[answer.code], answer.definite);
}

/** The remedies for the error codes that mean that no file descriptor is free. */
export const descriptorRemedies: Readonly<Record<string, string> & Record<'EMFILE' | 'ENFILE', string>> = {
  EMFILE: 'Close files or connections of this process, or raise its limit (`ulimit -n`).',
  ENFILE: 'Close files or connections on this machine, or raise its limit (`fs.file-max`).',
};

const diskRemedies: Readonly<Record<string, string>> = {
  ENOSPC: 'Make room on the disk.',
  EDQUOT: 'Make room on the disk, or raise the quota.',
  EIO: 'Repair or replace the disk.',
  EROFS: 'Check the disk, and mount it writable.',
  EACCES: 'Give the user of this process access to the directory and its files.',
  EPERM: 'Give the user of this process access to the directory and its files.',
  ENOENT: 'Find out what deleted or moved files of the running node, and put them back.',
};

/** Copies a disk error for the user, adding the `remedy` for its code if the error has none. */
export function failedDisk(error: ChaosError): ChaosError {
  const { code, message } = error;
  const remedy = error.remedy ?? `${diskRemedies[code] ?? 'Fix the cause of this error.'} Then start the node again.`;
  return new ChaosError(code, message, { remedy, cause: error });
}

/** Creates the error for a state that the protocol should never reach. Either this library has a bug, or the disk has lost synced data. */
export function brokenInvariant(thrown: unknown): ChaosError {
  return new ChaosError('broken-invariant', thrown instanceof Error ? thrown.message : String(thrown), {
    remedy:
      'Keep a copy of the directory for a bug report. Then start the node again. If it stops again, replace it: add a node with a new name and an empty directory, and remove this one from the members.',
    cause: thrown,
  });
}
