import { defineWorkload, readAt } from 'raft-chaos';
import { defineInvariant } from 'raft-chaos/checker';

interface TicketRequest {
  readonly session: number;
  readonly sequence: number;
}

interface TicketClient {
  open(): Promise<number>;
  take(request: TicketRequest): Promise<number>;
  count(): Promise<number>;
}

/** In the end, the customers hold each ticket from 1 to the counter's value exactly once. */
const everyTicketOnce = defineInvariant((calls) => {
  const succeeded = (name: string) => calls.filter(({ f, outcome }) => f === name && outcome === 'ok');
  const takes = succeeded('take');
  const holders = new Map(takes.map((call) => [call.output, call]));
  const repeated = takes
    .filter((call) => holders.get(call.output) !== call)
    .map((call) => ({ kind: 'repeated-ticket', sentence: `Two customers got ticket ${call.output}.`, calls: [call] }));

  const miscounted = succeeded('count').flatMap((call) => {
    const count = call.output as number;
    // The counter is read at rest, but the load resumes between the rounds of final reads.
    const earlierCalls = new Set(calls.slice(0, calls.indexOf(call)));
    const taken = takes.filter((take) => earlierCalls.has(take));
    const lost = taken.find(({ output }) => (output as number) > count);
    if (lost !== undefined) {
      return [
        { kind: 'lost-ticket', sentence: `The counter has forgotten ticket ${lost.output}.`, calls: [lost, call] },
      ];
    }
    const sentence = `Customers got only ${taken.length} of ${count} tickets.`;
    return taken.length < count ? [{ kind: 'withheld-ticket', sentence, calls: [call] }] : [];
  });
  return [...repeated, ...miscounted];
});

/** Each session is a customer. Any client takes its next turn, so a retry reaches another node. */
export default defineWorkload<TicketClient>({
  name: 'tickets',
  summary: 'takes tickets, and retries on other nodes; checks that none is lost, repeated or withheld',
  start: ({ random }) => {
    const fresh: TicketRequest[] = [];
    const unanswered: TicketRequest[] = [];
    return {
      next: () => {
        const value = unanswered.shift() ?? fresh.shift();
        return value === undefined ? { f: 'open' } : { f: 'take', value };
      },
      completed: ({ f, value }, completion) => {
        const request = value as TicketRequest;
        if (f === 'open' && completion.type === 'ok') {
          fresh.push({ session: completion.value as number, sequence: 1 });
        } else if (f === 'take' && completion.type === 'ok') {
          fresh.push({ ...request, sequence: request.sequence + 1 });
        } else if (f === 'take') {
          unanswered.push(request);
        }
      },
      probe: () => ({ f: 'open' }),
      settle: async (perform, deadline, nodes) => {
        while (unanswered.length > 0 && !deadline.isExpired()) {
          await perform(random.pick(nodes), { f: 'take', value: unanswered.shift() });
        }
      },
      finalReads: (nodes) => readAt(nodes, { f: 'count' }),
    };
  },
  operations: {
    open: (client) => client.open(),
    take: (client, request: TicketRequest) => client.take(request),
    count: (client) => client.count(),
  },
  traits: { count: { access: 'read' } },
  checkers: { tickets: everyTicketOnce },
});
