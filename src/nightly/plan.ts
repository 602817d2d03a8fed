import { loadRequest, possibleBackends } from '../api/run.ts';
import { UsageError } from '../base/errors.ts';
import { flagOf, formatPairs, parseOption, parseOptions } from '../base/options.ts';
import { isRecord } from '../base/value-checks.ts';
import { hasInlineCode } from '../controller/spec/command.ts';
import { nightlyFaults } from '../controller/spec/default-faults.ts';
import { profileCount } from '../controller/spec/profiles.ts';
import { resolveSpec, resolveSystemOptions, systemOverrides, usesProfile } from '../controller/spec/resolve.ts';
import { type RunOptions, runOptions, systemOptionsType } from '../controller/spec/run-options.ts';
import { formatNemeses, formatNemesis } from '../nemesis/spec.ts';
import { drawSpec } from '../search/swarm/draw.ts';
import { canBeSimulated } from '../system/definition.ts';
import { supportedWorkloads } from '../workload/workloads.ts';
import type { Matrix } from './options.ts';
import type { TestCase } from './scheduler.ts';

/**
 * The options shared by all tests of a nightly run. A test's own options take precedence over
 * `defaults`, and `overrides` over both.
 */
export interface SharedOptions {
  readonly defaults: RunOptions;
  readonly overrides: RunOptions;
}

/** Returns the tests of a nightly run. Throws a UsageError if any is invalid. */
export async function expandTests(matrices: readonly Matrix[] | undefined, shared: SharedOptions, hasDocker: boolean) {
  const tests = new Map<string, TestCase>();
  for (const matrix of matrices ?? (await defaultTests({ ...shared.defaults, ...shared.overrides }, hasDocker))) {
    for (const options of expandMatrix(matrix, shared)) {
      const test = await createTestCase(options, hasDocker);
      // Overrides can make two tests identical.
      tests.set(test.name, test);
    }
  }
  return [...tests.values()];
}

/**
 * The default nightly tests: in Docker, each workload under the default faults and each fault
 * alone; a simulated swarm; and any that the system adds.
 */
async function defaultTests(shared: RunOptions, hasDocker: boolean): Promise<readonly Matrix[]> {
  const request = await loadRequest(parseOptions(runOptions, shared));
  const system = request.system.definition;
  const options = resolveSystemOptions(request.system, systemOverrides({ ...request, backend: 'docker' }).overrides);
  const onKubernetes = shared.kubernetes !== undefined;
  const faults = nightlyFaults({ system, options, onKubernetes, nodeCount: request.nodeCount ?? system.nodes ?? 5 });
  const all: readonly Matrix[] = [
    {
      backend: 'docker',
      workload: request.workload ? [shared.workload] : supportedWorkloads(system).map(({ name }) => name),
    },
    ...(faults.length === 0 ? [] : [{ backend: 'docker', nemesis: faults.map(formatNemesis) } as const]),
    { backend: 'sim' },
    ...(onKubernetes ? [] : (system.tuning?.nightlyTests?.(options) ?? [])),
  ];
  const hasSimulator = canBeSimulated(system) && shared.backend !== 'docker' && !onKubernetes;
  return all.filter(({ backend }) => (backend === 'docker' ? hasDocker : hasSimulator));
}

/**
 * Expands a matrix into the options of each combination. For example, `{ nodes: [3, 5] }` yields
 * two.
 */
function expandMatrix(matrix: Matrix, { defaults, overrides }: SharedOptions): readonly RunOptions[] {
  let all: readonly RunOptions[] = [{}];
  for (const [name, setting] of Object.entries(matrix)) {
    const values: readonly unknown[] = Array.isArray(setting) ? setting : [setting];
    if (values.length === 0) {
      const remedy = `Specify at least one value, or omit ${name}.`;
      throw new UsageError('bad-test', `a nightly test has an empty list for ${name}`, { remedy });
    }
    all = all.flatMap((options) => values.map((value) => ({ ...options, [name]: value })));
  }
  return all.map((options) => {
    const layers = [defaults, options, overrides];
    const systemOptions = layers.map(({ option = {} }) => parseOption('--option', systemOptionsType, option));
    const { option: _, ...others }: RunOptions = Object.assign({}, ...layers);
    const option = Object.assign({}, ...systemOptions);
    return Object.keys(option).length === 0 ? others : { ...others, option };
  });
}

/** Validates the options of a test, and names it. Throws a UsageError if they are invalid. */
export async function createTestCase(options: RunOptions, hasDocker: boolean): Promise<TestCase> {
  const values = parseOptions(runOptions, options);
  const loaded = await loadRequest(values);
  const { seed } = values;
  const specOf = (backend: 'docker' | 'sim', runSeed = seed ?? 0) =>
    (backend === 'sim' && seed === undefined ? drawSpec : resolveSpec)({ ...loaded, backend }, runSeed);
  const backends = possibleBackends(values.backend, specOf);
  const backend = hasDocker && backends.includes('docker') ? 'docker' : backends[0];
  const spec = specOf(backend);
  if (hasInlineCode(spec)) {
    const remedy = 'Move the definition to a module and pass its path.';
    throw new UsageError('bad-test', 'nightly runs do not support inline definitions', { remedy });
  }
  const isSwarm = backend === 'sim' && seed === undefined;
  const hasProfiles = usesProfile({ ...loaded, backend }) && seed === undefined;
  const specs = hasProfiles ? Array.from({ length: profileCount }, (_, index) => specOf(backend, index)) : [spec];
  const test = {
    backend,
    system: spec.system.name,
    workload: isSwarm && loaded.workload === undefined && spec.bug === null ? null : spec.workload.name,
    nemesis: (isSwarm && loaded.nemeses === undefined) || hasProfiles ? null : formatNemeses(spec.nemeses),
    nodes: isSwarm && loaded.nodeCount === undefined ? null : spec.nodes.length,
    bug: spec.bug,
  };
  return {
    ...test,
    ...(seed !== undefined && { seed }),
    name: nameOf(test, options),
    options: { ...options, backend },
    timeLimitMs: Math.max(...specs.map(({ timeLimitMs, quietTimeMs = 0 }) => timeLimitMs + quietTimeMs)),
  };
}

type NameField = 'backend' | 'system' | 'workload' | 'nemesis' | 'nodes' | 'bug';

/**
 * Returns a unique name for a test, such as `redis register, 3 nodes, partition,kill, rate 500`.
 */
function nameOf(test: Pick<TestCase, NameField>, options: RunOptions): string {
  const { backend, system, workload, nemesis, nodes, bug } = test;
  const others = Object.entries(options).flatMap(([name, value]) => {
    if (name in test || value === undefined) {
      return [];
    }
    const text = isRecord(value) ? formatPairs(value as Record<string, string>).join(' ') : value;
    return `${flagOf(name).slice(2).replaceAll('-', ' ')} ${text}`;
  });
  const workloadOptions = /:\w+=.*/.exec(String(options.workload)) ?? '';
  return [
    workload === null ? system : `${system} ${workload}${workloadOptions}`,
    ...(nodes === null ? [] : [`${nodes} ${nodes === 1 ? 'node' : 'nodes'}`]),
    ...(nemesis === null ? [] : [nemesis === 'none' ? 'no faults' : nemesis]),
    ...(bug === null ? [] : [`bug ${bug}`]),
    ...others,
    ...(backend === 'sim' ? ['simulated'] : []),
  ].join(', ');
}
