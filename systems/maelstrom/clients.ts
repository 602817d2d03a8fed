import { type ClusterInfo, NotLeader, Refused, type SystemClients, type TestedNode } from 'raft-chaos';
import type { Body } from './services.ts';
import { sessionOf } from './session.ts';

/**
 * Maelstrom's definite errors. After any other code, such as 0 (timeout), 13 (crash) or a program's
 * own, the outcome is unknown.
 */
const definiteErrors = new Map<unknown, string>([
  [1, 'node-not-found'],
  [10, 'not-supported'],
  [11, 'temporarily-unavailable'],
  [12, 'malformed-request'],
  [14, 'abort'],
  [20, 'key-does-not-exist'],
  [21, 'key-already-exists'],
  [22, 'precondition-failed'],
  [30, 'conflict'],
]);

/**
 * Sends a request. Resolves to the response if it is a success, or an error with one of the
 * `expected` codes.
 */
type Call = (request: Body, ...expected: number[]) => Promise<Body>;

/**
 * Opens a client. If `seeksLeader` is set, an unavailable node is taken for a follower, so that the
 * harness asks the others.
 */
function open(node: TestedNode, cluster: ClusterInfo, { seeksLeader = false } = {}): Call {
  const session = sessionOf(cluster);
  const src = session.newClientName(node.name);
  let lastId = 0;
  return async (request, ...expected) => {
    session.connectServices();
    const response = await node.post<Body>('/request', { src, body: { ...request, msg_id: ++lastId } });
    const { type, code, text } = response;
    if (type === `${request['type']}_ok` || (type === 'error' && expected.includes(Number(code)))) {
      return response;
    }
    if (type !== 'error') {
      throw new Error(`the response to ${request['type']} is ${JSON.stringify(response)}`);
    }
    const name = definiteErrors.get(code);
    const message = `error ${code}: ${text ?? name ?? 'no text'}`;
    if (code === 11 && seeksLeader) {
      throw Object.assign(new NotLeader(), { message });
    }
    throw name === undefined
      ? Object.assign(new Error(message), { code: `error-${code}` })
      : new Refused(message, name);
  };
}

/**
 * Turns `k7` into 7. Maelstrom's keys are integers, and programs in typed languages rely on that.
 */
const keyNumber = (key: string) => Number(key.replace(/^.*k/, ''));

function transactionClient(node: TestedNode, cluster: ClusterInfo) {
  const call = open(node, cluster, { seeksLeader: true });
  return {
    transact: async <Operation extends readonly [string, string, unknown]>(operations: readonly Operation[]) => {
      const names = new Map(operations.map(([, key]) => [keyNumber(key), key]));
      const { txn } = await call({ type: 'txn', txn: operations.map(([f, key, value]) => [f, keyNumber(key), value]) });
      const withName = (step: unknown) => (Array.isArray(step) ? step.with(1, names.get(step[1]) ?? step[1]) : step);
      return (Array.isArray(txn) ? txn.map(withName) : txn) as Operation[];
    },
  };
}

function counterClient(node: TestedNode, cluster: ClusterInfo) {
  const call = open(node, cluster);
  return {
    add: (delta: number) => call({ type: 'add', delta }),
    read: async () => (await call({ type: 'read' }))['value'],
  };
}

/** The workloads validate what the clients return. */
export const clients: SystemClients = {
  register: (node, cluster) => {
    const call = open(node, cluster, { seeksLeader: true });
    return {
      read: async (key) => {
        const { type, value } = await call({ type: 'read', key: keyNumber(key) }, 20);
        return type === 'error' ? null : (value as number | null);
      },
      write: (key, value) => call({ type: 'write', key: keyNumber(key), value }),
      cas: async (key, from, to) =>
        (await call({ type: 'cas', key: keyNumber(key), from, to }, 20, 22))['type'] === 'cas_ok',
    };
  },
  append: transactionClient,
  'rw-register': transactionClient,
  'unique-ids': (node, cluster) => {
    const call = open(node, cluster);
    // An id may be any JSON value, so ids are compared as text.
    return { generate: async () => JSON.stringify((await call({ type: 'generate' }))['id']) };
  },
  'maelstrom-set': (node: TestedNode, cluster: ClusterInfo) => {
    const call = open(node, cluster);
    return {
      add: (element: number) => call({ type: 'add', element }),
      read: async () => (await call({ type: 'read' }))['value'],
    };
  },
  'maelstrom-broadcast': async (node: TestedNode, cluster: ClusterInfo) => {
    await sessionOf(cluster).sendTopology();
    const call = open(node, cluster);
    return {
      add: (message: number) => call({ type: 'broadcast', message }),
      read: async () => (await call({ type: 'read' }))['messages'],
    };
  },
  'maelstrom-counter': counterClient,
};
