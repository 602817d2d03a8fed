import { present } from '../../base/assert.ts';
import { parseDurationMs } from '../../base/duration.ts';
import type { DiskCounters, DiskFault } from '../../base/ports/conditions.ts';
import type { Cluster, DiskFaults } from '../../cluster/cluster.ts';
import { choiceNamed, choicesIn, Rotation } from '../choices.ts';
import type { Evidence, Fault, NemesisKind } from '../nemesis.ts';
import { drawTarget, leavesQuorum, NodeTargets, nodesOf, targetOption } from '../targets.ts';

const troubles = ['slow', 'full', 'eio', 'flip'] as const;

/** The nemesis that makes disks slow, full or faulty, or flips a bit in previously written data. */
export const disk: NemesisKind = {
  name: 'disk',
  summary: 'makes the disks of some nodes slow, full or faulty, or flips a bit in their logs while they are down',
  options: {
    ...targetOption,
    fault: `one of ${troubles.join(', ')} (each in turn, in random order)`,
    delay: 'mean of what a slow disk adds to each sync, exponentially distributed (200ms)',
  },
  create: (options, context) => {
    const { random } = context;
    const rotation = new Rotation(choicesIn(options, 'fault', troubles), random);
    const targets = new NodeTargets(options, 'disk', context);
    const delayMs = parseDurationMs(options.get('delay') ?? '200ms', 'nemesis option delay');
    return async (cluster, first) => {
      const fault = rotation.next();
      const chosen = await targets.choose(cluster, first);
      const flips = chosen.nodes.map(() => ({ share: random.fraction(), bit: random.integer(0, 7) }));
      return { fault, ...chosen, delayMs, ...(fault === 'flip' ? { flips } : {}) };
    };
  },
  hurtsDisks: true,
  isInjectable: ({ disks }) => disks !== null,
  aim: (target, cluster) => {
    const fault = choiceNamed(target['fault'], troubles, 'fault');
    const nodes = nodesOf(target, cluster);
    if (fault !== 'flip') return impaired(fault, nodes, Number(target['delayMs']), cluster);
    const listed = Array.isArray(target['flips']) ? (target['flips'] as Partial<Flip>[]) : [];
    return flipped(
      nodes,
      listed.map(({ share = 0, bit = 0 }) => ({ share, bit })),
      cluster,
    );
  },
  draw: (random) => ({
    ...drawTarget(random),
    ...(random.integer(1, 2) === 1 ? {} : { fault: random.pick(troubles) }),
    delay: `${random.pick([20, 200, 1000])}ms`,
  }),
};

/** The position of a bit in a node's log. `share` is the relative offset, from 0 (start) to 1 (end), and `bit` is the bit's index within its byte. */
interface Flip {
  readonly share: number;
  readonly bit: number;
}

type Impairment = Exclude<(typeof troubles)[number], 'flip'>;

/** Returns the disk settings that produce the given fault. `delayMs` is the mean sync delay on a slow disk, in milliseconds. */
function impairmentOf(fault: Impairment, delayMs: number): DiskFault {
  switch (fault) {
    case 'slow': {
      const meanNs = Math.round(delayMs * 1e6);
      const extra = { kind: 'exponential', minNs: 0, meanNs, maxNs: 10 * meanNs } as const;
      return { kind: 'slow', operations: ['fdatasync', 'sync-directory'], extra };
    }
    case 'full':
      return { kind: 'full' };
    case 'eio':
      return { kind: 'error', code: 'EIO', ratio: 0.5, operations: ['write', 'fdatasync', 'read'] };
  }
}

/**
 * Creates a fault that makes some nodes' disks slow, full or faulty. Exiting on a disk error is correct behavior, and a node that does so is
 * restarted when the fault ends.
 */
function impaired(fault: Impairment, nodes: readonly string[], delayMs: number, cluster: Cluster): Fault {
  const disks = present(cluster.disks, 'only what can be injected is aimed');
  const before = new Map<string, DiskCounters>();
  return {
    description: `${fault} on ${nodes.join(' ')}`,
    leavesQuorum: leavesQuorum(cluster, nodes),
    hit: nodes,
    inject: async (name) => {
      for (const node of nodes) before.set(node, await disks.counters(node));
      for (const [place, node] of nodes.entries()) {
        await disks.impair(`${name} ${place}`, node, impairmentOf(fault, delayMs));
      }
      return { evidence: [], effective: false, observed: {} };
    },
    heal: async (name) => {
      const evidence = await effectOn(cluster, disks, fault, before);
      for (const place of nodes.keys()) await disks.heal(`${name} ${place}`);
      for (const node of nodes) await cluster.restart(node);
      return evidence;
    },
  };
}

/**
 * Collects evidence that the fault affected the nodes. A full or faulty disk counts as effective if a node's last output mentions the error. A slow
 * disk counts as effective if syncs took more than 1.5 times as long as before.
 */
async function effectOn(
  cluster: Cluster,
  disks: DiskFaults,
  fault: Impairment,
  before: ReadonlyMap<string, DiskCounters>,
): Promise<Evidence> {
  const seen = await Promise.all(
    [...before].map(async ([node, then]) => {
      const now = await disks.counters(node);
      const { detail } = await cluster.observe(node);
      const words = await cluster.lastOutput(node, fault === 'slow' ? undefined : errorWords[fault]);
      const { isVisible, sentence } = fault === 'slow' ? slowness(then, now) : refusal(fault, then, now, words);
      return {
        isVisible,
        sentence: `${node}: its disk ${sentence}; process ${detail}, last words: ${words.slice(-200)}`,
      };
    }),
  );
  return {
    evidence: seen.map(({ sentence }) => sentence),
    effective: seen.some(({ isVisible }) => isVisible),
    observed: { felt: seen.map(({ isVisible }) => isVisible) },
  };
}

const errorWords = { full: /ENOSPC|no space left/i, eio: /\bEIO\b|input\/output error|i\/o error/i };

interface DiskEffect {
  readonly isVisible: boolean;
  readonly sentence: string;
}

function slowness(then: DiskCounters, now: DiskCounters): DiskEffect {
  const slowed = now.slowed - then.slowed;
  const meanMs = slowed === 0 ? 0 : (now.slowedNs - then.slowedNs) / slowed / 1e6;
  const soundMs = now.normalSyncs === 0 ? 0 : now.normalSyncsNs / now.normalSyncs / 1e6;
  return {
    isVisible: meanMs > 1.5 * soundMs,
    sentence: `took ${meanMs.toFixed(1)} ms for each of ${slowed} syncs on average, ${soundMs.toFixed(1)} ms when it was sound`,
  };
}

function refusal(fault: 'full' | 'eio', then: DiskCounters, now: DiskCounters, words: string): DiskEffect {
  const code = fault === 'full' ? 'ENOSPC' : 'EIO';
  const refused = now.refused[code] - then.refused[code];
  return {
    isVisible: refused > 0 && errorWords[fault].test(words),
    sentence: `refused ${refused} of ${now.operations - then.operations} calls`,
  };
}

/** Matches what programs print when they find a damaged file. */
const damageWords = /cannot start|corrupted|(checksum|crc) (mismatch|error)|incorrect .*checksum|bad file format/i;
/** Matches the state of a process that has ended with an error, and not by SIGKILL. */
const endedByItself = /^exited with (?!0|137)/;

/** Shortens a node's last output to 200 characters: its beginning, unless damage is mentioned later. */
function excerptOf(words: string): string {
  const found = damageWords.exec(words);
  return words.slice(0, Math.max(200, found === null ? 0 : found.index + found[0].length)).slice(-200);
}

/**
 * Creates a fault that kills nodes and flips one bit in each node's log. A node may refuse to start until the bit is flipped back. The fault counts
 * as effective if a node ends with an error, or its last output mentions damage.
 */
function flipped(nodes: readonly string[], flips: readonly Flip[], cluster: Cluster): Fault {
  const disks = present(cluster.disks, 'only what can be injected is aimed');
  return {
    description: `flip on ${nodes.join(' ')}`,
    leavesQuorum: leavesQuorum(cluster, nodes),
    hit: nodes,
    inject: async (name) => {
      await Promise.all(nodes.map((node) => cluster.kill(node)));
      const flipped = await Promise.all(
        nodes.map((node, at) => disks.flipBit(`${name} ${at}`, node, flips[at]?.share ?? 0, flips[at]?.bit ?? 0)),
      );
      await Promise.all(nodes.map((node) => cluster.restart(node)));
      const evidence = nodes.map((node, at) => {
        const bit = flipped[at];
        return bit == null ? `${node}: nothing to flip` : `${node}: bit ${bit.bit} of byte ${bit.byte} of ${bit.path}`;
      });
      return { evidence, effective: false, observed: { flipped } };
    },
    heal: async (name) => {
      const seen = await Promise.all(
        nodes.map(async (node) => ({
          ...(await cluster.observe(node)),
          words: excerptOf(await cluster.lastOutput(node, damageWords)),
        })),
      );
      for (const place of nodes.keys()) await disks.heal(`${name} ${place}`);
      await Promise.all(nodes.map((node) => cluster.restart(node)));
      return {
        evidence: seen.map(({ detail, words }, at) => `${nodes[at]}: process ${detail}, last words: ${words}`),
        effective: seen.some(({ detail, words }) => damageWords.test(words) || endedByItself.test(detail)),
        observed: { states: seen.map(({ state }) => state) },
      };
    },
  };
}
