import { defineSystem, type TestedNode } from 'raft-chaos';

/**
 * Sends a request to the key-value store. Resolves to the response's text, or to null if the key
 * does not exist.
 */
async function kvRequest({ host, port }: TestedNode, path: string, request: RequestInit = {}): Promise<string | null> {
  const response = await fetch(`http://${host}:${port}/v1/kv/${path}`, request);
  const text = await response.text();
  if (response.status === 404) {
    return null;
  }
  if (!response.ok) {
    throw new Error(`status ${response.status}: ${text}`);
  }
  return text;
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
  command: ({ name, host }, { nodes }) => [
    ...['consul', 'agent', '-server', `-node=${name}`, `-bind=${host}`, '-client=0.0.0.0', '-data-dir=/data'],
    ...[`-bootstrap-expect=${nodes.length}`, '-retry-interval=1s', ...nodes.map((node) => `-retry-join=${node.host}`)],
    // These are the timeouts that Consul recommends for production.
    '-hcl=performance { raft_multiplier = 1 }',
    '-hcl=disable_update_check = true',
  ],
  port: 8500,
  nodes: 3,
  keepFiles: /^$/,
  status: async (node, { nodes }) => {
    const leader = await node.get<string>('/v1/status/leader');
    return { isLeader: nodes.some(({ name, host }) => name === node.name && leader === `${host}:8300`) };
  },
  version: async (node) => (await node.get<{ Config: { Version: string } }>('/v1/agent/self')).Config.Version,
  clients: {
    register: (node, { options: { reads } }) => ({
      read: async (key) =>
        JSON.parse((await kvRequest(node, `${key}?raw${reads === 'default' ? '' : `&${reads}`}`)) ?? 'null'),
      write: (key, value) => kvRequest(node, key, { method: 'PUT', body: String(value) }),
    }),
  },
});
