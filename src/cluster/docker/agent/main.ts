/**
 * A pod's agent. It injects faults from inside the network and PID namespaces that it shares with the node.
 *
 * The agent exits when its stdin closes, which happens when the controller dies. Because the agent is PID 1 in the namespace, its exit also kills the
 * node. The exception is a container that the harness did not create, where the node keeps running.
 *
 * The node's orphaned processes are reparented to the agent, and remain zombies until the pod stops.
 */
import { readFileSync } from 'node:fs';
import { release } from 'node:os';
import { createInterface } from 'node:readline';
import { unreachable } from '../../../base/assert.ts';
import { asChaosError } from '../../../base/errors.ts';
import { noTraffic } from '../../../base/ports/conditions.ts';
import { nodeClocks } from './clocks.ts';
import { tryConnection } from './connection.ts';
import { nodeDisk } from './disk.ts';
import { connectToSidecar, launcherHelper } from './helper.ts';
import { loadMeter } from './load.ts';
import { nftVersion, packetFilter, removePacketFilter } from './packet-filter.ts';
import { prober } from './prober.ts';
import { nodeProcesses } from './processes.ts';
import type { AgentCalls, AgentOperation, AgentReply, AgentRequest } from './protocol.ts';
import { removeSlowLinks, slowLinks } from './slow-links.ts';
import { listeningAddresses, outboundAddresses } from './sockets.ts';

/**
 * Whether the node's container was created outside the harness. Such a container outlives the agent, so the agent removes its link faults on exit.
 */
const isAttached = process.env['RAFT_CHAOS_ATTACHED'] === 'yes';
const exit = () => {
  if (isAttached) {
    clocks.restore();
    removePacketFilter();
    removeSlowLinks();
  }
  process.exit(0);
};
// PID 1 ignores signals unless it installs a handler.
process.on('SIGTERM', exit);
process.on('SIGINT', exit);

let isDetached = false;
const filter = packetFilter();
const linkShaper = slowLinks();
const probes = prober();
const processes = nodeProcesses();
const launcher = launcherHelper();
const clocks = nodeClocks(processes, launcher);
const disk = nodeDisk(isAttached ? await connectToSidecar() : launcher);
const load = loadMeter(() => processes.threads());

createInterface({ input: process.stdin })
  .on('line', (line) => void serve(JSON.parse(line) as AgentRequest))
  .on('close', () => {
    if (!isDetached) exit();
  });
process.stdin.on('error', () => {
  if (!isDetached) exit();
});
// A failed write means that the controller is gone, so exit too.
process.stdout.on('error', exit);

async function serve(request: AgentRequest): Promise<void> {
  try {
    reply({ id: request.id, ok: true, result: await handleRequest(request) });
  } catch (thrown) {
    const { code, message, remedy = null } = asChaosError(thrown, request.op);
    reply({ id: request.id, ok: false, code, message, remedy });
  }
}

async function handleRequest(request: AgentRequest): Promise<AgentCalls[AgentOperation]['result']> {
  switch (request.op) {
    case 'state':
      // Wait for the packet filter to be ready. The result is unused.
      await filter.dropped();
      return {
        nodeVersion: process.version,
        kernel: release(),
        nft: await nftVersion(),
      };
    case 'links':
      await filter.apply(request);
      await linkShaper.apply(request.degraded);
      return null;
    case 'dropped':
      return filter.dropped();
    case 'traffic': {
      const [traffic, duplicated] = [await linkShaper.traffic(), await filter.duplicated()];
      const addresses = [...new Set([...Object.keys(traffic), ...Object.keys(duplicated)])];
      return Object.fromEntries(
        addresses.map((address) => [
          address,
          { ...(traffic[address] ?? noTraffic), duplicated: duplicated[address] ?? 0 },
        ]),
      );
    }
    case 'echo':
      return probes.echo(request.address, request.count, request.messageBytes);
    case 'probe':
      await probes.probe(request.round, request.peers, request.waitMs);
      return null;
    case 'probeSenders':
      return probes.senders(request.round);
    case 'signal':
      return processes.signal(request.signal);
    case 'observe': {
      const [process, connection] = await Promise.all([
        processes.inspect(),
        tryConnection(request.address, request.port, request.waitMs),
      ]);
      return { process, connection };
    }
    case 'outbound':
      return outboundAddresses(socketTable());
    case 'listening':
      return listeningAddresses(socketTable());
    case 'clocks':
      return clocks.change(request.since, request.change);
    case 'time':
      return clocks.read();
    case 'checkClocks':
      clocks.check();
      return null;
    case 'uncorrectedWait':
      return clocks.uncorrectedWait(request.watchMs);
    case 'disk':
      await disk.impair(request.impairments);
      return null;
    case 'stopDisk':
      await disk.blockAtCall(request.atCall);
      return null;
    case 'diskReport':
      return disk.report();
    case 'flipBit':
      return disk.flipBit(request.relativeOffset, request.bit);
    case 'flipBack':
      await disk.restoreBit(request);
      return null;
    case 'power':
      if (request.state === 'silent') await disk.halt();
      await filter.dropAll(request.state !== 'on');
      if (request.state === 'off') await disk.discardUnsynced();
      return null;
    case 'detach':
      isDetached = true;
      return null;
    case 'load':
      return load.takeSample();
    default:
      return unreachable(request);
  }
}

function socketTable(): string {
  return ['tcp', 'tcp6'].map((name) => readFileSync(`/proc/net/${name}`, 'utf8')).join('');
}

function reply(reply: AgentReply): void {
  process.stdout.write(`${JSON.stringify(reply)}\n`);
}
