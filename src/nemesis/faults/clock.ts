import { present } from '../../base/assert.ts';
import { parseDurationMs } from '../../base/duration.ts';
import { UsageError } from '../../base/errors.ts';
import { sleep } from '../../base/ports/clock.ts';
import type { ClockChange } from '../../base/ports/conditions.ts';
import type { ClockFaults, Cluster } from '../../cluster/cluster.ts';
import { nodeStatus } from '../../cluster/status.ts';
import { choicesIn, Rotation } from '../choices.ts';
import type { Evidence, Fault, NemesisKind } from '../nemesis.ts';
import { numberIn } from '../numbers.ts';
import { drawTarget, leavesQuorum, NodeTargets, nodesOf, targetOption } from '../targets.ts';

const troubles = ['drift', 'jump'] as const;

const measureMs = 400;
const statusTimeoutMs = 1000;
/**
 * The allowed error in a measured clock rate (relative) and in a measured jump. Measurements are inexact because a status request takes time. The
 * smallest permitted `rate` and `jump` options exceed twice these tolerances, so no measurement can match both a faulty clock and a correct one.
 */
const rateTolerance = 0.02;
const jumpToleranceMs = 28;
const smallestRate = 1.05;
const smallestJumpMs = 100;

/** The nemesis that makes clocks run too fast or too slow, or makes wall clocks jump. */
export const clock: NemesisKind = {
  name: 'clock',
  summary: 'makes the clocks of some nodes run too fast or too slow, or makes their wall clocks jump',
  options: {
    ...targetOption,
    fault: `one of ${troubles.join(', ')} (in turn)`,
    rate: 'a drifting clock runs this many times too fast, or too slow; 1.05 or more (1.5)',
    jump: 'how far a wall clock jumps, forward or back; 100ms or more (1m)',
  },
  create: (options, context) => {
    const { random } = context;
    const rotation = new Rotation(choicesIn(options, 'fault', troubles), random);
    const targets = new NodeTargets(options, 'clock', context);
    const rate = numberIn('clock', 'rate', options.get('rate') ?? '1.5', smallestRate, 10);
    const jumpMs = Math.round(parseDurationMs(options.get('jump') ?? '1m', 'nemesis option jump'));
    if (jumpMs < smallestJumpMs) {
      throw new UsageError('bad-nemesis', `nemesis clock: a jump of ${jumpMs} ms is too small to be detected`, {
        remedy: `Use at least ${smallestJumpMs} ms, for example jump=1m.`,
      });
    }
    return async (cluster, first) => {
      const fault = rotation.next();
      const chosen = await targets.choose(cluster, first);
      const fast = chosen.nodes.map(() => random.integer(0, 1) === 1);
      const changes = fast.map((isFast) =>
        fault === 'drift' ? { rate: isFast ? rate : 1 / rate } : { jumpMs: isFast ? jumpMs : -jumpMs },
      );
      return { fault, ...chosen, changes };
    };
  },
  isInjectable: ({ clocks }) => clocks !== null,
  aim: (target, cluster) => {
    const nodes = nodesOf(target, cluster);
    const listed = Array.isArray(target['changes']) ? target['changes'] : [];
    return faultOf(
      nodes,
      nodes.map((_, place) => changeOf(listed[place])),
      cluster,
    );
  },
  draw: (random) => ({
    ...drawTarget(random),
    ...(random.integer(1, 2) === 1 ? {} : { fault: random.pick(troubles) }),
    rate: String(random.pick([1.05, 1.2, 1.5, 2])),
    // Only a jump that is shorter than the run makes a node live through the same times again.
    jump: `${random.pick([1, 3, 3, 60, 3600])}s`,
  }),
};

/** Creates a fault that changes the clocks of `nodes`. `changes[i]` applies to `nodes[i]`. */
function faultOf(nodes: readonly string[], changes: readonly ClockChange[], cluster: Cluster): Fault {
  const clocks = present(cluster.clocks, 'only what can be injected is aimed');
  const undone = changes.map(({ rate, jumpMs }) => ({
    ...(rate === undefined ? {} : { rate: 1 }),
    ...(jumpMs === undefined ? {} : { jumpMs: -jumpMs }),
  }));
  let injected: Change | null = null;
  return {
    description: nodes.map((node, place) => `${node} ${inWords(changes[place] ?? {})}`).join(', '),
    // A node with a faulty clock may start elections too early, so count it as unavailable. Progress is expected only if the other nodes form a
    // quorum.
    leavesQuorum: leavesQuorum(cluster, nodes),
    hit: nodes,
    inject: async () => {
      injected = await change(cluster, clocks, nodes, changes);
      return injected;
    },
    heal: async () => {
      const healed = await change(cluster, clocks, nodes, undone);
      // Check again whether the fault had an effect, if none was detected at injection. On a slow network, a small drift can be lost in the
      // measurement error at first, yet be clear over the fault's whole duration. Use only readings from before the clocks were restored, because the
      // restore itself is no evidence of the fault.
      const unseenFrom = injected?.effective === false ? injected.observed.start : [];
      const drifted = driftBetween(nodes, changes, unseenFrom, healed.observed.before);
      return { ...healed, evidence: [...drifted, ...healed.evidence], effective: drifted.length > 0 };
    },
  };
}

function changeOf(listed: unknown): ClockChange {
  const { rate, jumpMs } = (listed ?? {}) as { rate?: unknown; jumpMs?: unknown };
  return {
    ...(typeof rate === 'number' && rate > 0 ? { rate } : {}),
    ...(typeof jumpMs === 'number' ? { jumpMs } : {}),
  };
}

function inWords({ rate, jumpMs }: ClockChange): string {
  if (rate !== undefined) return `runs at ${rate.toFixed(3)} times true time`;
  return `jumps by ${(jumpMs ?? 0) / 1000} s`;
}

type Looks = readonly (Look | null)[];

interface Change extends Evidence {
  readonly observed: { readonly before: Looks; readonly start: Looks; readonly end: Looks };
}

/** Describes the drift of each node whose clock drifted as requested between two measurements. */
function driftBetween(nodes: readonly string[], changes: readonly ClockChange[], from: Looks, to: Looks): string[] {
  return nodes.flatMap((node, place) => {
    const [start, end] = [from[place] ?? null, to[place] ?? null];
    const { sentence, asAsked, unhurt } = compared(node, changes[place] ?? {}, start, start, end);
    return asAsked && !unhurt ? [sentence] : [];
  });
}

/**
 * Changes the clocks and compares them with true time before and after. The result is `effective` if at least one clock changed as requested and now
 * differs from a correct clock.
 */
async function change(
  cluster: Cluster,
  clocks: ClockFaults,
  nodes: readonly string[],
  changes: readonly ClockChange[],
): Promise<Change> {
  const before = await lookAll(cluster, clocks, nodes);
  await Promise.all(nodes.map((node, place) => clocks.set(node, changes[place] ?? {})));
  const start = await lookAll(cluster, clocks, nodes);
  await sleep(cluster.clock, measureMs);
  const end = await lookAll(cluster, clocks, nodes);
  const seen = nodes.map((node, place) =>
    compared(node, changes[place] ?? {}, before[place] ?? null, start[place] ?? null, end[place] ?? null),
  );
  return {
    evidence: seen.map(({ sentence }) => sentence),
    effective: seen.some(({ asAsked, unhurt }) => asAsked && !unhurt),
    observed: { before, start, end },
  };
}

/**
 * A reading of a node's clocks, paired with the harness's own time (the true time) at that moment. The values come from the node's status response.
 * If that does not include them, they come from the cluster's clock fault injector.
 */
interface Look {
  readonly nowNs: number;
  readonly wallMs: number;
  readonly boot: number | undefined;
  readonly trueNs: number;
}

/** A slow clock reading is imprecise, so it is repeated until one takes at most 5 ms, up to five attempts. The fastest reading is used. */
const quickNs = 5e6;
const mostLooks = 5;

function lookAll(cluster: Cluster, clocks: ClockFaults, nodes: readonly string[]): Promise<Looks> {
  return Promise.all(
    nodes.map(async (node) => {
      let quickest: (Look & { readonly tookNs: number }) | null = null;
      for (let looks = 1; looks <= mostLooks && (quickest === null || quickest.tookNs > quickNs); looks++) {
        const beforeNs = cluster.clock.nowNs();
        const told = await readClocks(cluster, clocks, node);
        if (told === null) return null;
        const tookNs = cluster.clock.nowNs() - beforeNs;
        if (quickest !== null && quickest.tookNs <= tookNs) continue;
        quickest = { ...told, trueNs: Math.round(beforeNs + tookNs / 2), tookNs };
      }
      return quickest;
    }),
  );
}

async function readClocks(cluster: Cluster, clocks: ClockFaults, node: string): Promise<Omit<Look, 'trueNs'> | null> {
  const status = await nodeStatus(cluster, node, statusTimeoutMs);
  if (status === null && cluster.system.status !== undefined) return null;
  const { nowNs, wallMs, boot } = status ?? {};
  if (nowNs !== undefined && wallMs !== undefined) return { nowNs, wallMs, boot };
  const read = await clocks.read(node);
  return read === null ? null : { ...read, boot };
}

/**
 * Compares a node's clocks with true time, measuring the monotonic clock's rate and the wall clock's jump. `asAsked` reports whether the measurements
 * match the requested change, and `unhurt` whether they match a correct clock.
 */
function compared(node: string, change: ClockChange, before: Look | null, start: Look | null, end: Look | null) {
  if (before === null || start === null || end === null || before.boot !== start.boot || start.boot !== end.boot) {
    return { sentence: `${node}: did not answer throughout`, asAsked: false, unhurt: true };
  }
  const rate = (end.nowNs - start.nowNs) / (end.trueNs - start.trueNs);
  // The jump is how much further the wall clock advanced than the node's own monotonic clock. The node reads both at the same instant, so request
  // latency does not affect the result.
  const jumpMs = start.wallMs - before.wallMs - (start.nowNs - before.nowNs) / 1e6;
  const rateIs = (wanted: number): boolean => Math.abs(rate - wanted) < rateTolerance * wanted;
  const jumpIs = (wantedMs: number): boolean => Math.abs(jumpMs - wantedMs) < jumpToleranceMs;
  return {
    sentence: `${node}: its clock goes at ${rate.toFixed(3)} times true time, its wall clock jumped by ${(jumpMs / 1000).toFixed(3)} s`,
    asAsked: change.rate === undefined ? jumpIs(change.jumpMs ?? 0) : rateIs(change.rate),
    unhurt: rateIs(1) && jumpIs(0),
  };
}
