import { formatList, plural } from '../../base/format.ts';
import type { Random } from '../../base/random.ts';
import type { MemberNames } from '../../cluster/membership.ts';

/**
 * The kinds of membership change. Nodes can be removed, demoted to learners or replaced. `churn`
 * changes the entire membership several times. `offline` removes and kills nodes, then adds them
 * back while they are still down.
 */
export const membershipShapes = ['remove', 'demote', 'replace', 'churn', 'offline'] as const;
/**
 * Adds two shapes that are used only if the user asks for them, because many systems expect changes
 * to be sent one at a time, and to the leader. `concurrent` sends changes to all nodes at once.
 * `absent` cuts nodes off while the others make several changes. As those nodes return, they are
 * sent the same change requests, which are outdated by then.
 */
export const allMembershipShapes = [...membershipShapes, 'concurrent', 'absent'] as const;
export type MembershipShape = (typeof allMembershipShapes)[number];

/** The number of changes in the shapes `churn` and `absent`. */
const churnStages = 5;
/** The number of changes that `concurrent` requests for each node. */
const changesPerNode = 2;

/** Returns the *stages*: the memberships to request, in order. Each has at least one voter. */
export function membershipStages(
  shape: MembershipShape,
  nodes: readonly string[],
  targets: readonly string[],
  random: Random,
): readonly MemberNames[] {
  switch (shape) {
    case 'remove':
    case 'offline':
      return [without(nodes, targets)];
    case 'demote':
      return [{ ...without(nodes, targets), learners: targets }];
    case 'replace': {
      const others = nodes.filter((node) => !targets.includes(node));
      return [without(nodes, targets), without(nodes, random.shuffle(others).slice(0, targets.length))];
    }
    case 'concurrent': {
      // Draw from only a few memberships, so that the requests repeat and undo each other.
      const first = without(nodes, targets);
      const choices = [
        first,
        without(nodes, []),
        without(nodes, [random.pick(nodes)]),
        randomMembership(nodes, random),
      ];
      const others = Array.from({ length: changesPerNode * nodes.length - 1 }, () => random.pick(choices));
      return random.shuffle([first, ...others]);
    }
    case 'absent': {
      const present = without(nodes, targets).voters;
      return Array.from({ length: churnStages }, () => {
        const voters = random.shuffle(present).slice(0, random.integer(1, present.length)).sort();
        return { voters, learners: targets };
      });
    }
    case 'churn':
      return Array.from({ length: churnStages }, () => randomMembership(nodes, random));
  }
}

function without(nodes: readonly string[], targets: readonly string[]): MemberNames {
  return { voters: nodes.filter((node) => !targets.includes(node)), learners: [] };
}

/** Returns a random membership with at least one voter and at least one non-voter. */
function randomMembership(nodes: readonly string[], random: Random): MemberNames {
  const shuffled = random.shuffle(nodes);
  const voterCount = random.integer(1, nodes.length - 1);
  const learnerCount = random.integer(0, nodes.length - voterCount);
  const sorted = (from: number, count: number): string[] => shuffled.slice(from, from + count).sort();
  return { voters: sorted(0, voterCount), learners: sorted(voterCount, learnerCount) };
}

/** Returns the nodes that are non-voters in at least one stage. */
export function nonVoters(nodes: readonly string[], stages: readonly MemberNames[]): readonly string[] {
  return nodes.filter((node) => stages.some(({ voters }) => !voters.includes(node)));
}

/** Says in a sentence what a fault asks of the cluster. */
export function describeChanges(
  shape: MembershipShape,
  nodes: readonly string[],
  stages: readonly MemberNames[],
): string {
  const targets = stages.map((stage) => formatList(nonVoters(nodes, [stage])));
  const changes = plural(stages.length, 'membership change');
  switch (shape) {
    case 'remove':
      return `remove ${targets[0]} from the cluster for a while`;
    case 'offline':
      return `remove ${targets[0]} from the cluster, kill ${targets[0]}, and try to add ${targets[0]} back while down`;
    case 'demote':
      return `demote ${targets[0]} from voter to learner for a while`;
    case 'replace':
      return `remove ${targets.join(', and then instead ')} from the cluster for a while`;
    case 'churn':
      return `request ${changes} in a row`;
    case 'concurrent':
      return `request ${changes} concurrently, through all nodes`;
    case 'absent':
      return `cut off ${formatList(stages[0]!.learners)} during ${changes}`;
  }
}

/** Describes a membership, such as `voters n1 n2, learners n3, removed n4`. */
export function describeMembership(nodes: readonly string[], { voters, learners }: MemberNames): string {
  const removed = nodes.filter((node) => !voters.includes(node) && !learners.includes(node));
  return Object.entries({ voters, learners, removed })
    .filter(([, names]) => names.length > 0)
    .map(([role, names]) => `${role} ${names.join(' ')}`)
    .join(', ');
}
