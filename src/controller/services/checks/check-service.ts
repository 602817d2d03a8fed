// Checks a service's failed requests and graceful shutdowns. A replicated system may fail requests
// without any fault, as during an election, so its errors are listed but not checked.

import { isExpected, requestsOf } from '../../../checker/health/failed-requests.ts';
import type { Checks, RecordedRun } from '../../../checker/health/recorded-run.ts';
import { capabilitiesOf } from '../../../cluster/capabilities.ts';
import { toArray } from '../../../history/history.ts';
import type { ServiceSpec } from '../inputs.ts';
import { disruptionsOf, recoveryNsOf } from './disruptions.ts';
import { checkErrors, type ServiceRun } from './errors.ts';
import { checkShutdowns, shutdownWarnings } from './shutdowns.ts';

export function checkService(spec: ServiceSpec, { history: recorded, machine, failures }: RecordedRun): Checks {
  const history = toArray(recorded);
  const run: ServiceRun = {
    history,
    successes: requestsOf(history)
      .filter(({ completion }) => completion.type === 'ok')
      .toArray(),
    failures: [...failures()].filter((failure) => !isExpected(failure, spec.system.expectedErrors)),
    disruptions: disruptionsOf(history, spec),
    machine,
    // Clients have either a short or a long timeout. This is the short one.
    opTimeoutNs: spec.opTimeoutMs[0] * 1e6,
    recoveryNs: recoveryNsOf(spec),
  };

  const { result, warnings } = checkErrors(run);
  return {
    results: { errors: result, shutdowns: checkShutdowns(run) },
    warnings: [...warnings, ...shutdownWarnings(run, { isSimulated: capabilitiesOf(spec).seesEvents })],
  };
}
