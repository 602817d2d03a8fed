// A membership change is a compare-and-set. The caller's node reads the members linearizably, and a
// *plan* derives the future members from them. The leader accepts the change only if no
// configuration entry has been appended since the read. Otherwise the node reads and plans again.

import { type Clock, nowMs, sleep } from '../../base/ports/clock.ts';
import type { CallOptions } from '../config.ts';
import { errorFromReply, RaftError } from '../errors.ts';
import { finalConfiguration, sameConfiguration, sortById, withLearners } from '../protocol/configuration.ts';
import type { Configuration, Member, NodeId, Request } from '../protocol/messages.ts';
import type { State } from '../protocol/state.ts';
import { type ClusterCondition, membershipCondition } from './goals.ts';

/**
 * Computes the future members from the current ones, sorted by name. Throws a `RaftError` if the
 * change is not possible. The error is definite.
 */
export type MembershipPlan = (current: Configuration) => Configuration;

export function planAddition(added: Member): MembershipPlan {
  return (current) => {
    // An earlier attempt may have added the node already, perhaps only as a learner.
    const isAdded = ({ id, address, role }: Member) =>
      id === added.id && address === added.address && (role === added.role || role === 'learner');
    const others = current.filter((member) => !isAdded(member));
    const rival = others.find(({ id, address }) => id === added.id || address === added.address);
    if (rival !== undefined) {
      throw new RaftError('bad-membership', `${rival.id} at ${rival.address} is already a ${rival.role}`, true);
    }
    return sortById([...others, added]);
  };
}

export function planRole(id: NodeId, role: 'voter' | 'learner'): MembershipPlan {
  return (current) => {
    if (!current.some((member) => member.id === id)) {
      throw new RaftError('bad-membership', `${id} is not a member`, true);
    }
    return current.map((member) => (member.id === id ? { ...member, role } : member));
  };
}

/**
 * Plans to replace the members with `target`, provided that they still are `expected`. A change
 * first adds new nodes as learners, so that intermediate configuration is accepted too.
 */
export function planReplacement(expected: Configuration, target: Configuration): MembershipPlan {
  // An earlier attempt may have added the learners, or completed the change.
  const start = finalConfiguration(sortById(expected));
  const accepted = [start, withLearners(start, target), target];
  return (current) => {
    if (!accepted.some((members) => sameConfiguration(members, current))) {
      throw errorFromReply({ ok: false, code: 'membership-changed', definite: true });
    }
    return target;
  };
}

interface ChangeDeps {
  readonly clock: Clock;
  /** The factor by which delays shrink in a cluster with short election timeouts. */
  readonly timeScale: number;
  /** The local node. */
  readonly member: {
    checkDirectory(member: Member, isMember: boolean, timeoutMs: number, signal?: AbortSignal): Promise<void>;
    read(timeoutMs: number, signal?: AbortSignal): Promise<unknown>;
    changeCluster(
      request: Request,
      condition: ClusterCondition,
      timeoutMs: number,
      signal?: AbortSignal,
    ): Promise<void>;
  };
  readonly state: () => State;
}

const conflictCodes = ['change-in-progress', 'membership-changed'];
const retryDelayMs = 50;

/**
 * Carries out a plan, and retries while other changes conflict with it. Before each attempt, it
 * checks that no node to be added or promoted has lost the data directory that it had as a member,
 * because the other members would reject its connections. The node `named`, which the user asked to
 * add or promote, is checked even if it already has that role.
 *
 * The current members come from `configurations[0]`, the last committed configuration. If that is a
 * joint one, `finalConfiguration` gives its successor. With `force`, the leader goes ahead without
 * hearing from a majority of the future voters.
 */
export async function changeMembers(
  { clock, timeScale, member, state }: ChangeDeps,
  plan: MembershipPlan,
  { timeoutMs, signal, force }: CallOptions & { readonly timeoutMs: number; readonly force: boolean },
  named?: NodeId,
): Promise<void> {
  const deadlineMs = nowMs(clock) + timeoutMs;
  const remainingMs = () => Math.max(0, deadlineMs - nowMs(clock));
  const delayMs = retryDelayMs * timeScale;

  for (;;) {
    await member.read(remainingMs(), signal).catch(({ code, message, remedy, cause }: RaftError) => {
      // The error is definite, because the change has not been sent.
      throw new RaftError(code, message, true, { remedy, cause });
    });
    const { commitIndex: readIndex, configurations } = state();
    const current = finalConfiguration(configurations[0]!.configuration);
    const members = plan(current);
    for (const future of members) {
      const role = current.find(({ id }) => id === future.id)?.role;
      if (future.id === named || (role !== 'voter' && role !== future.role)) {
        await member.checkDirectory(future, role !== undefined, remainingMs() / 2, signal);
      }
    }

    try {
      const request = { type: 'change-membership', members, readIndex, force } as const;
      return await member.changeCluster(request, membershipCondition(current, members), remainingMs(), signal);
    } catch (error) {
      const isConflict = error instanceof RaftError && conflictCodes.includes(error.code);
      // Do not retry just before the deadline. The attempt would time out with an unknown outcome,
      // whereas this error tells the caller that nothing has changed.
      if (!isConflict || remainingMs() < 2 * delayMs) {
        throw error;
      }
    }
    await sleep(clock, delayMs);
  }
}
