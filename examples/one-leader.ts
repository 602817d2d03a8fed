import { defineWorkload, readAt } from 'raft-chaos';
import { type ClientCall, defineInvariant } from 'raft-chaos/checker';

interface LeaderClient {
  leads(): Promise<boolean>;
}

/** The calls to which a node answered that it leads, in rows without another answer of this node between them. */
function leaderships(calls: readonly ClientCall[]): readonly (readonly ClientCall[])[] {
  const rows = new Map<string | undefined, ClientCall[]>();
  const found: ClientCall[][] = [];
  for (const call of calls) {
    if (call.outcome !== 'ok') continue;
    if (call.output !== true) rows.delete(call.node);
    else if (rows.get(call.node)?.push(call) === undefined) {
      const row = [call];
      rows.set(call.node, row);
      found.push(row);
    }
  }
  return found;
}

/** Finds nodes that said that they lead, while another one said so before and after. */
const oneLeader = defineInvariant((calls) => {
  const rows = leaderships(calls);
  return rows.flatMap((row) => {
    const [first, last] = [row[0], row.at(-1)] as [ClientCall, ClientCall];
    const during = ({ startMs, endMs }: ClientCall) => startMs > first.endMs && endMs < last.startMs;
    const other = rows
      .filter((each) => each[0]?.node !== first.node)
      .flat()
      .find(during);
    if (other === undefined) return [];
    const sentence = `${other.node} led while ${first.node} led too.`;
    return [{ kind: 'two-leaders', sentence, calls: [first, other, last] }];
  });
});

/** Asks all nodes again and again whether they lead. */
export default defineWorkload<LeaderClient>({
  name: 'one-leader',
  summary: 'asks nodes whether they lead; judged by whether two lead at once',
  start: () => {
    const ask = () => ({ f: 'leads' });
    return { next: ask, probe: ask, finalReads: (nodes) => readAt(nodes, ask()) };
  },
  operations: { leads: (client) => client.leads() },
  checkers: { 'one-leader': oneLeader },
});
