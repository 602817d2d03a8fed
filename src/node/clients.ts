import { ChaosError } from '../base/errors.ts';
import type { SystemClients } from '../system/definition.ts';
import { Refused, ResponseError, type TestedNode } from '../system/tested-node.ts';
import type { ApiError } from './probe/responses.ts';
import type { MicroOperation } from './program/commands.ts';

/**
 * The clients for the built-in node, keyed by workload. Each operation is one request to the node's
 * HTTP API (src/node/program/client-api.ts).
 */
export const raftClients: SystemClients = {
  broadcast: broadcastClient,
  sessions: (node) => ({
    ...broadcastClient(node),
    openSession: async () => (await post<{ session: number }>(node, '/sessions', {})).session,
    // `number` is the message's sequence number in its session. The client will never resend the
    // messages numbered up to `acknowledged`.
    send: async (message, session, number, acknowledged) => {
      const response = await post<BroadcastResponse>(node, '/broadcast', { message, session, number, acknowledged });
      return response.position;
    },
  }),

  register: (node) => ({
    read: async (key) => {
      const path = `/read?key=${encodeURIComponent(key)}`;
      const { value } = await unwrapResponse(node.get<{ value: number | null }>(path));
      return value;
    },
    write: (key, value) => post(node, '/write', { key, value }),
    cas: async (key, from, to) => {
      // If the value differs from `from`, the node responds with an error, and `post` rejects.
      await post(node, '/cas', { key, from, to });
      return true;
    },
  }),

  append: (node) => ({ transact: (operations) => transact(node, operations) }),
  'rw-register': registerTransactions,
  predicates: registerTransactions,
  // Each request appends its key to a list, which thus shows how often each request took effect.
  // Each prefix has its own list, so that reads do not grow with the run.
  requests: (node) => ({
    request: (key) => transact(node, [['append', key.slice(0, key.lastIndexOf('-') + 1), key]]),
    effects: async (prefix) => {
      const read: ListRead = ['r', prefix, null];
      const [result] = await transact<[ListRead]>(node, [read]);
      const [, , list] = result;
      return list ?? [];
    },
  }),

  set: (node) => ({
    add: (set, element) => call(node, 'set.add', set, element),
    read: (set) => call(node, 'set.read', set),
  }),
  counter: (node) => ({
    add: (counter, amount) => call(node, 'counter.add', counter, amount),
    read: (counter) => call(node, 'counter.read', counter),
  }),
  queue: (node) => ({
    enqueue: (element) => call(node, 'queue.enqueue', '', element),
    // `attempt` is an idempotency key, so that a retry returns the same element.
    dequeue: (attempt) => call(node, 'queue.dequeue', '', { attempt }),
  }),
  bank: (node) => ({
    transfer: (from, to, amount) => call(node, 'bank.transfer', '', { from, to, amount }),
    read: () => call(node, 'bank.read'),
  }),
  'unique-ids': (node) => ({ generate: () => call(node, 'unique-ids.generate') }),
  lock: (node) => ({
    acquire: async (lock, owner) => (await call(node, 'lock.acquire', lock, owner)) === owner,
    release: (lock, owner) => call(node, 'lock.release', lock, owner),
  }),
};

type ListRead = readonly ['r', key: string, list: readonly string[] | null];

interface BroadcastResponse {
  readonly position: number;
}

function broadcastClient(node: TestedNode) {
  return {
    broadcast: async (message: string) => (await post<BroadcastResponse>(node, '/broadcast', { message })).position,
    deliveries: (from: number) =>
      unwrapResponse(node.get<{ boot: number; messages: readonly string[] }>(`/deliveries?from=${from}`)),
    readEnd: async () => (await unwrapResponse(node.get<{ position: number }>('/end'))).position,
  };
}

async function transact<Operations>(node: TestedNode, operations: Operations): Promise<Operations> {
  return (await post<{ operations: Operations }>(node, '/txn', { operations })).operations;
}

function registerTransactions(node: TestedNode) {
  return {
    transact: async (operations: readonly MicroOperation[]) => (await transact(node, operations)).map(toRegisterOp),
  };
}

/**
 * Adapts an operation's result to register semantics. For a key that was never written, the node
 * returns an empty list, whereas a register reads as null.
 */
function toRegisterOp([f, key, value]: MicroOperation) {
  return [f, key, f === 'r' && Array.isArray(value) ? null : value] as never;
}

/**
 * Calls one of the node's stored procedures (program/procedures.ts). `key` is empty if the workload
 * has only one object, such as a single queue.
 */
async function call<Result>(node: TestedNode, procedure: string, key = '', argument: unknown = null): Promise<Result> {
  return (await post<{ value: Result }>(node, '/call', { procedure, key, argument })).value;
}

export function post<Body>(node: TestedNode, path: string, body: unknown): Promise<Body> {
  return unwrapResponse(node.post<Body>(path, body));
}

/**
 * Awaits a response from the node. An error response becomes a rejection, which is a `Refused` if
 * the request definitely had no effect.
 */
async function unwrapResponse<Body>(response: Promise<Body>): Promise<Body> {
  try {
    return await response;
  } catch (thrown) {
    if (!(thrown instanceof ResponseError)) {
      throw thrown;
    }
    const error = (thrown.body as Partial<ApiError> | null)?.error;
    if (error === undefined) {
      throw new ChaosError('bad-response', `status ${thrown.status}`);
    }
    throw error.definite ? new Refused(error.message, error.code) : new ChaosError(error.code, error.message);
  }
}
