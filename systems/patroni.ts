// PostgreSQL under Patroni, which keeps its leader lock in three members of etcd. This is the model
// for a system with a coordinator: see `dependencies`.
//
// By default, replication is strictly synchronous, so Patroni guarantees that a failover loses no
// acknowledged commit. Reads may be stale, or show a commit that is still waiting for its standby.

import { spawnSync } from 'node:child_process';
import { existsSync, renameSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import pg from 'pg';
import {
  type ClusterInfo,
  defineSystem,
  type GroupedStatus,
  type ImageSource,
  type NodeDescriptor,
  NotLeader,
  type SetClient,
  type TestedNode,
} from 'raft-chaos';
import etcd, { status as etcdStatus } from './etcd.ts';

const apiPort = 8008;
const readOnlyTransaction = '25006';

/** Patroni replaces the data folder when it copies the primary anew, so it owns the one above. */
const startScript = `install -d -o postgres /data/patroni && cd /data/patroni &&
exec setpriv --reuid=postgres --regid=postgres --clear-groups python3 -m patroni /etc/patroni.yml`;

export default defineSystem({
  name: 'patroni',
  options: {
    version: { summary: "debian, or a release of Patroni's from PyPI, which needs pip", default: 'debian' },
    sync: {
      summary: 'synchronous_mode; unless it is strict, a failover may lose commits',
      default: 'strict',
      values: ['strict', 'on', 'off'],
    },
    failsafe: { summary: 'failsafe_mode', default: 'false', values: ['false', 'true'] },
    endpoints: {
      summary: 'the members of etcd that Patroni knows; with only the first, it cannot outlive that one',
      default: 'all',
      values: ['all', 'first'],
    },
  },
  nodes: 3,
  minNodes: 3,
  image: ({ version }) => imageOf(version!),
  command: () => ['sh', '-c', startScript],
  environment: () => ({ HOME: '/data/patroni', PYTHONPATH: '/opt/patroni' }),
  files: (node, cluster) => ({ '/etc/patroni.yml': JSON.stringify(configOf(node, cluster)) }),
  port: 5432,
  keepFiles: /\.history$/,

  dependencies: {
    etcd: {
      image: { packages: ['etcd-server'] },
      instances: 3,
      command: (member, cluster) => etcd.command!(member, { ...cluster, nodes: cluster.dependencies }),
      port: 2379,
      keepFiles: /^$/,
      status: etcdStatus,
      isRaft: true,
      survives: ['kill', 'pause'],
    },
  },

  ready: {
    // A node is up once Patroni is. Its PostgreSQL may have to wait for a primary.
    node: (node) => node.atPort(apiPort).request('GET', '/liveness'),
    cluster: createTable,
    clusterTimeoutMs: 120_000,
  },
  status,
  version: async (node) => (await node.atPort(apiPort).get<Description>('/patroni')).patroni.version,
  actions: {
    switchover: async (node) => {
      const members = await listMembers(node);
      const named = (role: string) => members.find((member) => member.role === role)?.name;
      const candidate = named('sync_standby') ?? named('replica');
      await node.atPort(apiPort).post('/switchover', { leader: named('leader'), candidate });
    },
  },

  survives: ['partition', 'kill', 'pause'],
  failoverMs: 30_000,
  guarantees: () => ({ set: 'acknowledged-only' }),
  clients: { set: setClient },
});

/** A release from PyPI replaces only Patroni's own code, so that it is a control for Debian's. */
function imageOf(version: string): ImageSource {
  const packages = ['patroni', 'postgresql-15', 'python3-etcd'];
  return version === 'debian' ? { packages } : { packages, files: { '/opt/patroni': download(version) } };
}

function download(version: string): string {
  const folder = join(homedir(), '.cache', 'raft-chaos', `patroni-${version}`);
  if (!existsSync(folder)) {
    const args = ['install', '--quiet', '--no-deps', '--no-compile', '--upgrade', `--target=${folder}.partial`];
    const { status, error } = spawnSync('pip', [...args, `patroni==${version}`], { stdio: ['ignore', 2, 2] });
    if (status !== 0) {
      const remedy = error === undefined ? '`pip index versions patroni` lists the releases' : 'is pip installed?';
      throw new Error(`pip could not download Patroni ${version}; ${remedy}`, { cause: error });
    }
    renameSync(`${folder}.partial`, folder);
  }
  return folder;
}

function configOf({ name, host }: NodeDescriptor, { id, dependencies, options }: ClusterInfo) {
  const endpoints = options['endpoints'] === 'all' ? dependencies : dependencies.slice(0, 1);
  return {
    scope: id,
    name,
    restapi: { listen: `0.0.0.0:${apiPort}`, connect_address: `${host}:${apiPort}` },
    // Without `use_proxies`, Patroni would ask these members for the others.
    etcd3: { hosts: endpoints.map((member) => `${member.host}:2379`), use_proxies: endpoints.length === 1 },
    bootstrap: {
      dcs: {
        // The default lease of 30 seconds outlasts the faults of a run. Later releases than
        // Debian's raise this one to 20.
        ttl: 8,
        loop_wait: 1,
        retry_timeout: 3,
        synchronous_mode: options['sync'] !== 'off',
        synchronous_mode_strict: options['sync'] === 'strict',
        failsafe_mode: options['failsafe'] === 'true',
        postgresql: {
          use_pg_rewind: true,
          parameters: { shared_buffers: '16MB', wal_keep_size: '1GB', wal_retrieve_retry_interval: '1s' },
        },
      },
      initdb: [{ 'wal-segsize': '1' }],
    },
    postgresql: {
      listen: '0.0.0.0:5432',
      connect_address: `${host}:5432`,
      data_dir: '/data/patroni/pg',
      bin_dir: '/usr/lib/postgresql/15/bin',
      authentication: { superuser: { username: 'postgres' }, replication: { username: 'postgres' } },
      basebackup: { checkpoint: 'fast' },
      pg_hba: ['local all all trust', 'host all all all trust', 'host replication all all trust'],
    },
    watchdog: { mode: 'off' },
  };
}

// Patroni's REST API

interface Member {
  readonly name: string;
  readonly role: string;
  readonly state: string;
}

interface Description extends Omit<Member, 'name'> {
  readonly timeline?: number;
  /** The position in the write-ahead log, in bytes: a primary's, or that which a standby has applied. */
  readonly xlog?: { readonly location?: number; readonly replayed_location?: number | null };
  readonly patroni: { readonly version: string };
}

async function status(node: TestedNode, { options }: ClusterInfo): Promise<GroupedStatus> {
  // This health check describes any node, but passes only on a running asynchronous standby.
  const response = await node.atPort(apiPort).request<Description>('GET', '/async');
  const { role, state, timeline = 0, xlog } = response.body;
  const isAsynchronous = response.status === 200;
  return {
    groups: {
      postgres: {
        isLeader: state === 'running' && (role === 'primary' || role === 'master'),
        term: timeline,
        // With this, the next fault waits for a former primary to be rewound. Until then, a
        // failover would leave no standby to acknowledge commits.
        commitIndex: xlog?.location ?? xlog?.replayed_location ?? 0,
      },
      // In synchronous mode, only the last primary and the standby that it has recorded in etcd may
      // lead. For some seconds after a promotion or a change of that standby, none is recorded.
      ...(options['sync'] !== 'off' && !isAsynchronous && { promotable: { quorum: 1 } }),
    },
  };
}

async function listMembers(node: TestedNode): Promise<readonly Member[]> {
  return (await node.atPort(apiPort).get<{ members: Member[] }>('/cluster')).members;
}

/** Rejects until all nodes run PostgreSQL, and one of them can take over from the primary. */
async function createTable(nodes: readonly TestedNode[], { options }: ClusterInfo): Promise<void> {
  const members = await listMembers(nodes[0]!);
  const running = members.filter(({ state }) => state === 'running' || state === 'streaming');
  const primary = nodes.find((node) => running.some(({ name, role }) => name === node.name && role === 'leader'));
  const hasStandby = options['sync'] === 'off' || running.some(({ role }) => role === 'sync_standby');
  if (primary === undefined || running.length < nodes.length || !hasStandby) {
    const states = members.map(({ name, role, state }) => `${name} is ${state} as ${role}`);
    throw new Error(`the cluster is incomplete: ${states.join(', ')}`);
  }
  const client = await connect(primary);
  await client.query('CREATE TABLE IF NOT EXISTS sets (name text, element int)').finally(() => client.end());
}

// The client

async function connect({ host, port }: TestedNode): Promise<pg.Client> {
  // Every demotion ends the idle connections. The next query rejects too.
  const client = new pg.Client({ host, port, user: 'postgres' }).on('error', () => {});
  await client.connect();
  return client;
}

async function setClient(node: TestedNode): Promise<SetClient> {
  const client = await connect(node);
  return {
    add: (set, element) =>
      client.query('INSERT INTO sets VALUES ($1, $2)', [set, element]).catch((error) => {
        throw error.code === readOnlyTransaction ? new NotLeader() : error;
      }),
    // Standbys serve reads too, so one that has diverged is noticed.
    read: async (set) => {
      const { rows } = await client.query<{ element: number }>('SELECT element FROM sets WHERE name = $1', [set]);
      return rows.map(({ element }) => element);
    },
    close: () => client.end(),
  };
}
