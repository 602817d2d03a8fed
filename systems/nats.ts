import { defineSystem, type GroupStatus, type TestedNode } from 'raft-chaos';
import { open, requestOnce } from './nats/connection.ts';

/** Only a user of the system account may manage the meta group. Other clients need no login. */
const operator = { user: 'operator', pass: 'operator' };

interface JetStreamInfo {
  readonly meta_cluster?: { readonly leader?: string };
  readonly account_details?: readonly { readonly stream_detail?: readonly Replica[] }[];
}

interface Replica {
  readonly cluster?: { readonly leader?: string; readonly replicas?: readonly unknown[] };
  readonly state: { readonly last_seq: number; readonly messages: number; readonly bytes: number };
}

async function monitor<Body>(node: TestedNode, path: string): Promise<Body> {
  const { host, port } = await node.mappedAddress(8222);
  return (await (await fetch(`http://${host}:${port}/${path}`, { signal: AbortSignal.timeout(2000) })).json()) as Body;
}

function statusOf(replica: Replica | undefined, node: TestedNode): GroupStatus {
  // Until a starting server has joined the stream's group, it names itself as the leader, and no
  // replicas. Its files may still have a hole then, which it repairs from its Raft log.
  if (replica?.cluster?.replicas === undefined) {
    return { isLeader: false };
  }
  // NATS has no hash of a stream, but its size shows most messages that a replica lacks.
  const { last_seq: index, messages, bytes } = replica.state;
  const applied = { index, digest: `${messages} messages, ${bytes} bytes` };
  return { isLeader: replica.cluster.leader === node.name, applied };
}

/**
 * A file-backed NATS JetStream stream, replicated to all nodes. It has two Raft groups: `chaos` is
 * that of the stream, and `meta` decides which streams exist, and where.
 *
 * A log is a subject, and its offsets are the stream's sequence numbers. Any replica may serve a
 * poll, so replicas that differ are noticed. Each element of a set is a message with its own
 * subject, so the stream's list of subjects is the set. Reading by a consumer would write to the
 * cluster's log, and that hides the loss of the stream in 2.10.20. So consumers are not tested.
 */
export default defineSystem({
  name: 'nats',
  options: {
    version: { summary: 'the server version', default: '2.15.3' },
    sync: { summary: 'sync_interval; the default of NATS is 2m', default: 'always' },
  },
  image: ({ version }) => ({ go: `github.com/nats-io/nats-server/v2@v${version}` }),
  command: () => ['nats-server', '--config', '/etc/nats.conf'],
  files: ({ name }, { nodes, options }) => ({
    '/etc/nats.conf': `server_name: ${name}
http_port: 8222
accounts { $SYS { users: [{ user: "${operator.user}", password: "${operator.pass}" }] } }
jetstream { store_dir: /data, sync_interval: "${options.sync}" }
cluster { name: chaos, port: 6222, routes: [${nodes.map(({ host }) => `"nats://${host}:6222"`).join(', ')}] }
`,
  }),
  port: 4222,
  nodes: 3,
  // After a full disk, a server disables JetStream until it is restarted.
  survives: ['partition', 'kill', 'pause', 'power', 'network', 'transfer'],
  failoverMs: 30_000,
  // Followers respond to requests about the stream if it has no leader.
  guarantees: () => ({ set: 'eventual' }),
  ready: {
    cluster: (nodes) =>
      requestOnce(nodes[0]!, '$JS.API.STREAM.CREATE.chaos', {
        name: 'chaos',
        subjects: ['sets.>', 'logs.>', 'ballast'],
        storage: 'file',
        num_replicas: nodes.length,
        allow_direct: true,
      }),
  },
  status: async (node) => {
    const info = await monitor<JetStreamInfo>(node, 'jsz?accounts=true&streams=true');
    const replica = info.account_details?.flatMap((account) => account.stream_detail ?? [])[0];
    const chaos = { ...statusOf(replica, node), holds: () => true };
    return { groups: { chaos, meta: { isLeader: info.meta_cluster?.leader === node.name } } };
  },
  version: async (node) => (await monitor<{ version: string }>(node, 'varz')).version,
  actions: {
    // Versions before 2.11 cannot choose the successor.
    transferLeadership: (leader, to, _, group) => {
      const request = { placement: { preferred: to.name } };
      return group === 'meta'
        ? requestOnce(leader, '$JS.API.META.LEADER.STEPDOWN', request, operator)
        : requestOnce(leader, '$JS.API.STREAM.LEADER.STEPDOWN.chaos', request);
    },
  },
  ballast: (node, bytes) => requestOnce(node, 'ballast', { filler: 'x'.repeat(bytes) }),
  clients: {
    log: async (node) => {
      const { request, directGet, close } = await open(node);
      let cursors = new Map<string, number>();
      return {
        send: async (key, value) => (await request(`logs.${key}`, value)).seq!,
        assign: async (keys) => {
          cursors = new Map(keys.map((key) => [key, cursors.get(key) ?? 0]));
        },
        seek: async (offsets) => {
          cursors = new Map([...cursors, ...Object.entries(offsets)]);
        },
        poll: async () => {
          const polled: Record<string, [number, number][]> = {};
          for (const [key, cursor] of cursors) {
            const messages = await directGet('chaos', `logs.${key}`, cursor);
            polled[key] = messages.map(({ sequence, body }) => [sequence, Number(body)]);
            cursors.set(key, messages.length === 0 ? cursor : messages.at(-1)!.sequence + 1);
          }
          return polled;
        },
        close,
      };
    },
    set: async (node) => {
      const { request, close } = await open(node);
      const read = async (set: string) => {
        try {
          const { state } = await request('$JS.API.STREAM.INFO.chaos', { subjects_filter: `sets.${set}.*` });
          return Object.keys(state?.subjects ?? {}).map((subject) => Number(subject.split('.').at(-1)));
        } catch (error) {
          // A server without a leader says this too, if it lacks the stream. But only the leader
          // of `meta` lists the streams, so one that it leaves out is gone.
          if (
            (error as Error).message === 'stream not found' &&
            !(await request('$JS.API.STREAM.NAMES', {})).streams?.includes('chaos')
          ) {
            return null;
          }
          throw error;
        }
      };
      return { add: (set, element) => request(`sets.${set}.${element}`, {}), read, close };
    },
  },
});
