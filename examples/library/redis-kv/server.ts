/**
 * One node of a replicated store that speaks the protocol of Redis. Build the package with
 * `npm run build`, start three nodes with different names, directories and client addresses, and
 * connect to any of them with redis-cli:
 *
 *   node dist/examples/library/redis-kv/server.js --id n1 --data /tmp/kv/n1 --listen 127.0.0.1:6381 \
 *     --peers n1=127.0.0.1:7381,n2=127.0.0.1:7382,n3=127.0.0.1:7383
 *
 * See README.md beside this file.
 */
import { createServer } from 'node:net';
import { type Compaction, Raft, type RaftConfig } from 'raft-chaos/raft';
import { type Service, serveClient } from './connection.ts';
import { infoReply } from './info.ts';
import { StoreMachine } from './machine.ts';
import { Replica } from './replica.ts';
import { parseSettings, type Settings, UsageError, usage } from './settings.ts';

async function main(): Promise<void> {
  const settings = parseSettings(process.argv.slice(2), process.env);
  const machine = new StoreMachine();
  const raft = new Raft<string>(toRaftConfig(settings, machine));
  await raft.start();
  const replica = new Replica(raft, machine, 250);
  const service: Service = { replica, info: (section) => infoReply(raft.status(), machine.store, section) };
  const server = createServer({ noDelay: true }, (socket) => serveClient(socket, service));
  const { host, port } = settings.listen;
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, host, resolve);
  });
  log(`${settings.id} is ready: clients on ${host}:${port}, peers on ${settings.peers[settings.id]}`);
  const stop = (): void => {
    server.close();
    replica.stop();
    raft.stop().then(() => process.exit(0), fail);
  };
  process.once('SIGTERM', stop);
  process.once('SIGINT', stop);
}

function toRaftConfig(settings: Settings, machine: StoreMachine): RaftConfig<string> {
  const { id, peers, dataDirectory, electionTimeoutMs, heartbeatIntervalMs, snapshotEvery, commandTimeoutMs } =
    settings;
  return {
    self: id,
    peers,
    ...(settings.secret !== null && { secret: settings.secret }),
    path: dataDirectory,
    clusterId: 'redis-kv',
    stateMachine: machine,
    params: {
      ...(electionTimeoutMs != null && { electionTimeoutMs }),
      ...(heartbeatIntervalMs != null && { heartbeatIntervalMs }),
    },
    ...(commandTimeoutMs === null ? {} : { requestTimeoutMs: commandTimeoutMs }),
    ...(snapshotEvery === null ? {} : { compaction: compactionOf(snapshotEvery) }),
    onNotice: log,
    onFailure: fail,
  };
}

function compactionOf(snapshotEvery: number | 'never'): Compaction | null {
  if (snapshotEvery === 'never') {
    return null;
  }
  return { snapshotEvery, keptEntries: Math.floor(snapshotEvery / 5) };
}

function log(line: string): void {
  console.log(`${new Date().toISOString()} ${line}`);
}

function fail(error: unknown): void {
  if (error instanceof UsageError) {
    console.error(`${error.message}\n${usage}`);
  } else {
    log(`stopped: ${error instanceof Error ? error.message : error}`);
  }
  process.exit(error instanceof UsageError ? 2 : 1);
}

main().catch(fail);
