import { present } from '../../base/assert.ts';
import type { PowerCutFiles } from '../../base/ports/conditions.ts';
import { abbreviate } from '../../checker/verdict.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { Fault, NemesisKind } from '../nemesis.ts';
import { parseChoice, parseNumberOption } from '../options.ts';
import { nodeTargetChooser, randomTargetOption, targetedNodes, targetOption } from '../targets.ts';
import { createOutage } from './outage.ts';

/**
 * The nemesis that cuts power to nodes. Like `kill`, except that unsynced writes are lost or torn.
 */
export const power: NemesisKind = {
  name: 'power',
  summary: 'cuts the power of nodes, so that unsynced writes are lost or torn, and restarts them afterwards',
  options: {
    ...targetOption,
    call: "cut power just before the node's n-th write, sync, rename or unlink; n increases by 1 with each fault; call=tear (simulations only) cuts it just before the node syncs a write of several sectors",
    files:
      "which files can lose writes in Docker: data (the default) spares the image's own files, and all includes them",
  },
  stopsNodes: true,
  create: (options, context) => {
    const choose = nodeTargetChooser(options, 'power', context);
    const call = parseCall(options.get('call'));
    const files = options.has('files') ? { files: parseFiles(options.get('files')) } : {};
    return async (cluster, first, turn = 1) => {
      const target = { ...(await choose(cluster, first)), ...files };
      if (call === null) {
        return target;
      }
      // `turn` numbers the faults from 1, so `call=3` cuts before the 3rd call, then the 4th, etc.
      return { ...target, call: call === 'tear' ? call : call + turn - 1 };
    };
  },
  needsDiskFaults: true,
  features: () => ['packet-filter'],
  isInjectable: ({ power: faults }) => faults !== null,
  createFault: ({ call, files = 'data', ...target }, cluster) =>
    createFault(
      targetedNodes(target, cluster),
      typeof call === 'number' || call === 'tear' ? call : null,
      parseFiles(files),
      cluster,
    ),
  randomOptions: randomTargetOption,
};

const parseFiles = (value: unknown) => parseChoice<PowerCutFiles>(value, ['data', 'all'], 'files');

/** The disk call that a cut precedes: the n-th from now, or a sync whose write can be torn. */
type CrashPoint = number | 'tear';

function parseCall(text: string | undefined): CrashPoint | null {
  if (text === undefined) {
    return null;
  }
  return text === 'tear' ? text : Math.floor(parseNumberOption('power', 'call', text, 1, 1_000_000));
}

/** Returns how long to wait for a node to make its `call`-th disk call, in milliseconds. */
function callTimeoutMs(call: CrashPoint, { timeScale }: Cluster): number {
  return call === 'tear' ? Math.round(500 * timeScale) : 3000 + 100 * (call - 1);
}

/**
 * Creates a fault that cuts power to all of `nodes` simultaneously. If `call` is set, the cut
 * happens just before the first listed node makes its `call`-th disk call.
 */
function createFault(nodes: readonly string[], call: CrashPoint | null, files: PowerCutFiles, cluster: Cluster): Fault {
  const faults = present(cluster.power, 'the backend supports this fault');
  const [first, ...others] = nodes;
  /**
   * With `call`, one request cuts the power of all nodes. This is that request, once it was made.
   * It resolves to a description of the disk call that the cut preceded, or to null if the first
   * node never made that call.
   */
  let stoppedAt: Promise<string | null> | null = null;
  /** For each node, the files that kept their unsynced writes. */
  const spared = new Map<string, readonly string[]>();

  const cutBefore = (point: CrashPoint, node: string): Promise<string | null> =>
    point === 'tear'
      ? present(faults.cutBeforeTearableSync, 'call=tear requires a simulation')(
          node,
          callTimeoutMs(point, cluster),
          others,
        )
      : faults.cutBeforeCall(node, point, callTimeoutMs(point, cluster), others, files);

  const cutPower = async (node: string): Promise<void> => {
    if (call !== null && first !== undefined) {
      stoppedAt ??= cutBefore(call, first);
      await stoppedAt;
    }
    // If the power is already off, this does not cut it again.
    spared.set(node, await faults.cut(node, files));
  };

  const measureLoss = async (node: string) => {
    const { lostWrites, tornWrites } = (await cluster.disks?.counters(node)) ?? { lostWrites: 0, tornWrites: 0 };
    const paths = abbreviate(spared.get(node) ?? [], 3, String).join(', ');
    const note = paths === '' ? '' : `; spared, unless files=all: ${paths}`;
    const sentence = `${node}: disk lost ${lostWrites} unsynced writes and tore ${tornWrites} so far${note}`;
    return { node, writes: lostWrites + tornWrites, sentence };
  };

  const describeCrashPoint = async (): Promise<readonly string[]> => {
    if (stoppedAt === null || call === null) {
      return [];
    }
    const diskCall = await stoppedAt;
    const point = call === 'tear' ? 'the sync of a write of several sectors' : `disk call ${call}`;
    const missed = call === 'tear' ? 'no write to tear' : `fewer than ${call} disk calls`;
    const notReached = `${first}: ${missed}, power cut after ${callTimeoutMs(call, cluster)} ms`;
    return [diskCall === null ? notReached : `${first}: power cut before ${point} (${diskCall})`];
  };

  const outage = createOutage(nodes, cluster, 'power', cutPower);
  const fault: Fault = {
    ...outage,
    verb: 'cut the power of',
    heal: async (name) => {
      const healed = await outage.heal(name);
      const losses = await Promise.all(nodes.map(measureLoss));
      return {
        ...healed,
        evidence: [...healed.evidence, ...(await describeCrashPoint()), ...losses.map(({ sentence }) => sentence)],
        lostWrites: Object.fromEntries(losses.map(({ node, writes }) => [node, writes])),
      };
    },
  };
  // For `call=N`, record whether the node reached that call. The run's checks count the cuts that
  // missed their call, because those did not test what the user asked for.
  if (typeof call !== 'number') {
    return fault;
  }
  return {
    ...fault,
    inject: async (name) => {
      const evidence = await fault.inject(name);
      return { ...evidence, observed: { ...evidence.observed, stoppedAt: await stoppedAt } };
    },
  };
}
