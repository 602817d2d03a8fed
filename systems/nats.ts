import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { defineSystem, type TestedNode } from 'raft-chaos';

/** The fields of JetStream's responses that this module reads. */
interface ApiResponse {
  readonly error?: { readonly description: string };
  readonly state?: { readonly subjects?: Readonly<Record<string, number>> };
}

interface JetStreamInfo {
  readonly account_details?: readonly [
    { readonly stream_detail?: readonly [{ readonly cluster?: { readonly leader?: string } }] },
  ];
}

/**
 * Returns the path of the server binary. Go builds each version once, on this machine, which must
 * run Linux.
 */
function buildServer(version: string): string {
  const folder = join(homedir(), '.cache', 'raft-chaos', `nats-${version}`);
  const program = join(folder, 'nats-server');
  const env = { ...process.env, GOBIN: folder, CGO_ENABLED: '0' };
  if (!existsSync(program)) {
    execFileSync('go', ['install', `github.com/nats-io/nats-server/v2@v${version}`], { env });
  }
  return program;
}

/**
 * Opens a connection for one request at a time. It implements the NATS protocol directly, to avoid
 * hidden retries.
 */
async function open({ host, port }: TestedNode) {
  const socket = connect({ host, port, noDelay: true });
  await once(socket, 'connect');
  const reader = createInterface({ input: socket, crlfDelay: Infinity });
  // A reader is not closed automatically when its socket is destroyed.
  socket.on('close', () => reader.close());
  const lines = reader[Symbol.asyncIterator]();
  const nextLine = async (): Promise<string> => {
    const { done, value } = await lines.next();
    if (done) {
      throw new Error('the connection was closed');
    }
    return value;
  };
  const inbox = `inbox.${crypto.randomUUID()}`;
  let requests = 0;
  socket.write(`CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\nSUB ${inbox}.* 1\r\n`);
  const request = async (subject: string, body: object): Promise<ApiResponse> => {
    const text = JSON.stringify(body);
    const replyTo = `${inbox}.${++requests}`;
    socket.write(`PUB ${subject} ${replyTo} ${text.length}\r\n${text}\r\n`);
    for (;;) {
      const [verb, to] = (await nextLine()).split(' ');
      if (verb === 'PING') {
        socket.write('PONG\r\n');
      }
      if (to !== replyTo) {
        continue;
      }
      // A message with headers has a status instead of a response, such as 503 if no server has the
      // stream.
      if (verb === 'HMSG') {
        throw new Error(await nextLine());
      }
      const response: ApiResponse = JSON.parse(await nextLine());
      if (response.error !== undefined) {
        throw new Error(response.error.description);
      }
      return response;
    }
  };
  return { request, close: () => void socket.destroy() };
}

async function monitor<Body>(node: TestedNode, path: string): Promise<Body> {
  const { host, port } = await node.mappedAddress(8222);
  return (await (await fetch(`http://${host}:${port}/${path}`, { signal: AbortSignal.timeout(2000) })).json()) as Body;
}

/**
 * A file-backed NATS JetStream stream, replicated to all nodes. Each element is a message with its
 * own subject, so the stream's list of subjects is the set. Reading by a consumer would write to
 * the cluster's log, and that hides the loss of the stream in 2.10.20.
 */
export default defineSystem({
  name: 'nats',
  options: {
    version: { summary: 'the server version', default: '2.12.1' },
    sync: { summary: 'sync_interval; the default of NATS is 2m', default: 'always' },
  },
  image: ({ version }) => ({ files: { '/usr/local/bin/nats-server': buildServer(version) } }),
  command: () => ['nats-server', '--config', '/etc/nats.conf'],
  files: ({ name }, { nodes, options }) => ({
    '/etc/nats.conf': `server_name: ${name}
http_port: 8222
jetstream { store_dir: /data, sync_interval: "${options.sync}" }
cluster { name: chaos, port: 6222, routes: [${nodes.map(({ host }) => `"nats://${host}:6222"`).join(', ')}] }
`,
  }),
  port: 4222,
  nodes: 3,
  failoverMs: 30_000,
  // Followers respond to requests about the stream if it has no leader.
  guarantees: () => ({ set: 'eventual' }),
  ready: {
    cluster: async (nodes) => {
      const { request, close } = await open(nodes[0] as TestedNode);
      // Until the servers have elected a leader, the request may get no response.
      const timer = setTimeout(close, 4000);
      const stream = { name: 'sets', subjects: ['sets.>'], storage: 'file', num_replicas: nodes.length };
      await request('$JS.API.STREAM.CREATE.sets', stream).finally(() => {
        clearTimeout(timer);
        close();
      });
    },
  },
  status: async (node) => {
    const { account_details: accounts } = await monitor<JetStreamInfo>(node, 'jsz?accounts=true&streams=true');
    return { isLeader: accounts?.some((account) => account.stream_detail?.[0].cluster?.leader === node.name) === true };
  },
  version: async (node) => (await monitor<{ version: string }>(node, 'varz')).version,
  clients: {
    set: async (node) => {
      const { request, close } = await open(node);
      const read = async (set: string) => {
        try {
          const { state } = await request('$JS.API.STREAM.INFO.sets', { subjects_filter: `sets.${set}.*` });
          return Object.keys(state?.subjects ?? {}).map((subject) => Number(subject.split('.').at(-1)));
        } catch (error) {
          // Only the cluster's leader returns this error, so whatever was in the stream is gone.
          if ((error as Error).message === 'stream not found') {
            return null;
          }
          throw error;
        }
      };
      return { add: (set, element) => request(`sets.${set}.${element}`, {}), read, close };
    },
  },
});
