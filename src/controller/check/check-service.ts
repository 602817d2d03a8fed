// Checks a service's failed requests and graceful shutdowns. A replicated system may fail requests
// without any fault, as during an election, so its errors are listed but not checked.

import { redact } from '../../base/secrets/secrets.ts';
import type { Checker } from '../../checker/compose.ts';
import { checkErrors, type ServiceRun } from '../../checker/health/errors.ts';
import {
  failedRequests,
  groupErrors,
  isExpected,
  requestsOf,
  type ServerErrors,
} from '../../checker/health/failed-requests.ts';
import { finalRestartIndex } from '../../checker/health/final-restart.ts';
import type { MachineLoad } from '../../checker/health/machine.ts';
import { checkShutdowns, shutdownWarnings } from '../../checker/health/shutdowns.ts';
import { disruptionsOf, type Service } from '../../checker/health/timeline.ts';
import type { ErrorGroup } from '../../checker/verdict.ts';
import type { Operation } from '../../history/operation.ts';
import type { RunSpec } from '../spec/run-spec.ts';

interface ServiceChecks {
  readonly checkers: Readonly<Record<string, Checker>>;
  readonly warnings: readonly string[];
  readonly errors?: readonly ErrorGroup[];
}

export function serviceOf({ system, nodes, recoveryTimeoutMs }: RunSpec): Service {
  const recoveryNs = Math.max(recoveryTimeoutMs, system.failoverMs ?? 0) * 1e6;
  return { ...system, nodes, recoveryNs, fallbackNs: system.fallbackMs * 1e6 };
}

export function checkService(
  spec: RunSpec,
  history: readonly Operation[],
  machine: MachineLoad,
  serverErrors: ServerErrors | undefined,
): ServiceChecks {
  const { system } = spec;
  const requests = requestsOf(history);
  const failures = failedRequests(requests, serverErrors, redact);
  const errors = groupErrors(failures, finalRestartIndex(history));
  if (system.kind === 'replicated') {
    return { checkers: {}, warnings: [], errors };
  }

  const service = serviceOf(spec);
  const run: ServiceRun = {
    history,
    successes: requests.filter(({ completion }) => completion.type === 'ok'),
    failures: failures.filter((failure) => !isExpected(failure, system.expectedErrors)),
    disruptions: disruptionsOf(history, service),
    machine,
    // Clients have either a short or a long timeout. This is the short one.
    opTimeoutNs: spec.opTimeoutMs[0] * 1e6,
    recoveryNs: service.recoveryNs,
  };

  const { result, warnings } = checkErrors(run);
  const shutdowns = checkShutdowns(run);
  return {
    checkers: { errors: () => result, ...(shutdowns && { shutdowns: () => shutdowns }) },
    warnings: [...warnings, ...shutdownWarnings(run, { isSimulated: spec.backend === 'sim' })],
    errors,
  };
}
