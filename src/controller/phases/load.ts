// The main phase of a run: clients apply load while the player injects faults. The `ending` of a
// shrunk run may *cut it off*: end it at the time limit, without healing the faults.

import { asChaosError } from '../../base/errors.ts';
import { cancellableSleep, deadlineAfter, sleep } from '../../base/ports/clock.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import { earlyEnds } from '../../history/early-end.ts';
import { recordEvent } from '../../history/events.ts';
import { requireGroups, Turns } from '../../nemesis/aim.ts';
import type { NemesisContext } from '../../nemesis/nemesis.ts';
import { Countdown } from '../../nemesis/player/countdown.ts';
import { Player } from '../../nemesis/player/player.ts';
import type { PlayerDeps } from '../../nemesis/ports.ts';
import { sources } from '../../nemesis/sources/sources.ts';
import { createNemesis, getNemesisKind } from '../../nemesis/spec.ts';
import { rulesOf } from '../kinds.ts';
import { followVerdict } from '../monitors/verdict-monitor.ts';
import type { Run } from '../run-state.ts';
import { hasSpareReplica } from '../scenarios/scenario.ts';
import { hasLinearizableReads, hasStepwiseEpisodes, isShrunk, maxLoadMs, type RunSpec } from '../spec/run-spec.ts';
import { staysStuck } from './between-faults.ts';

/**
 * Runs clients and faults until time is up and all faults are healed. The clients are left running
 * for the next phase.
 */
export async function applyLoadAndFaults(run: Run): Promise<void> {
  const { options, clients, context } = run;
  for (const spec of options.nemeses) {
    await requireGroups(spec, getNemesisKind(spec.name, context.definitions.userNemeses), run.cluster);
  }
  context.onPhase('running');
  if (options.plannedOperations === undefined) {
    clients.start();
  } else {
    clients.startPlanned(options.plannedOperations);
  }

  const { clock } = run.cluster;
  const countdown = new Countdown(clock, clock.nowNs() + (maxLoadMs(options) + marginMsOf(run)) * 1e6);
  const faultsDone = playEpisodes(run, countdown);
  try {
    const ending = await awaitEndOfPhase(run, faultsDone);
    if (run.ending.kind === 'cut-off') {
      return;
    }

    context.onPhase('healing');
    countdown.stop();
    const timer = run.isDecided ? clock.setTimer(maxHealingLoadMs, () => void clients.stop()) : undefined;
    await faultsDone;
    await run.cluster.healAll();
    timer?.cancel();
    if (ending !== 'early') {
      await extendLoad(run);
    }
  } catch (error) {
    countdown.stop();
    await clients.stop();
    throw error;
  }
}

/** How long the clients of a decided run go on while faults heal, which may take much longer. */
const maxHealingLoadMs = 4000;
const successPollMs = 20;

/**
 * Extends a simulation's load by up to `timeLimitMs`, if too few operations have succeeded for a
 * verdict. If none has succeeded, the faults had no data to endanger, so the load is not extended
 * and the verdict stays unknown.
 */
async function extendLoad({ cluster, options, successes, interrupt }: Run): Promise<void> {
  const choseFaults = !isShrunk(options) && options.nemeses.length > 0;
  if (!capabilitiesOf(cluster).hasVirtualTime || !choseFaults || !successes.hasAny) {
    return;
  }

  const deadline = deadlineAfter(cluster.clock, options.timeLimitMs);
  while (!successes.hasEnough(options) && !deadline.isExpired() && !interrupt.requested) {
    await sleep(cluster.clock, successPollMs);
  }
}

/** The player heals its faults when its time is over, so a run is cut off just before that. */
function marginMsOf({ ending }: Run): number {
  return ending.kind === 'cut-off' ? 1 : 0;
}

function playEpisodes(run: Run, countdown: Countdown): Promise<void> {
  const { context, options, cluster, random, successes, writes } = run;
  const { system, source, plannedEpisodes } = options;
  const { userNemeses } = context.definitions;
  const grace = cancellableSleep(cluster.clock);
  const unsubscribe = run.interrupt.onRequest(grace.cancel);
  run.onClose(async () => {
    unsubscribe();
    grace.cancel();
  });

  const { nodes, hosts } = cluster;
  const knownLeader: NemesisContext['knownLeader'] =
    source === 'overlap' ? (view) => view.triggers.leader() : undefined;
  const nemeses = options.nemeses.map((spec, index) =>
    createNemesis(
      spec,
      { nodes, hosts, userNemeses, knownLeader, random: random.fork(`nemesis ${index}`) },
      plannedEpisodes ? undefined : maxLoadMs(options),
    ),
  );
  const deps: PlayerDeps = {
    cluster,
    nemeses,
    userNemeses,
    record: run.record,
    writes,
    load: run.clients,
    loadShares: loadSharesOf(options),
    service: system.failoverMs === null ? undefined : successes.forFailover(cluster.clock, system.failoverMs),
    hasLinearizableReads: hasLinearizableReads(options),
    mayKillAll: hasStepwiseEpisodes(options) || options.finalRestart === 'all',
    staysStuck: (isCaughtUp) => staysStuck(run, isCaughtUp),
    grace: (durationMs) => grace.sleep(run.crashes.isClusterDead && run.isDecided ? 0 : durationMs),
  };
  const player = new Player(deps, countdown);

  const overtimeMs = maxLoadMs(options) - options.timeLimitMs;
  const episodes =
    plannedEpisodes ??
    sources[source]({
      cluster,
      nemeses,
      random,
      played: player.played,
      writes,
      group: cluster.groups.get(wholeCluster),
      turns: new Turns(),
      electionTimeoutMs: system.timing?.electionTimeoutMs,
      hasSpareReplica: hasSpareReplica({ system: cluster.system, nodeCount: options.nodes.length }),
      episodeCount: options.episodes,
      overtimeMs,
      selection: options.sweep,
      recall: context.recall,
      remainingMs: () => countdown.remainingMs - overtimeMs,
      drawEpisode: (...args) => rulesOf(system.kind).drawEpisode(...args, cluster),
    });
  return player.play(nemeses.length === 0 ? [] : episodes);
}

const maxIdleLoadShare = 1 / 16;
/** More requests a second would take CPU time from the other clusters on the machine. */
const maxRealRates = { busy: 50, idle: 6 };

/**
 * Stepwise episodes use the full rate only in the steps that need many writes. A sweep never idles,
 * because a strike should meet writes in flight.
 */
function loadSharesOf(spec: RunSpec): PlayerDeps['loadShares'] {
  const { source, rate } = spec;
  const { busy, idle } = capabilitiesOf(spec).hasVirtualTime ? { busy: rate, idle: rate } : maxRealRates;
  const busyShare = hasStepwiseEpisodes(spec) ? Math.min(1, busy / rate) : 1;
  return { busy: busyShare, idle: source === 'random' ? Math.min(maxIdleLoadShare, idle / rate) : busyShare };
}

/**
 * Waits until the time limit is reached and all faults are healed, or the run is decided or
 * interrupted. A run that is cut off does not wait for its faults. Rejects if a nemesis or the
 * workload fails.
 */
function awaitEndOfPhase(run: Run, faultsDone: Promise<unknown>): Promise<'early' | undefined> {
  const { options, interrupt } = run;
  const { clock } = run.cluster;
  // The player keeps the time limit itself. A run with a number of episodes ends after the last.
  const hasFixedCount = options.episodes !== undefined;
  const minDurationMs = hasFixedCount ? 0 : options.timeLimitMs;

  return clock.promise((resolveWith, reject) => {
    const resolve = (): void => resolveWith(undefined);
    if (interrupt.requested) {
      resolve();
      return;
    }
    let hasEnded = false;
    const end = (settle: () => void): void => {
      hasEnded = true;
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
    // A shrunk run says by itself when it ends.
    const stopFollowing = options.plannedOperations
      ? undefined
      : followVerdict(run, () => end(() => resolveWith('early')));
    // If most nodes have exited, only a run whose time costs nothing goes on.
    run.cluster.onCrash(() => {
      if (!hasEnded && !capabilitiesOf(options).hasVirtualTime && run.crashes.isClusterDead) {
        const sentence = 'the load ended early, because most nodes had exited';
        recordEvent(run.record, 'not-tried', [{ sentence, topic: earlyEnds.dead }]);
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
