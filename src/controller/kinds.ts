// What a system's `kind` changes about its runs. This is the only file that imports services/, so
// other code asks these rules instead of asking whether a system is a service.

import type { FailedRequest } from '../checker/health/failed-requests.ts';
import type { Checks, RecordedRun } from '../checker/health/recorded-run.ts';
import { drawEpisode } from '../nemesis/sources/grammar.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { dependenciesOf } from '../system/dependencies.ts';
import type { SystemKind } from '../system/kind.ts';
import type { Run } from './run-state.ts';
import { episodesPerRun, randomScenario } from './scenarios/random.ts';
import { services } from './services/services.ts';
import type { RunSpec } from './spec/run-spec.ts';

interface KindRules {
  /** Whether a request may fail or stay unanswered without a fault, as during an election. */
  readonly mayFailRequests: boolean;
  /** Whether a system that states no `failoverMs` must still serve clients after losing a node. */
  failsOver(system: SystemDefinition): boolean;
  /** How many operations the closing phase may start at once. */
  readonly closingBatchSize: number;
  /** Whether the load alone could make a correct system fail in this way. */
  mayComeFromLoad(failure: FailedRequest): boolean;
  /** The scenario `random`, and the grammar of its episodes. */
  readonly randomScenario: typeof services.rules.randomScenario;
  readonly drawEpisode: typeof services.rules.drawEpisode;
  /** Starts to watch the nodes' exits, and to record the events that `check` needs. */
  watch?(run: Run): void;
  /**
   * The phase before the final restart. If it stops nodes, `resume` starts them again. Both resolve
   * to whether the run goes on.
   */
  finalPhase(run: Run, resume: () => Promise<boolean>): Promise<boolean>;
  /** The checks that only this kind must pass. */
  check?(spec: RunSpec, run: RecordedRun): Checks;
  /** Explains an anomaly of those checks for the report. Returns null if it finds no cause. */
  readonly findCause?: typeof services.rules.findCause;
}

const rulesByKind: Readonly<Record<SystemKind, KindRules>> = {
  replicated: {
    mayFailRequests: true,
    failsOver: () => true,
    closingBatchSize: Infinity,
    mayComeFromLoad: () => true,
    // In every tenth episode, a dependency leaves instead of a replica.
    drawEpisode: (random, vocabulary, nth, cluster) =>
      nth % episodesPerRun === 0 && dependenciesOf(cluster.system).size > 0
        ? services.commonRules.drawLongOutage(random, vocabulary, cluster)
        : drawEpisode(random, vocabulary),
    randomScenario,
    finalPhase: services.commonRules.awaitPendingWork,
  },
  service: services.rules,
};

export function rulesOf(kind: SystemKind): KindRules {
  return rulesByKind[kind];
}

/** The rules for dependencies, which a system of any kind may have. */
export const { commonRules } = services;
