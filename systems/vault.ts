import { type ClusterInfo, defineSystem, Refused, type TestedNode } from 'raft-chaos';

/** Sends a request with the root token. Resolves to the response's data, or null if there is none. */
async function call<Data>(node: TestedNode, { secrets }: ClusterInfo, method: string, path: string, data?: object) {
  const headers = { 'x-vault-token': secrets.get('token') };
  const { status, body } = await node.request<{ data?: Data; errors?: string[] }>(method, `/v1/${path}`, data, headers);
  // A 307 is not `NotLeader`: a standby also redirects a request that it has forwarded in vain.
  if (status >= 300 && !(status === 404 && body.errors?.length === 0)) {
    const error = `status ${status}: ${body?.errors ?? 'no message'}`;
    throw error.endsWith('Vault is sealed') ? new Refused(error) : new Error(error);
  }
  return body?.data ?? null;
}

/** Vault on its own Raft storage. `unseal=repeat` provokes a bug: see docs/found/vault.md. */
export default defineSystem({
  name: 'vault',
  options: { unseal: { summary: 'how often a node is sent the key', default: 'once', values: ['once', 'repeat'] } },
  image: { conda: ['vault=2.0.1'] },
  command: () => ['vault', 'server', '-config=/etc/vault.hcl'],
  files: ({ name, host }, { nodes }) => ({
    '/etc/vault.hcl': `disable_mlock = true, api_addr = "http://${host}:8200", cluster_addr = "https://${host}:8201"
      listener "tcp" { address = "0.0.0.0:8200", tls_disable = true }
      storage "raft" { path = "/data", node_id = "${name}", performance_multiplier = 1
        snapshot_threshold = 100, snapshot_interval = "5s", trailing_logs = 10
        retry_join { leader_api_addr = "http://${nodes[0]!.host}:8200" } }`,
  }),
  port: 8200,
  nodes: 3,
  survives: ['partition', 'kill', 'pause', 'power'],
  ready: {
    node: async (node, { secrets, options }) => {
      if (node.name === 'n1' && !secrets.has('key')) {
        const shares = { secret_shares: 1, secret_threshold: 1 };
        const { keys, root_token } = await node.put<{ keys: [string]; root_token: string }>('/v1/sys/init', shares);
        secrets.set('key', keys[0]);
        secrets.set('token', root_token);
      }
      // A joining node accepts the key, but stays sealed until it has the leader's data.
      const { sealed } = await node.put<{ sealed: boolean }>('/v1/sys/unseal', { key: secrets.get('key') });
      if (sealed && options.unseal === 'repeat') {
        throw new Error('still sealed');
      }
    },
    cluster: async ([node], cluster) => {
      if (!(await call<Record<string, object>>(node!, cluster, 'GET', 'sys/mounts'))?.['kv/']) {
        await call(node!, cluster, 'POST', 'sys/mounts/kv', { type: 'kv' });
      }
      const state = await call<{ voters: string[] }>(node!, cluster, 'GET', 'sys/storage/raft/autopilot/state');
      if (state?.voters.length !== cluster.nodes.length) {
        throw new Error('not all nodes are voters yet');
      }
    },
  },
  isRaft: true,
  status: async (node) => {
    const leader = await node.get<{ is_self?: true; raft_committed_index: number }>('/v1/sys/leader');
    return { isLeader: leader.is_self === true, commitIndex: leader.raft_committed_index };
  },
  clients: {
    register: (node, cluster) => ({
      read: async (key) => (await call<{ value: number }>(node, cluster, 'GET', `kv/${key}`))?.value ?? null,
      write: (key, value) => call(node, cluster, 'PUT', `kv/${key}`, { value }),
    }),
    set: (node, cluster) => ({
      add: (set, element) => call(node, cluster, 'PUT', `kv/${set}/${element}`, { element }),
      read: async (set) => (await call<{ keys: string[] }>(node, cluster, 'LIST', `kv/${set}`))?.keys.map(Number) ?? [],
    }),
  },
});
