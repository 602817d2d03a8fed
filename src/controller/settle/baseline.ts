// Operations keep failing after the faults. Has the system not recovered, or could it never bear
// this load? The *baseline*, the same load before the first fault, tells which. Below, o is a
// served operation and x a failure:
//
//   baseline               after the faults
//   oooooooooooooooooooo   oxxoxxxoxxoxxxx   it has lost capacity
//   oxxoxxxoxxoxxxxoxxox   oxxoxxxoxxoxxxx   the load was too high all along
//   oooooooooo             oooooooooxxoxxx   so it may be here, where a queue takes time to fill
//   oo                     oxxoxxxoxxoxxxx   the baseline is too short to tell
//
// The system is blamed only if it fails again after a rest, in which queues drain and rate limits
// refill. That takes the same load if the baseline has shown a loss, and otherwise single
// operations, which no load explains. Passing either retest leaves the verdict unknown. Single
// operations that time out only now and then prove nothing, because some may be slow by design.

import { formatCount, plural } from '../../base/format.ts';
import { deadlineAfter, sleep } from '../../base/ports/clock.ts';
import { minFailures } from '../../checker/health/liveness.ts';
import { describeSlowness } from '../../checker/health/slow-operations.ts';
import { rulesOf } from '../kinds.ts';
import type { Run } from '../run-state.ts';
import { type Attempt, failuresOf, toAttempt } from './attempts.ts';

/** What chance alone produces more often than this proves nothing. A swarm has many runs. */
const maxChance = 1e-5;
const tooManyRequests = 429;
const retestPauseMs = 100;
/** A system that fails one operation in ten passes this many once in 500 tries. */
const singleCount = 100;

const lowerLoad = 'lower --rate or --concurrency, or declare normal errors in `expectedErrors`';

/**
 * Says why the load may have caused the failures of the closing phase, and what to do. Resolves to
 * undefined if the system is to blame. Of `all` its attempts, only the `lasting` ones count against
 * the system, which may still have been recovering during the others.
 */
export async function doubtAboutLoad(
  run: Run,
  all: readonly Attempt[],
  lasting: readonly Attempt[],
): Promise<string | undefined> {
  const baseline = run.calls.baseline.map((call) => toAttempt(run, call)).filter(isDecisive);
  const closing = all.filter((attempt) => isDecisive(attempt) && !run.calls.mayBeSlow(attempt.call));
  const failures = failuresOf(lasting).filter(({ call }) => !run.calls.mayBeSlow(call));
  const slowness = describeSlowness(failuresOf(lasting).map(({ call }) => call.f));
  if (failures.length < Math.min(minFailures, failuresOf(lasting).length)) {
    return `${slowness}, or lower --rate`;
  }
  const { mayComeFromLoad } = rulesOf(run.options.system.kind);
  if (failures.filter(({ failure }) => !mayComeFromLoad(failure)).length >= minFailures) {
    return undefined;
  }
  // A quota may last for longer than any baseline or rest.
  if (failures.every(({ failure }) => failure.status === tooManyRequests)) {
    return `the system says that it gets too many requests: ${lowerLoad}`;
  }

  // A system may fail while it warms up, so only the second half of the baseline must be clean.
  const cleanCount = streakSizes(baseline).at(-1)!;
  if (cleanCount < baseline.length / 2 && !isAnyKindDead(closing)) {
    const share = `${formatCount(failuresOf(baseline).length)} of ${plural(baseline.length, 'operation')}`;
    return `${share} had failed even before any fault: ${lowerLoad}`;
  }

  await rest(run);
  const failingNodes = [...new Set(failures.map(({ call }) => call.node))];
  const hasLoss = showsLoss(cleanCount, closing) && (await failsUnderLoad(run, cleanCount / 2));
  if (!hasLoss && failures.every(({ failure }) => failure.kind === 'timeout') && !isAnyKindDead(closing)) {
    return `${slowness}, lower --rate, or start the faults later (at=)`;
  }
  return hasLoss || (await failsOneByOne(run, failingNodes))
    ? undefined
    : `with ${plural(cleanCount, 'operation')} before any fault, it is not known whether the system can bear this load: start the faults later (at=), ${lowerLoad}`;
}

/** Whether a streak of `cleanCount` operations is beyond a system that behaves as in `closing`. */
export function showsLoss(cleanCount: number, closing: readonly Attempt[]): boolean {
  const chance = chanceOfSeries(1 - failuresOf(closing).length / closing.length, cleanCount);
  // Failures may come in bursts, which makes long streaks likelier than that.
  return chance < maxChance && streakSizes(closing).every((size) => 2 * size < cleanCount);
}

/** Whether a node has served no operation of some kind. An overload would let a few through. */
function isAnyKindDead(attempts: readonly Attempt[]): boolean {
  const routeOf = ({ call }: Attempt) => `${call.f} on ${call.node}`;
  const served = new Set(attempts.filter(({ result }) => result === 'served').map(routeOf));
  return attempts.filter((attempt) => !served.has(routeOf(attempt))).length >= minFailures;
}

/**
 * Sends nothing for the recovery timeout. The closing load has had that long to fill the queues.
 */
async function rest({ cluster, options, interrupt }: Run): Promise<void> {
  const end = deadlineAfter(cluster.clock, options.recoveryTimeoutMs);
  while (!end.isExpired() && !interrupt.requested) {
    await sleep(cluster.clock, retestPauseMs);
  }
}

async function failsUnderLoad(run: Run, count: number): Promise<boolean> {
  run.clients.resume({ nodes: run.requiredNodes, eagerCount: 0 });
  const hasFailed = await failsWithin(run, count);
  await run.clients.stop();
  return hasFailed;
}

function failsOneByOne(run: Run, nodes: readonly string[]): Promise<boolean> {
  let sentCount = 0;
  return failsWithin(run, singleCount, () => {
    run.clients.resume({ nodes: [nodes[sentCount++ % nodes.length]!], eagerCount: 1 });
    return run.clients.stop();
  });
}

/** Whether `minFailures` of the next `count` operations fail. Calls `send` while it waits. */
async function failsWithin(run: Run, count: number, send?: () => Promise<void>): Promise<boolean> {
  const { recoveryTimeoutMs, opTimeoutMs } = run.options;
  const deadline = run.machine.deadline(recoveryTimeoutMs + minFailures * opTimeoutMs[1]);
  const attempts: Attempt[] = [];
  const unsubscribe = run.calls.subscribe((call) => {
    const attempt = toAttempt(run, call);
    if (isDecisive(attempt) && !run.calls.mayBeSlow(call)) {
      attempts.push(attempt);
    }
  });
  const hasFailed = () => failuresOf(attempts.slice(0, count)).length >= minFailures;
  while (!hasFailed() && attempts.length < count && !deadline.isExpired() && !run.interrupt.requested) {
    await send?.();
    await sleep(run.cluster.clock, retestPauseMs);
  }
  unsubscribe();
  return hasFailed();
}

function isDecisive({ result }: Attempt): boolean {
  return result === 'served' || result === 'failed';
}

/** The number of served operations before, between and after the failures. */
function streakSizes(attempts: readonly Attempt[]): number[] {
  const sizes = [0];
  for (const { result } of attempts) {
    sizes.push(result === 'served' ? sizes.pop()! + 1 : 0);
  }
  return sizes;
}

/** Multiplies, because a power may differ in its last bit between machines, and so break replay. */
function chanceOfSeries(chance: number, count: number): number {
  return new Array<number>(count).fill(chance).reduce((product, factor) => product * factor, 1);
}
