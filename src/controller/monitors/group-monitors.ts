// Each group has its own terms, log and members, and so its own monitors of them. This file also
// decides which groups are held to Raft's rules: only those that their definition declares a Raft.

import { generalRules, type RuleViolation } from '../../checker/protocol.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import { recordEvent } from '../../history/events.ts';
import type { RecordOperation } from '../../history/operation.ts';
import { keepsData } from '../../nemesis/spec.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { dependenciesOf } from '../../system/dependencies.ts';
import { observerHooksOf } from '../../system/observer.ts';
import type { RunSpec } from '../spec/run-spec.ts';
import type { FaultMonitor } from './fault-monitor.ts';
import type { LoadMonitor } from './load-monitor.ts';
import { MemberMonitor } from './member-monitor.ts';
import { digestIntervalMs, ReplicaMonitor } from './replica-monitor.ts';
import { StatusRules } from './status-rules.ts';

interface MonitoredRun {
  readonly cluster: Cluster;
  readonly options: RunSpec;
  readonly record: RecordOperation;
  readonly machine: LoadMonitor;
  readonly faults: FaultMonitor;
  readonly damagedNodes: ReadonlySet<string>;
}

interface Monitors {
  readonly isRaft: boolean;
  /** Null if an observer checks the rules from inside the nodes, which is more precise. */
  readonly rules: StatusRules | null;
  readonly replicas: ReplicaMonitor;
  readonly members: MemberMonitor;
}

export class GroupMonitors {
  readonly #run: MonitoredRun;
  readonly #byGroup = new Map<string, Monitors>();
  /** One defect would otherwise be recorded for each of many groups. */
  readonly #violatedRules = new Set<string>();
  #hasSuggestedRaft = false;
  #digestTurn = { interval: -1, group: wholeCluster };

  constructor(run: MonitoredRun) {
    this.#run = run;
  }

  get hasDiverged(): boolean {
    return this.#byGroup.values().some(({ replicas }) => replicas.hasDiverged);
  }

  of(group: string): Monitors {
    return this.#byGroup.getOrInsertComputed(group, () => this.#create(group));
  }

  forget(group: string): void {
    this.#byGroup.get(group)?.replicas.stop();
    this.#byGroup.delete(group);
  }

  stop(): void {
    for (const { replicas } of this.#byGroup.values()) {
      replicas.stop();
    }
  }

  /**
   * Whether the group's digests may be fetched now. The serving nodes' groups take turns, so that a
   * node computes no more digests under load than it would for one group.
   */
  isDigestDue(group: string): boolean {
    const { clock, groups } = this.#run.cluster;
    const interval = Math.floor(clock.nowNs() / 1e6 / digestIntervalMs);
    if (interval !== this.#digestTurn.interval) {
      const serving = groups.all.filter(({ isCoordinator }) => !isCoordinator);
      this.#digestTurn = { interval, group: serving[interval % serving.length]?.name ?? wholeCluster };
    }
    return group === this.#digestTurn.group || groups.get(group).isCoordinator;
  }

  /** Other protocols may do what Raft forbids, but the module may also just lack the field. */
  #suggestRaft(observation: string): void {
    if (!this.#hasSuggestedRaft) {
      this.#hasSuggestedRaft = true;
      const sentence = `${observation}; if it runs Raft, set \`isRaft: true\` to make this a failure`;
      recordEvent(this.#run.record, 'not-tried', [{ sentence, topic: 'undeclared-raft' }]);
    }
  }

  #create(group: string): Monitors {
    const run = this.#run;
    const { cluster, options, record, machine, faults } = run;
    const { isCoordinator, members } = cluster.groups.get(group);
    const isRaft = isCoordinator
      ? dependenciesOf(cluster.system).get(members[0]!)?.isRaft === true
      : isDeclaredRaft(cluster.system);

    const onViolation = (violation: RuleViolation): void => {
      const rule = isRaft ? violation.rule : generalRules[violation.rule];
      const sentence = group === wholeCluster ? violation.sentence : `In group ${group}, ${violation.sentence}`;
      if (rule === undefined) {
        this.#suggestRaft(sentence);
      } else if (!this.#violatedRules.has(rule)) {
        this.#violatedRules.add(rule);
        const named = group !== wholeCluster && { group };
        recordEvent(record, 'broken-rule', { ...violation, rule, sentence, ...named }, { rule });
      }
    };
    // A node must remember its term after a restart only if the system's data survives a kill, and
    // no fault wipes or damages that data. Of a coordinator, only `isRaft` says that it stores any.
    const keepsTerms = () =>
      (isRaft || !isCoordinator) &&
      keepsData(cluster.system, options.system.options, options.nemeses) &&
      run.damagedNodes.size === 0;
    const isObserved = !isCoordinator && observerHooksOf(cluster.system).createMonitor !== undefined;

    return {
      isRaft,
      rules: isObserved ? null : new StatusRules(onViolation, keepsTerms),
      replicas: new ReplicaMonitor(cluster, record, group),
      members: new MemberMonitor({
        timeoutMs: options.system.convergenceMs,
        createDeadline: (timeoutMs) => machine.deadline(timeoutMs),
        isFaulted: (node) => faults.affects(node),
        onViolation,
      }),
    };
  }
}

/** `raftLibrary` gives a system a `traceFile`. */
function isDeclaredRaft(system: SystemDefinition): boolean {
  const { traceFile, createMonitor } = observerHooksOf(system);
  return system.isRaft === true || system.noOpEntry === true || (traceFile ?? createMonitor) !== undefined;
}
