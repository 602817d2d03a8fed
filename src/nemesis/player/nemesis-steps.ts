// Takes the steps whose fault comes from one of the run's nemeses, or is given in full.

import { present } from '../../base/assert.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import type { Group } from '../../cluster/groups.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import type { ClusterView } from '../../cluster/view.ts';
import type { EpisodeStep, FaultStep, NemesisStep } from '../../history/episode.ts';
import type { Turns } from '../aim.ts';
import type { ChosenFault, Fault, Nemesis } from '../nemesis.ts';
import { getNemesisKind } from '../spec.ts';
import { leavesQuorum } from '../targets.ts';
import { choose } from './fault-steps.ts';
import type { ActiveFault, Injection } from './faults.ts';
import type { Stage } from './stage.ts';

/** A nemesis gets this many attempts to choose a fault that leaves a quorum. */
const maxAttempts = 10;

/** What outlasts an episode. */
export interface Tallies {
  /** How many faults each nemesis has injected in the run. */
  readonly faultCounts: Map<Nemesis, number>;
  /** The turns of the groups, for the steps whose episode does not settle that. */
  readonly turns: Turns;
}

export class NemesisSteps {
  readonly #tallies: Tallies;
  readonly #stage: Stage;
  /** The steps whose faults are being chosen, or have not been healed yet. */
  readonly #unfinished = new Map<NemesisStep, Fault | null>();
  /** Called as each fault is injected. */
  readonly #onFault: (step: EpisodeStep, injection: Injection) => void;

  constructor(stage: Stage, tallies: Tallies, onFault: (step: EpisodeStep, injection: Injection) => void) {
    this.#stage = stage;
    this.#tallies = tallies;
    this.#onFault = onFault;
  }

  /** Resolves when the fault is in place or, if the step has `forMs`, healed. */
  async take(step: NemesisStep | FaultStep): Promise<void> {
    if (step.kind === 'fault') {
      return this.#hold(this.injectTarget(step, step, this.#stage.deps.cluster.inspector?.leader?.()), step.forMs);
    }

    const triggered = step.trigger && (await this.#awaitTrigger(step.trigger));
    const isBusy = [...this.#unfinished.keys()].some(({ nemesis }) => nemesis === step.nemesis);
    if (triggered === null || (isBusy && !step.mayOverlap)) {
      return;
    }
    this.#unfinished.set(step, null);
    const injection = await this.#choose(step, triggered);
    if (injection !== null) {
      this.#unfinished.set(step, injection.fault);
      await this.#hold(this.#inject(step, injection), step.forMs);
    }
    this.#unfinished.delete(step);
  }

  injectTarget(
    step: EpisodeStep,
    { nemesis, target, group = this.#stage.view.group }: Pick<FaultStep, 'nemesis' | 'target' | 'group'>,
    leader: Injection['leader'],
  ) {
    const { cluster, userNemeses } = this.#stage.deps;
    cluster.groups.focus(group);
    const fault = getNemesisKind(nemesis, userNemeses).createFault(target, cluster);
    return this.#inject(step, { nemesis, target, fault, leader, group, effect: 'other', nodes: fault.hit });
  }

  #inject(step: EpisodeStep, injection: Injection): ActiveFault {
    this.#onFault(step, injection);
    return this.#stage.faults.inject(injection);
  }

  async #hold(fault: ActiveFault, forMs: number | undefined): Promise<void> {
    await fault.injected;
    if (forMs !== undefined) {
      await this.#stage.faults.healAfter(forMs, fault);
    }
  }

  async #awaitTrigger({ kind, nth, timeoutMs, delayMs }: NonNullable<NemesisStep['trigger']>) {
    const node = await this.#stage.watch.forNthTrigger(kind, { nth, timeoutMs });
    if (node !== null) {
      await this.#stage.countdown.sleep(delayMs);
    }
    return node;
  }

  /** Resolves to null if the step is skipped. `triggered` is the node whose event it waited for. */
  async #choose(step: NemesisStep, triggered: string | undefined): Promise<Injection | null> {
    const { deps, countdown } = this.#stage;
    const { cluster } = deps;
    const nemesis = present(deps.nemeses[step.nemesis], 'a step names a nemesis of its run');
    const group = this.#groupFor(nemesis);
    if (group === undefined) {
      return null;
    }
    const view = cluster.groups.view(group.name);
    const turn = (this.#tallies.faultCounts.get(nemesis) ?? 0) + 1;
    // A step that strikes at a moment has no time to ask the nodes who leads.
    const isUrgent = step.atMs !== undefined && step.aim !== undefined;
    let found: string | null = null;
    if (step.aim?.at === 'leader' && group.hasLeader) {
      found = isUrgent ? view.triggers.leader() : await view.leader();
    }
    const aim = found ?? this.#aimWithoutLeader(step, view, triggered);

    let chosen: ChosenFault | undefined;
    for (let attempt = 0; attempt < (step.quorum === 'preferred' ? maxAttempts : 1); attempt++) {
      // The group may vanish while its members are asked.
      if (view.members.length === 0) {
        return null;
      }
      cluster.groups.focus(view.group);
      const other = await nemesis.choose(cluster, aim, turn);
      chosen = chosen === undefined || isBetter(other.fault, chosen.fault, aim, cluster) ? other : chosen;
      if (isSurvivable(chosen.fault, cluster) && hitsAim(chosen.fault, aim)) {
        break;
      }
    }

    const askLeader = () => (group.hasLeader ? view.leaderIfKnown() : undefined);
    const latest = isUrgent ? cluster.inspector?.leader?.() : await askLeader();
    // Under its first load, a leader may be too slow for this brief query.
    const leader = latest === null ? found : latest;
    if (chosen === undefined || countdown.isOver || !this.#admits(step, chosen.fault, triggered)) {
      return null;
    }
    this.#tallies.faultCounts.set(nemesis, turn);
    return { ...chosen, nemesis: nemesis.name, leader, group: view.group, effect: 'other', nodes: chosen.fault.hit };
  }

  /** The episode's group if the nemesis can be aimed at that, or else the next of its own. */
  #groupFor(nemesis: Nemesis): Group | undefined {
    const { deps, episode } = this.#stage;
    const groups = nemesis.groupsIn(deps.cluster);
    return groups.find(({ name }) => name === episode.group) ?? this.#tallies.turns.next(nemesis, groups);
  }

  #aimWithoutLeader({ aim }: NemesisStep, view: ClusterView, triggered: string | undefined): string | undefined {
    const { deps, watch } = this.#stage;
    const isWhole = view.group === wholeCluster;
    if (aim?.at === 'leader') {
      return (isWhole ? watch.soleWriter() : null) ?? choose(view.members, aim.choice);
    }
    const machines = isWhole ? deps.cluster.nodes : view.members;
    return aim && ((aim.at === 'trigger' && triggered) || choose(machines, aim.choice));
  }

  /** Decides whether a fault may join those of other steps that may overlap. */
  #admits(step: NemesisStep, fault: Fault, triggered: string | undefined): boolean {
    const others = [...this.#unfinished].filter(([{ mayOverlap }]) => step.mayOverlap && mayOverlap);
    const hit = others.flatMap(([, other]) => other?.hit ?? []);
    // Do not waste a fault on a node that is hit already, unless its trigger shows that it runs.
    const isWasted = others.some(([{ nemesis }, other]) =>
      other?.hit.some((node) => fault.hit.includes(node) && (node !== triggered || nemesis === step.nemesis)),
    );
    const keepsQuorum = fault.leavesQuorum && leavesQuorum(this.#stage.deps.cluster, [...hit, ...fault.hit]);
    return !isWasted && (keepsQuorum || step.quorum !== 'required');
  }
}

/** Whether a fault leaves a quorum, and can still have an effect. */
function isSurvivable({ leavesQuorum, hit, hub }: Fault, cluster: Cluster): boolean {
  // A service's nodes may talk only to their database, so a bridge through it may drop no packets.
  const isBridgedByDependency = hit.length === 0 && hub !== undefined && !servingNodes(cluster).includes(hub);
  return leavesQuorum && !isBridgedByDependency;
}

function hitsAim({ hit }: Fault, aim: string | undefined): boolean {
  return aim === undefined || hit.includes(aim);
}

/** A named group may be unable to lose its leader, and that leader must be hit all the same. */
function isBetter(fault: Fault, than: Fault, aim: string | undefined, cluster: Cluster): boolean {
  const decidesByAim = cluster.groups.hasNamed && hitsAim(fault, aim) !== hitsAim(than, aim);
  return decidesByAim ? hitsAim(fault, aim) : isSurvivable(fault, cluster);
}
