// A node's fault-injection agent. It injects faults from inside the network and PID namespaces that
// it shares with the node.
//
// The agent exits when its stdin closes, which happens when the controller dies. The namespace's
// init process exits with it, which also kills the node. The exception is a container that the
// harness did not create, where the node keeps running.

import { lookup } from 'node:dns/promises';
import { readFileSync } from 'node:fs';
import { release } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { noTraffic } from '../../base/ports/conditions.ts';
import { NodeClocks } from './clocks.ts';
import { diskHandlers, watchHandlers } from './disk.ts';
import { connectToSidecar, launcherHelper } from './helper.ts';
import { checkLinkFeatures } from './link-features.ts';
import { outputHandlers } from './output.ts';
import { outsideHostHandlers } from './outside-hosts.ts';
import { nftVersion, packetFilter, removePacketFilter } from './packet-filter.ts';
import { prober } from './prober.ts';
import { processHandlers } from './process-handlers.ts';
import { nodeProcesses } from './processes.ts';
import { succeeds } from './promises.ts';
import type { AgentHandlers } from './protocol.ts';
import { serveRequests } from './serve.ts';
import { createLinkShaper, removeLinkShaper } from './slow-links.ts';
import { listeningAddresses, outboundAddresses } from './sockets.ts';
import { traceHandlers } from './trace.ts';

const lookupTimeoutMs = 2000;
const pendingCommandsTimeoutMs = 5000;

/**
 * Whether the node's container was created outside the harness. Such a container outlives the
 * agent, so the agent removes its link faults on exit.
 */
const isAttached = process.env['RAFT_CHAOS_ATTACHED'] === 'yes';
const filter = packetFilter();
// The packet filter above cuts links and duplicates packets. The shaper adds delay and loss.
const linkShaper = createLinkShaper();
const processes = nodeProcesses();
// The helper process that handles the node's intercepted system calls, for disk and clock faults.
const launcher = launcherHelper();
const clocks = new NodeClocks(processes, launcher);
// If the harness did not create the node's container, the helper for disk faults runs in another
// sidecar container, separate from this agent.
const diskHelper = isAttached ? await connectToSidecar() : launcher;

const handlers: Omit<AgentHandlers, 'detach'> = {
  ...processHandlers(processes),
  ...prober(),
  ...traceHandlers(processes),
  ...outputHandlers(processes),
  ...outsideHostHandlers(),
  ...clocks.handlers,
  ...diskHandlers(diskHelper, filter),
  ...watchHandlers(diskHelper),
  state: async () => {
    // Reading the packet filter's counters waits until the filter is set up. Ignore a failure here,
    // because only some faults need the filter.
    await succeeds(filter.dropped());
    return { nodeVersion: process.version, kernel: release(), nft: await nftVersion().catch(() => 'no nft') };
  },
  links: async (faults) => {
    await filter.apply(faults);
    await linkShaper.apply(faults.degraded);
  },
  checkLinks: ({ features }) => checkLinkFeatures(features, filter, linkShaper),
  dropped: filter.dropped,
  traffic: async () => {
    const traffic = await linkShaper.traffic();
    const duplicated = await filter.duplicated();
    const entries = Object.keys({ ...traffic, ...duplicated }).map((address) => [
      address,
      { ...(traffic[address] ?? noTraffic), duplicated: duplicated[address] ?? 0 },
    ]);
    return Object.fromEntries(entries);
  },
  lookup: async ({ host }) => {
    const found = await Promise.race([lookup(host, 4).catch(() => null), sleep(lookupTimeoutMs, null)]);
    return found?.address ?? null;
  },
  outbound: async () => outboundAddresses(socketTable()),
  listening: async () => listeningAddresses(socketTable()),
};

// Undo the faults in a container that outlives the agent, even after an uncaught exception.
process.on('exit', () => {
  if (!isAttached) {
    return;
  }
  removePacketFilter();
  removeLinkShaper();
  clocks.restore();
});
serveRequests(handlers, () => void exit());

async function exit(): Promise<void> {
  // Wait for running nft and iptables commands, which could otherwise add rules after the cleanup.
  // Reading the counters does that, because reads queue behind those commands.
  if (isAttached) {
    await Promise.race([succeeds(filter.dropped().then(linkShaper.traffic)), sleep(pendingCommandsTimeoutMs)]);
  }
  process.exit(0);
}

function socketTable(): string {
  return ['tcp', 'tcp6'].map((name) => readFileSync(`/proc/net/${name}`, 'utf8')).join('');
}
