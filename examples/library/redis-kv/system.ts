import { Redis } from 'ioredis';
import { defineSystem, Refused, type TestedNode } from 'raft-chaos';

/**
 * The store in this folder as a system for `raft-chaos run --system
 * ./examples/library/redis-kv/system.ts`. Build it first with `npm run build`.
 */
export default defineSystem({
  name: 'redis-kv',
  image: {
    dockerfile: 'Dockerfile',
    context: {
      'package.json': '../../../node-image/node-package.json',
      'dist/base': '../../../dist/base',
      'dist/raft': '../../../dist/raft',
      'dist/examples/library/redis-kv': '../../../dist/examples/library/redis-kv',
      'node_modules/pure-rand': '../../../node_modules/pure-rand',
    },
  },
  environment: ({ name }, { nodes }) => ({
    REDIS_KV_ID: name,
    REDIS_KV_PEERS: nodes.map((node) => `${node.name}=${node.host}:7000`).join(','),
    REDIS_KV_SECRET: 'only-for-tests-0123456789abcdefghij',
    REDIS_KV_LISTEN: '0.0.0.0:6379',
    REDIS_KV_DATA: '/data',
    // Shorter than the harness's own time limit, so that clients receive the node's reply.
    REDIS_KV_COMMAND_TIMEOUT: '4000',
  }),
  port: 6379,
  raftLibrary: true,
  clients: { register: registerClient },
});

async function connect({ host, port }: TestedNode): Promise<Redis> {
  // Retries are switched off, because a command must not be sent twice. The harness opens a new
  // client after a lost connection.
  const redis = new Redis({ host, port, lazyConnect: true, retryStrategy: () => null, maxRetriesPerRequest: 0 });
  redis.on('error', () => undefined);
  await redis.connect();
  return redis;
}

async function registerClient(node: TestedNode) {
  const redis = await connect(node);
  return {
    read: async (key: string) => {
      const value = await classifyError(redis.get(key));
      return value === null ? null : Number(value);
    },
    write: (key: string, value: number) => classifyError(redis.set(key, value)),
    cas: async (key: string, from: number, to: number) => {
      return (await classifyError(redis.call('SET', key, to, 'IFEQ', from))) !== null;
    },
    close: () => redis.disconnect(),
  };
}

/**
 * Rejects with `Refused` if the error is CLUSTERDOWN. Only then is it certain that the command was
 * not and will not be executed.
 */
async function classifyError<T>(reply: Promise<T>): Promise<T> {
  try {
    return await reply;
  } catch (error) {
    const { message } = error as Error;
    throw message.startsWith('CLUSTERDOWN') ? new Refused(message, 'clusterdown') : error;
  }
}
