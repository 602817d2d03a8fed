// Turns the steps of one episode into faults, and ends those that do not last until it settles.

import { nowMs } from '../../base/ports/clock.ts';
import { faultTitle } from '../../checker/health/faults.ts';
import { formatList } from '../../checker/verdict.ts';
import type { Episode, FaultStepKind, Step } from '../../history/episode.ts';
import { getNemesisKind } from '../spec.ts';
import type { Waits } from '../waits.ts';
import type { ActiveFault, ActiveFaults } from './active-faults.ts';
import type { Pace, PlayerDeps } from './pace.ts';
import type { Roles } from './roles.ts';
import { crashes } from './step-drawer.ts';
import { faultStepTable, isAbsence } from './steps.ts';

/** The dependencies that all parts of a player share. */
export interface Stage {
  readonly episode: Episode;
  readonly deps: PlayerDeps;
  readonly pace: Pace;
  readonly faults: ActiveFaults;
  readonly roles: Roles;
}

export class Injector {
  firstFaultMs: number | null = null;
  readonly #episode: Episode;
  readonly #deps: PlayerDeps;
  readonly #pace: Pace;
  readonly #faults: ActiveFaults;
  readonly #roles: Roles;
  readonly #number: number;
  /** Times the faults with `forMs`. */
  #timers: Waits;
  readonly #briefFaults: Promise<void>[] = [];
  /** When the leader was lost, if no other fault has been active since. */
  #leaderLostMs: number | null = null;
  #faultCount = 0;

  constructor({ episode, deps, pace, faults, roles }: Stage, number: number) {
    this.#episode = episode;
    this.#deps = deps;
    this.#pace = pace;
    this.#faults = faults;
    this.#roles = roles;
    this.#number = number;
    this.#timers = deps.wait.fork();
  }

  /** Resolves to what was done, or to null if the step was impossible. */
  async inject(kind: FaultStepKind, step: Step): Promise<string | null> {
    const faults = this.#createFaults(kind, step);
    const [first] = faults;
    if (first === undefined) {
      return null;
    }
    this.#noteFault(kind, first);
    this.firstFaultMs ??= nowMs(this.#deps.cluster.clock);

    const injections = faults.map((fault) => this.#faults.inject(fault));
    const { forMs } = step;
    for (const fault of faults) {
      if (fault.effect === 'request') {
        void this.#faults.heal(fault);
      } else if (forMs !== undefined) {
        this.#briefFaults.push(this.#faults.track(this.#timers.sleep(forMs).then(() => this.#faults.heal(fault))));
      }
    }
    // In containers, only the end of an injection shows that the fault is in place. Until then, the
    // next step could overtake it, and a node must stay at its breakpoint.
    if (first.effect === 'slow' || (isAbsence(kind) && this.#deps.cluster.backend !== 'sim')) {
      await Promise.all(injections);
    } else if (isAbsence(kind)) {
      await Promise.race([...injections, this.#pace.sleep(this.#pace.timeoutMs('injection'))]);
    }

    const { fault, nemesis, leader } = first;
    const title = formatList([
      faultTitle({ ...fault, nemesis, leader: first.effect === 'members' ? null : leader }),
      ...first.nodes.slice(1, faults.length),
    ]);
    return forMs === undefined ? title : `briefly ${title}`;
  }

  bringBack({ target }: Step): string | null {
    const isFocus = target === 'focus';
    const absences = this.#faults.with('cut', 'stop');
    const absence = absences.find(({ nodes }) => nodes.includes(this.#roles.focus) === isFocus);
    if (absence === undefined) {
      return null;
    }
    this.#leaderLostMs = null;
    // A replaced node has no vote until it is added, so that takes a majority of the others.
    const ended = absence.nemesis === faultStepTable.replace.nemesis ? absences : [absence];
    for (const fault of ended) {
      void this.#faults.heal(fault);
    }
    const nodes = [...new Set(ended.flatMap((fault) => fault.nodes))];
    return `${formatList(nodes)} ${nodes.length === 1 ? 'returns' : 'return'}`;
  }

  awaitBriefFaults(): Promise<unknown> {
    return Promise.all(this.#briefFaults.splice(0));
  }

  /** Heals everything but the changes of members, which need a leader. */
  healNodes(): Promise<unknown> {
    this.#leaderLostMs = null;
    this.#timers.stop();
    this.#timers = this.#deps.wait.fork();
    return Promise.all(this.#faults.with('cut', 'stop', 'slow').map((fault) => this.#faults.heal(fault)));
  }

  /** Reports a failover, if the progress has ended one. */
  noteProgress(): void {
    if (this.#leaderLostMs !== null) {
      this.#deps.onFailover(nowMs(this.#deps.cluster.clock) - this.#leaderLostMs);
      this.#leaderLostMs = null;
    }
  }

  #createFaults(kind: FaultStepKind, step: Step): ActiveFault[] {
    const { cluster } = this.#deps;
    const { leader, voters } = this.#roles;
    const { nemesis, effect, targets } = faultStepTable[kind];
    const stopped = this.#faults.stoppedNodes;
    // A stopped node can be removed or chosen as the next leader, but it cannot do anything.
    const spared = [
      ...(effect === 'stop' || kind === 'action' ? stopped : []),
      ...(effect === 'cut' ? this.#faults.nodesWith('cut') : []),
    ];
    const nodes = this.#roles.resolve(step).filter((node) => !spared.includes(node));
    // A change of members could add a node that is about to be wiped, so even a correct system
    // might lose data.
    const isUnsafe = effect === 'members' && this.#episode.steps.some((other) => other.kind === 'replace');
    const killsAll = crashes.includes(kind) && this.#roles.nodes.every((node) => [...stopped, ...nodes].includes(node));
    if (nodes.length === 0 || isUnsafe || (killsAll && !this.#deps.mayKillAll)) {
      return [];
    }

    const { electionMs } = this.#episode;
    const running = leader !== null && !stopped.includes(leader) ? leader : null;
    return targets({ cluster, step, electionMs, nodes, voters, leader: running }).map((target) => ({
      name: `episode-${this.#number}.${++this.#faultCount}`,
      nemesis,
      target,
      fault: getNemesisKind(nemesis).createFault(target, cluster),
      leader: cluster.view.hasStatus ? (cluster.inspector?.leader?.() ?? running) : undefined,
      effect,
      nodes,
    }));
  }

  #noteFault(kind: FaultStepKind, { effect, fault, nodes, leader }: ActiveFault): void {
    if (effect === 'members' && this.#roles.present.some((node) => node === leader)) {
      this.#roles.voters = this.#roles.nodes.filter((node) => !fault.hit.includes(node));
    }
    const isAbrupt = ['isolate', 'kill', 'cut-power', 'pause'].includes(kind) && nodes.some((node) => node === leader);
    const isAlone = this.#faults.with('cut', 'stop', 'slow').length === 0;
    if (effect !== 'members' && effect !== 'request') {
      this.#leaderLostMs = isAbrupt && isAlone ? nowMs(this.#deps.cluster.clock) : null;
    }
  }
}
