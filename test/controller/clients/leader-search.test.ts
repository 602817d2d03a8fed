import { expect, it } from 'vitest';
import { LeaderSearch } from '../../../src/controller/clients/leader-search.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';
import { type Completion, type LoggedRequest, NotLeader, Refused } from '../../../src/system/tested-node.ts';
import { set } from '../../../src/workload/catalog/set.ts';
import { typedClient } from '../../../src/workload/typed-client.ts';

const nodes = ['n1', 'n2', 'n3'];
const descriptors = nodes.map((name, index) => ({ name, host: `10.0.0.${index + 1}` }));
type Behaviour = Error | 'leads' | 'hangs' | 'posts';

/**
 * Returns a function that adds an element through n1, and resolves to the outcome, its node and the
 * nodes that were asked.
 */
function cluster(...behaviours: Behaviour[]) {
  const { clock } = memoryWorld(1);
  const search = new LeaderSearch(clock, nodes, () => descriptors);
  return (isPinned = false) => {
    const requested: string[] = [];
    const clientOf = (node: string) => {
      const requests: LoggedRequest[] = [];
      const add = async () => {
        requested.push(node);
        const behaviour = behaviours[nodes.indexOf(node)];
        if (behaviour === 'hangs') {
          await new Promise(() => {});
        }
        if (behaviour === 'leads') {
          return;
        }
        if (behaviour !== 'posts') {
          throw behaviour;
        }
        requests.push(
          { method: 'POST', path: '/', outcome: 'succeeded' },
          { method: 'POST', path: '/', outcome: 'rejected' },
        );
        throw new NotLeader();
      };
      return typedClient(set, { clock, node, timeoutMs: 200, requests, open: () => ({ add }) });
    };
    const outcome = new Promise<string>((resolve) => {
      const done = ({ type, error }: Completion, node: string) =>
        resolve(`${error?.code ?? type} at ${node}: ${requested}`);
      search.invoke('n1', { f: 'add', value: 1 }, isPinned, clientOf, done);
    });
    return clock.drive(outcome);
  };
}

const down = new Refused('down', 'connection-refused');

it.each(['n3', '10.0.0.3:7000', 'http://n3:80/'])('follows the hint %s', async (hint) => {
  expect(await cluster(new NotLeader(hint), 'hangs', 'leads')()).toBe('ok at n3: n1,n3');
});

it('passes a dead node, and remembers the leader but still queries its own node first', async () => {
  const add = cluster(new NotLeader('10.0.0.33'), down, 'leads');
  expect([await add(), await add()]).toEqual(['ok at n3: n1,n2,n3', 'ok at n3: n1,n3']);
});

it('avoids a node that hung', async () => {
  const add = cluster(new NotLeader(), 'hangs', 'leads');
  expect([await add(), await add()]).toEqual(['timeout at n2: n1,n2', 'ok at n3: n1,n3']);
});

it('fails if hints form a cycle', async () => {
  const add = cluster(new NotLeader('n2'), new NotLeader('n1'), new NotLeader('n1'));
  expect(await add()).toBe('no-leader at n1: n1,n2,n3');
});

it('begins with the last error of the node that the others point to, while it avoids that node', async () => {
  const { clock } = memoryWorld(1);
  const search = new LeaderSearch(clock, nodes, () => descriptors);
  const clientOf = (node: string) => {
    const add = () => Promise.reject(node === 'n2' ? new Error('transfer in progress') : new NotLeader('n2'));
    return typedClient(set, { clock, node, timeoutMs: 200, open: () => ({ add }) });
  };
  const addAfter = (delayMs: number) =>
    clock.drive(
      new Promise<Completion>((done) => {
        clock.setTimer(delayMs, () => search.invoke('n1', { f: 'add', value: 1 }, false, clientOf, done));
      }),
    );
  await addAfter(0);
  expect((await addAfter(1000)).error?.message).toMatch(/^found no leader \(n2[^;]*transfer in progress; n1/);
});

it('does not redirect from a dead node, after a successful POST, or while a lock is held', async () => {
  expect(await cluster(down, 'leads')()).toBe('connection-refused at n1: n1');
  expect(await cluster('posts', 'leads')()).toBe('not-leader at n1: n1');
  expect(await cluster(new NotLeader(), 'leads')(true)).toBe('not-leader at n1: n1');
});
