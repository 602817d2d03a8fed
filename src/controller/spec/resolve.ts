// Turns what the user asked for (a `RunRequest`) into everything that determines a run (a
// `RunSpec`). An option that the user omitted comes from the planted bug's preset or the run's
// scenario, then from the system's tuning, and last from the harness's defaults.
//
// A *planted bug* is a deliberate bug that `--bug` turns on, and its *preset* holds the settings
// that expose it. A system's *tuning* holds the timeouts and defaults that its definition suggests.
//
// A spec must equal its copy in `test.json`, so an optional field is absent, never undefined.

import { UsageError, unknownNameError } from '../../base/errors.ts';
import { nodeNames } from '../../base/node-names.ts';
import { flagOf, givenTwice, type OptionTable, withDefaults } from '../../base/options.ts';
import { timeScaleOf } from '../../base/time-scale.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { MissingFeature } from '../../cluster/features.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { nodeNemesisKinds } from '../../nemesis/spec.ts';
import { canBeSimulated, canRunInDocker, suggestBackend } from '../../system/backends.ts';
import { defaultReadyTimeoutMs } from '../../system/define-system.ts';
import type { Dependency, SystemDefinition } from '../../system/definition.ts';
import { dependenciesOf, optionalDependenciesOf, optionalFailoverMs } from '../../system/dependencies.ts';
import { existingNodesOf } from '../../system/image.ts';
import { kindOf } from '../../system/kind.ts';
import { observerHooksOf } from '../../system/observer.ts';
import { comparesBytes } from '../../system/raft-library.ts';
import { listedFaults } from '../../system/scenarios.ts';
import type { BugPreset, SystemOptions } from '../../system/tuning.ts';
import { append, rwRegister } from '../../workload/catalog/transactions.ts';
import type { Workload } from '../../workload/workload.ts';
import { defaultWorkload, getWorkload } from '../../workload/workloads.ts';
import { rulesOf } from '../kinds.ts';
import { finalPowerCutOf, survivesFullRestart } from '../scenarios/allowed-faults.ts';
import { contextFor, type NamedPlan, planRun, rotationOf, scenarioOf, turnOf } from '../scenarios/choice.ts';
import type { ClientCount, ScenarioContext } from '../scenarios/scenario.ts';
import { injectsFaults, needsPoints, noteMissingBreakpoints } from '../scenarios/unavailable-faults.ts';
import { checkSystem } from './check-system.ts';
import { drawSpec } from './draw.ts';
import { defaultLatencyUs, plainOptions, runOptions } from './run-options.ts';
import type { RunRequest } from './run-request.ts';
import type { RunSpec, SystemSpec } from './run-spec.ts';
import { revealOptions } from './secret-options.ts';
import { chooseServers } from './servers.ts';
import { definitionsOf, type LoadedSystem } from './user-module.ts';
import { validateNemeses, validateSpec } from './validate-spec.ts';

/**
 * Many systems leave requests hanging while the leader is dead. If the timeout were close to the 5
 * seconds that a fault lasts, every client could be blocked for the whole fault. No new value would
 * be written, so stale reads could not be detected.
 */
const defaultOpTimeoutMs = 2000;
/**
 * With fewer clients, operations would rarely conflict, so transaction isolation would go untested.
 */
const minDefaultClients = 10;
const minDefaultRecoveryMs = 30_000;
const defaultNodeCount = 5;
/** Databases commonly take up to 10 seconds to detect a dead leader and elect a new one. */
const defaultFailoverMs = 15_000;

/**
 * Returns a random seed that selects the first scenario. Consecutive seeds cycle through `period`
 * scenarios, so this is one of the seeds 1, 1 + `period`, 1 + 2 * `period`, and so on.
 */
export function randomSeed(period = 1): number {
  return 1 + period * Math.floor((Math.random() * 2 ** 31) / period);
}

/**
 * Fills in the defaults of omitted options. `missing` lists the features that the cluster lacks,
 * and faults that need one are left out of the defaults. Throws a UsageError if options conflict.
 */
export function resolveSpec(request: RunRequest, seed: number, missing: readonly MissingFeature[] = []): RunSpec {
  requireBackend(request.backend, request.system.definition, runOptions, request);
  const context = scenarioContext(request);
  const scenario = scenarioOf(context);
  const { isRandomized, given } = contextFor(scenario, context);
  const choice = { seed, turn: turnOf(scenario, context, seed), missing };

  // The plan sees a drawn number of nodes, but not as one that the user has given.
  const plan = (drawn: RunRequest) => planRun(scenario, { ...scenarioContext(drawn), given: request }, choice);
  const complete = (drawn: RunRequest, planned: NamedPlan): RunSpec => {
    const spec = { ...completeSpec(drawn, planned, seed, given.nemeses), ...givenOf(request) };
    const definitions = definitionsOf(request);
    // A scenario may use only some of the user's nemeses, and fewer nodes, but all must be valid.
    validateNemeses({ ...spec, nodes: nodesOf(drawn), nemeses: given.nemeses ?? [] }, definitions);
    validateSpec(spec, definitions);
    return noteMissingBreakpoints(spec, context.system, missing);
  };
  return isRandomized
    ? drawSpec(request, scenario, seed, { contextOf: scenarioContext, plan, complete })
    : complete(request, plan(request));
}

/**
 * Like `resolveSpec`, for one of a series of seeds, which selects the scenario unless the user has.
 * If this machine can inject none of that scenario's faults, the run has the default one.
 */
export function resolveInRotation(request: RunRequest, seed: number, missing: readonly MissingFeature[] = []): RunSpec {
  const rotation = rotationOf(scenarioContext(request));
  const spec = resolveSpec({ ...request, scenario: rotation.at((seed - 1) % rotation.length)! }, seed, missing);
  const lacksPoints = needsPoints(spec) && missing.some(({ feature }) => feature === 'launcher');
  return lacksPoints || (spec.unavailableFaults && !injectsFaults(spec.nemeses))
    ? resolveSpec(request, seed, missing)
    : spec;
}

function givenOf(request: RunRequest): Pick<RunSpec, 'given'> {
  const { system, nemeses, systemOptions = {}, latencyUs = {} } = request;
  const isGiven = (key: string) => (key === 'system' ? system.module !== null : Object.hasOwn(request, key));
  return {
    given: {
      options: Object.keys(runOptions)
        .filter(isGiven)
        .filter((key) => !['scenario', 'seed'].includes(key)),
      systemOptions: Object.keys(systemOptions),
      latencies: Object.keys(latencyUs),
      nemeses: nemeses?.map(({ name, options }) => ({ name, options })) ?? [],
    },
  };
}

function completeSpec(
  request: RunRequest,
  plan: NamedPlan,
  seed: number,
  chosenNemeses: readonly NemesisSpec[] | undefined,
): Omit<RunSpec, 'given'> {
  const { backend, system: loaded } = request;
  const system = loaded.definition;
  const { controlsHardware, seesEvents, runsProcesses } = capabilitiesOf(request);

  // What is tested: the system with its options, on these nodes, under this workload.
  const context = scenarioContext(request);
  const { bug, options } = context;
  const workload = request.workload?.definition ?? (bug ? getWorkload(bug.workload) : defaultWorkload(system));
  const machines = [...nodesOf(request), ...dependenciesOf(system).keys()];
  checkSystem(system, { backend, module: labelOf(loaded), options, nodes: machines, workload });

  // How it is tested: the faults and the load.
  const { nemeses, scenario, source, episodes, allowsOvertime, burst, quietTimeMs } = plan;
  const values = { ...plan, ...request };
  const nodes = nodesOf(values);
  const plain = withDefaults(plainOptions, values);
  const opTimeoutMs = defaultOpTimeoutMsOf(context);
  const hasTransactions = [append.name, rwRegister.name].includes(workload.name);

  return {
    backend,
    system: {
      ...systemSpec(loaded, options, workload),
      ...(!runsProcesses && chooseServers(system, nemeses)),
      overridden: overriddenOptions(system, options, bug),
    },
    nodes,
    workload: {
      name: workload.name,
      module: request.workload?.module ?? null,
      options: {
        ...(hasTransactions && plan.transactions),
        ...request.workload?.options,
      },
    },
    nemeses,
    scenario,
    source,
    ...(plan.unavailableFaults && { unavailableFaults: plan.unavailableFaults }),
    ...(survivesFullRestart(context, chosenNemeses) && { finalRestart: 'all' }),
    ...finalPowerCutOf(context, nemeses),
    ...plain,
    ...(burst && { burst }),
    ...(quietTimeMs && { quietTimeMs }),
    ...(request.timeLimitMs === undefined && {
      ...(episodes && { episodes }),
      ...(allowsOvertime && { allowsOvertime }),
    }),
    ...clientCounts(values, nodes.length, workload),
    opTimeoutMs: values.opTimeoutMs ?? [opTimeoutMs, opTimeoutMs],
    recoveryTimeoutMs: values.recoveryTimeoutMs ?? defaultRecoveryTimeoutMs(request),
    seed,
    bug: bug?.name ?? null,
    latencyUs: controlsHardware ? { ...defaultLatencyUs, ...plan.latencyUs, ...request.latencyUs } : null,
    // Whether the system's observer checks the nodes after each step.
    watched: seesEvents && observerHooksOf(system).createMonitor !== undefined,
  };
}

/** The names of the options that differ from their defaults, or that the planted bug presets. */
function overriddenOptions(system: SystemDefinition, options: SystemOptions, bug: BugPreset | undefined): string[] {
  const preset = bug?.options ?? {};
  return Object.keys(options).filter((name) => options[name] !== system.options?.[name]?.default || name in preset);
}

function clientCounts(
  request: RunRequest,
  nodeCount: number,
  { readersPerNode = 1 }: Workload,
): Pick<RunSpec, 'concurrency' | 'readers'> {
  const total = (clients: ClientCount) => ('count' in clients ? clients.count : clients.perNode * nodeCount);
  const perNode = request.system.definition.tuning?.defaults?.clientsPerNode;
  const defaultCount = perNode ? perNode * nodeCount : Math.max(minDefaultClients, 2 * nodeCount);

  const concurrency = total(request.concurrency ?? { count: defaultCount });
  const readers = total(request.readers ?? { perNode: concurrency < nodeCount ? 0 : readersPerNode });
  return { concurrency, readers };
}

/**
 * Collects the facts that determine which scenarios apply to a request, and what they plan. Throws
 * a UsageError for an invalid system option.
 */
export function scenarioContext(request: RunRequest): ScenarioContext {
  const { bug, overrides } = systemOverrides(request);
  return {
    isRandomized: false,
    backend: request.backend,
    system: request.system.definition,
    options: resolveSystemOptions(request.system, overrides),
    nodeCount: nodesOf(request).length,
    onKubernetes: request.kubernetes !== undefined,
    bug,
    given: request,
  };
}

/** Returns how many consecutive seeds cover all scenarios of a request. */
export function scenarioPeriodOf(request: RunRequest): number {
  return rotationOf(scenarioContext(request)).length;
}

/** The scenarios that a series of seeds lacks only because the user has set the rate or time. */
export function scenariosNeedingOwnLoad(request: RunRequest): readonly string[] {
  const { rate: _rate, timeLimitMs: _timeLimitMs, ...others } = request;
  const kept = rotationOf(scenarioContext(request));
  return [...new Set(rotationOf(scenarioContext(others)))].filter((name) => !kept.includes(name));
}

/**
 * Returns the planted bug selected with `--bug`, if any, and the system options that are set either
 * explicitly or by that bug's preset.
 */
function systemOverrides(request: RunRequest): { bug: BugPreset | undefined; overrides: SystemOptions } {
  const { system } = request;
  const systemOptions = revealOptions(request.systemOptions ?? {});
  // A bug can be named with `--bug`, or with `--option bug=NAME`.
  const nameInOptions = systemOptions['bug'];
  const name = request.bug ?? nameInOptions;
  const bugs = system.definition.tuning?.bugs ?? [];
  const bug = bugs.find((candidate) => candidate.name === name);

  if (request.bug !== undefined && bugs.length === 0) {
    throw new UsageError('bad-option', `--bug: ${labelOf(system)} has no planted bugs`, { remedy: 'Omit --bug.' });
  }
  if (request.bug !== undefined && bug === undefined) {
    const known = bugs.map((candidate) => candidate.name);
    throw unknownNameError('bad-option', '--bug', request.bug, known);
  }
  if (nameInOptions !== undefined && nameInOptions !== name) {
    throw givenTwice('--bug', name, nameInOptions);
  }
  return { bug, overrides: { ...bug?.options, ...systemOptions, ...(bug && { bug: bug.name }) } };
}

/** Returns all of a system's options. Throws a UsageError if an override is invalid. */
export function resolveSystemOptions(system: LoadedSystem, overrides: SystemOptions): SystemOptions {
  const { options: known = {} } = system.definition;
  for (const [name, value] of Object.entries(overrides)) {
    const option = Object.hasOwn(known, name) ? known[name] : undefined;
    if (Object.keys(known).length === 0) {
      throw new UsageError('bad-option', `--option ${name}: ${labelOf(system)} has no options`, {
        remedy: 'Omit --option.',
      });
    }
    if (option === undefined) {
      throw unknownNameError('bad-option', `--option of ${labelOf(system)}`, name, Object.keys(known));
    }
    if (option.values?.includes(value) === false) {
      throw unknownNameError('bad-option', `--option ${name} with the value`, value, option.values);
    }
  }
  return Object.fromEntries(Object.entries(known).map(([name, option]) => [name, overrides[name] ?? option.default]));
}

function labelOf({ module, definition }: LoadedSystem): string {
  return module ?? definition.name;
}

/**
 * Throws the UsageError `wrong-backend` if the system cannot run on `backend`, or if `values` sets
 * an option that `table` reserves for the other backend.
 */
export function requireBackend(
  backend: RunSpec['backend'],
  system: SystemDefinition,
  table: OptionTable,
  values: object,
): void {
  const other = backend === 'sim' ? 'docker' : 'sim';
  const usageError = (message: string, remedy: string) =>
    new UsageError('wrong-backend', message, { remedy: `${remedy}${suggestBackend(other, system)}` });

  const { runsProcesses } = capabilitiesOf({ backend });
  if (runsProcesses && !canRunInDocker(system)) {
    const message = `the system ${system.name} cannot run in Docker: ${describeMissing(system, 'image', 'program')}`;
    throw usageError(message, 'Add it, as docs/tutorials/your-own-system.md describes.');
  }
  if (!runsProcesses && !canBeSimulated(system)) {
    const message = `the system ${system.name} cannot be simulated: ${describeMissing(system, 'program', 'simulate')}`;
    throw usageError(message, 'docs/tutorials/node-service.md says which programs can be simulated.');
  }

  for (const [key, value] of Object.entries(values)) {
    const option = table[key];
    const isRequested = value !== false && value !== 'auto';
    if (isRequested && option?.backend === other) {
      throw usageError(`${flagOf(option.name)} requires --backend ${other}`, 'Omit it.');
    }
  }
}

/**
 * Describes the first of the system's programs that has none of the given fields. This is either
 * the main program or a dependency.
 */
function describeMissing(system: SystemDefinition, ...fields: readonly ('image' | 'program' | 'simulate')[]): string {
  const hasNone = (program: Pick<Dependency, (typeof fields)[number]>): boolean =>
    fields.every((field) => program[field] === undefined);
  const dependency = [...dependenciesOf(system)].find(([, candidate]) => hasNone(candidate))?.[0];
  const subject = hasNone(system) ? 'its module' : `its dependency ${dependency}`;
  return `${subject} has no \`${fields[0]}\``;
}

/**
 * Killed nodes have to restart, which may take as long as their first start. Simulated nodes start
 * instantly, unless the system's module has a step that follows each start.
 */
function defaultRecoveryTimeoutMs({ backend, system }: RunRequest): number {
  const { nodeTimeoutMs = defaultReadyTimeoutMs } = system.definition.ready ?? {};
  const restartMs = capabilitiesOf({ backend }).startsInstantly && !hasStartStep(system) ? 0 : nodeTimeoutMs;
  return system.definition.tuning?.defaults?.recoveryTimeoutMs ?? Math.max(minDefaultRecoveryMs, restartMs);
}

/** The built-in node's `ready.node` only asks whether the node is up. */
function hasStartStep({ module, definition }: LoadedSystem): boolean {
  return module !== null && definition.ready?.node !== undefined;
}

function systemSpec(
  { module, definition }: LoadedSystem,
  options: SystemOptions,
  workload: Workload,
): Omit<SystemSpec, 'overridden'> {
  // A system claims one guarantee, or a list of them, for each workload that it names.
  const claims = definition.guarantees?.(options) ?? {};
  const claimedFor = (name: string, known: readonly string[]) =>
    known.filter((guarantee) => [claims[name]].flat().includes(guarantee));

  // A workload may borrow the client of another workload, which `workload.client` names. If the
  // system claims nothing for the borrowing workload, its claim for that other workload applies.
  const claimant = workload.name in claims ? workload.name : (workload.client ?? workload.name);
  const optionalGuarantees = claimedFor(claimant, workload.optionalGuarantees ?? []);
  // The consistency models that the workload can check. The first is the default.
  const models = workload.guarantees ?? [];
  const [ownModel] = claimedFor(workload.name, models);
  const [sharedModel] = claimedFor(workload.client ?? workload.name, models);

  const timing = definition.tuning?.timing?.(options) ?? null;

  // `failoverMs` limits how long the system may take to serve clients again after a fault. The
  // default does not apply to a system that states its own `timing`.
  const failsOver = rulesOf(kindOf(definition)).failsOver(definition);
  const assumedFailoverMs = failsOver && timing === null ? defaultFailoverMs : null;
  const { failoverMs = assumedFailoverMs, expectedErrors = [] } = definition;

  return {
    name: definition.name,
    kind: kindOf(definition),
    module,
    options,
    guarantee: ownModel ?? sharedModel ?? models[0] ?? null,
    ...(optionalGuarantees.length > 0 && { optionalGuarantees }),
    failoverMs,
    ...(definition.convergenceMs !== undefined && { convergenceMs: definition.convergenceMs }),
    ...(hasStartStep({ module, definition }) && { hasStartStep: true }),
    ...(Object.keys(definition.finalChecks ?? {}).length > 0 && { hasFinalChecks: true }),
    // Record which nemeses are absent from the system's `survives` list, so that the user can add
    // them. The built-in system, which has no module, is not the user's to edit.
    ...(module !== null && unlistedNemesesOf(definition, options)),
    expectedErrors: expectedErrors.map(({ source, flags }) => ({ source, flags })),
    optionalDependencies: optionalDependenciesOf(definition),
    fallbackMs: definition.failoverMs ?? optionalFailoverMs,
    ...(comparesBytes(definition) && { comparesBytes: true }),
    timing,
    dependencies: [...dependenciesOf(definition).keys()],
  };
}

function unlistedNemesesOf(system: SystemDefinition, options: SystemOptions): Pick<SystemSpec, 'unlistedNemeses'> {
  const all = nodeNemesisKinds.map(({ name }) => name);
  const listed = listedFaults(system, options)?.map((fault) => fault.split(':')[0]) ?? all;
  const unlistedNemeses = all.filter((name) => !listed.includes(name));
  return unlistedNemeses.length > 0 ? { unlistedNemeses } : {};
}

/**
 * Returns the nodes that serve clients. If the system names its own Compose services or Kubernetes
 * pods, those are the nodes, and `--nodes` cannot change their number.
 */
function nodesOf({ backend, nodeCount, system: { definition: system } }: RunRequest): readonly string[] {
  const existing = existingNodesOf(system);
  if (!capabilitiesOf({ backend }).runsProcesses || existing === null) {
    const count = nodeCount ?? system.nodes ?? defaultNodeCount;
    if (count < (system.minNodes ?? 1)) {
      const remedy = `Use --nodes ${system.minNodes} or more.`;
      throw new UsageError('bad-option', `--nodes ${count}: the system's minNodes is ${system.minNodes}`, { remedy });
    }
    return nodeNames(count);
  }

  const { kind, group, names } = existing;
  const serving = names.filter((name) => !dependenciesOf(system).has(name));
  if (serving.length === 0) {
    throw new UsageError('bad-system', `all ${kind} of ${group} are dependencies, so none has clients`, {
      remedy: `Name one that clients use in \`${kind}\`, and remove it from \`dependencies\`.`,
    });
  }
  if (nodeCount === undefined || nodeCount === serving.length) {
    return serving;
  }
  const message = `--nodes ${nodeCount}: the system's nodes are ${serving.length} ${kind} of ${group}`;
  throw new UsageError('bad-option', message, { remedy: 'Omit --nodes.' });
}

/**
 * Returns the default operation timeout. A simulation scales it with the election timeout, because
 * a request to a node without power hangs for this long, and delays the end of the run.
 */
function defaultOpTimeoutMsOf({ system: { tuning }, backend, options }: ScenarioContext): number {
  const scale = capabilitiesOf({ backend }).hasVirtualTime
    ? timeScaleOf(tuning?.timing?.(options).electionTimeoutMs[0])
    : 1;
  return Math.round((tuning?.defaults?.opTimeoutMs ?? defaultOpTimeoutMs) * scale);
}
