// Clock faults. To show that a fault took effect, each node's clocks are read three times: just
// before the change (`before`), just after it (`start`), and after a short wait (`end`). The first
// two readings reveal a jump, and the last two a drift. A simulation skips the wait, so there a
// drift is detected only when the clocks are read again to heal the fault.

import * as v from 'valibot';
import { present } from '../../base/assert.ts';
import { parseDurationMs } from '../../base/duration.ts';
import { UsageError } from '../../base/errors.ts';
import { sleep } from '../../base/ports/clock.ts';
import type { ClockChange } from '../../base/ports/conditions.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { ClockFaults, Cluster } from '../../cluster/cluster.ts';
import { isComposeProject } from '../../system/image.ts';
import { defineKind, type Evidence, type Fault, type TargetOf } from '../nemesis.ts';
import { allowedChoices, parseNumberOption, randomChoiceOption, ShuffledCycle } from '../options.ts';
import { hitting, nodeChooser, onNodes, randomTargetOption, targetOption } from '../targets.ts';

const faultTypes = ['drift', 'jump'] as const;

const measureMs = 400;
/**
 * The allowed error in a measured clock rate (relative) and in a measured jump. Measurements are
 * inexact because a status request takes time. The smallest permitted `rate` and `jump` options
 * exceed twice these tolerances, so no measurement can match both a faulty clock and a correct one.
 */
const rateTolerance = 0.02;
const jumpToleranceMs = 28;
const minRate = 1.05;
const minJumpMs = 100;

const driftSchema = v.object({ rate: v.pipe(v.number(), v.gtValue(0)) });
const changeSchema = v.union([driftSchema, v.object({ jumpMs: v.number() })], 'Expected a rate or jumpMs');
/** `changes[i]` applies to `nodes[i]`. */
const targetSchema = (cluster: Cluster) => onNodes(cluster, { changes: v.array(changeSchema) });

/** The nemesis that makes clocks run too fast or too slow, or makes wall clocks jump. */
export const clock = defineKind({
  name: 'clock',
  summary: 'makes the clocks of some nodes run too fast or too slow, or makes their wall clocks jump',
  options: {
    ...targetOption,
    fault: `one of ${faultTypes.join(', ')} (default: both in turn)`,
    rate: 'factor by which a drifting clock runs fast or slow; at least 1.05 (default: 1.5)',
    jump: 'how far a wall clock jumps, forward or backward; at least 100ms (default: 1m)',
  },
  // A node is suspended while its clocks are changed.
  traits: () => ({ skewsClocks: true, mayPause: true, needsOwnContainer: true }),
  target: targetSchema,
  create: (options, context) => {
    const { random } = context;
    const cycle = new ShuffledCycle(allowedChoices(options, 'fault', faultTypes), random);
    const choose = nodeChooser(options, 'clock', context);
    const rate = parseNumberOption('clock', 'rate', options['rate'] ?? '1.5', minRate, 10);
    const jumpMs = Math.round(parseDurationMs(options['jump'] ?? '1m', 'nemesis option jump'));
    if (jumpMs < minJumpMs) {
      throw new UsageError('bad-nemesis', `nemesis clock: a jump of ${jumpMs} ms is too small to be detected`, {
        remedy: `Use at least ${minJumpMs} ms, for example jump=1m.`,
      });
    }

    return async (cluster, first) => {
      const fault = cycle.next();
      const chosen = await choose(cluster, first);
      const changes = chosen.nodes.map(() => {
        const isAhead = random.integer(0, 1) === 1;
        if (fault === 'drift') {
          return { rate: isAhead ? rate : 1 / rate };
        }
        return { jumpMs: isAhead ? jumpMs : -jumpMs };
      });
      return { fault, ...chosen, changes };
    };
  },
  // What the machine must support. `freezer` is the cgroup freezer behind `docker pause`, and
  // `launcher` is the entrypoint wrapper that intercepts a node's system calls.
  features: (_, { image }) => ['clocks', isComposeProject(image) ? 'freezer' : 'launcher'],
  isInjectable: ({ clocks }) => clocks !== null,
  createFault,
  randomOptions: (random) => ({
    ...randomTargetOption(random),
    ...randomChoiceOption(random, 'fault', faultTypes),
    rate: String(random.pick([1.05, 1.2, 1.5, 2])),
    // Favor short jumps. After a short jump back, a node sees timestamps that it has seen before,
    // whereas a long one takes it to a time before the run began.
    jump: `${random.pick([1, 3, 3, 60, 3600])}s`,
  }),
});

function createFault({ nodes, changes: listed }: TargetOf<typeof targetSchema>, cluster: Cluster): Fault {
  const changes: NodeChanges = nodes.map((node, index) => ({ node, change: listed[index] ?? {} }));
  const inverse = changes.map(({ node, change }) => ({ node, change: inverseOf(change) }));

  let injected: ClockEvidence | null = null;
  return {
    description: changes.map(({ node, change }) => `${node} clock ${describeChange(change)}`).join(', '),
    title: changes.map(({ node, change }) => `the clock of ${node} ${describeChange(change)}`).join('; '),
    effects: [{ kind: 'skewed', nodes }],
    // A node with a faulty clock may start elections too early, so count it as unavailable.
    // Progress is expected only if the other nodes form a quorum.
    ...hitting(cluster, nodes),
    inject: async () => {
      injected = await changeAndMeasure(cluster, changes);
      return injected;
    },
    heal: async () => {
      const healed = await changeAndMeasure(cluster, inverse);
      // Check again whether the fault had an effect, if none was detected at injection. On a slow
      // network, a small drift can be lost in the measurement error at first, yet be clear over the
      // fault's whole duration. Use only readings from before the clocks were restored, because the
      // restore itself is no evidence of the fault.
      const baseline = injected?.effective === false ? injected.observed.start : [];
      const comparisons = compareAll(changes, { before: baseline, start: baseline, end: healed.observed.before });
      const drifted = comparisons.filter(({ showsFault }) => showsFault).map(({ sentence }) => sentence);
      return { ...healed, evidence: [...drifted, ...healed.evidence], effective: drifted.length > 0 };
    },
  };
}

/** Returns the change that makes a clock correct again. */
function inverseOf({ rate, jumpMs }: ClockChange): ClockChange {
  if (rate !== undefined) {
    return { rate: 1 };
  }
  return jumpMs === undefined ? {} : { jumpMs: -jumpMs };
}

function describeChange({ rate, jumpMs }: ClockChange): string {
  if (rate !== undefined) {
    return `runs at ${rate.toFixed(3)} times real time`;
  }
  return `jumps by ${(jumpMs ?? 0) / 1000} s`;
}

/** One reading for each node, which is null if its clocks could not be read. */
type Readings = readonly (Reading | null)[];

interface ClockEvidence extends Evidence {
  readonly observed: { readonly before: Readings; readonly start: Readings; readonly end: Readings };
}

type NodeChanges = readonly { readonly node: string; readonly change: ClockChange }[];

function compareAll(changes: NodeChanges, { before, start, end }: ClockEvidence['observed']) {
  return changes.map(({ node, change }, index) =>
    compareClocks(node, change, [before[index], start[index], end[index]]),
  );
}

/**
 * Changes the clocks and compares them with true time before and after. The result is `effective`
 * if at least one clock changed as requested and now differs from a correct clock.
 */
async function changeAndMeasure(cluster: Cluster, changes: NodeChanges): Promise<ClockEvidence> {
  const clocks = present(cluster.clocks, 'the backend has no clock faults');
  const readAll = () => Promise.all(changes.map(({ node }) => fastestReading(cluster, clocks, node)));

  const before = await readAll();
  await Promise.all(changes.map(({ node, change }) => clocks.set(node, change)));
  const start = await readAll();
  if (!capabilitiesOf(cluster).hasVirtualTime) {
    await sleep(cluster.clock, measureMs);
  }
  const end = await readAll();

  const results = compareAll(changes, { before, start, end });
  return {
    evidence: results.map(({ sentence }) => sentence),
    effective: results.some(({ showsFault }) => showsFault),
    observed: { before, start, end },
  };
}

/**
 * A reading of a node's clocks, paired with the harness's own time (the true time) at that moment.
 * The values come from the node's status response. If that does not include them, they come from
 * the cluster's clock fault injector.
 */
interface Reading {
  /** The node's monotonic clock. */
  readonly nowNs: number;
  readonly wallMs: number;
  /** The node's boot count. Readings from before and after a restart cannot be compared. */
  readonly boot?: number | undefined;
  readonly trueNs: number;
}

/**
 * A slow clock reading is imprecise, so it is repeated until one takes at most 5 ms, up to five
 * attempts. The fastest reading is used.
 */
const maxReadNs = 5e6;
const maxAttempts = 5;

async function fastestReading(cluster: Cluster, clocks: ClockFaults, node: string): Promise<Reading | null> {
  let fastest: (Reading & { readonly latencyNs: number }) | null = null;
  for (let attempt = 1; attempt <= maxAttempts; attempt++) {
    const beforeNs = cluster.clock.nowNs();
    const reading = await readClocks(cluster, clocks, node);
    if (reading === null) {
      return null;
    }

    const latencyNs = cluster.clock.nowNs() - beforeNs;
    if (fastest === null || latencyNs < fastest.latencyNs) {
      fastest = { ...reading, trueNs: Math.round(beforeNs + latencyNs / 2), latencyNs };
    }
    if (latencyNs <= maxReadNs) {
      break;
    }
  }
  return fastest;
}

async function readClocks(
  cluster: Cluster,
  clocks: ClockFaults,
  node: string,
): Promise<Omit<Reading, 'trueNs'> | null> {
  if (capabilitiesOf(cluster).hasVirtualTime) {
    const { state } = await cluster.observe(node);
    return state === 'dead' ? null : clocks.read(node);
  }

  const { whole } = cluster.groups;
  const status = await whole.status(node, 'normal');
  if (status === null && whole.hasStatus) {
    return null;
  }
  const { nowNs, wallMs, boot } = status ?? {};
  if (nowNs !== undefined && wallMs !== undefined) {
    return { nowNs, wallMs, boot };
  }
  const read = await clocks.read(node);
  return read === null ? null : { ...read, boot };
}

/**
 * Compares a node's clocks with true time, measuring the monotonic clock's rate and the wall
 * clock's jump. `showsFault` means that they match the requested change, and not a correct clock.
 */
function compareClocks(
  node: string,
  change: ClockChange,
  [before, start, end]: Partial<Readings>,
): { sentence: string; showsFault: boolean } {
  if (!before || !start || !end || before.boot !== start.boot || start.boot !== end.boot) {
    return {
      sentence: `${node}: could not be measured (no response, or restarted)`,
      showsFault: false,
    };
  }

  const elapsedNs = end.trueNs - start.trueNs;
  const rate = elapsedNs === 0 ? 1 : (end.nowNs - start.nowNs) / elapsedNs;
  // The jump is how much further the wall clock advanced than the node's own monotonic clock. The
  // node reads both at the same instant, so request latency does not affect the result.
  const jumpMs = start.wallMs - before.wallMs - (start.nowNs - before.nowNs) / 1e6;

  const matchesRate = (expected: number): boolean => Math.abs(rate - expected) < rateTolerance * expected;
  const matchesJump = (expectedMs: number): boolean => Math.abs(jumpMs - expectedMs) < jumpToleranceMs;
  const matchesRequest = change.rate === undefined ? matchesJump(change.jumpMs ?? 0) : matchesRate(change.rate);
  const isAccurate = matchesRate(1) && matchesJump(0);

  const drift = elapsedNs === 0 ? '' : `clock runs at ${rate.toFixed(3)} times real time, `;
  const jumpS = (jumpMs / 1000).toFixed(3);
  return {
    sentence: `${node}: ${drift}wall clock jumped by ${jumpS} s`,
    showsFault: matchesRequest && !isAccurate,
  };
}
