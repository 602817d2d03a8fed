import { spawnSync } from 'node:child_process';
import { type CombinedCondition, type LinkTraffic, noTraffic } from '../../../base/ports/conditions.ts';
import { run } from './command.ts';
import { delayInWords, type Helper, startHelper } from './helper.ts';
import { serialQueue } from './in-order.ts';

/**
 * Delays, drops and reorders packets from selected addresses. It can also simulate a lost response, by resetting the connection instead of delivering
 * the response. The kernel queues the packets to a Perl helper (`node-image/slow-links.pl`), which starts on the first such fault. Calls take effect
 * in order.
 */
export interface SlowLinks {
  /** Replaces the current link conditions with the given ones, keyed by source address. */
  apply(degraded: Readonly<Record<string, CombinedCondition>>): Promise<void>;
  /**
   * Returns counts of the packets received from each address while its link was degraded. `duplicated` is always 0 here, because the packet filter
   * counts duplicates.
   */
  traffic(): Promise<Readonly<Record<string, LinkTraffic>>>;
}

const chain = 'RAFT_CHAOS';
/** The NFQUEUE number that the Perl helper reads packets from. Other programs in the pod are unlikely to use it. */
const queueNumber = 7999;

export function slowLinks(): SlowLinks {
  const inOrder = serialQueue();
  let pacer: Helper | null = null;
  return {
    apply: (degraded) =>
      inOrder(async () => {
        const addresses = Object.keys(degraded);
        if (pacer === null && addresses.length === 0) return;
        pacer ??= await startHelper('slow-links.pl', [String(queueNumber)], {
          problem: ['no-slow-links', 'packets cannot be delayed'],
          remedy:
            'the kernel of the engine needs nfnetlink_queue and xt_NFQUEUE (modprobe -a nfnetlink_queue xt_NFQUEUE); or leave out the nemesis network',
          ended: () => {
            pacer = null;
          },
        });
        const rules = Object.entries(degraded).map(([address, condition]) => ruleOf(address, condition));
        await pacer.ask(['rules', ...rules].join(' '));
        await handOver(addresses);
      }),
    traffic: () =>
      inOrder(async () =>
        Object.fromEntries((await pacer?.ask('counts'))?.split(' ').filter(Boolean).map(countsOf) ?? []),
      ),
  };
}

export function removeSlowLinks(): void {
  spawnSync('iptables', ['-D', 'INPUT', '-j', chain]);
  spawnSync('iptables', ['-F', chain]);
  spawnSync('iptables', ['-X', chain]);
}

/** Queues packets from these addresses, and only these, to the Perl helper. If the helper has exited, all packets pass through. */
async function handOver(addresses: readonly string[]): Promise<void> {
  const rules = addresses.map(
    (address) => `-A ${chain} -s ${address} -j NFQUEUE --queue-num ${queueNumber} --queue-bypass`,
  );
  await run('iptables-restore', ['--noflush'], ['*filter', `:${chain} - [0:0]`, ...rules, 'COMMIT', ''].join('\n'));
  const isLinked = await run('iptables', ['-C', 'INPUT', '-j', chain]).then(
    () => true,
    () => false,
  );
  if (!isLinked) await run('iptables', ['-I', 'INPUT', '-j', chain]);
}

function ruleOf(address: string, condition: CombinedCondition): string {
  const { lossRatio, reorderRatio, lostAnswerRatio, bandwidthBytesPerS, delays } = condition;
  const rate = bandwidthBytesPerS === Infinity ? 0 : bandwidthBytesPerS;
  return [address, lossRatio, reorderRatio, lostAnswerRatio, rate, delays.map(delayInWords).join('+')].join(',');
}

function countsOf(line: string): [string, LinkTraffic] {
  const [address = '', ...counts] = line.split(',');
  const [sent = 0, lost = 0, reordered = 0, lostAnswers = 0, delayed = 0, delayedS = 0] = counts.map(Number);
  return [
    address,
    { ...noTraffic, sent, messages: sent, lost, reordered, lostAnswers, delayed, delayedNs: delayedS * 1e9 },
  ];
}
