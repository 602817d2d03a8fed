// Plays a run's episodes one after another, until they are done, the time is up, or the cluster
// fails to settle after one.

import { present } from '../../base/assert.ts';
import type { Random } from '../../base/random.ts';
import { servingNodes } from '../../cluster/cluster.ts';
import type { Episode, FaultStepKind } from '../../history/episode.ts';
import { beginEvent, endEvent } from '../../history/events.ts';
import { countPatterns } from '../actions/action-points.ts';
import { recentFailovers } from '../paced/cluster-watch.ts';
import type { FaultDeps, RunningNemesis } from '../ports.ts';
import type { Waits } from '../waits.ts';
import { seesProtocol } from './events.ts';
import type { LoadShares, PlayerDeps } from './pace.ts';
import { EpisodePlayer } from './player.ts';
import type { Vocabulary } from './step-drawer.ts';

/** The election timeout that is assumed until a failover has been measured, and its lower bound. */
export const assumedElectionMs = 1000;
const minElectionMs = 300;
/** The rest of a real failover goes to injecting the fault, to the votes, and to noticing it. */
const realTimeoutShare = 0.65;
/** The routine of the nodes is what they do repeatedly during this many writes. */
const routineWrites = 4;
const routineTimeoutMs = 2000;
const maxRoutinePatterns = 30;
const maxIdleLoadShare = 1 / 8;
/** More requests a second would take CPU time from the other clusters on the machine. */
const maxRealRates = { busy: 50, idle: 6 };

interface EpisodeSettings extends Partial<Pick<PlayerDeps, 'mayKillAll'>> {
  /** How many episodes to draw, or the episodes themselves. */
  readonly episodes: number | readonly Episode[];
  readonly kinds: readonly FaultStepKind[];
  /** Draws the run's nth episode. */
  readonly draw: (random: Random, vocabulary: Vocabulary, nth: number) => Episode;
  readonly random: Random;
  /** The run's full rate, in operations per second. A `steady` load is never throttled. */
  readonly rate: number | 'steady';
  /** The longest election timeout, if the system states it. */
  readonly electionMs: number | undefined;
  /** The failovers that the run has measured before its episodes. */
  readonly failoversMs?: readonly number[];
}

/** Given the episodes that it has drawn in a simulation, it repeats that simulation exactly. */
export class EpisodeScheduler implements RunningNemesis {
  readonly #deps: Omit<PlayerDeps, 'routine'>;
  readonly #settings: EpisodeSettings;
  readonly #failoversMs: number[];

  constructor(ports: FaultDeps, wait: Waits, settings: EpisodeSettings) {
    const { rate, failoversMs = [], mayKillAll = true } = settings;
    const isReal = ports.cluster.backend !== 'sim';
    const timeoutShare = isReal ? realTimeoutShare : 1;
    this.#settings = settings;
    this.#failoversMs = failoversMs.map((durationMs) => durationMs * timeoutShare);
    this.#deps = {
      ...ports,
      writes: present(ports.writes, 'episodes require a write monitor'),
      load: present(ports.load, 'episodes require control of the load'),
      loadShares: loadSharesOf(rate, isReal),
      wait,
      mayKillAll,
      onFailover: (durationMs) => this.#failoversMs.push(durationMs * timeoutShare),
    };
  }

  async run(): Promise<void> {
    const { load, loadShares, wait } = this.#deps;
    const routine = await this.#learnRoutine();
    load.throttle(loadShares.idle);
    for (let number = 1; !wait.isStopped && wait.remainingMs() > 0; number++) {
      if (!(await this.play(number, routine))) {
        break;
      }
    }
    load.throttle(loadShares.busy);
  }

  stop(): void {
    this.#deps.wait.stop();
  }

  /** Plays one episode. Resolves to false if there is none, or it has left the cluster stuck. */
  async play(number: number, routine: readonly string[] = []): Promise<boolean> {
    const episode = this.#episodeAt(number);
    if (episode === undefined) {
      return false;
    }
    const deps = { ...this.#deps, routine };
    const player = new EpisodePlayer(episode, number, deps);
    beginEvent(deps.record, 'episode', { number });
    endEvent(deps.record, 'episode', await player.play());
    return !player.isStuck;
  }

  #episodeAt(number: number): Episode | undefined {
    const { cluster } = this.#deps;
    const { episodes, kinds, draw, random, electionMs = this.#estimateElectionMs() } = this.#settings;
    if (typeof episodes !== 'number') {
      return episodes[number - 1];
    }
    const events = { seesProtocol: seesProtocol(cluster), hasBreakpoints: cluster.breakpoints !== null };
    return number > episodes
      ? undefined
      : draw(
          random.fork(`episode ${number}`),
          { kinds, electionMs, isRealTime: cluster.backend !== 'sim', ...events },
          number,
        );
  }

  /** A split vote makes a failover take several timeouts, so this is the lower median. */
  #estimateElectionMs(): number {
    const sorted = this.#failoversMs.slice(-recentFailovers).sort((a, b) => a - b);
    return Math.max(minElectionMs, Math.round(sorted[Math.floor((sorted.length - 1) / 2)] ?? assumedElectionMs));
  }

  async #learnRoutine(): Promise<readonly string[]> {
    const { cluster, writes, wait } = this.#deps;
    const watches = await Promise.all(servingNodes(cluster).flatMap((node) => cluster.breakpoints?.record(node) ?? []));
    const goal = writes.acknowledgedWrites() + routineWrites;
    const timeoutMs = Math.min(routineTimeoutMs, wait.remainingMs() / 4);
    await wait.poll(timeoutMs, async () => writes.acknowledgedWrites() >= goal || null);

    const recordings = await Promise.all(watches.map((watch) => watch.take()));
    await Promise.all(watches.map((watch) => watch.end()));
    const repeated = recordings.flatMap((events) => [...countPatterns(events)].filter(([, count]) => count > 1));
    return [...new Set(repeated.map(([pattern]) => pattern))].slice(0, maxRoutinePatterns);
  }
}

function loadSharesOf(rate: EpisodeSettings['rate'], isReal: boolean): LoadShares {
  if (rate === 'steady') {
    return { busy: 1, idle: 1 };
  }
  const { busy, idle } = isReal ? maxRealRates : { busy: rate, idle: rate };
  return { busy: Math.min(1, busy / rate), idle: Math.min(maxIdleLoadShare, idle / rate) };
}
