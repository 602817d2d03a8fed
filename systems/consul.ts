import { createHash } from 'node:crypto';
import { defineSystem, type TestedNode } from 'raft-chaos';

/** Sends a request whose response need not be JSON. */
async function send({ host, port }: TestedNode, method: string, path: string, content: string | null = null) {
  const response = await fetch(`http://${host}:${port}/v1/${path}`, { method, body: content });
  const body = await response.text();
  // A missing key has the status 404, and an empty body.
  if (!response.ok && !(response.status === 404 && path.startsWith('kv/'))) {
    throw new Error(`status ${response.status}: ${body}`);
  }
  return { body, index: Number(response.headers.get('x-consul-index')) };
}

interface Agent {
  readonly Config: { readonly Version: string };
  readonly Stats: { readonly raft: { readonly last_log_index: string; readonly last_snapshot_index: string } };
}

interface Configuration {
  readonly Servers: readonly { Node: string; Address: string; Leader: boolean; Voter: boolean }[];
}

/**
 * Consul's servers, from conda-forge. By default a leader serves reads without confirming its
 * leadership.
 */
export default defineSystem({
  name: 'consul',
  options: {
    version: { summary: 'the server version', default: '1.7.3' },
    reads: { summary: 'the consistency mode', default: 'default', values: ['default', 'consistent', 'stale'] },
  },
  image: ({ version }) => ({ conda: [`consul=${version}`] }),
  command: ({ name, host, joins }, { nodes }) => [
    ...['consul', 'agent', '-server', `-node=${name}`, `-bind=${host}`, '-client=0.0.0.0', '-data-dir=/data'],
    ...(joins ? [] : [`-bootstrap-expect=${nodes.length}`]),
    ...['-retry-interval=1s', ...nodes.map((node) => `-retry-join=${node.host}`)],
    // These are the timeouts that Consul recommends for production.
    '-hcl=performance { raft_multiplier = 1 }',
    '-hcl=disable_update_check = true',
    // With small limits, servers take and send snapshots within a short run.
    ...['-hcl=raft_snapshot_threshold = 100', '-hcl=raft_snapshot_interval = "5s"', '-hcl=raft_trailing_logs = 10'],
  ],
  port: 8500,
  nodes: 3,
  keepFiles: /^$/,
  isRaft: true,
  status: async (node) => {
    const { Servers } = await node.get<Configuration>('/v1/operator/raft/configuration?stale');
    const { raft } = (await node.get<Agent>('/v1/agent/self')).Stats;
    return {
      isLeader: Servers.some(({ Node, Leader }) => Leader && Node === node.name),
      lastIndex: Number(raft.last_log_index),
      snapshotIndex: Number(raft.last_snapshot_index),
      members: Servers.map(({ Node, Voter }) => ({ id: Node, role: Voter ? 'voter' : 'learner' })),
      applied: async () => {
        // A stale read shows this server's own keys, with the index of their last change.
        const { body, index } = await send(node, 'GET', 'kv/?recurse&stale');
        return { index, digest: createHash('sha1').update(body).digest('hex') };
      },
    };
  },
  actions: {
    snapshot: (node) => send(node, 'GET', 'snapshot?stale'),
    // The leader removes a server that has left. A new one joins by itself, through `-retry-join`.
    removeMember: async (node, { name, host }) => {
      const { Servers } = await node.get<Configuration>('/v1/operator/raft/configuration?consistent');
      if (Servers.some(({ Address }) => Address === `${host}:8300`)) {
        await send(node, 'PUT', `agent/force-leave/${name}`);
        throw new Error(`${name} is still leaving`);
      }
    },
  },
  version: async (node) => (await node.get<Agent>('/v1/agent/self')).Config.Version,
  clients: {
    register: (node, { options: { reads } }) => ({
      read: async (key) =>
        JSON.parse((await send(node, 'GET', `kv/${key}?raw${reads === 'default' ? '' : `&${reads}`}`)).body || 'null'),
      write: (key, value) => send(node, 'PUT', `kv/${key}`, String(value)),
    }),
  },
});
