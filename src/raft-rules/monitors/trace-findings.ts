// Decides which of the violations found in traces are proven. A system may trace only some kinds of
// events, and a missing acknowledgement, for example, proves nothing if acknowledgements are never
// traced. So each violation is held back until the traces contain every kind of event that it
// relies on.

import type { ProtocolRule, RuleViolation } from '../../checker/protocol.ts';
import type { Verdict } from '../invariants.ts';
import type { MessageTrace, TraceEvent } from '../trace.ts';

/**
 * Something that a system may or may not trace: a kind of event (`commit`), a kind of message with
 * its direction (`send vote`), or one of these optional details:
 * - `position`: how many broadcast messages the node has delivered up to some log index.
 * - `configuration entry`: a log entry that lists the members.
 * - `members before their commit`: a leader uses a configuration as soon as it has appended it.
 * - `read without a lease`: a read for which the leader must first hear from a majority.
 */
type Evidence =
  | TraceEvent['event']
  | `${MessageTrace['event']} ${string}`
  | 'position'
  | 'configuration entry'
  | 'members before their commit'
  | 'read without a lease';

/** These events show a node's log. */
const logEvents: readonly Evidence[] = ['recovered', 'role', 'append'];

/** The rules that traces can decide, with the events that each needs. */
const requiredEvents = new Map<ProtocolRule, readonly Evidence[]>([
  ['election-safety', ['role']],
  ['one-vote', ['send vote']],
  ['election-restriction', [...logEvents, 'receive request-vote', 'send vote']],
  ['vote-majority', ['role', 'members', 'receive vote']],
  ['leader-append-only', logEvents],
  ['leader-completeness', [...logEvents, 'commit']],
  ['log-matching', logEvents],
  ['commit-majority', [...logEvents, 'commit', 'members', 'receive append-accepted']],
  ['commit-term', [...logEvents, 'commit', 'members', 'receive append-accepted']],
  ['state-machine-safety', [...logEvents, 'commit']],
  ['follower-progress', [...logEvents, 'send append-accepted']],
  ['durable-vote', ['recovered', 'send vote']],
  ['durable-log', [...logEvents, 'send append-accepted']],
  ['current-term', ['role', 'send', 'receive']],
  ['snapshot', [...logEvents, 'commit', 'snapshot']],
  ['one-change', [...logEvents, 'commit', 'members', 'receive append-accepted', 'configuration entry']],
  [
    'membership-change',
    [...logEvents, 'commit', 'send append-accepted', 'receive append-accepted', 'members before their commit'],
  ],
  ['fresh-read', [...logEvents, 'commit', 'read']],
  ['current-leader', ['role', 'members', 'send', 'receive', 'read', 'read without a lease']],
  ['same-delivery', ['recovered', 'position']],
]);

/**
 * Features that many runs never use. If one is absent from the traces, the rules that need it are
 * not listed as unchecked.
 */
const optionalFeatures: readonly Evidence[] = [
  'snapshot',
  'configuration entry',
  'members before their commit',
  'read',
  'position',
];

/** Collects violations, and the kinds of events that any node has traced. */
export class TraceFindings {
  /** The time of the line that is being checked. */
  timeNs = 0;
  /**
   * For each node, the earliest time at which it may have installed a snapshot. From then on, its
   * log is known only if the system traces `snapshot` lines.
   */
  readonly #snapshotTimesNs = new Map<string, number>();
  /** For each node, the time of the last line that showed where its log ends. */
  readonly #confirmedNs = new Map<string, number>();
  readonly #seen = new Set<Evidence>();
  readonly #held = new Map<string, { readonly violation: RuleViolation; readonly needs: readonly Evidence[] }>();

  /** Records that some trace contains this kind of evidence. */
  note(evidence: Evidence): void {
    this.#seen.add(evidence);
  }

  noteMessage({ event, kind, granted, index, to }: MessageTrace): void {
    // A message counts as evidence only if it has the field that the rules need: `granted` for a
    // vote, and `index` for any other kind except a vote request.
    const isComplete = kind === 'vote' ? typeof granted === 'boolean' : index !== null || kind === 'request-vote';
    if (isComplete) {
      this.note(`${event} ${kind}`);
    }
    if (kind === 'install-snapshot') {
      this.#notePossibleSnapshot(to, this.timeNs);
    }
  }

  /**
   * Notes that a line shows where a node's log ends. If the log has jumped ahead, the node may have
   * installed a snapshot since the last such line, without tracing it.
   */
  noteLogEnd(node: string, { hasJumped = false } = {}): void {
    if (hasJumped) {
      this.#notePossibleSnapshot(node, this.#confirmedNs.get(node) ?? Number.NEGATIVE_INFINITY);
    }
    this.#confirmedNs.set(node, this.timeNs);
  }

  /** Whether a later line may still reveal an untraced snapshot before this violation. */
  mayBeExcused(violation: RuleViolation): boolean {
    const { nodes, timeNs = 0 } = violation;
    const { needs } = [...this.#held.values()].find((held) => held.violation === violation)!;
    const isUnconfirmed = (node: string) => (this.#confirmedNs.get(node) ?? timeNs) <= timeNs;
    return this.#missing(needs, nodes.some(isUnconfirmed)).length > 0;
  }

  /** Notes that a node may have installed a snapshot at `sinceNs` or later. */
  #notePossibleSnapshot(node: string, sinceNs: number): void {
    this.#snapshotTimesNs.set(node, Math.min(sinceNs, this.#snapshotTimesNs.get(node) ?? sinceNs));
  }

  /**
   * Holds back a violation until `violations` is called. `needs` lists the kinds of events that it
   * relies on, in addition to the `requiredEvents` of its rule.
   */
  report(violation: Verdict, ...needs: readonly Evidence[]): void {
    if (violation === null) {
      return;
    }
    const key = `${violation.rule} ${violation.nodes} ${needs}`;
    const allNeeds = [...(requiredEvents.get(violation.rule) ?? []), ...needs];
    this.#held.getOrInsert(key, { violation: { timeNs: this.timeNs, ...violation }, needs: allNeeds });
  }

  /** Returns the first proven violation of each rule, in order of time. */
  violations(): RuleViolation[] {
    return [...this.#held.values()]
      .filter(({ violation, needs }) => this.#missing(needs, this.#mayFollowSnapshot(violation)).length === 0)
      .map(({ violation }) => violation)
      .sort((a, b) => (a.timeNs ?? 0) - (b.timeNs ?? 0))
      .filter(({ rule }, index, all) => all.findIndex((other) => other.rule === rule) === index);
  }

  /**
   * Returns, for each applicable rule, the kinds of events that it needs but no trace has. Rules
   * about messages do not apply to a single node, which sends none.
   */
  missingEvents(isSingleNode: boolean): ReadonlyMap<ProtocolRule, readonly string[]> {
    const isInapplicable = (need: Evidence) =>
      !this.#seen.has(need) && (optionalFeatures.includes(need) || (isSingleNode && /^(send|receive)/.test(need)));
    const applicable = [...requiredEvents].filter(([, needs]) => !needs.some(isInapplicable));
    return new Map(applicable.map(([rule, needs]) => [rule, this.#missing(needs, this.#snapshotTimesNs.size > 0)]));
  }

  #mayFollowSnapshot({ nodes, timeNs = 0 }: RuleViolation): boolean {
    return nodes.some((node) => timeNs >= (this.#snapshotTimesNs.get(node) ?? Number.POSITIVE_INFINITY));
  }

  /**
   * Returns the `needs` that no trace contains. `needsSnapshots` says that a snapshot may have
   * replaced a node's log. A rule that follows logs through `append` then needs `snapshot` too.
   */
  #missing(needs: readonly Evidence[], needsSnapshots: boolean): Evidence[] {
    const all: readonly Evidence[] = needsSnapshots && needs.includes('append') ? [...needs, 'snapshot'] : needs;
    return all.filter((need) => !this.#seen.has(need));
  }
}
