// etcd 3.4 and later. This is the model for a module: copy it, and delete what your system lacks.
// Only `name`, `image`, `command`, `port` and one client are required. All requests use etcd's
// HTTP gateway, which encodes keys and values in base64, and 64-bit numbers as strings.

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { type ClientRequest, type IncomingMessage, request } from 'node:http';
import { createInterface } from 'node:readline';
import {
  defineSystem,
  type ImageSource,
  type ListClient,
  type ListOperation,
  type NodeDescriptor,
  type NodeStatus,
  type PredicateClient,
  Refused,
  type RegisterClient,
  type RowOperation,
  type TestedNode,
  type WatchClient,
  type WatchResponse,
} from 'raft-chaos';

const readModes = ['linearizable', 'serializable'];

export default defineSystem({
  name: 'etcd',
  options: {
    version: { summary: 'debian, 3.4.x from conda-forge, or a later one from the Go module', default: 'debian' },
    upgrade: { summary: 'the version for rolling upgrades', default: 'none' },
    reads: { summary: 'the read mode; serializable reads may be stale', default: 'linearizable', values: readModes },
  },
  nodes: 3,
  minNodes: 1,
  image: ({ version }) => imageOf(version),
  upgradeTo: ({ upgrade }) => (upgrade === 'none' ? undefined : imageOf(upgrade)),
  command: (node, { id, nodes }) => [
    'etcd',
    `--name=${node.name}`,
    '--data-dir=/data/etcd',
    '--listen-client-urls=http://0.0.0.0:2379',
    `--advertise-client-urls=http://${node.host}:2379`,
    '--listen-peer-urls=http://0.0.0.0:2380',
    `--initial-advertise-peer-urls=${peerUrl(node)}`,
    `--initial-cluster=${nodes.map((peer) => `${peer.name}=${peerUrl(peer)}`).join(',')}`,
    `--initial-cluster-state=${node.joins ? 'existing' : 'new'}`,
    `--initial-cluster-token=${id}`,
  ],
  // With small limits, a short run does what a large database does: it takes and sends snapshots,
  // and compacts in many batches. Unlike a flag, a variable that a version lacks is only a warning.
  environment: (_, { options }) => {
    const prefix = /^(debian|3\.[45]\.)/.test(options.version) ? 'ETCD_EXPERIMENTAL' : 'ETCD';
    return {
      ETCD_SNAPSHOT_COUNT: '100',
      [`${prefix}_SNAPSHOT_CATCHUP_ENTRIES`]: '100',
      [`${prefix}_COMPACTION_BATCH_LIMIT`]: '50',
    };
  },
  port: 2379,
  // No files are kept, because etcd preallocates 128 MB for its log. To look into a divergence,
  // keep /db$/.
  keepFiles: /^$/,

  isRaft: true,
  status,
  version: async (node) => (await node.post<Status>('/v3/maintenance/status', {})).version,
  actions: {
    compact: async (node) => {
      const { header } = await node.post<Status>('/v3/maintenance/status', {});
      await node.post('/v3/kv/compaction', { revision: header.revision, physical: true });
    },
    defragment: (node) => node.post('/v3/maintenance/defragment', {}),
    snapshot: async ({ host, port }) => {
      const response = await fetch(`http://${host}:${port}/v3/maintenance/snapshot`, { method: 'POST' });
      const body = await response.text();
      if (!response.ok) {
        throw new Error(body);
      }
    },
    transferLeadership: async (leader, to) =>
      leader.post('/v3/maintenance/transfer-leadership', { targetID: await memberId(leader, to) }),
    removeMember: async (node, member) => {
      const ID = await memberId(node, member);
      if (ID !== undefined) {
        await node.post('/v3/cluster/member/remove', { ID });
      }
    },
    addMember: async (node, member) => {
      if ((await memberId(node, member)) === undefined) {
        await node.post('/v3/cluster/member/add', { peerURLs: [peerUrl(member)] });
      }
    },
  },
  // The key lies beyond the range that clients watch.
  ballast: (node, bytes) => node.post('/v3/kv/put', { key: encode('\x7fballast'), value: encode('x'.repeat(bytes)) }),

  survives: [
    'partition',
    'kill',
    'pause',
    'power',
    'network',
    'disk:fault=slow',
    'disk:fault=full',
    'clock:fault=jump',
    'transfer',
    'membership',
    'upgrade',
  ],
  guarantees: () => ({ register: 'global-versions' }),
  clients: {
    register: (node, { options }) => registerClient(node, options.reads === 'serializable'),
    append: appendClient,
    predicates: predicateClient,
    watch: watchClient,
  },
});

function imageOf(version: string): ImageSource {
  if (version === 'debian') {
    return { packages: ['etcd-server'] };
  }
  if (version.startsWith('3.4.')) {
    return { conda: [`etcd=${version}`] };
  }
  return { go: `go.etcd.io/etcd/server/v3@v${version}`, run: ['ln -s server /usr/local/bin/etcd'] };
}

// The state of the cluster

interface Status extends Response {
  readonly leader?: string;
  readonly raftTerm: string;
  readonly raftIndex: string;
  readonly version: string;
}

interface Member {
  readonly ID: string;
  /** Absent until the member has started. */
  readonly name?: string;
  readonly peerURLs: readonly string[];
}

export async function status(node: TestedNode): Promise<NodeStatus> {
  const { leader, header, raftTerm, raftIndex } = await node.post<Status>('/v3/maintenance/status', {});
  const members = await listMembers(node);
  return {
    isLeader: leader === header.member_id,
    leader: members.find(({ ID }) => ID === leader)?.name ?? null,
    term: Number(raftTerm),
    commitIndex: Number(raftIndex),
    members: members.map(({ ID, name = ID }) => ({ id: name, role: 'voter' })),
    applied: () => digestKeys(node),
  };
}

/** Hashes all keys with their values and revisions. A serializable read stays on this node. */
async function digestKeys(node: TestedNode) {
  const everything = { key: encode('\0'), range_end: encode('\0'), serializable: true };
  const { header, kvs = [] } = await node.post<Range>('/v3/kv/range', everything);
  const digest = createHash('sha256').update(JSON.stringify(kvs)).digest('hex').slice(0, 16);
  return { index: Number(header.revision), digest };
}

async function listMembers(node: TestedNode): Promise<readonly Member[]> {
  return (await node.post<{ members: Member[] }>('/v3/cluster/member/list', {})).members;
}

async function memberId(node: TestedNode, member: NodeDescriptor): Promise<string | undefined> {
  // The list is the node's own, so a linearizable read first brings it up to date.
  await read(node, 'members');
  return (await listMembers(node)).find(({ peerURLs }) => peerURLs.includes(peerUrl(member)))?.ID;
}

function peerUrl({ host }: NodeDescriptor): string {
  return `http://${host}:2380`;
}

// Registers and transactions

function registerClient(node: TestedNode, serializable: boolean): RegisterClient {
  return {
    read: (key) => read<number>(node, key, serializable),
    write: async (key, value) => {
      const { header } = await node.post<Response>('/v3/kv/put', put(key, value).request_put);
      return { version: header.revision };
    },
    cas: async (key, from, to) => {
      const compare = [{ key: encode(key), target: 'VALUE', value: encode(from) }];
      const { succeeded, header } = await transact(node, [put(key, to)], compare);
      return succeeded === true ? { version: header.revision } : false;
    },
  };
}

/** Optimistic transactions, as in Kubernetes: read the keys, and write if none has changed. */
function appendClient(node: TestedNode): ListClient {
  return {
    transact: async (operations) => {
      const keys = [...new Set(operations.map(([, key]) => key))];
      const { responses } = await transact(
        node,
        keys.map((key) => ({ request_range: { key: encode(key) } })),
      );
      const stored = new Map(keys.map((key, index) => [key, responses[index]?.response_range?.kvs?.[0]]));

      const changed = new Map<string, number[]>();
      const results = operations.map((operation): ListOperation => {
        const [f, key, value] = operation;
        const list: number[] = changed.get(key) ?? parse(stored.get(key)) ?? [];
        if (f === 'r') {
          return [f, key, list];
        }
        changed.set(key, [...list, Number(value)]);
        return operation;
      });

      const writes = [...changed].map(([key, list]) => put(key, list));
      const compare = [...stored].map(([key, kv]) => ({
        key: encode(key),
        target: 'MOD',
        mod_revision: kv?.mod_revision ?? 0,
      }));
      if (writes.length > 0 && !(await transact(node, writes, compare)).succeeded) {
        throw new Refused('another transaction has changed a key', 'conflict');
      }
      return results;
    },
  };
}

/** Likewise for ranges of keys: write if no key in them has been changed, added or deleted. */
function predicateClient(node: TestedNode): PredicateClient {
  return {
    transact: async (operations) => {
      const ranges = operations.map(([f, key]) =>
        f === 'rp' ? { key: encode(key.key[0]), range_end: encode(key.key[1]) } : { key: encode(key) },
      );
      const { header, responses } = await transact(
        node,
        ranges.map((range) => ({ request_range: range })),
      );
      const stored = responses.flatMap(({ response_range }) => response_range?.kvs ?? []);
      const rows = new Map(stored.map((kv) => [decode(kv.key), parse<number>(kv)!]));

      const writes = new Map<string, object>();
      const results = operations.map((operation): RowOperation => {
        const [f, key, value] = operation;
        if (f === 'rp') {
          const isIn = <Bound>(item: Bound, [from, below]: readonly [Bound, Bound]) => item >= from && item < below;
          return [f, key, [...rows].filter((row) => isIn(row[0], key.key) && isIn(row[1], key.value))];
        }
        if (f === 'r') {
          return [f, key, rows.get(key) ?? null];
        }
        if (f === 'delete') {
          writes.set(key, { request_delete_range: { key: encode(key) } });
          return [f, key, rows.delete(key)];
        }
        writes.set(key, put(key, value));
        rows.set(key, value);
        return operation;
      });

      // A comparison of a range sees only the keys that exist, so it would miss a deletion.
      const compare = [
        ...ranges.map((range) => ({
          ...range,
          target: 'MOD',
          result: 'LESS',
          mod_revision: Number(header.revision) + 1,
        })),
        ...stored.map(({ key, mod_revision }) => ({ key, target: 'MOD', mod_revision })),
      ];
      if (writes.size > 0 && !(await transact(node, [...writes.values()], compare)).succeeded) {
        throw new Refused('another transaction has changed a key', 'conflict');
      }
      return results;
    },
  };
}

// Watches

function watchClient(node: TestedNode): WatchClient {
  let stream: WatchStream | undefined;
  const watch = (from: number | undefined, prefix: string) => {
    stream?.close();
    stream = new WatchStream(node);
    return stream.open(from, prefix);
  };
  return {
    update: async (changes) => {
      const requests = Object.entries(changes).map(([key, value]) =>
        value === null ? { request_delete_range: { key: encode(key) } } : put(key, value),
      );
      const { header, responses } = await transact(node, requests);
      const deleted = Object.keys(changes).filter((_, index) => responses[index]?.response_delete_range?.deleted);
      return { revision: Number(header.revision), deleted };
    },
    compact: (revision) => node.post('/v3/kv/compaction', { revision }),
    watch,
    watchFromNow: (prefix) => watch(undefined, prefix),
    events: async () => stream?.take() ?? [],
    close: () => stream?.close(),
  };
}

interface WatchResult extends Response {
  readonly created?: true;
  readonly canceled?: true;
  readonly compact_revision?: string;
  readonly events?: readonly { readonly kv: KeyValue }[];
}

/** One watch. The gateway streams its responses as lines of JSON. */
class WatchStream {
  readonly #request: ClientRequest;
  readonly #responses: WatchResponse[] = [];
  #hasEnded = false;

  constructor({ host, port }: TestedNode) {
    this.#request = request({ host, port, method: 'POST', path: '/v3/watch', agent: false });
    this.#request.on('error', () => this.close());
  }

  /** Resolves once the watch has been created, or has ended. */
  async open(from: number | undefined, prefix: string): Promise<void> {
    const range = { key: encode(prefix || '\0'), range_end: encode(`${prefix}\x7f`) };
    // The gateway takes no requests once it responds, so this is the time to ask for progress.
    const requests = [{ create_request: { ...range, start_revision: from } }, { progress_request: {} }];
    this.#request.end(requests.map((message) => JSON.stringify(message)).join('\n'));

    const [body] = await once(this.#request, 'response');
    const close = () => this.close();
    await new Promise<void>((resolve) => this.#read(body, resolve).then(close, close).then(resolve));
  }

  /** Returns the responses since the last call. */
  take(): WatchResponse[] {
    if (this.#hasEnded && this.#responses.length === 0) {
      throw new Refused('the watch has ended', 'watch-ended');
    }
    return this.#responses.splice(0);
  }

  close(): void {
    this.#hasEnded = true;
    this.#request.destroy();
  }

  async #read(body: IncomingMessage, onCreated: () => void): Promise<void> {
    // Progress that is announced before the watch has been created does not cover it.
    let isCreated = false;
    for await (const line of createInterface({ input: body }).on('error', () => this.close())) {
      const result: WatchResult | undefined = JSON.parse(line).result;
      if (result?.compact_revision !== undefined) {
        this.#responses.push({ compacted: Number(result.compact_revision) });
      }
      if (result === undefined || result.canceled) {
        return;
      }
      if (result.events !== undefined) {
        this.#responses.push({
          events: result.events.map(({ kv }) => [Number(kv.mod_revision), decode(kv.key), parse(kv)]),
        });
      } else if (result.created) {
        isCreated = true;
        onCreated();
      } else if (isCreated) {
        this.#responses.push({ progress: Number(result.header.revision) });
      }
    }
  }
}

// The key-value API

interface Response {
  readonly header: { readonly member_id: string; readonly revision: string };
}

interface KeyValue {
  readonly key: string;
  readonly value?: string;
  readonly mod_revision: string;
}

interface Range extends Response {
  readonly kvs?: readonly KeyValue[];
}

interface Transaction extends Response {
  readonly succeeded?: true;
  readonly responses: readonly { response_range?: Range; response_delete_range?: { deleted?: string } }[];
}

/** Resolves to the key's value and its revision, or to null if there is no such key. */
export async function read<Value>(node: TestedNode, key: string, serializable = false) {
  const { kvs: [kv] = [] } = await node.post<Range>('/v3/kv/range', { key: encode(key), serializable });
  return kv === undefined ? null : { value: parse<Value>(kv), version: kv.mod_revision };
}

/** Performs the requests of `success` atomically, if all comparisons hold. */
function transact(node: TestedNode, success: readonly object[], compare: readonly object[] = []) {
  return node.post<Transaction>('/v3/kv/txn', { compare, success });
}

function put(key: string, value: unknown) {
  return { request_put: { key: encode(key), value: encode(JSON.stringify(value)) } };
}

function parse<Value>(kv: KeyValue | undefined): Value | null {
  return kv?.value === undefined ? null : JSON.parse(decode(kv.value));
}

export function encode(text: string | number): string {
  return Buffer.from(String(text)).toString('base64');
}

function decode(base64: string): string {
  return Buffer.from(base64, 'base64').toString();
}
