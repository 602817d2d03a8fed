import { spawnSync } from 'node:child_process';
import { ChaosError } from '../../base/errors.ts';
import {
  byResetFault,
  type CombinedCondition,
  type LinkTraffic,
  noTraffic,
  resetFaults,
} from '../../base/ports/conditions.ts';
import { exec } from './command.ts';
import { formatDelay, type HelperProcess, startHelper } from './helper.ts';
import { serialQueue, succeeds } from './promises.ts';

/**
 * Delays, drops and reorders packets from selected addresses. It also injects the faults that reset
 * connections, except for `drop-commits`, which exists only in simulations. The kernel queues the
 * packets to a Perl helper (`node-image/slow-links.pl`), which starts on the first such fault.
 * Calls take effect in order.
 */
export interface LinkShaper {
  /** Replaces the current link conditions with the given ones, keyed by source address. */
  apply(degraded: Readonly<Record<string, CombinedCondition>>): Promise<void>;
  /**
   * Returns counts of the packets received from each address while its link was degraded.
   * `duplicated` is always 0 here, because duplicates are counted by the agent's firewall rules and
   * not by the helper.
   */
  traffic(): Promise<Readonly<Record<string, LinkTraffic>>>;
}

const chain = 'RAFT_CHAOS';
/**
 * The NFQUEUE number that the Perl helper reads packets from. Other programs in the pod are
 * unlikely to use it.
 */
const queueNumber = 7999;

const failure = {
  code: 'no-slow-links',
  message: 'cannot delay packets or reset connections',
  remedy:
    'the kernel of the Docker host needs nfnetlink_queue and xt_NFQUEUE (modprobe -a nfnetlink_queue xt_NFQUEUE), and the agent the capability NET_RAW; or run without the network nemesis',
};

export function createLinkShaper(): LinkShaper {
  const enqueue = serialQueue();
  let helper: HelperProcess | null = null;
  /** The addresses in the kernel's rules. Most calls leave them alone, and iptables is costly. */
  let queued: string | null = null;
  return {
    apply: (degraded) =>
      enqueue(async () => {
        const addresses = Object.keys(degraded);
        if (helper === null && addresses.length === 0) {
          return;
        }

        helper ??= await startHelper('slow-links.pl', [String(queueNumber)], {
          ...failure,
          onExit: () => {
            helper = null;
          },
        });

        // The helper must have its rules before it gets the packets.
        const rules = Object.entries(degraded).map(([address, condition]) => formatRule(address, condition));
        await helper.request(['rules', ...rules].join(' '));
        if (queued !== addresses.join()) {
          queued = null;
          await queueToHelper(addresses).catch(({ message }: Error) => {
            throw new ChaosError(failure.code, `${failure.message}: ${message}`, failure);
          });
          queued = addresses.join();
        }
      }),
    traffic: () =>
      enqueue(async () => {
        const response = (await helper?.request('counts')) ?? '';
        return Object.fromEntries(response.split(' ').filter(Boolean).map(parseTrafficCounts));
      }),
  };
}

export function removeLinkShaper(): void {
  spawnSync('iptables', ['-D', 'INPUT', '-j', chain]);
  spawnSync('iptables', ['-F', chain]);
  spawnSync('iptables', ['-X', chain]);
}

/**
 * Queues packets from these addresses, and only these, to the Perl helper. If the helper has
 * exited, all packets pass through.
 */
async function queueToHelper(addresses: readonly string[]): Promise<void> {
  const rules = addresses
    .flatMap(matchesOf)
    .map((match) => `-A ${chain} ${match} -j NFQUEUE --queue-num ${queueNumber} --queue-bypass`);
  await exec('iptables-restore', ['--noflush'], ['*filter', `:${chain} - [0:0]`, ...rules, 'COMMIT', ''].join('\n'));
  const hasJumpRule = await succeeds(exec('iptables', ['-C', 'INPUT', '-j', chain]));
  if (!hasJumpRule) {
    await exec('iptables', ['-I', 'INPUT', '-j', chain]);
  }
}

/** Returns the iptables matches for an `ADDRESS` or an `ADDRESS:PORT`. */
function matchesOf(source: string): string[] {
  const [address, port] = source.split(':');
  if (port === undefined) {
    return [`-s ${address}`];
  }
  return ['tcp', 'udp'].flatMap((protocol) =>
    ['sport', 'dport'].map((end) => `-s ${address} -p ${protocol} --${end} ${port}`),
  );
}

/** Formats one address's condition for the helper's `rules` request. A rate of 0 is unlimited. */
function formatRule(address: string, condition: CombinedCondition): string {
  const { lossRatio, reorderRatio, resetRatios, bandwidthBytesPerS, delays } = condition;
  const resets = resetFaults.map((fault) => resetRatios[fault]).join('+');
  const rate = bandwidthBytesPerS === Infinity ? 0 : bandwidthBytesPerS;
  return [address, lossRatio, reorderRatio, resets, rate, delays.map(formatDelay).join('+')].join(',');
}

/**
 * Parses one address's part of the helper's `counts` response. `bulkBytes` counts only the bytes of
 * large packets. The last numbers are the connections reset by each of `resetFaults`.
 */
function parseTrafficCounts(line: string): [string, LinkTraffic] {
  const [address = '', ...counts] = line.split(',');
  const [sent = 0, lost = 0, reordered = 0, delayed = 0, delayedS = 0, bulkBytes = 0, ...resetCounts] =
    counts.map(Number);
  const resets = byResetFault((_, index) => resetCounts[index] ?? 0);
  return [
    address,
    { ...noTraffic, ...resets, sent, messages: sent, lost, reordered, delayed, delayedNs: delayedS * 1e9, bulkBytes },
  ];
}
