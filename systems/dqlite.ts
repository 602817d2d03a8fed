import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ClusterInfo, defineSystem, type TestedNode } from 'raft-chaos';

const port = 9000;
const requestTypes = { leader: 0, open: 3, execute: 8, query: 9, cluster: 16 };
const failureResponse = 0;
const sqliteBusy = 5;
const voterRole = 0;

/** Encodes a number, or a null-terminated string, padded to 8-byte words. */
function encode(field: number | string): Buffer {
  const bytes = Buffer.alloc(typeof field === 'number' ? 8 : 8 * Math.ceil((field.length + 1) / 8));
  if (typeof field === 'number') {
    bytes.writeUInt32LE(field);
  } else {
    bytes.write(field);
  }
  return bytes;
}

const readString = (body: Buffer, start: number) => body.toString('utf8', start, body.indexOf(0, start));

/**
 * Opens a connection for one request at a time. It implements the wire protocol directly, to
 * control which server responds.
 */
async function open(address: { host: string; port: number }, signal?: AbortSignal) {
  const socket = connect({ host: address.host, port: address.port, noDelay: true, signal });
  await once(socket, 'connect');
  const chunks = socket[Symbol.asyncIterator]();
  const protocolVersion = 1;
  socket.write(encode(protocolVersion));
  const request = async (type: keyof typeof requestTypes, ...fields: (number | string)[]): Promise<Buffer> => {
    const body = Buffer.concat(fields.map(encode));
    const header = encode(body.length / 8);
    header[4] = requestTypes[type];
    socket.write(Buffer.concat([header, body]));
    let response = Buffer.alloc(0);
    while (response.length < 8 || response.length < 8 + 8 * response.readUInt32LE()) {
      const { done, value } = await chunks.next();
      if (done) {
        throw new Error('the connection was closed');
      }
      response = Buffer.concat([response, value]);
    }
    if (response[4] !== failureResponse) {
      return response.subarray(8);
    }
    if (response.readUInt32LE(8) !== sqliteBusy) {
      throw new Error(readString(response, 16));
    }
    // The statement had no effect, because another write is being replicated.
    await sleep(5);
    return request(type, ...fields);
  };
  return { request, close: () => void socket.destroy() };
}

/** Resolves to the name of the leader that a node knows of. */
async function findLeader(node: TestedNode, { nodes }: ClusterInfo): Promise<string | undefined> {
  const { request, close } = await open(node, AbortSignal.timeout(2000));
  const address = readString(await request('leader', 0).finally(close), 8);
  return nodes.find(({ host }) => address === `${host}:${port}`)?.name;
}

/**
 * Opens the database on the leader that a node knows of. Only leaders accept statements, so the
 * report names the node that was used to discover the leader.
 */
async function openDatabase(node: TestedNode, cluster: ClusterInfo) {
  const leader = await findLeader(node, cluster);
  if (leader === undefined) {
    throw new Error(`${node.name} knows of no leader`);
  }
  const { request, close } = await open(await node.mappedAddress(port, leader));
  const id = (await request('open', 'registers', 0, 'volatile')).readUInt32LE();
  return { run: (type: 'execute' | 'query', sql: string) => request(type, id, sql), request, close };
}

/**
 * dqlite from Debian, in its demo program. A leader serves reads without confirming its leadership.
 * A write before each read confirms it.
 */
export default defineSystem({
  name: 'dqlite',
  options: { before: { summary: 'what precedes each read', default: 'nothing', values: ['nothing', 'write'] } },
  image: { packages: ['go-dqlite'] },
  command: ({ name, host }, { nodes: [first] }) => [
    ...['dqlite-demo', '--api=127.0.0.1:8000', `--db=${host}:${port}`, '--dir=/data'],
    ...(name === first?.name ? [] : [`--join=${first?.host}:${port}`]),
  ],
  port,
  nodes: 3,
  keepFiles: /^$/,
  // The demo exits if the leader changes while it creates its own table.
  restart: 'on-failure',
  ready: {
    cluster: async (nodes, cluster) => {
      const { run, request, close } = await openDatabase(nodes[0] as TestedNode, cluster);
      try {
        // After the member count, each member has an id, an address and a role. The demo makes
        // three of them voters.
        const members = await request('cluster', 1);
        let voters = 0;
        for (let end = 8; end < members.length;) {
          end += 16 + encode(readString(members, end + 8)).length;
          if (members[end - 8] === voterRole) {
            voters++;
          }
        }
        if (voters < (nodes.length < 3 ? 1 : 3)) {
          throw new Error(`only ${voters} nodes are voters`);
        }
        await run('execute', 'CREATE TABLE IF NOT EXISTS registers (key TEXT PRIMARY KEY, value INTEGER)');
      } finally {
        close();
      }
    },
  },
  isRaft: true,
  status: async (node, cluster) => ({ isLeader: (await findLeader(node, cluster)) === node.name }),
  clients: {
    register: async (node, cluster) => {
      const { run, close } = await openDatabase(node, cluster);
      const write = (key: string, value: number | 'random()') =>
        run('execute', `REPLACE INTO registers VALUES ('${key}', ${value})`);
      const read = async (key: string) => {
        // A write that changes nothing might not be replicated.
        if (cluster.options.before === 'write') {
          await write('before-reads', 'random()');
        }
        // The response holds the column count, the column name, the type and value of a row if
        // there is one, and an end marker.
        const rows = await run('query', `SELECT value FROM registers WHERE key = '${key}'`);
        return rows.length > 24 ? rows.readInt32LE(24) : null;
      };
      return { read, write, close };
    },
  },
});
