// Checks the library's guarantees about membership changes. A *call* is a request from the
// application, such as `addMember` or `changeMembership`.
//
// - A call succeeds only if the cluster had the requested members at some time during the call.
// - A leader begins only changes that some call has requested, and does not undo other changes. A
//   finished call no longer counts once it has definitely failed, or a later call has succeeded.
// - A leader enters joint consensus only after a majority of the future voters has stored an entry
//   that was appended after the change began, which proves that they are alive. The library's
//   option `force` would skip this, but the built-in node never uses it.
// - A leader does not promote a learner that is still restoring a snapshot with messages that it
//   has not applied.
// - Nodes that have committed the same entries have the same members.
//
// In a node's state, `configurations[0]` is its last committed configuration.

import { formatMember } from '../../base/format.ts';
import type { RuleViolation } from '../../checker/protocol.ts';
import { finalConfiguration, isJoint, latestConfiguration } from '../../raft/protocol/configuration.ts';
import type { Configuration, NodeId } from '../../raft/protocol/messages.ts';
import type { State } from '../../raft/protocol/state.ts';
import { hasMajority } from '../../raft-rules/invariants.ts';
import { installsSnapshot, type ObservedStep } from '../../raft-rules/monitors/observed-step.ts';
import type { MembershipCall } from '../probe/context.ts';
import { differingMembers } from '../probe/members.ts';
import type { ProtocolObserver } from '../program/node-observer.ts';
import { followersOf } from './followers.ts';

interface TrackedCall extends MembershipCall {
  /** Whether the committed members have matched the request at any time since the call began. */
  wasFulfilled: boolean;
  hasEnded: boolean;
}

export class MembershipMonitor {
  readonly #onViolation: (violation: RuleViolation) => void;
  /** The calls that may still take effect. */
  readonly #calls = new Set<TrackedCall>();
  /**
   * For each leader, its last log index when its latest membership change began, and the nodes that
   * have acknowledged a later entry since then.
   */
  readonly #rollCalls = new Map<NodeId, { readonly lastIndex: number; readonly responders: Set<NodeId> }>();
  /** The highest commit index of any node, and the members at that index. */
  #commitIndex = -1;
  #members: Configuration = [];
  /**
   * Whether any call has been seen. Tests of the bare protocol make no calls, so the checks of a
   * leader's changes are skipped for them.
   */
  #hasCallers = false;
  /** For each node, the indexes of the received snapshots that await a restore, by position. */
  readonly #unrestored = new Map<NodeId, Map<number, number>>();
  /** For each node, the position of the snapshot that its state machine is restoring. */
  readonly #restoring = new Map<NodeId, number>();

  constructor(onViolation: (violation: RuleViolation) => void) {
    this.#onViolation = onViolation;
  }

  /** Records the start of a call. Returns the function that records its outcome. */
  onCall(node: NodeId, request: MembershipCall): ReturnType<ProtocolObserver['onMembershipCall']> {
    const earlierCalls = [...this.#calls].filter(({ hasEnded }) => hasEnded);
    const call = { ...request, wasFulfilled: fulfills(this.#members, request), hasEnded: false };
    this.#calls.add(call);
    this.#hasCallers = true;

    return (outcome) => {
      call.hasEnded = true;
      if (outcome === 'fail') {
        this.#calls.delete(call);
      }
      if (outcome !== 'ok') {
        return;
      }
      for (const earlier of earlierCalls) {
        this.#calls.delete(earlier);
      }
      if (!call.wasFulfilled) {
        this.#report(
          node,
          `acknowledges a change to ${format(call.target)}, but the members are ${format(this.#members)}`,
        );
      }
    };
  }

  onStart(node: NodeId): void {
    this.#restoring.delete(node);
    this.#unrestored.delete(node);
  }

  /** Records the start of a snapshot's restore. Returns the function that records its end. */
  onRestore(node: NodeId, position: number): () => void {
    this.#restoring.set(node, position);
    return () => {
      this.#restoring.delete(node);
      this.#unrestored.get(node)?.delete(position);
    };
  }

  stepped(node: NodeId, step: ObservedStep): void {
    const { before, after } = step;
    // A leader's snapshot must be restored if it has messages that the node has not applied.
    const position = after.snapshot?.position ?? 0;
    if (installsSnapshot(before, after) && position > before.applied.position) {
      this.#unrestored.getOrInsertComputed(node, () => new Map()).set(position, after.logStart.index);
    }
    if (after.commitIndex === this.#commitIndex && after.commitIndex > before.commitIndex) {
      this.#checkSameMembers(node, after);
    }
    if (after.commitIndex > this.#commitIndex) {
      this.#commitIndex = after.commitIndex;
      this.#members = after.configurations[0]!.configuration;
      for (const call of this.#calls) {
        call.wasFulfilled ||= fulfills(this.#members, call);
      }
    }

    const target = targetOf(after);
    if (target === undefined || !this.#hasCallers) {
      return;
    }
    if (target !== targetOf(before)) {
      this.#rollCalls.set(node, { lastIndex: before.log.last, responders: new Set([node]) });
      this.#checkWanted(node, after, target);
    }
    this.#checkLiveMajority(node, step);
  }

  #checkSameMembers(node: NodeId, { commitIndex, configurations }: State): void {
    const members = configurations[0]!.configuration;
    // A node that joins knows no members at first.
    if (members.length > 0 && format(members) !== format(this.#members)) {
      this.#report(
        node,
        `has the members ${format(members)} at entry ${commitIndex}, but another node has ${format(this.#members)}`,
      );
    }
  }

  /** Reports a learner that becomes a voter (`incoming`) while it restores a snapshot. */
  #checkPromotions(node: NodeId, state: State): void {
    for (const { id, role, progress } of followersOf(state)) {
      const position = this.#restoring.get(id);
      const index = position === undefined ? undefined : this.#unrestored.get(id)?.get(position);
      if (role === 'incoming' && index !== undefined && index <= progress.match) {
        this.#report(node, `promotes ${id}, which is still restoring the snapshot at entry ${index}`);
      }
    }
  }

  #checkWanted(node: NodeId, { commitIndex, configurations }: State, target: Configuration): void {
    // Skip a leader whose commit index is behind another node's. It has been deposed, so its change
    // cannot take effect.
    const current = configurations[0]!.configuration;
    if (commitIndex === this.#commitIndex && ![...this.#calls].some((call) => wants(call, current, target))) {
      this.#report(
        node,
        `begins to change the members from ${format(current)} to ${format(target)}, although no pending request asks for that change`,
      );
    }
  }

  #checkLiveMajority(node: NodeId, { before, after, events }: ObservedStep): void {
    const { lastIndex, responders } = this.#rollCalls.get(node)!;
    for (const event of events) {
      if (
        event.type === 'receive' &&
        event.message.kind === 'append-accepted' &&
        event.message.matchIndex > lastIndex
      ) {
        responders.add(event.from);
      }
    }

    const latest = latestConfiguration(after);
    if (latest === latestConfiguration(before) || !isJoint(latest)) {
      return;
    }
    this.#checkPromotions(node, after);
    const target = finalConfiguration(latest);
    if (!hasMajority(target, responders)) {
      this.#report(
        node,
        `changes the members to ${format(target)} before a majority of those voters has stored a new entry`,
      );
    }
  }

  #report(node: NodeId, problem: string): void {
    this.#onViolation({ rule: 'membership-change', nodes: [node], sentence: `${node} ${problem}` });
  }
}

/** Returns the members that a leader is changing to, if it has a change in progress. */
function targetOf({ role }: State): Configuration | undefined {
  return role.name === 'leader' ? role.change?.target : undefined;
}

/** Whether `members` are as requested. A call about a single `member` ignores all others. */
function fulfills(members: Configuration, { target, member }: MembershipCall): boolean {
  const differing = differingMembers(members, target);
  return member === null ? differing.length === 0 : !differing.includes(member);
}

/**
 * Whether going from `current` to `target` fulfills a call, and changes only the members that the
 * caller meant to change. `call.seen` is the configuration on which the caller based its request.
 */
function wants(call: MembershipCall, current: Configuration, target: Configuration): boolean {
  const changed = differingMembers(current, target);
  const intended = differingMembers(call.seen, call.target);
  return fulfills(target, call) && changed.every((id) => intended.includes(id));
}

function format(members: Configuration): string {
  return members.map(formatMember).join(' ');
}
