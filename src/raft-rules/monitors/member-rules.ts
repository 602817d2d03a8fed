// Compares the members of nodes whose logs end with the same committed entry.
//
// A system that switches members when it applies their entry may do so at any later time, and again
// after a restart. So a difference counts only if a leader has been seen to switch before the
// commit, as in section 4.1 of the dissertation. Otherwise only `status` can show it.

import { checkSameMembers } from '../invariants.ts';
import { formatMemberSet, type TraceEvent } from '../trace.ts';
import type { TracedNode } from './traced-node.ts';

export class MemberRules {
  /** For each index and term, the first node whose log ended there. */
  readonly #witnesses = new Map<string, { readonly node: string; readonly members: string }>();
  /** The members of nodes with empty logs. One that joins may be started with other members. */
  readonly #initial = new Set<string>();

  /** Forgets the oldest witnesses, up to the first whose entry is still in some log. */
  compact(minIndex: number): void {
    for (const key of this.#witnesses.keys()) {
      if (Number.parseInt(key, 10) >= minIndex) {
        return;
      }
      this.#witnesses.delete(key);
    }
  }

  /** Must be called before the line changes the node's state. */
  beforeLine(node: TracedNode, line: TraceEvent): void {
    const { name, log } = node;
    if (log.last === 0) {
      this.#initial.add(formatMemberSet(node.members));
    } else if (log.last === node.commitIndex && node.members.length > 0 && hasSwitched(node, line)) {
      const own = { node: name, members: formatMemberSet(node.members) };
      const other = this.#witnesses.getOrInsertComputed(`${log.last} ${log.termAt(log.last)}`, () => own);
      if (!this.#initial.has(own.members) || !this.#initial.has(other.members)) {
        node.cluster.findings.report(checkSameMembers(log.last, own, other));
      }
    }
  }
}

/**
 * Whether the line shows that the node has finished processing its last entry. Others, such as a
 * heartbeat on another thread, may come between a snapshot and its `members` line.
 */
function hasSwitched(node: TracedNode, line: TraceEvent): boolean {
  const { role, term, log, members, newMembers, recoveredStart } = node;
  // A store may keep a log that its snapshot has replaced, until the next append overwrites it.
  if (members !== newMembers || log.last === recoveredStart || !node.isIn(term)) {
    return false;
  }
  if (role === 'leader') {
    return log.termAt(log.last) === term && (line.event === 'send' || line.event === 'append');
  }
  return line.event === 'send' && line.kind === 'append-accepted' && line.term === term && line.index === log.last;
}
