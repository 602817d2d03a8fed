// A test is one combination of run options, which is run with many seeds. `run --seeds` has one,
// and a nightly run has any number.

import { plural } from '../../base/format.ts';
import { flagOf, formatPairs, parseOption } from '../../base/options.ts';
import { isRecord } from '../../base/value-checks.ts';
import { allowedDamage, allowedFaults } from '../../controller/scenarios/allowed-faults.ts';
import { contextFor, rotationOf } from '../../controller/scenarios/choice.ts';
import { overlapScenario } from '../../controller/scenarios/overlap.ts';
import {
  resolveInRotation,
  resolveSpec,
  scenarioContext,
  scenarioPeriodOf,
  scenariosNeedingOwnLoad,
} from '../../controller/spec/resolve.ts';
import type { RunOptions } from '../../controller/spec/run-options.ts';
import { systemOptionsType } from '../../controller/spec/run-options.ts';
import type { RunRequest } from '../../controller/spec/run-request.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import { expectedLoadMs } from '../../controller/spec/run-spec.ts';
import { describeServers } from '../../controller/spec/servers.ts';
import { formatNemeses, namedCases, nemesisKinds } from '../../nemesis/spec.ts';
import { kindOf } from '../../system/kind.ts';
import { observerHooksOf } from '../../system/observer.ts';
import type { SystemOptions } from '../../system/tuning.ts';
import { supportedWorkloads } from '../../workload/workloads.ts';
import type { Situation } from './situations.ts';
import type { TestLabels, VariantName } from './summary.ts';

/** One combination of workload, faults and nodes, with the options of its runs. */
export interface TestCase extends TestLabels {
  readonly options: RunOptions;
  /** How long a run applies load. With a `queue`, this is the duration of the shortest variant. */
  readonly timeLimitMs: number;
  /**
   * The variants (a workload with a scenario) that the runs cycle through. Swarms and retests
   * have none.
   */
  readonly queue?: readonly Variant[];
  /** The first seed of a swarm, if one was chosen so that the first runs cover many faults. */
  readonly firstSeed?: number | undefined;
  /** The workloads, faults and other coverage targets that the test's runs should reach. */
  readonly planned?: readonly Situation[];
  /** Whether the system defines an action that changes its members. */
  readonly canChangeMembers: boolean;
  /** The scenarios that are left out because the user has set the rate or the time limit. */
  readonly skippedScenarios: readonly string[];
  /** Whether its nodes are Compose services or pods, which only one run can use at a time. */
  readonly hasExistingNodes?: boolean;
  /** How often the test was run in recent nights. */
  readonly recentRuns?: number;
  /** Set if the test is a retest, whose only run repeats this seed of a known failure. */
  readonly seed?: number | undefined;
  /** Whether it retests a fixed failure. `regressionShare` limits the time for such tests. */
  readonly isRegressionTest?: boolean;
  /**
   * The earlier failure for which this test was added, if any, as `SYSTEM: SIGNATURE-ID`. A
   * signature identifies the same failure in different runs. Other failures may share a retest.
   */
  readonly failure?: string;
  /**
   * If `failure` is set, the names of the system options that the user had set. The test uses their
   * current values, instead of their values in the failed run.
   */
  readonly configured?: readonly string[];
  /**
   * The number of seeds in a further-seeds test. It is absent for other tests. The test ends early
   * if the failure recurs.
   */
  readonly furtherSeeds?: number;
  /** Set for `run --seeds`, whose test has exactly this many consecutive seeds. */
  readonly seedCount?: number;
}

/** A workload with a scenario, which a nightly run in containers gives a turn. */
export interface Variant extends VariantName {
  /** The seeds `first`, `first + step` and so on select the scenario. */
  readonly seeds: { readonly first: number; readonly step: number };
  readonly timeLimitMs: number;
  /** The time from the start of the load until the final reads. */
  readonly durationMs: number;
  /** A run that goes on until its hard cases or episodes are played may take this much longer. */
  readonly maxExtensionMs: number;
  /**
   * Set if a run may have a subset of `all` these kinds of faults. It needs one of `absences`, with
   * which an episode begins.
   */
  readonly faults?: { readonly all: readonly string[]; readonly absences: readonly string[] };
}

export function systemOptionsOf(given: RunOptions['option']): SystemOptions {
  return parseOption('--option', systemOptionsType, given ?? {});
}

/**
 * Returns the system's name in the ledger. A system with a planted bug (`--bug`) gets a name of its
 * own, so that its failures cannot hide real ones.
 */
export function systemOf({ system, bug }: Pick<TestCase, 'system' | 'bug'>): string {
  return bug === null ? system : `${system} with bug ${bug}`;
}

type Labels = Pick<TestLabels, 'backend' | 'system' | 'workload' | 'nemesis' | 'nodes' | 'bug'>;

interface TestSettings {
  /** The options to mention in the test's name. They must have no secrets. */
  readonly options?: RunOptions;
  readonly fixedSeed?: number | undefined;
  /** Whether runs in containers take all workloads in turn, unless the user chose one. */
  readonly variesWorkload?: boolean;
}

/** Names a test, and lists what its runs should cover. `example` is one of them. */
export function describeTest(
  request: RunRequest,
  example: RunSpec,
  settings: TestSettings = {},
): Omit<TestCase, 'options'> {
  const { options = {}, fixedSeed, variesWorkload } = settings;
  const { backend, system } = request;
  const { actions } = system.definition;
  const mayVary = isSwarm(backend, fixedSeed) || variesWorkload;
  const workloads = mayVary ? possibleWorkloads(request, example) : [example.workload.name];
  const labels = {
    ...labelTest(request, fixedSeed, example),
    workload: workloads.length > 1 ? null : example.workload.name,
  };
  const situationsOfSeeds = () =>
    backend === 'sim'
      ? swarmSituations(request, example, workloads)
      : plannedSituations(scenarioSpecs(request), workloads);
  return {
    ...labels,
    name: nameTest(labels, options),
    kind: kindOf(system.definition),
    servers: describeServers(example.system),
    timeLimitMs: expectedLoadMs(example) + (example.quietTimeMs ?? 0),
    planned: fixedSeed === undefined ? situationsOfSeeds() : [],
    canChangeMembers: (actions?.changeMembers ?? actions?.removeMember) !== undefined,
    skippedScenarios: scenariosNeedingOwnLoad(request),
  };
}

/** The situations that runs with these specs and workloads should reach. */
function plannedSituations(specs: readonly RunSpec[], workloads: readonly string[]): readonly Situation[] {
  // Only built-in faults are listed. A spec names a user-defined nemesis by its module path, which
  // would not match the name under which its faults are recorded.
  const faults = nemesisKinds.filter((kind) =>
    specs.some(({ nemeses }) => nemeses.some(({ name }) => name === kind.name)),
  );
  const cases = specs.flatMap(({ nemeses }) => nemeses.flatMap(namedCases));
  return [
    ...workloads.map((name): Situation => ({ kind: 'workload', name })),
    ...faults.map(({ name }): Situation => ({ kind: 'fault', name })),
    ...cases.map((name): Situation => ({ kind: 'hard-case', name })),
    ...specs.map(({ scenario: name }): Situation => ({ kind: 'scenario', name })),
  ];
}

/** The situations that a swarm should reach. `example` is one of its runs. */
function swarmSituations(request: RunRequest, example: RunSpec, workloads: readonly string[]): readonly Situation[] {
  const context = scenarioContext(request);
  // A swarm uses only the nemeses for which it can choose random options.
  const drawing = contextFor(overlapScenario, context);
  const swarmFaults = [...allowedFaults(drawing), ...allowedDamage(drawing)].filter(({ name }) =>
    nemesisKinds.some((kind) => kind.name === name && kind.randomOptions !== undefined),
  );
  const scenarios = [...new Set(rotationOf(context))].map((name) => ({
    ...example,
    scenario: name,
    nemeses: swarmFaults,
  }));
  return [
    ...plannedSituations(scenarios.length === 1 ? [example] : scenarios, workloads),
    ...(observerHooksOf(context.system).rareStates ?? []).map((name): Situation => ({ kind: 'rare-state', name })),
  ];
}

/** Returns the spec of one run for each scenario of a request, the standard scenario first. */
export function scenarioSpecs(request: RunRequest): readonly RunSpec[] {
  return Array.from({ length: scenarioPeriodOf(request) }, (_, index) => resolveInRotation(request, index + 1));
}

/**
 * Returns the workloads that a test's runs may use: the requested one, or else all that the system
 * supports. Throws a UsageError if a workload conflicts with the other options.
 */
function possibleWorkloads(request: RunRequest, example: RunSpec): readonly string[] {
  // A planted bug determines the workload that exposes it.
  if (request.workload !== undefined || example.bug !== null) {
    return [example.workload.name];
  }
  const workloads = supportedWorkloads(request.system.definition);
  for (const definition of request.backend === 'docker' ? workloads : []) {
    resolveSpec({ ...request, workload: { module: null, definition, options: {} } }, 1);
  }
  return workloads.map(({ name }) => name);
}

/** Whether each run of a test randomizes the options that the user has not set. */
function isSwarm(backend: TestCase['backend'], fixedSeed: number | undefined): boolean {
  return backend === 'sim' && fixedSeed === undefined;
}

/** Takes from `example` the settings that are the same in all runs of its test. */
function labelTest(request: RunRequest, fixedSeed: number | undefined, example: RunSpec): Omit<Labels, 'workload'> {
  const isRandomized = (setting: unknown): boolean =>
    setting === undefined && isSwarm(request.backend, fixedSeed) && !['standard', 'timed'].includes(example.scenario);
  const variesFaults = request.nemeses === undefined && example.bug === null && fixedSeed === undefined;
  return {
    backend: request.backend,
    system: example.system.name,
    nemesis: variesFaults ? null : formatNemeses(request.nemeses ?? example.nemeses),
    nodes: isRandomized(request.nodeCount) ? null : example.nodes.length,
    bug: example.bug,
  };
}

/**
 * Returns a unique name for a test, such as `redis register, 3 nodes, partition,kill, rate 500`.
 */
function nameTest(labels: Labels, options: RunOptions): string {
  const { backend, system, workload, nemesis, nodes, bug } = labels;
  // A workload may be given with options, as in `NAME:keys=3`.
  const [workloadOptions = ''] = /:\w+=.*/.exec(String(options.workload)) ?? [];
  const parts = [workload === null ? system : `${system} ${workload}${workloadOptions}`];

  if (nodes !== null) {
    parts.push(plural(nodes, 'node'));
  }
  if (nemesis !== null) {
    parts.push(nemesis === 'none' ? 'no faults' : nemesis);
  }
  if (bug !== null) {
    parts.push(`bug ${bug}`);
  }
  for (const [name, value] of Object.entries(options)) {
    if (!(name in labels) && value !== undefined) {
      parts.push(describeOption(name, value));
    }
  }
  if (backend === 'sim') {
    parts.push('simulated');
  }
  return parts.join(', ');
}

/** For example, `timeLimit` and `10` become `time limit 10`. */
function describeOption(name: string, value: unknown): string {
  const label = flagOf(name).slice('--'.length).replaceAll('-', ' ');
  const setting = isRecord(value) ? formatPairs(value as Record<string, string>).join(' ') : value;
  return `${label} ${setting}`;
}
