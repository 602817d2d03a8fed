import { connect } from 'amqplib';
import { defineSystem, type TestedNode } from 'raft-chaos';

/**
 * A quorum queue has a `leader` and members that are `online`. A mirrored queue has a `node` and
 * mirrors.
 */
interface ApiResponse {
  readonly leader?: string;
  readonly online?: readonly string[];
  readonly node?: string;
  readonly synchronised_slave_nodes?: readonly string[];
  readonly rabbitmq_version: string;
}

/** Sends a request to the management plugin. With a `body`, it is a PUT. */
async function send(node: TestedNode, path: string, body?: object): Promise<Response> {
  const headers = { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' };
  const { host, port } = await node.mappedAddress(15672);
  const put = body && { method: 'PUT', body: JSON.stringify(body) };
  return fetch(`http://${host}:${port}/api/${path}`, { headers, signal: AbortSignal.timeout(4000), ...put });
}

async function getJson(node: TestedNode, path = 'queues/%2F/jobs?disable_stats=true'): Promise<ApiResponse> {
  return (await (await send(node, path)).json()) as ApiResponse;
}

const mirrorToAll = { pattern: '^jobs$', definition: { 'ha-mode': 'all', 'ha-sync-mode': 'automatic' } };

/**
 * A replicated RabbitMQ queue. When a node is partitioned, clients of all nodes wait until it
 * counts as down, by default after 60 seconds.
 */
export default defineSystem({
  name: 'rabbitmq',
  options: {
    net_ticktime: { summary: 'seconds until a silent node is down: rabbitmq.com/docs/nettick', default: '8' },
    queue: { summary: 'how the queue is replicated', default: 'quorum', values: ['quorum', 'mirrored'] },
    partitions: {
      summary: 'cluster_partition_handling',
      default: 'pause_minority',
      values: ['pause_minority', 'autoheal', 'ignore'],
    },
  },
  image: { packages: ['rabbitmq-server'] },
  command: () => ['/usr/lib/rabbitmq/bin/rabbitmq-server'],
  environment: ({ name }, { id, options }) => ({
    RABBITMQ_NODENAME: `rabbit@${name}`,
    RABBITMQ_MNESIA_BASE: '/data',
    RABBITMQ_LOGS: '-',
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: `-setcookie ${id} -kernel net_ticktime ${options.net_ticktime}`,
  }),
  files: (_, { nodes, options }) => ({
    '/etc/rabbitmq/enabled_plugins': '[rabbitmq_management].\n',
    '/etc/rabbitmq/rabbitmq.conf': `loopback_users = none\ncluster_partition_handling = ${options.partitions}
${nodes.map(({ name }) => `cluster_formation.classic_config.nodes.${name} = rabbit@${name}\n`).join('')}`,
  }),
  nodes: 3,
  port: 5672,
  ready: {
    // On a busy machine, the servers take minutes to start.
    nodeTimeoutMs: 300_000,
    cluster: async (nodes, { options }) => {
      const [node] = nodes as [TestedNode];
      const isMirrored = options.queue === 'mirrored';
      if (isMirrored) {
        await send(node, 'policies/%2F/mirrors', mirrorToAll);
      }
      const type = isMirrored ? 'classic' : 'quorum';
      await send(node, 'queues/%2F/jobs', { durable: true, arguments: { 'x-queue-type': type } });
      const queue = await getJson(node, 'queues/%2F/jobs');
      const online = queue.online ?? [queue.node, ...(queue.synchronised_slave_nodes ?? [])];
      if (online.length < nodes.length) {
        throw new Error(`the queue has only these members: ${online}`);
      }
    },
  },
  status: async (node, { options }) => {
    const queue = await getJson(node);
    return { isLeader: (options.queue === 'quorum' ? queue.leader : queue.node) === `rabbit@${node.name}` };
  },
  version: async (node) => (await getJson(node, 'overview')).rabbitmq_version,
  guarantees: () => ({ queue: 'at-least-once' }),
  clients: {
    queue: async ({ host, port }) => {
      const connection = await connect(`amqp://${host}:${port}`);
      const channel = await connection.createConfirmChannel();
      const enqueue = async (element: number) => {
        channel.sendToQueue('jobs', Buffer.from(String(element)), { persistent: true });
        await channel.waitForConfirms();
      };
      const dequeue = async () => {
        const message = await channel.get('jobs');
        if (message) {
          channel.ack(message);
        }
        return message ? Number(message.content) : null;
      };
      return { enqueue, dequeue, close: () => connection.close() };
    },
  },
});
