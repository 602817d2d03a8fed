// The main phase of a run: clients apply load while nemeses inject faults. A scripted run takes
// both from its script instead of choosing them.

import { asChaosError } from '../../base/errors.ts';
import { sleep, toDelayMs } from '../../base/ports/clock.ts';
import { DenseScheduler } from '../../nemesis/dense.ts';
import { faultWindows } from '../../nemesis/fault-windows.ts';
import { PacedScheduler } from '../../nemesis/paced/scheduler.ts';
import { replayFaults } from '../../nemesis/plan.ts';
import type { FaultDeps, RunningNemesis } from '../../nemesis/ports.ts';
import { scheduleNemesis } from '../../nemesis/rounds.ts';
import { isDense } from '../../nemesis/schedule.ts';
import { createNemesis, requestedFaultCount } from '../../nemesis/spec.ts';
import type { Run } from '../run-state.ts';
import { isPaced } from '../scenarios/pace.ts';
/** Runs clients and nemeses until time is up and all faults are healed. The load goes on. */
export async function applyLoadAndFaults(run: Run): Promise<void> {
  const { options, clients, context } = run;
  context.onPhase('running');
  if (options.script === null) {
    clients.start();
  } else {
    clients.runScript(options.script.operations);
  }

  const nemeses = createNemeses(run);
  const faultsDone = nemeses.map((nemesis) => nemesis.run());
  const stopNemeses = (): void => {
    for (const nemesis of nemeses) {
      nemesis.stop();
    }
  };

  try {
    await awaitEndOfPhase(run, Promise.all(faultsDone));
    if (run.ending.kind === 'cut-off') {
      return;
    }

    context.onPhase('healing');
    stopNemeses();
    await Promise.all(faultsDone);
    await run.cluster.healAll();
    await extendLoad(run);
  } catch (error) {
    stopNemeses();
    await clients.stop();
    throw error;
  }
}

const successPollMs = 20;

/**
 * If faults left too few successes for a verdict, a simulation's load goes on, for at most the time
 * limit again. If they left none, the faults had nothing to destroy, and the run stays unknown.
 */
async function extendLoad({ cluster, options, successes, interrupt, offsets }: Run): Promise<void> {
  const choseFaults = options.script === null && options.nemeses.length > 0;
  if (cluster.backend !== 'sim' || !choseFaults || !successes.hasAny) {
    return;
  }

  const { clock } = cluster;
  const endNs = clock.nowNs() + options.timeLimitMs * 1e6;
  while (!successes.hasEnough(options) && clock.nowNs() < endNs && !interrupt.requested) {
    // End on a whole millisecond of the history, so that a script's time limit can repeat that.
    const fractionNs = (clock.nowNs() - offsets.originNs) % 1e6;
    await sleep(clock, toDelayMs(successPollMs * 1e6 - fractionNs));
  }
}

function createNemeses(run: Run): readonly RunningNemesis[] {
  const { context, cluster, failoverTest, writes } = run;
  const ports: FaultDeps = {
    cluster,
    userNemeses: context.definitions.userNemeses,
    record: (operation) => run.record({ process: 'nemesis', ...operation }),
    failoverTest,
    writes,
    load: {
      restrict: (limit) => run.clients.restrict(limit),
      holdBack: (node) => run.clients.holdBack(node),
      requestCount: (node) => run.clients.requestCount(node),
      acknowledgedWrites: writes.acknowledgedWrites,
    },
  };

  const plan = context.scriptedFaults ?? run.options.script?.faults;
  return plan === undefined ? scheduleNemeses(run, ports) : [replayFaults(plan, ports, run.offsets.originNs)];
}

/** Gives each of the run's nemeses its own random stream and its window of time. */
function scheduleNemeses(run: Run, ports: FaultDeps): readonly RunningNemesis[] {
  const { options, cluster, steps } = run;
  const { timeLimitMs } = options;
  const knownLeader = () => steps.leader();
  const all = options.nemeses.map((spec, index) => {
    const random = run.random.fork(`nemesis ${index}`);
    const environment = {
      random,
      nodes: cluster.nodes,
      hosts: cluster.hosts,
      userNemeses: ports.userNemeses,
      knownLeader,
    };
    const nemesis = createNemesis(spec, environment, timeLimitMs);
    const hasOptions = Object.keys(spec.options).length > 0;
    return { name: `${nemesis.name}-${index + 1}`, spec, hasOptions, random, nemesis, schedule: nemesis.schedule };
  });

  const config = { system: cluster.system, nodeCount: options.nodes.length };
  const paced = all.filter(({ spec }) => isPaced(spec, config, timeLimitMs));
  const inRounds = all.filter((entry) => !isDense(entry.schedule) && !paced.includes(entry));
  const schedules = inRounds.map(({ schedule }) => schedule);
  const startNs = cluster.clock.nowNs();
  const endNs = startNs + timeLimitMs * 1e6;
  const testsFailover = run.failoverTest !== undefined;
  const windows = faultWindows(schedules, startNs, endNs, testsFailover);
  // The first fault tests failover. It belongs to the first nemesis that has repeated faults.
  const first = all.find(({ schedule }) => 'everyMs' in schedule && !isDense(schedule) && !schedule.fromMs);
  const isPacedFirst = first !== undefined && paced.includes(first);
  const running = inRounds.map(({ name, nemesis, random }, index) => {
    const injectsFirstFault = windows[index]!.injectsFirstFault && !isPacedFirst;
    const timing = { ...windows[index]!, injectsFirstFault, random: random.fork('gaps') };
    return scheduleNemesis(name, nemesis, ports, timing);
  });
  if (paced.length > 0) {
    const maxElectionTimeoutMs = options.system.timing?.electionTimeoutMs[1];
    running.push(
      new PacedScheduler(paced, ports, {
        random: run.random.fork('pace'),
        endNs,
        maxElectionTimeoutMs,
        injectsFirstFault: isPacedFirst,
      }),
    );
  }

  const dense = all.flatMap(({ name, nemesis, schedule }) => (isDense(schedule) ? [{ name, nemesis, schedule }] : []));
  if (dense.length === 0) {
    return running;
  }
  const random = run.random.fork('dense');
  // If the system does not state its timeouts, different runs try different ones.
  const electionTimeoutMs = options.system.timing?.electionTimeoutMs[0] ?? random.pick([150, 300, 600]);
  return [...running, new DenseScheduler(dense, ports, { random, steps, electionTimeoutMs, timeLimitMs })];
}

/**
 * Waits until the time limit is reached and all faults are healed, or the run is interrupted. A run
 * that is cut off does not wait for its faults. Rejects if a nemesis or the workload fails.
 */
function awaitEndOfPhase(run: Run, faultsDone: Promise<unknown>): Promise<void> {
  const { options, interrupt } = run;
  const { clock } = run.cluster;
  // Nemeses enforce the time limit themselves. If they have a fixed number of faults, the run ends
  // after the last one.
  const hasFixedCount = options.script === null && requestedFaultCount(options.nemeses) !== null;
  const minDurationMs = hasFixedCount ? 0 : options.timeLimitMs;

  return clock.promise((resolve, reject) => {
    if (interrupt.requested) {
      resolve();
      return;
    }
    const end = (settle: () => void): void => {
      timer.cancel();
      unsubscribe();
      settle();
    };

    // These are flags rather than promises, so that the timer callback can end the phase directly.
    // Waiting for one more promise to settle would let virtual time advance.
    let isTimeUp = false;
    let areFaultsDone = run.ending.kind === 'cut-off';
    const endIfDone = (): void => {
      if (isTimeUp && areFaultsDone) {
        end(resolve);
      }
    };

    const timer = clock.setTimer(minDurationMs, () => {
      isTimeUp = true;
      endIfDone();
    });
    const unsubscribe = interrupt.onRequest(() => end(resolve));
    // Virtual time costs nothing, and a script must be able to repeat the length of its load.
    run.cluster.onCrash(() => {
      if (run.cluster.backend !== 'sim' && run.crashes.isClusterDead) {
        end(resolve);
      }
    });
    run.workloadFailure.catch((error: unknown) => end(() => reject(error)));
    faultsDone.then(
      () => {
        areFaultsDone = true;
        endIfDone();
      },
      (error: unknown) => end(() => reject(asChaosError(error, 'nemesis'))),
    );
  });
}
