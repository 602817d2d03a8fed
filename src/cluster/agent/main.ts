/**
 * A node's fault-injection agent. It injects faults from inside the network and PID namespaces that it shares with the node.
 *
 * The agent exits when its stdin closes, which happens when the controller dies. Because the agent is PID 1 in the namespace, its exit also kills the
 * node. The exception is a container that the harness did not create, where the node keeps running.
 *
 * The node's orphaned processes are reparented to the agent, and remain zombies until the pod stops.
 */
import { readFileSync } from 'node:fs';
import { release } from 'node:os';
import { createInterface } from 'node:readline';
import { asChaosError } from '../../base/errors.ts';
import { noTraffic } from '../../base/ports/conditions.ts';
import { nodeClocks } from './clocks.ts';
import { tryConnection } from './connection.ts';
import { diskHandlers } from './disk.ts';
import { connectToSidecar, launcherHelper } from './helper.ts';
import { loadMeter } from './load.ts';
import { nftVersion, packetFilter, removePacketFilter } from './packet-filter.ts';
import { prober } from './prober.ts';
import { nodeProcesses } from './processes.ts';
import type { AgentHandlers, AgentReply, AgentRequest } from './protocol.ts';
import { createLinkShaper, removeLinkShaper } from './slow-links.ts';
import { listeningAddresses, outboundAddresses } from './sockets.ts';

/**
 * Whether the node's container was created outside the harness. Such a container outlives the agent, so the agent removes its link faults on exit.
 */
const isAttached = process.env['RAFT_CHAOS_ATTACHED'] === 'yes';
const exit = () => {
  if (isAttached) {
    restoreClocks();
    removePacketFilter();
    removeLinkShaper();
  }
  process.exit(0);
};
// PID 1 ignores signals unless it installs a handler.
process.on('SIGTERM', exit);
process.on('SIGINT', exit);

let isDetached = false;
const filter = packetFilter();
const linkShaper = createLinkShaper();
const processes = nodeProcesses();
const launcher = launcherHelper();
const { restoreClocks, ...clockHandlers } = nodeClocks(processes, launcher);
const diskHelper = isAttached ? await connectToSidecar() : launcher;
const load = loadMeter(() => processes.threads());

const handlers: AgentHandlers = {
  ...prober(),
  ...clockHandlers,
  ...diskHandlers(diskHelper, filter),
  state: async () => {
    // Wait for the packet filter to be ready. The result is unused.
    await filter.dropped();
    return { nodeVersion: process.version, kernel: release(), nft: await nftVersion() };
  },
  links: async (faults) => {
    await filter.apply(faults);
    await linkShaper.apply(faults.degraded);
  },
  dropped: filter.dropped,
  traffic: async () => {
    const [traffic, duplicated] = [await linkShaper.traffic(), await filter.duplicated()];
    const entries = Object.keys({ ...traffic, ...duplicated }).map((address) => [
      address,
      { ...(traffic[address] ?? noTraffic), duplicated: duplicated[address] ?? 0 },
    ]);
    return Object.fromEntries(entries);
  },
  signal: ({ signal }) => processes.signal(signal),
  observe: async ({ address, port, waitMs }) => {
    const [process, connection] = await Promise.all([processes.inspect(), tryConnection(address, port, waitMs)]);
    return { process, connection };
  },
  outbound: async () => outboundAddresses(socketTable()),
  listening: async () => listeningAddresses(socketTable()),
  detach: async () => {
    isDetached = true;
  },
  load: async () => load.takeSample(),
};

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
    reply({ id: request.id, ok: true, result: (await handlers[request.op](request as never)) ?? null });
  } catch (thrown) {
    const { code, message, remedy } = asChaosError(thrown, request.op);
    reply({ id: request.id, ok: false, code, message, remedy });
  }
}

function socketTable(): string {
  return ['tcp', 'tcp6'].map((name) => readFileSync(`/proc/net/${name}`, 'utf8')).join('');
}

function reply(reply: AgentReply): void {
  process.stdout.write(`${JSON.stringify(reply)}\n`);
}
