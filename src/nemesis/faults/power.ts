import { present } from '../../base/assert.ts';
import { abbreviate } from '../../base/format.ts';
import type { PowerCutFiles } from '../../base/ports/conditions.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { Fault, FaultTarget, NemesisKind } from '../nemesis.ts';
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
  createFault,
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
function createFault(target: FaultTarget, cluster: Cluster): Fault {
  const nodes = targetedNodes(target, cluster);
  const call = typeof target['call'] === 'number' || target['call'] === 'tear' ? target['call'] : null;
  const files = parseFiles(target['files'] ?? 'data');
  const faults = present(cluster.power, 'the backend supports this fault');
  const [first = '', ...others] = nodes;
  const timeoutMs = call === null ? 0 : callTimeoutMs(call, cluster);
  /**
   * With `call`, one request cuts the power of all nodes. This is that request, once it was made.
   * It resolves to a description of the disk call that the cut preceded, or to null if the first
   * node never made that call.
   */
  let stoppedAt: Promise<string | null> | null = null;
  /** For each node, the files that kept their unsynced writes. */
  const spared = new Map<string, readonly string[]>();

  const outage = createOutage(nodes, cluster, 'power', async (node) => {
    if (call !== null) {
      stoppedAt ??=
        call === 'tear'
          ? present(faults.cutBeforeTearableSync, 'call=tear requires a simulation')(first, timeoutMs, others)
          : faults.cutBeforeCall(first, call, timeoutMs, others, files);
      await stoppedAt;
    }
    // If the power is already off, this does not cut it again.
    spared.set(node, await faults.cut(node, files));
  });

  // For `call=N`, record whether the node reached that call. The run's checks count the cuts that
  // missed their call, because those did not test what the user asked for.
  const injectAtCall = async (name: string) => {
    const evidence = await outage.inject(name);
    return { ...evidence, observed: { ...evidence.observed, stoppedAt: await stoppedAt } };
  };

  return {
    ...outage,
    verb: 'cut the power of',
    inject: typeof call === 'number' ? injectAtCall : outage.inject,
    heal: async (name) => {
      const healed = await outage.heal(name);
      const losses = await Promise.all(nodes.map((node) => measureLoss(cluster, node, spared.get(node))));
      const diskCall = await stoppedAt;
      const crashPoint = call === null ? [] : [`${first}: ${describeCrashPoint(call, diskCall, timeoutMs)}`];
      return {
        ...healed,
        evidence: [...healed.evidence, ...crashPoint, ...losses.map(({ sentence }) => sentence)],
        lostWrites: Object.fromEntries(losses.map(({ node, writes }) => [node, writes])),
      };
    },
  };
}

async function measureLoss(cluster: Cluster, node: string, sparedFiles: readonly string[] = []) {
  const { lostWrites, tornWrites } = (await cluster.disks?.counters(node)) ?? { lostWrites: 0, tornWrites: 0 };
  const paths = abbreviate(sparedFiles, 3, String).join(', ');
  const note = paths === '' ? '' : `; spared, unless files=all: ${paths}`;
  const sentence = `${node}: disk lost ${lostWrites} unsynced writes and tore ${tornWrites} so far${note}`;
  return { node, writes: lostWrites + tornWrites, sentence };
}

function describeCrashPoint(call: CrashPoint, diskCall: string | null, timeoutMs: number): string {
  const point = call === 'tear' ? 'the sync of a write of several sectors' : `disk call ${call}`;
  const missed = call === 'tear' ? 'no write to tear' : `fewer than ${call} disk calls`;
  return diskCall === null ? `${missed}, power cut after ${timeoutMs} ms` : `power cut before ${point} (${diskCall})`;
}
