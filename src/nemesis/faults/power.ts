import * as v from 'valibot';
import { present } from '../../base/assert.ts';
import { abbreviate } from '../../base/format.ts';
import type { DiscardedChange, PowerCutFiles } from '../../base/ports/conditions.ts';
import { describeLoss } from '../../checker/health/power-cuts.ts';
import type { Cluster, PowerFaults } from '../../cluster/cluster.ts';
import { defineKind, type Evidence, type Fault, type NemesisOptions, type TargetOf } from '../nemesis.ts';
import { allowedChoices, parseNumberOption } from '../options.ts';
import { nodeChooser, onNodes, randomTargetOption, targetOption } from '../targets.ts';
import { createOutage } from './outage.ts';

const fileChoices = ['data', 'all'] as const satisfies readonly PowerCutFiles[];

const targetSchema = (cluster: Cluster) =>
  onNodes(cluster, {
    call: v.optional(v.union([v.number(), v.literal('tear')])),
    files: v.optional(v.picklist(fileChoices), 'data'),
  });

/**
 * The nemesis that cuts power to nodes. Like `kill`, except that unsynced writes are lost or torn.
 */
export const power = defineKind({
  name: 'power',
  summary: 'cuts the power of nodes, so that unsynced writes are lost or torn, and restarts them afterwards',
  options: {
    ...targetOption,
    call: "cut power just before the node's n-th write, sync, rename or unlink; n increases by 1 with each fault; call=tear (simulations only) cuts it just before the node syncs a write of several sectors",
    files:
      "which files can lose writes in Docker: data (the default) spares the image's own files, and all includes them",
  },
  traits: ({ call }) => ({
    stopsBy: 'crash',
    hasCrashPoints: call !== undefined,
    needsOwnContainer: true,
    simulatedOption: call === 'tear' ? 'call=tear' : undefined,
  }),
  target: targetSchema,
  create: (options, context) => {
    const choose = nodeChooser(options, 'power', context);
    const call = parseCall(options);
    const [files] = allowedChoices(options, 'files', fileChoices, []);
    return async (cluster, first, turn = 1) => ({
      ...(await choose(cluster, first)),
      ...(files && { files }),
      // `turn` numbers the faults from 1, so `call=3` cuts before the 3rd call, then the 4th, etc.
      ...(call && { call: call === 'tear' ? call : call + turn - 1 }),
    });
  },
  needsDiskFaults: true,
  features: () => ['packet-filter'],
  isInjectable: ({ power: faults }) => faults !== null,
  createFault,
  randomOptions: randomTargetOption,
});

/** The disk call that a cut precedes: the n-th from now, or a sync whose write can be torn. */
type CrashPoint = number | 'tear';

function parseCall({ call }: NemesisOptions): CrashPoint | undefined {
  return call === undefined || call === 'tear' ? call : Math.floor(parseNumberOption('power', 'call', call, 1, 1e6));
}

/** Returns how long to wait for a node to make its `call`-th disk call, in milliseconds. */
function callTimeoutMs(call: CrashPoint, { timeScale }: Cluster): number {
  return call === 'tear' ? Math.round(500 * timeScale) : 3000 + 100 * (call - 1);
}

/**
 * Creates a fault that cuts power to all of `nodes` simultaneously. If `call` is set, the cut
 * happens just before the first listed node makes its `call`-th disk call.
 */
function createFault({ nodes, call, files }: TargetOf<typeof targetSchema>, cluster: Cluster): Fault {
  const faults = present(cluster.power, 'the backend supports this fault');
  const [first = '', ...others] = nodes;
  const timeoutMs = call === undefined ? 0 : callTimeoutMs(call, cluster);
  /**
   * With `call`, one request cuts the power of all nodes. This is that request, once it was made.
   * It resolves to a description of the disk call that the cut preceded, or to null if the first
   * node never made that call.
   */
  let stoppedAt: Promise<string | null> | null = null;
  /** For each node, the files that kept their unsynced writes. */
  const spared = new Map<string, readonly string[]>();

  const outage = createOutage(nodes, cluster, 'power', async (node) => {
    if (call !== undefined) {
      stoppedAt ??=
        call === 'tear'
          ? present(faults.cutBeforeTearableSync, 'call=tear requires a simulation')(first, timeoutMs, others)
          : faults.cutBeforeCall(first, call, timeoutMs, others, files);
      await stoppedAt;
    }
    // If the power is already off, this does not cut it again.
    spared.set(node, await faults.cut(node, files));
  });

  const inject = async (name: string): Promise<Evidence> => {
    const injected = await outage.inject(name);
    const discarded = await takeDiscarded(faults, nodes);
    const diskCall = await stoppedAt;
    const crashPoint = call === undefined ? [] : [`${first}: ${describeCrashPoint(call, diskCall, timeoutMs)}`];
    const losses = nodes.map((node) => describeLoss(node, discarded[node]!) + describeSpared(spared.get(node)));
    return {
      ...injected,
      evidence: [...injected.evidence, ...crashPoint, ...losses],
      discarded,
      // For `call=N`, record whether the node reached that call. The run's checks count the cuts
      // that missed their call, because those did not test what the user asked for.
      observed: { ...injected.observed, ...(typeof call === 'number' && { stoppedAt: diskCall }) },
    };
  };
  return { ...outage, verb: 'cut the power of', inject };
}

/** Resolves to what each of these nodes has lost in the power cut that has just happened. */
export async function takeDiscarded(
  faults: PowerFaults,
  nodes: readonly string[],
): Promise<Record<string, readonly DiscardedChange[]>> {
  return Object.fromEntries(await Promise.all(nodes.map(async (node) => [node, await faults.takeDiscarded(node)])));
}

function describeSpared(files: readonly string[] = []): string {
  return files.length === 0 ? '' : `; spared, unless files=all: ${abbreviate(files, 3, String).join(', ')}`;
}

function describeCrashPoint(call: CrashPoint, diskCall: string | null, timeoutMs: number): string {
  const point = call === 'tear' ? 'the sync of a write of several sectors' : `disk call ${call}`;
  const missed = call === 'tear' ? 'no write to tear' : `fewer than ${call} disk calls`;
  return diskCall === null ? `${missed}, power cut after ${timeoutMs} ms` : `power cut before ${point} (${diskCall})`;
}
