import { defineWorkload, readAt } from 'raft-chaos';
import { type ClientCall, defineInvariant } from 'raft-chaos/checker';

interface LeaderClient {
  isLeader(): Promise<boolean>;
}

/**
 * Groups the calls into periods: consecutive responses in which one node claimed to be the leader.
 */
function leadershipPeriods(calls: readonly ClientCall[]): readonly (readonly ClientCall[])[] {
  const current = new Map<string | undefined, ClientCall[]>();
  const periods: ClientCall[][] = [];
  for (const call of calls) {
    if (call.outcome !== 'ok') {
      continue;
    }
    if (call.output !== true) {
      current.delete(call.node);
    } else if (current.get(call.node)?.push(call) === undefined) {
      const period = [call];
      current.set(call.node, period);
      periods.push(period);
    }
  }
  return periods;
}

/** Finds nodes that claimed leadership during another node's leadership period. */
const oneLeader = defineInvariant((calls) => {
  const periods = leadershipPeriods(calls);
  return periods.flatMap((period) => {
    const first = period[0]!;
    const last = period.at(-1)!;
    const isWithin = ({ startMs, endMs }: ClientCall) => startMs > first.endMs && endMs < last.startMs;
    const other = periods
      .filter((calls) => calls[0]?.node !== first.node)
      .flat()
      .find(isWithin);
    if (other === undefined) {
      return [];
    }
    const sentence = `${other.node} led while ${first.node} led too.`;
    return [{ kind: 'two-leaders', sentence, calls: [first, other, last] }];
  });
});

/** Polls all nodes for whether they are the leader. */
export default defineWorkload<LeaderClient>({
  name: 'one-leader',
  summary: 'polls nodes for leadership; checks that there are never two leaders at once',
  start: () => {
    const query = () => ({ f: 'isLeader' });
    return { next: query, probe: query, finalReads: (nodes) => readAt(nodes, query()) };
  },
  operations: { isLeader: (client) => client.isLeader() },
  traits: { isLeader: { access: 'read' } },
  checkers: { 'one-leader': oneLeader },
});
