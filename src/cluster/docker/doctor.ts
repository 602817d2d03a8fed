import { randomUUID } from 'node:crypto';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type Docker from 'dockerode';
import { asChaosError, ChaosError } from '../../base/errors.ts';
import { combined } from '../../base/ports/conditions.ts';
import { patientDeadline } from '../../base/real/patience.ts';
import { noLinkFaults, trueClocks } from './agent/protocol.ts';
import type { AgentLink } from './agent-link.ts';
import { removeCluster } from './cleanup/removal.ts';
import { clientAddresses, type ReachedNode } from './client-addresses.ts';
import { lastWords } from './collect.ts';
import type { DockerOptions } from './docker-cluster.ts';
import { clusterLabels, connectEngine } from './engine.ts';
import { podImages } from './images/images.ts';
import type { Intercepted } from './launcher.ts';
import { startAgent, startNodeContainer } from './make-pods.ts';
import { createNetwork } from './network.ts';

/** A prerequisite for Docker runs, and whether this machine meets it. */
export interface Check {
  readonly name: string;
  readonly ok: boolean;
  /** The version or setting found, or the reason for the failure. */
  readonly detail: string;
  /** How to fix a failed check, if known. */
  readonly remedy?: string;
}

/**
 * Exercises everything a run needs: the engine, the images, the network, the agent's packet filter, and connectivity from this machine to a
 * container. Cleans up afterwards. Checks that depend on a failed check are skipped. Never rejects. Takes up to 30 seconds if images have to be
 * built.
 */
export async function dockerDoctor(options: DockerOptions): Promise<readonly Check[]> {
  const checks: Check[] = [];
  const environment = options.environment ?? process.env;
  const clusterId = randomUUID();
  const labels = clusterLabels(`doctor-${clusterId.slice(0, 8)}`, clusterId);
  const name = (what: string) => `raft-chaos-doctor-${clusterId.slice(0, 8)}-${what}`;

  /** Runs one check and records the result. Resolves to null if the check fails. */
  const check = async <T>(checkName: string, run: () => Promise<readonly [T, string]>): Promise<T | null> => {
    try {
      const [value, detail] = await run();
      checks.push({ name: checkName, ok: true, detail });
      return value;
    } catch (thrown) {
      const { message, remedy } = asChaosError(thrown, checkName);
      checks.push({ name: checkName, ok: false, detail: message, ...(remedy === undefined ? {} : { remedy }) });
      return null;
    }
  };

  const engine = await check('Docker engine', async () => {
    const found = await connectEngine();
    return [found, `${found.version}, API ${found.apiVersion}, kernel ${found.kernel}, at ${found.address}`];
  });
  if (engine === null) return checks;
  const { docker } = engine;

  const images = await check('images', async () => {
    const { say, system } = options;
    const found = await podImages(docker, { system, environment, say });
    return [found, `${found.node?.reference} and ${found.agent.reference}, built on ${found.base.reference}`];
  });

  let link: AgentLink | null = null;
  let agentId = '';
  try {
    const network = await check('internal network', async () => {
      const subnet = environment['RAFT_CHAOS_SUBNET'] || null;
      const made = await createNetwork(docker, { name: name('network'), labels, nodeCount: 1, engineCount: 1, subnet });
      return [made, made.subnet];
    });
    const address = network?.addresses[0];
    if (images !== null && network !== null && address !== undefined) {
      link = await check('pod agent', async () => {
        const agent = await startAgent(engine, {
          node: 'doctor',
          containerName: name('agent'),
          image: images.agent.reference,
          networkId: network.id,
          address,
          nodes: [],
          labels,
        });
        const state = await agent.link.request('state', {});
        agentId = agent.id;
        return [agent.link, `Node.js ${state.nodeVersion}, ${state.nft}`];
      });
      if (link !== null) {
        await check('partitions (nft)', () => tryCut(link as AgentLink, address));
        await check('slow links (NFQUEUE)', () => tryDelay(link as AgentLink, address));
        const startNode = (what: string, intercepted: Intercepted, command: readonly string[]) =>
          startNodeContainer(engine, {
            ...{
              node: 'doctor',
              containerName: name(what),
              labels,
              agentId,
              environment: {},
              files: {},
              intercepted,
              command,
            },
            settings: { create: { Image: images.agent.reference, Entrypoint: [] }, host: {}, archives: [] },
          });
        await check('clocks (vDSO)', async () => {
          await link?.request('disk', { impairments: [] });
          const program = ['perl', '-MTime::HiRes=clock_nanosleep', '-e', waitAfterJump()];
          const container = await startNode('clocks', { disks: false, clocks: true }, program);
          return tryClock(link as AgentLink, container).finally(() => container.remove({ force: true }));
        });
        await check('disks and power (seccomp)', async () => {
          await link?.request('disk', { impairments: [] });
          await startNode('disks', { disks: true, clocks: false }, ['perl', '-MIO::Handle', '-e', twoWrites]);
          return tryPower(link as AgentLink);
        });
        await check('way of clients to containers', () =>
          tryClients({ node: 'doctor', address, link: link as AgentLink }),
        );
      }
    }
  } finally {
    await link?.close();
    await check('cleaning up', async () => [null, `${(await removeCluster(docker, clusterId)).length} things removed`]);
  }
  return checks;
}

/** Blocks the agent's packets to itself, sends some, and checks that the kernel counts them as dropped. */
async function tryCut(link: AgentLink, address: string): Promise<readonly [true, string]> {
  await link.request('links', { ...noLinkFaults, outbound: [address] });
  await link.request('probe', { round: 1, peers: [address], waitMs: 100 });
  const { outbound } = await link.request('dropped', {});
  const packets = outbound[address] ?? 0;
  if (packets === 0) {
    throw new ChaosError('no-packet-filter', 'nft took the rules, but the kernel dropped nothing', {
      remedy: 'the kernel needs nf_tables with sets that count by element (Linux 5.7 or later)',
    });
  }
  return [true, `${packets} packets dropped as asked`];
}

const triedDelayMs = 20;

/** Delays the agent's packets to itself, and checks that they arrive late. */
async function tryDelay(link: AgentLink, address: string): Promise<readonly [true, string]> {
  const delay = { kind: 'constant', ns: triedDelayMs * 1e6 } as const;
  await link.request('links', { ...noLinkFaults, degraded: { [address]: combined([{ delay }]) } });
  const { medianMs } = await link.request('echo', { address, count: 10, messageBytes: 64 });
  await link.request('links', noLinkFaults);
  if (medianMs === null || medianMs < triedDelayMs) {
    throw new ChaosError(
      'no-slow-links',
      `messages that should be late by ${triedDelayMs} ms came within ${medianMs} ms`,
    );
  }
  return [true, `a delay of ${triedDelayMs} ms was measured`];
}

const triedJumpMs = 3_600_000;

const waitedWithinMs = 10_000;

/** A program that waits until its clock has jumped, and then until a point in time that is at most a second away. */
function waitAfterJump(): string {
  const jumpedS = Math.round((Date.now() + triedJumpMs / 2) / 1000);
  return `$| = 1; select undef, undef, undef, 0.01 until time > ${jumpedS}; clock_nanosleep(0, (time + 1) * 1e9, 1); print "waited\\n"; sleep`;
}

/** Shifts the node's wall clock, and checks that its program sees the change and can still wait until a point in time. */
async function tryClock(link: AgentLink, container: Docker.Container): Promise<readonly [true, string]> {
  await link.request('clocks', { since: trueClocks, change: { jumpMs: triedJumpMs } });
  const time = await link.request('time', {});
  const aheadMs = (time?.wallMs ?? 0) - Date.now();
  if (Math.abs(aheadMs - triedJumpMs) > triedJumpMs / 10) {
    throw new ChaosError('no-clock-faults', `a clock that should be ahead by an hour is ahead by ${aheadMs / 1000} s`);
  }
  for (const deadline = patientDeadline(waitedWithinMs); (await lastWords(container)) !== 'waited'; await sleep(50)) {
    if (!deadline.isOver()) continue;
    throw new ChaosError('no-clock-faults', 'after a jump of the clock, a wait until a point in time did not end', {
      remedy: 'The engine must let the agent use ptrace. Otherwise leave out the nemesis clock.',
    });
  }
  return [true, 'a jump by an hour was measured, and a wait after it ended in time'];
}

const writtenWithinMs = 10_000;
/** A program that makes three disk calls: two writes, and a sync of the first write. */
const twoWrites = `
for (1, 2) {
  open my $file, '>', "/data/$_";
  syswrite $file, 'text';
  $file->sync if $_ == 1;
}
sleep`;
const triedCalls = 3;

/** Cuts power to a program that has written twice and synced once, and checks that one write is lost. */
async function tryPower(link: AgentLink): Promise<readonly [true, string]> {
  const deadline = patientDeadline(writtenWithinMs);
  while ((await link.request('diskReport', {})).counters.operations < triedCalls && !deadline.isOver()) await sleep(20);
  await link.request('signal', { signal: 'SIGKILL' });
  await link.request('power', { state: 'off' });
  await link.request('power', { state: 'on' });
  const { counters } = await link.request('diskReport', {});
  if (counters.operations === triedCalls && counters.lostWrites === 1) {
    return [true, 'a power cut took one write of two, which was not synced'];
  }
  throw new ChaosError(
    'no-disk-faults',
    `of ${triedCalls} calls to a disk ${counters.operations} were seen, and ${counters.lostWrites} writes were lost in place of 1`,
    { remedy: 'Leave out the nemeses disk and power, or simulate the cluster.' },
  );
}

const resetWithinMs = 10_000;

/**
 * Checks that clients can reach a container. If they have to use port forwarding, connects to a port on which nothing listens in the container. The
 * forwarder passes the container's refusal on as a reset, so a reset counts as success and a timeout as failure.
 */
async function tryClients(node: ReachedNode): Promise<readonly [true, string]> {
  const addresses = await clientAddresses('auto', [node], () => 1);
  try {
    if (addresses.kind === 'container') return [true, `at the containers' own addresses, such as ${node.address}`];
    const socket = connect({ ...addresses.of(node.node), timeout: resetWithinMs });
    const event = await new Promise((resolve) => {
      for (const each of ['error', 'timeout']) socket.once(each, () => resolve(each));
    });
    socket.destroy();
    if (event === 'error')
      return [true, `by forwarded ports of ${addresses.of(node.node).host}, since ${node.address} is out of reach`];
    throw new ChaosError(
      'container-unreachable',
      'containers cannot be reached at their addresses or through a forwarded port',
      {
        remedy: 'See whether `docker exec` works with this engine.',
      },
    );
  } finally {
    addresses.close();
  }
}
