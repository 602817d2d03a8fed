// Nodes that have committed the same log must report the same members. But two status responses
// with different members do not prove a bug, because:
//
// - a library may use a configuration once it is appended, so the members can be ahead of the
//   commit index, and can be rolled back;
// - another library may wait until it is applied, so the members can be behind the commit index;
// - `status` may read the members and the indexes at different moments.
//
// So such a difference only opens a *dispute* between the two nodes. Both must then commit every
// entry that either of them had when the dispute began. If their members stay unchanged for a long
// time after that, while no fault affects them, the dispute is a violation.

import { formatList, formatMember } from '../../base/format.ts';
import type { Deadline } from '../../base/ports/clock.ts';
import type { RuleViolation } from '../../checker/protocol.ts';
import type { ReportedStatus } from '../../cluster/reports.ts';

/** By default, a node has this long to apply a configuration that it has committed. */
const defaultTimeoutMs = 10_000;

export function disputeTimeoutMsOf(convergenceMs = 0): number {
  return Math.max(defaultTimeoutMs, convergenceMs);
}

interface MemberMonitorDeps {
  readonly timeoutMs?: number | undefined;
  readonly createDeadline: (timeoutMs: number) => Deadline;
  readonly isFaulted: (node: string) => boolean;
  /** This is called at most once. */
  readonly onViolation: (violation: RuleViolation) => void;
}

interface Report {
  readonly status: ReportedStatus;
  readonly members: string;
}

interface Dispute {
  readonly nodes: readonly string[];
  /** Both nodes must commit up to this index. */
  readonly goal: number;
  deadline?: Deadline;
  /** The nodes that have reported the same members again after the deadline. */
  readonly confirmedBy: Set<string>;
}

export class MemberMonitor {
  readonly timeoutMs: number;
  /** These nodes have reported members. In some libraries, only a leader does. */
  readonly nodes = new Set<string>();
  readonly #deps: MemberMonitorDeps;
  readonly #reports = new Map<string, Report>();
  #disputes: Dispute[] = [];
  #hasViolation = false;

  constructor(deps: MemberMonitorDeps) {
    this.#deps = deps;
    this.timeoutMs = disputeTimeoutMsOf(deps.timeoutMs);
  }

  get hasViolation(): boolean {
    return this.#hasViolation;
  }

  get hasDispute(): boolean {
    return this.#disputes.length > 0;
  }

  /**
   * `status` is null if the node did not respond. `isAtRest` says that no membership change can be
   * in progress, so that nodes must agree even if they report no commit index.
   */
  observe(node: string, status: ReportedStatus | null, isAtRest = false): void {
    const members = status === null || this.#deps.isFaulted(node) ? null : describeMembers(status);
    if (members !== this.#reports.get(node)?.members) {
      this.#disputes = this.#disputes.filter(({ nodes }) => !nodes.includes(node));
    }
    if (status === null || members === null) {
      this.#reports.delete(node);
      return;
    }

    const report = { status, members };
    this.nodes.add(node);
    this.#reports.set(node, report);
    for (const other of this.#reports.values()) {
      if (other.members !== members && !this.#hasViolation) {
        this.#pursue(report, other, isAtRest);
      }
    }
  }

  /** Opens or continues the dispute between two nodes, and reports it once it is a violation. */
  #pursue(latest: Report, other: Report, isAtRest: boolean): void {
    const statuses = [latest.status, other.status];
    const nodes = statuses.map(({ node }) => node);
    let dispute = this.#disputes.find((each) => nodes.every((node) => each.nodes.includes(node)));
    if (dispute === undefined) {
      const goal = Math.max(...statuses.map(({ lastIndex, commitIndex }) => lastIndex ?? commitIndex ?? 0));
      dispute = { nodes, goal, confirmedBy: new Set() };
      this.#disputes.push(dispute);
    }

    // Unless the cluster is at rest, the commit index must exceed the goal. The reported members
    // may come from an entry that was appended just after `status` read the indexes.
    const { goal, confirmedBy } = dispute;
    const hasCommitted = ({ commitIndex }: ReportedStatus): boolean =>
      isAtRest ? (commitIndex ?? goal) >= goal : (commitIndex ?? 0) > goal;
    // Without a no-op entry, only a client's write replaces a deposed leader's uncommitted change.
    const areLevelAtRest =
      isAtRest &&
      statuses.every(({ commitIndex, lastIndex = commitIndex }) => lastIndex === commitIndex) &&
      latest.status.commitIndex === other.status.commitIndex;
    if (!areLevelAtRest && !statuses.every(hasCommitted)) {
      return;
    }
    dispute.deadline ??= this.#deps.createDeadline(this.timeoutMs);
    if (dispute.deadline.isExpired() && confirmedBy.add(latest.status.node).size === nodes.length) {
      this.#report([latest, other]);
    }
  }

  #report(pair: readonly Report[]): void {
    // The node that fewer others agree with comes first, because it is the likelier culprit.
    const supportOf = ({ members }: Report) => [...this.#reports.values()].filter((each) => each.members === members);
    const reports = pair.toSorted((a, b) => supportOf(a).length - supportOf(b).length);
    const nodes = reports.map(({ status }) => status.node);
    const claims = reports.map(({ status: { node, commitIndex }, members }) => {
      return `${node} reports ${members}${commitIndex === undefined ? '' : ` at commit index ${commitIndex}`}`;
    });
    const sentence = `${formatList(nodes)} still disagree on the members ${this.timeoutMs / 1000} s after they caught up: ${claims.join(', but ')}`;
    this.#hasViolation = true;
    this.#deps.onViolation({ rule: 'same-members', nodes, sentence });
  }
}

/**
 * The roles that nodes must agree on. The last three occur during joint consensus. Any other role
 * is treated as a voter, because it may reflect only one node's local view.
 */
const comparedRoles = ['learner', 'incoming', 'outgoing', 'demoted'];

function describeMembers({ members }: ReportedStatus): string | null {
  if (!Array.isArray(members) || members.length === 0) {
    return null;
  }
  return formatList(
    members.map((member) => (comparedRoles.includes(member?.role) ? formatMember(member) : `${member?.id}`)).sort(),
  );
}
