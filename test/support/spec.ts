import { builtInSystems } from '../../src/controller/spec/definitions.ts';
import { resolveInRotation, resolveSpec } from '../../src/controller/spec/resolve.ts';
import type { RunRequest } from '../../src/controller/spec/run-request.ts';
import type { RunSpec } from '../../src/controller/spec/run-spec.ts';
import type { LoadedWorkload } from '../../src/controller/spec/user-module.ts';
import { formatNemesis, parseNemesis } from '../../src/nemesis/spec.ts';
import { getWorkload } from '../../src/workload/workloads.ts';

/**
 * A request in which the system may be omitted, and the workload and the nemeses may be written as
 * on the command line.
 */
export interface TestRequest extends Omit<RunRequest, 'system' | 'workload' | 'nemeses'> {
  readonly system?: RunRequest['system'];
  readonly workload?: string | LoadedWorkload;
  readonly nemeses?: readonly string[];
}

export function requestOf({ system, workload, nemeses, ...others }: TestRequest): RunRequest {
  return {
    ...others,
    system: system ?? { module: null, definition: builtInSystems[0] },
    ...(typeof workload === 'object' && { workload }),
    ...(typeof workload === 'string' && {
      workload: { module: null, definition: getWorkload(workload), options: {} },
    }),
    ...(nemeses && { nemeses: nemeses.map(parseNemesis) }),
  };
}

/** To save time, the built-in node gets no final restart if the test names only other faults. */
export function specOf(request: TestRequest, seed: number): RunSpec {
  const crashesAll = (fault: string) => /^(kill|power)((:(every|for)=[^:]*)*$|.*:target=all)/.test(fault);
  const skipsRestart = request.system === undefined && request.nemeses?.some(crashesAll) === false;
  return resolveSpec(requestOf({ ...(skipsRestart && { finalRestart: 'none' }), ...request }), seed);
}

/** The spec that this seed has in a series, where the scenarios take turns. */
export function drawnSpecOf(request: TestRequest, seed: number): RunSpec {
  return resolveInRotation(requestOf(request), seed);
}

/** The nemeses of a spec, as written on the command line. */
export function nemesesIn({ nemeses }: RunSpec): string[] {
  return nemeses.map(formatNemesis);
}
