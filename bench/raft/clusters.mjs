// Starts three processes of etcd, hashicorp/raft or our library, with their data in a directory.
import { execFileSync, fork, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { delayedPort } from './delay.mjs';

const host = '127.0.0.1';

export async function startEtcd(directory, link, roundTripMs) {
  const members = [];
  for (const id of ['n1', 'n2', 'n3']) {
    members.push({ id, ...(await portsOfMember(roundTripMs)) });
  }

  const url = (port) => `http://${host}:${port}`;
  const peerUrl = (port) => (link === 'tls' ? `https://${host}:${port}` : url(port));
  const initial = members.map(({ id, peerPort }) => `${id}=${peerUrl(peerPort)}`).join(',');
  const processes = members.map(({ id, clientPort, listenPort, peerPort }) => {
    const args = [
      ['--name', id, '--data-dir', join(directory, id), '--log-level', 'error', '--logger', 'zap'],
      ['--listen-client-urls', url(clientPort), '--advertise-client-urls', url(clientPort)],
      ['--listen-peer-urls', peerUrl(listenPort), '--initial-advertise-peer-urls', peerUrl(peerPort)],
      ['--initial-cluster', initial, '--initial-cluster-state', 'new'],
      link === 'tls' ? ['--peer-auto-tls'] : [],
    ];
    return spawn('etcd', args.flat(), { stdio: ['ignore', 'ignore', 'inherit'] });
  });

  const status = async ({ clientPort }) => {
    const response = await fetch(`http://${host}:${clientPort}/v3/maintenance/status`, { method: 'POST', body: '{}' });
    return JSON.parse(await response.text());
  };
  try {
    const leaderIndex = await until('etcd has a leader', async () => {
      const found = await Promise.all(members.map(status));
      const at = found.findIndex(({ header, leader }) => header.member_id === leader);
      return at < 0 ? null : at;
    });
    const term = async () => Number((await status(members[leaderIndex])).raftTerm);
    return cluster(members, processes, leaderIndex, term);
  } catch (error) {
    await Promise.all(processes.map(stopProcess));
    throw error;
  }
}

/** Both libraries compact as etcd does by default. */
const compaction = { snapshotEvery: 100_000, keptEntries: 5000 };

/** Starts the library of a built checkout, with that checkout's own server. */
export async function startRaft(directory, link, roundTripMs, checkout = join(import.meta.dirname, '../..')) {
  const config = link === 'tls' ? { compaction, secret: randomUUID() } : { compaction };
  return await startLibrary(directory, config, roundTripMs, (settings) => startOurMember(checkout, settings));
}

/** Builds the server in `directory`, and returns a function that starts a cluster of it. */
export function buildHashicorp(directory) {
  const binary = join(directory, 'hashicorp');
  execFileSync('go', ['build', '-C', join(import.meta.dirname, 'hashicorp'), '-buildvcs=false', '-o', binary, '.']);
  return (data, _link, roundTripMs) =>
    startLibrary(data, { compaction }, roundTripMs, (settings) => startHashicorpMember(binary, settings));
}

async function startLibrary(directory, config, roundTripMs, startMember) {
  const members = await startMembers(directory, ['n1', 'n2', 'n3'], config, roundTripMs, startMember);
  const leaderIndex = await leaderOf(members);
  return cluster(
    members,
    members.map(({ process }) => process),
    leaderIndex,
    async () => (await members[leaderIndex].status()).term,
  );
}

/** The other members connect to `peerPort`, which is a relay to `listenPort` if there is a delay. */
async function portsOfMember(roundTripMs) {
  const listenPort = await freePort();
  const peerPort = roundTripMs > 0 ? await delayedPort(host, listenPort, roundTripMs) : listenPort;
  return { clientPort: await freePort(), listenPort, peerPort };
}

async function startMembers(directory, ids, config, roundTripMs, startMember) {
  const ports = new Map();
  for (const id of ids) {
    ports.set(id, await portsOfMember(roundTripMs));
  }
  const peers = Object.fromEntries([...ports].map(([id, { peerPort }]) => [id, `${host}:${peerPort}`]));
  return await Promise.all(
    [...ports].map(([id, { clientPort, listenPort }]) => {
      const path = join(directory, id);
      mkdirSync(path, { recursive: true });
      return startMember({ id, peers, path, clientPort, config: { ...config, listen: `${host}:${listenPort}` } });
    }),
  );
}

async function startOurMember(checkout, settings) {
  const child = fork(join(checkout, 'bench/raft/server.mjs'), [JSON.stringify(settings)]);
  const ended = once(child, 'exit').then(() => Promise.reject(new Error(`${settings.id} has not started`)));
  await Promise.race([once(child, 'message'), ended]);
  ended.catch(() => {});
  return {
    clientPort: settings.clientPort,
    process: child,
    status: async () => {
      child.send('status');
      const [response] = await once(child, 'message');
      return response;
    },
  };
}

async function startHashicorpMember(binary, settings) {
  const child = spawn(binary, [JSON.stringify(settings)], { stdio: ['pipe', 'pipe', 'inherit'] });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const status = async () => {
    child.stdin.write('\n');
    const { done, value } = await lines.next();
    if (done) {
      throw new Error(`${settings.id} of hashicorp/raft has exited`);
    }
    return JSON.parse(value);
  };
  await status();
  return { clientPort: settings.clientPort, process: child, status };
}

function leaderOf(members) {
  return until('a member leads', async () => {
    const found = await Promise.all(members.map(({ status }) => status()));
    const at = found.findIndex(({ role }) => role === 'leader');
    return at < 0 ? null : at;
  });
}

/**
 * `spread`: clients are assigned round-robin, starting at a follower, so that a single client
 * connects to a follower.
 */
function cluster(members, processes, leaderIndex, term) {
  const addresses = members.map(({ clientPort }) => ({ host, port: clientPort }));
  const followers = addresses.filter((_, at) => at !== leaderIndex);
  return {
    pids: processes.map(({ pid }) => pid),
    term,
    placements: { leader: [addresses[leaderIndex]], spread: [...followers, addresses[leaderIndex]] },
    stop: () => Promise.all(processes.map(stopProcess)),
  };
}

async function stopProcess(process) {
  if (process.exitCode !== null || process.signalCode !== null) {
    return;
  }
  const ended = once(process, 'exit');
  process.kill('SIGTERM');
  const kill = setTimeout(() => process.kill('SIGKILL'), 5000);
  await ended;
  clearTimeout(kill);
}

async function until(description, probe, withinMs = 30_000) {
  const deadlineMs = performance.now() + withinMs;
  for (;;) {
    const response = await probe().catch(() => null);
    if (response !== null) {
      return response;
    }
    if (performance.now() > deadlineMs) {
      throw new Error(`not within ${withinMs / 1000} s: ${description}`);
    }
    await sleep(100);
  }
}

export function freePort() {
  return new Promise((resolve) => {
    const server = createServer();
    server.listen(0, host, () => {
      const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
      server.close(() => resolve(port));
    });
  });
}
