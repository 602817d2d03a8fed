// All that the rest of the harness knows of services. Only controller/kinds.ts imports this folder.
// Its `KindRules` documents the fields of `rules`.

import type { FailedRequest } from '../../checker/health/failed-requests.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { coordinatorsOf } from '../../system/dependencies.ts';
import { checkService } from './checks/check-service.ts';
import { mayBeTimeout } from './checks/errors.ts';
import { checkHangs } from './checks/hangs.ts';
import { superviseStarts } from './failed-starts.ts';
import type { LiveRun } from './inputs.ts';
import { optionalOutageRow } from './optional-outage.ts';
import { awaitPendingWork, hangTimeoutMsOf } from './phases/hangs.ts';
import { drainAndShutDown, recordShutdowns } from './phases/shutdown.ts';
import { withDependencyFaults } from './scenarios/dependency-faults.ts';
import { drawLongOutage, drawOutage } from './scenarios/grammar.ts';
import { firstOptionalOutage } from './scenarios/plans.ts';
import { randomScenario, scenarios } from './scenarios/table.ts';

export const services = {
  /**
   * The rules for what surrounds a service: databases, stubs and cron jobs. A replicated system may
   * have such dependencies too, so these apply to every kind.
   */
  commonRules: {
    scenarios,
    drawLongOutage,
    withDependencyFaults,
    firstOptionalOutage,
    awaitPendingWork,
    hangTimeoutMsOf,
    checkHangs,
  },

  /** The rules for systems of the kind `service`. */
  rules: {
    mayFailRequests: false,
    // A Node.js service may rely on a single instance or database, unless it has a coordinator.
    failsOver: (system: SystemDefinition) => system.program === undefined || coordinatorsOf(system).size > 0,
    // A batch might overload a service.
    closingBatchSize: 1,
    // Load does not make a correct service return an immediate 5xx response, or lose a connection.
    mayComeFromLoad: (failure: FailedRequest) => failure.kind === 'other' || mayBeTimeout(failure),
    randomScenario,
    drawEpisode: drawOutage,
    watch: (run: LiveRun) => {
      recordShutdowns(run);
      superviseStarts(run);
    },
    finalPhase: drainAndShutDown,
    check: checkService,
    findCause: optionalOutageRow,
  },
};
