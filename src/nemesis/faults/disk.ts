// Disk faults. A faulty disk has an effect only once a node uses it, so the evidence is collected
// when the fault is healed: from the disk's counters, and from what the node printed.
//
// A fault is `effective` if that evidence shows an effect, so `inject` always reports false. It is
// `unnoticed` if it did not affect a single disk call.

import * as v from 'valibot';
import { present } from '../../base/assert.ts';
import { parseDurationMs } from '../../base/duration.ts';
import { shortenError } from '../../base/error-text.ts';
import { UsageError } from '../../base/errors.ts';
import { sleep } from '../../base/ports/clock.ts';
import type { DiskCounters, DiskFault } from '../../base/ports/conditions.ts';
import { recordOf } from '../../base/value-checks.ts';
import type { Cluster, DiskFaults } from '../../cluster/cluster.ts';
import { observerHooksOf } from '../../system/observer.ts';
import { defineKind, type Evidence, type Fault, type TargetOf } from '../nemesis.ts';
import { allowedChoices, randomChoiceOption, ShuffledCycle } from '../options.ts';
import { hitting, nodeChooser, onNodes, randomTargetOption, targetOption } from '../targets.ts';
import { createFileDamage, damageChooser, damageSchema, damageTypes, validateDamage } from './file-damage.ts';
import { exponentialDelay } from './network.ts';
import { hasExitedByItself } from './outage.ts';
import { createRollback, followersOf, validateRollback } from './rollback.ts';

const faultTypes = ['slow', 'full', 'eio', 'bitflip'] as const;
/**
 * A rollback replaces a node's disk with an earlier copy. It is injected only on request, because
 * few systems claim to survive one.
 */
const allFaultTypes = [...faultTypes, 'rollback'] as const;
/** How much of a node's output the evidence quotes. */
const maxOutputChars = 200;
const defaultDelayMs = 200;

/**
 * The position of a bit in a node's log. `fraction` is the relative offset, from 0 (start) to 1
 * (end), and `bit` is the bit's index within its byte.
 */
const bitFlip = v.object({ fraction: v.number(), bit: v.number() });
type BitFlip = v.InferOutput<typeof bitFlip>;

const impairmentSchema = (cluster: Cluster) =>
  onNodes(cluster, {
    fault: v.picklist(allFaultTypes),
    delayMs: v.optional(v.number(), defaultDelayMs),
    flips: v.optional(v.array(bitFlip), []),
    /** Only the next call that a full or faulty disk would fail does so. */
    isOnce: v.optional(v.literal(true)),
  });

/** The nemesis that makes disks slow, full or faulty, or flips a bit in previously written data. */
export const disk = defineKind({
  name: 'disk',
  summary: 'makes the disks of some nodes slow, full or faulty, or damages their files while they are down',
  options: {
    ...targetOption,
    fault: `one of ${allFaultTypes.join(', ')} (default: each of these except rollback, in random order)`,
    files: `a pattern such as *.wal+snap/db; the matching files are permanently damaged on a minority of the nodes, and fault= is then one of ${damageTypes.join(', ')}`,
    delay: `mean latency that a slow disk adds to each sync, exponentially distributed (default: ${defaultDelayMs}ms)`,
  },
  traits: ({ fault, files }) => ({
    impairsDisks: true,
    damagesFiles: files !== undefined,
    needsOwnContainer: true,
    simulatedOption: files === undefined && fault === 'rollback' ? 'fault=rollback' : undefined,
  }),
  validate: (spec, run) => ('files' in spec.options ? validateDamage : validateRollback)(spec, run),
  whyNotSharded: ({ files, fault, nodes }) =>
    fault === 'rollback' || (files !== undefined && nodes === undefined)
      ? 'the nodes that it chooses may hold the last good copy of some group'
      : undefined,
  target: (cluster) => v.lazy((target) => ('files' in recordOf(target) ? damageSchema : impairmentSchema)(cluster)),
  create: (options, context) => {
    if ('files' in options) {
      return damageChooser(options, context);
    }
    const { random } = context;
    const cycle = new ShuffledCycle(allowedChoices(options, 'fault', allFaultTypes, faultTypes), random);
    const isAimed = ['target', 'group', 'nodes'].some((option) => option in options);
    if (options['fault'] === 'rollback' && (isAimed || context.nodes.length < 3)) {
      throw new UsageError('bad-nemesis', 'nemesis disk: fault=rollback chooses one of several followers', {
        remedy: 'Omit target=, group= and nodes=, and run at least three nodes.',
      });
    }
    const choose = nodeChooser(options, 'disk', context);
    const delayMs = parseDurationMs(options['delay'] ?? `${defaultDelayMs}ms`, 'nemesis option delay');
    // This function chooses the next fault's target, which `createFault` below receives. `first` is
    // a node to prefer, if any.
    return async (cluster, first) => {
      const fault = cycle.next();
      if (fault === 'rollback') {
        return { fault, nodes: [random.pick(await followersOf(cluster))] };
      }
      const chosen = await choose(cluster, first);
      const flips = chosen.nodes.map(() => ({ fraction: random.fraction(), bit: random.integer(0, 7) }));
      return { fault, ...chosen, delayMs, flips: fault === 'bitflip' ? flips : undefined };
    };
  },
  needsDiskFaults: true,
  // A rollback is refused if the nodes write traces, because the trace checks would blame a node
  // for the entries that the rollback removed.
  isInjectable: ({ disks, system }, { files, fault }) =>
    disks !== null &&
    (files !== undefined ||
      fault !== 'rollback' ||
      (disks.copy !== undefined && system.observer?.traceFile === undefined)),
  createFault: (target, cluster) => {
    if ('files' in target) {
      return createFileDamage(target, cluster);
    }
    const { fault, nodes, flips } = target;
    if (fault === 'rollback') {
      return createRollback(present(nodes[0], 'a rollback has a target'), cluster);
    }
    return fault === 'bitflip' ? createBitFlips(nodes, flips, cluster) : createIoFault(fault, target, cluster);
  },
  // Many programs store nothing. One whose observer can corrupt its data does.
  isSwarmDefault: (system) => observerHooksOf(system).corruption !== undefined,
  randomOptions: (random) => ({
    ...randomTargetOption(random),
    ...randomChoiceOption(random, 'fault', faultTypes),
    delay: `${random.pick([20, 200, 1000])}ms`,
  }),
});

/** The name under which a fault impairs one node's disk, and later heals it. */
function impairmentName(faultName: string, nodeIndex: number): string {
  return `${faultName} ${nodeIndex}`;
}

type IoFaultType = Exclude<(typeof faultTypes)[number], 'bitflip'>;

type Impairment = TargetOf<typeof impairmentSchema>;

/** Returns the disk settings that produce a fault. `delayMs` is a slow disk's mean sync delay. */
function toDiskFault(fault: IoFaultType, { delayMs, isOnce }: Impairment): DiskFault {
  switch (fault) {
    case 'slow':
      return { kind: 'slow', operations: ['fdatasync', 'sync-directory'], extra: exponentialDelay(delayMs) };
    case 'full':
      return { kind: 'full', isOnce };
    case 'eio':
      return isOnce
        ? { kind: 'error', code: 'EIO', ratio: 1, operations: ['write', 'fdatasync', 'sync-directory'], isOnce }
        : { kind: 'error', code: 'EIO', ratio: 0.5, operations: ['write', 'fdatasync', 'read'] };
  }
}

/**
 * Creates a fault that makes some nodes' disks slow, full or faulty. Exiting on a disk error is
 * correct behavior, and a node that does so is restarted when the fault ends.
 */
function createIoFault(fault: IoFaultType, target: Impairment, cluster: Cluster): Fault {
  const { nodes, isOnce } = target;
  const verbs = isOnce
    ? { full: 'refuse space to one call of', eio: 'cause an I/O error in one call of' }
    : { full: 'fill the disk of', eio: 'cause I/O errors on the disk of' };
  const disks = present(cluster.disks, 'the backend supports this fault');
  const before = new Map<string, DiskCounters>();
  return {
    description: `${fault} on ${nodes.join(' ')}`,
    verb: fault === 'slow' ? 'slow down the disk of' : verbs[fault],
    effects: [{ kind: fault === 'slow' ? 'slow-disk' : 'faulty-disk', nodes }],
    ...hitting(cluster, nodes),

    inject: async (name) => {
      // Nothing is awaited in between, because a simulated node waits at a breakpoint only so long.
      const baselines = nodes.map((node) => disks.counters(node));
      const impairments = nodes.map((node, index) =>
        disks.impair(impairmentName(name, index), node, toDiskFault(fault, target)),
      );
      await Promise.all([...baselines, ...impairments]);
      for (const [index, node] of nodes.entries()) {
        before.set(node, await baselines[index]!);
      }
      return { evidence: [], effective: false, observed: {} };
    },

    heal: async (name) => {
      const evidence = await collectEvidence(cluster, disks, { fault, isOnce }, before);
      for (const index of nodes.keys()) {
        await disks.heal(impairmentName(name, index));
      }
      const touched: string[] = [];
      for (const [node, baseline] of before) {
        if (affectedCalls(fault, await disks.counters(node)) !== affectedCalls(fault, baseline)) {
          touched.push(node);
        }
        await cluster.restart(node);
      }
      if (touched.length === 0) {
        return { ...evidence, unnoticed: true };
      }
      if (fault !== 'slow') {
        const wasOnlyFull = fault === 'full' || undefined;
        return { ...evidence, effects: [{ kind: 'damaged', nodes: touched, wasOnlyFull }] };
      }
      if (evidence.effective) {
        return evidence;
      }
      // The disk counts a delayed sync only when the sync ends. A sync that was still waiting has
      // just been released by `heal`, so let it end, and collect the evidence again.
      await sleep(cluster.clock, 0);
      return await collectEvidence(cluster, disks, { fault, isOnce }, before);
    },
  };
}

/**
 * Counts the disk calls that the fault may have affected. For a slow disk these are all calls,
 * because the counter of delayed calls omits those that are still waiting.
 */
function affectedCalls(fault: IoFaultType, { operations, refused }: DiskCounters): number {
  return { slow: operations, full: refused.ENOSPC, eio: refused.EIO }[fault];
}

/**
 * Collects evidence that the fault affected the nodes. A full or faulty disk counts as effective if
 * a node's last output mentions the error. One chosen call need only be refused, because ignoring
 * its error is the bug that it looks for. A slow disk counts as effective if syncs took more than
 * 1.5 times as long as before.
 */
async function collectEvidence(
  cluster: Cluster,
  disks: DiskFaults,
  { fault, isOnce }: Pick<Impairment, 'isOnce'> & { readonly fault: IoFaultType },
  before: ReadonlyMap<string, DiskCounters>,
): Promise<Evidence> {
  const results = await Promise.all(
    [...before].map(async ([node, baseline]) => {
      const now = await disks.counters(node);
      const { detail } = await cluster.observe(node);
      const output = await cluster.lastOutput(node, fault === 'slow' ? undefined : errorPatterns[fault]);
      const { isVisible, sentence } =
        fault === 'slow'
          ? slowdownEffect(baseline, now)
          : errorEffect(fault, baseline, now, isOnce ?? errorPatterns[fault].test(output));
      return {
        isVisible,
        sentence: `${node}: disk ${sentence}; process ${detail}, last output: ${shortenError(output)}`,
      };
    }),
  );
  return {
    evidence: results.map(({ sentence }) => sentence),
    effective: results.some(({ isVisible }) => isVisible),
    observed: { affected: results.map(({ isVisible }) => isVisible) },
  };
}

const errorPatterns = { full: /ENOSPC|no space left/i, eio: /\bEIO\b|input\/output error|i\/o error/i };

interface DiskEffect {
  readonly isVisible: boolean;
  readonly sentence: string;
}

function slowdownEffect(baseline: DiskCounters, now: DiskCounters): DiskEffect {
  const slowed = now.slowed - baseline.slowed;
  const meanMs = slowed === 0 ? 0 : (now.slowedNs - baseline.slowedNs) / slowed / 1e6;
  const normalMs = now.normalSyncs === 0 ? 0 : now.normalSyncsNs / now.normalSyncs / 1e6;
  return {
    isVisible: meanMs > 1.5 * normalMs,
    sentence: `took ${meanMs.toFixed(1)} ms for each sync (mean of ${slowed}), ${normalMs.toFixed(1)} ms normally`,
  };
}

function errorEffect(fault: 'full' | 'eio', baseline: DiskCounters, now: DiskCounters, isNoticed: boolean): DiskEffect {
  const refused = affectedCalls(fault, now) - affectedCalls(fault, baseline);
  // A call that began before the fault may still be refused.
  const calls = Math.max(refused, now.operations - baseline.operations);
  return {
    isVisible: refused > 0 && isNoticed,
    sentence: `refused ${refused} of ${calls} calls`,
  };
}

/** What programs print when they find a damaged file. */
const corruptionPhrases = [
  'cannot start',
  'corrupted',
  '(checksum|crc) (mismatch|error)',
  'incorrect .*checksum',
  'bad file format',
];
const corruptionPattern = new RegExp(corruptionPhrases.join('|'), 'i');

/**
 * Shortens a node's last output to its first 200 characters. If the first mention of damage comes
 * later, returns the 200 characters that end with that mention.
 */
function excerpt(output: string): string {
  const match = corruptionPattern.exec(output);
  const matchEnd = match === null ? 0 : match.index + match[0].length;
  const upToMatch = output.slice(0, Math.max(maxOutputChars, matchEnd));
  return upToMatch.slice(-maxOutputChars);
}

/**
 * Creates a fault that kills nodes and flips one bit in each node's log. A node may refuse to start
 * until the bit is flipped back. The fault counts as effective if a node exits with an error, or
 * its last output mentions damage.
 */
function createBitFlips(nodes: readonly string[], flips: readonly BitFlip[], cluster: Cluster): Fault {
  const disks = present(cluster.disks, 'the backend supports this fault');
  return {
    description: `bitflip on ${nodes.join(' ')}`,
    verb: 'flip a bit on the disk of',
    effects: [
      { kind: 'restarted', nodes, by: 'kill' },
      { kind: 'faulty-disk', nodes },
    ],
    ...hitting(cluster, nodes),

    inject: async (name) => {
      await Promise.all(nodes.map((node) => cluster.kill(node)));
      const flipped = await Promise.all(
        // If the target has no position for a node, the first bit of its log is flipped.
        nodes.map((node, index) =>
          disks.flipBit(impairmentName(name, index), node, flips[index]?.fraction ?? 0, flips[index]?.bit ?? 0),
        ),
      );
      await Promise.all(nodes.map((node) => cluster.restart(node)));

      const evidence = nodes.map((node, index) => {
        const flip = flipped[index];
        return flip == null
          ? `${node}: no data to corrupt`
          : `${node}: flipped bit ${flip.bit} of byte ${flip.byte} of ${flip.path}`;
      });
      const damaged = nodes.filter((_, index) => flipped[index] != null);
      return { evidence, effective: false, effects: [{ kind: 'damaged', nodes: damaged }], observed: { flipped } };
    },

    heal: async (name) => {
      const results = await Promise.all(
        nodes.map(async (node) => ({
          ...(await cluster.observe(node)),
          output: excerpt(await cluster.lastOutput(node, corruptionPattern)),
        })),
      );
      for (const index of nodes.keys()) {
        await disks.heal(impairmentName(name, index));
      }
      await Promise.all(nodes.map((node) => cluster.restart(node)));

      return {
        evidence: results.map(
          ({ detail, output }, index) => `${nodes[index]}: process ${detail}, last output: ${output}`,
        ),
        effective: results.some(
          (result) => corruptionPattern.test(result.output) || (hasExitedByItself(result) && result.exitCode !== 0),
        ),
        observed: { states: results.map(({ state }) => state) },
      };
    },
  };
}
