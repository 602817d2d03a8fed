import type { Random } from '../../base/random.ts';
import type { MemberNames } from '../../cluster/membership.ts';

/**
 * The kinds of membership change. Nodes can be removed, demoted to learners or replaced. `churn` changes the entire membership several times.
 * `absent` removes and kills nodes, then adds them back while they are still down.
 */
export const membershipShapes = ['remove', 'demote', 'replace', 'churn', 'absent'] as const;
export type MembershipShape = (typeof membershipShapes)[number];

const churnStages = 5;

/** Returns the sequence of memberships to request. Each has at least one voter. */
export function stagesOf(
  shape: MembershipShape,
  nodes: readonly string[],
  targets: readonly string[],
  random: Random,
): readonly MemberNames[] {
  switch (shape) {
    case 'remove':
    case 'absent':
      return [without(nodes, targets)];
    case 'demote':
      return [{ ...without(nodes, targets), learners: targets }];
    case 'replace': {
      const others = nodes.filter((node) => !targets.includes(node));
      return [without(nodes, targets), without(nodes, random.shuffle(others).slice(0, targets.length))];
    }
    case 'churn':
      return Array.from({ length: churnStages }, () => anyMembership(nodes, random));
  }
}

function without(nodes: readonly string[], targets: readonly string[]): MemberNames {
  return { voters: nodes.filter((node) => !targets.includes(node)), learners: [] };
}

/** Returns a random membership with at least one voter and at least one non-voter. */
function anyMembership(nodes: readonly string[], random: Random): MemberNames {
  const shuffled = random.shuffle(nodes);
  const voterCount = random.integer(1, nodes.length - 1);
  const learnerCount = random.integer(0, nodes.length - voterCount);
  const sorted = (from: number, count: number): string[] => shuffled.slice(from, from + count).sort();
  return { voters: sorted(0, voterCount), learners: sorted(voterCount, learnerCount) };
}

/** Returns the nodes that are non-voters in at least one stage. */
export function notVoting(nodes: readonly string[], stages: readonly MemberNames[]): readonly string[] {
  return nodes.filter((node) => stages.some(({ voters }) => !voters.includes(node)));
}

/** Describes a membership, such as `n1 n2 vote, n3 learns, n4 is left out`. */
export function inWords(nodes: readonly string[], { voters, learners }: MemberNames): string {
  const out = nodes.filter((node) => !voters.includes(node) && !learners.includes(node));
  const part = (who: readonly string[], one: string, several: string): string[] =>
    who.length === 0 ? [] : [`${who.join(' ')} ${who.length === 1 ? one : several}`];
  return [
    ...part(voters, 'votes', 'vote'),
    ...part(learners, 'learns', 'learn'),
    ...part(out, 'is left out', 'are left out'),
  ].join(', ');
}
