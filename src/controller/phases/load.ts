// The main phase of a run: clients apply load while nemeses inject faults. A scripted run, such as
// a shrunk one, takes its operations and faults from a fixed list. Its `ending` may also *cut off*
// the run: end it at the time limit, without healing the faults.

import { asChaosError } from '../../base/errors.ts';
import { cancellableSleep, sleep, toDelayMs } from '../../base/ports/clock.ts';
import { EpisodeScheduler } from '../../nemesis/episodes/scheduler.ts';
import { stepsOf } from '../../nemesis/episodes/steps.ts';
import { replayFaults } from '../../nemesis/plan.ts';
import type { FaultDeps, RunningNemesis } from '../../nemesis/ports.ts';
import { Schedulers } from '../../nemesis/schedulers.ts';
import { createNemesis, requestedFaultCount } from '../../nemesis/spec.ts';
import { Waits } from '../../nemesis/waits.ts';
import { rulesOf } from '../kinds.ts';
import { followVerdict } from '../monitors/verdict-monitor.ts';
import type { Run } from '../run-state.ts';
import { isShrunk, maxLoadMs, runFactsOf } from '../spec/run-spec.ts';
import { staysStuck } from './between-faults.ts';
import { recordCalls, replayCall } from './scripted-calls.ts';

/**
 * Runs clients and nemeses until time is up and all faults are healed. The clients are left running
 * for the next phase.
 */
export async function applyLoadAndFaults(run: Run): Promise<void> {
  const { options, clients, context } = run;
  context.onPhase('running');
  if (options.script === null) {
    clients.start();
  } else {
    clients.runScript(options.script.operations, run.at);
  }

  const nemeses = createNemeses(run);
  const faultsDone = nemeses.run();

  try {
    const ending = await awaitEndOfPhase(run, faultsDone);
    if (run.ending.kind === 'cut-off') {
      return;
    }

    context.onPhase('healing');
    nemeses.stop();
    const timer = run.isDecided ? run.cluster.clock.setTimer(maxHealingLoadMs, () => stopClients(run)) : undefined;
    await faultsDone;
    await run.cluster.healAll();
    timer?.cancel();
    if (ending !== 'early') {
      await extendLoad(run);
    }
    run.noteCall({ kind: 'end-load' });
  } catch (error) {
    nemeses.stop();
    await clients.stop();
    throw error;
  }
}

/** How long the clients of a decided run go on while faults heal, which may take much longer. */
const maxHealingLoadMs = 4000;
const successPollMs = 20;

function stopClients(run: Run): void {
  run.noteCall({ kind: 'stop-clients' });
  void run.clients.stop();
}

/**
 * Extends a simulation's load by up to `timeLimitMs`, if too few operations have succeeded for a
 * verdict. If none has succeeded, the faults had no data to endanger, so the load is not extended
 * and the verdict stays unknown.
 */
async function extendLoad({ cluster, options, successes, interrupt, offsets }: Run): Promise<void> {
  const choseFaults = !isShrunk(options) && options.nemeses.length > 0;
  if (cluster.backend !== 'sim' || !choseFaults || !successes.hasAny) {
    return;
  }

  const { clock } = cluster;
  const endNs = clock.nowNs() + options.timeLimitMs * 1e6;
  while (!successes.hasEnough(options) && clock.nowNs() < endNs && !interrupt.requested) {
    // End a whole number of milliseconds after the run's start (`originNs`), so that a scripted
    // replay can use exactly this duration as its time limit.
    const fractionNs = (clock.nowNs() - offsets.originNs) % 1e6;
    await sleep(clock, toDelayMs(successPollMs * 1e6 - fractionNs));
  }
}

function createNemeses(run: Run): RunningNemesis {
  const { context, cluster, successes, writes } = run;
  const { failoverMs } = run.options.system;
  const grace = cancellableSleep(cluster.clock);
  const unsubscribe = run.interrupt.onRequest(grace.cancel);
  run.onClose(async () => {
    unsubscribe();
    grace.cancel();
  });
  const ports: FaultDeps = {
    cluster,
    userNemeses: context.definitions.userNemeses,
    record: (operation) => run.record({ process: 'nemesis', ...operation }),
    service: failoverMs === null ? undefined : successes.forFailover(cluster.clock, failoverMs),
    writes,
    staysStuck: (isCaughtUp) => staysStuck(run, isCaughtUp),
    load: run.clients,
    grace: { sleep: (durationMs) => grace.sleep(run.crashes.isClusterDead && run.isDecided ? 0 : durationMs) },
  };

  const plan = context.scriptedFaults ?? run.options.script?.faults;
  if (plan === undefined) {
    const create = (deps: FaultDeps) => scheduleNemeses(run, deps);
    return context.recorder === undefined ? create(ports) : recordCalls(run, ports, create);
  }
  // Calls come first, because a restriction of the load has the same rank as a fault after it.
  const calls = run.options.script?.calls?.map((call) => replayCall(run, call)) ?? [];
  const faults = replayFaults(plan, ports, run.at);
  return { ...faults, run: async () => void (await Promise.all([...calls, faults.run()])) };
}

function scheduleNemeses({ options, cluster, random }: Run, ports: FaultDeps): RunningNemesis {
  const electionTimeoutMs = options.system.timing?.electionTimeoutMs;
  const episodes = options.plannedEpisodes ?? options.episodes;
  const kinds = options.nemeses.flatMap((spec) => stepsOf(spec, cluster.system));
  if (episodes !== undefined) {
    const wait = new Waits(cluster, cluster.clock.nowNs() + options.timeLimitMs * 1e6);
    return new EpisodeScheduler(ports, wait, {
      episodes,
      kinds,
      draw: (...args) => rulesOf(options.system.kind).drawEpisode(...args, cluster),
      random,
      rate: options.rate,
      electionMs: electionTimeoutMs?.[1],
    });
  }

  const facts = runFactsOf(options);
  const { nodes, hosts } = cluster;
  const context = { nodes, hosts, userNemeses: ports.userNemeses, knownLeader: () => cluster.view.triggers.leader() };
  const nemeses = options.nemeses.map((spec, index) =>
    createNemesis(spec, { ...context, random: random.fork(`nemesis ${index}`) }, facts),
  );
  const maxExtensionMs = maxLoadMs(options) - options.timeLimitMs;
  return new Schedulers(nemeses, ports, {
    ...facts,
    maxExtensionMs,
    stepKinds: kinds,
    mayKillAll: options.finalRestart === 'all',
    random,
    electionTimeoutMs,
  });
}

/**
 * Waits until the time limit is reached and all faults are healed, or the run is decided or
 * interrupted. A run that is cut off does not wait for its faults. Rejects if a nemesis or the
 * workload fails.
 */
function awaitEndOfPhase(run: Run, faultsDone: Promise<unknown>): Promise<'early' | undefined> {
  const { options, interrupt } = run;
  const { clock } = run.cluster;
  // Nemeses enforce the time limit themselves. If they have a fixed number of faults or episodes,
  // the run ends after the last one.
  const hasFixedCount = options.script === null && (options.episodes ?? requestedFaultCount(options.nemeses)) !== null;
  // All times of a script count from the start of the run.
  const elapsedMs = options.script === null ? 0 : run.moment.atNs / 1e6;
  const minDurationMs = hasFixedCount ? 0 : Math.max(0, options.timeLimitMs - elapsedMs);

  return clock.promise((resolveWith, reject) => {
    const resolve = (): void => resolveWith(undefined);
    if (interrupt.requested) {
      resolve();
      return;
    }
    const end = (settle: () => void): void => {
      timer.cancel();
      unsubscribe();
      stopFollowing?.();
      settle();
    };

    // These are flags rather than promises, so that the timer callback can end the phase directly.
    // Waiting for one more promise to settle would let virtual time advance.
    let isTimeUp = false;
    let areFaultsDone = run.ending.kind === 'cut-off' && !hasFixedCount;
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
    // A script says by itself when it ends.
    const stopFollowing =
      options.script === null ? followVerdict(run, () => end(() => resolveWith('early'))) : undefined;
    // End a real run early if most nodes have exited. A simulation runs on, because that is cheap,
    // and its scripted replay must have the same duration.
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
