// Checks a node's responses against the requests before them in its own trace. That finds a wrong
// vote, acknowledgement or read when it is sent, even if it does no harm in this run.
//
// It needs every message of one boot. A request is traced before the step that handles it, and a
// response after that step, so each rule allows for any state between the two.

import type { RuleViolation } from '../../checker/protocol.ts';
import { checkReadQuorum } from '../guarantees.ts';
import { checkAckOffered, checkElectionRestriction, type LogView } from '../invariants.ts';
import type { MessageTrace, TracedMember } from '../trace.ts';

interface NodeView {
  readonly log: LogView;
  readonly commitIndex: number;
  readonly members: readonly TracedMember[];
}

interface ForwardedRead {
  /** The position of the request among the node's messages. */
  readonly position: number;
  readonly members: readonly TracedMember[];
}

const leaderKinds = ['append-entries', 'install-snapshot'];
const followerKinds = ['append-accepted', 'append-rejected', 'snapshot-ack'];

export class ResponseMonitor {
  readonly #hasLeases: boolean;
  #position = 0;
  /** By term, the highest index that its leader has sent, or has compared with this node's log. */
  readonly #offered = new Map<number, number>();
  /** By candidate, its latest request if its log was behind when that arrived. */
  readonly #staleRequests = new Map<string, { readonly request: MessageTrace; readonly violation: RuleViolation }>();
  readonly #reads = new Map<string, ForwardedRead>();
  /** By follower, the position of the last message to it, and of the last before its response. */
  readonly #asked = new Map<string, number>();
  readonly #answered = new Map<string, number>();

  constructor({ hasLeases }: { readonly hasLeases: boolean }) {
    this.#hasLeases = hasLeases;
  }

  /** `view` is undefined until the node has traced what it recovered from its disk. */
  onReceive(message: MessageTrace, view: NodeView | undefined): void {
    const { kind, from, term, index, requestId } = message;
    this.#position++;
    if (leaderKinds.includes(kind)) {
      this.#offered.set(term, Math.max(index ?? 0, this.#offered.get(term) ?? 0));
    } else if (followerKinds.includes(kind)) {
      this.#answered.set(from, this.#asked.get(from) ?? 0);
    } else if (kind === 'request-vote' && view !== undefined) {
      const violation = checkCandidate(message, view.log);
      if (violation !== null) {
        this.#staleRequests.set(from, { request: message, violation });
      }
    } else if (kind === 'forward-read' && view !== undefined && !this.#reads.has(`${from} ${requestId}`)) {
      this.#reads.set(`${from} ${requestId}`, { position: this.#position, members: view.members });
    }
  }

  onSend(message: MessageTrace, view: NodeView): RuleViolation | null {
    const { kind, from, to, term, index, granted } = message;
    this.#position++;
    if (leaderKinds.includes(kind)) {
      this.#asked.set(to, this.#position);
    }

    switch (kind) {
      case 'append-accepted':
        return checkAckOffered(from, to, index ?? 0, Math.max(view.commitIndex, this.#offered.get(term) ?? 0), term);
      case 'vote': {
        // By now the winner may have replaced the log, so the sentence describes the earlier one.
        const stale = this.#staleRequests.get(to);
        const isGranted = granted === true && stale?.request.term === term;
        return isGranted && checkCandidate(stale.request, view.log) !== null ? stale.violation : null;
      }
      case 'read-index':
        return this.#checkRead(message, view);
      default:
        return null;
    }
  }

  #checkRead({ from, to, term, index, requestId }: MessageTrace, { members }: NodeView): RuleViolation | null {
    const read = this.#reads.get(`${to} ${requestId}`);
    this.#reads.delete(`${to} ${requestId}`);
    // If the members have changed meanwhile, it is unknown whose majority was needed.
    if (read === undefined || index === null || this.#hasLeases || read.members !== members) {
      return null;
    }
    const responders = [...this.#answered].filter(([, position]) => position > read.position).map(([peer]) => peer);
    return checkReadQuorum(from, term, [from, ...responders], [members]);
  }
}

function checkCandidate({ from, to, term, index, lastTerm }: MessageTrace, log: LogView): RuleViolation | null {
  const candidateLog = { start: 0, last: index ?? 0, termAt: () => lastTerm ?? term };
  return checkElectionRestriction(to, log, from, candidateLog, term);
}
