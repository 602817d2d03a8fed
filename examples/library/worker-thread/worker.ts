// The worker thread: a Raft node and its state machine, a counter. Nothing else runs on this event
// loop, so heartbeats go out on time whatever the main thread does.
import { parentPort, workerData } from 'node:worker_threads';
import { Raft, RaftError, type StateMachine } from 'raft-chaos/raft';

let count = 0;
const stateMachine: StateMachine<number> = {
  apply: ({ payload }) => {
    count += decode(payload);
    return count;
  },
  snapshot: () => encode(count),
  restore: async (snapshot) => {
    count = decode(await snapshot.bytes());
  },
};
const raft = new Raft<number>({ ...workerData, stateMachine });

/** What the main thread can call. Arguments and results are copied, so they must be plain data. */
const methods = {
  start: () => raft.start(),
  stop: () => raft.stop(),
  status: () => raft.status(),
  add: async (amount: number) => (await raft.apply(encode(amount))).result,
};
export type Methods = typeof methods;

export interface Call {
  readonly id: number;
  readonly method: keyof Methods;
  readonly args: readonly unknown[];
}

export interface Reply {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: Pick<RaftError, 'code' | 'message' | 'definite'>;
}

async function handle({ id, method, args }: Call): Promise<Reply> {
  try {
    return { id, result: await Reflect.apply(methods[method], undefined, args) };
  } catch (error) {
    if (!(error instanceof RaftError)) {
      throw error; // Ends this thread, as after a failed start.
    }
    // A copied error would lose its class and its fields.
    const { code, message, definite } = error;
    return { id, error: { code, message, definite } };
  }
}

parentPort?.on('message', (call: Call) => void handle(call).then((reply) => parentPort?.postMessage(reply)));

function encode(value: number): Uint8Array {
  return new TextEncoder().encode(String(value));
}

function decode(bytes: Uint8Array): number {
  return Number(new TextDecoder().decode(bytes));
}
