import { closestMatch, didYouMean, UsageError } from '../../base/errors.ts';
import { nodeNames } from '../../base/node-names.ts';
import { seededRandom } from '../../base/random.ts';
import { foundText, isRecord } from '../../base/value-checks.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { createNemesis, fitsClusterSize, getNemesisKind, parseNemesis } from '../../nemesis/spec.ts';
import { clusterChangeNames } from '../../system/actions.ts';
import { canBeSimulated } from '../../system/backends.ts';
import type { ScenarioDefinition, SystemDefinition } from '../../system/definition.ts';
import { dependenciesOf } from '../../system/dependencies.ts';
import { existingNodesOf } from '../../system/image.ts';
import { listedFaults, listedScenarios } from '../../system/scenarios.ts';
import type { Workload } from '../../workload/workload.ts';
import { clientOpener, getWorkload, workloads } from '../../workload/workloads.ts';
import { claimantsOf, nemesisOfClaim } from '../scenarios/dependency-claims.ts';

/** The run settings that a system's definition is validated against. */
interface RunContext {
  readonly backend: 'docker' | 'sim';
  /** The system's module, for error messages. */
  readonly module: string;
  /** The values of the system's own options. */
  readonly options: Readonly<Record<string, string>>;
  /** All nodes, including dependencies. */
  readonly nodes: readonly string[];
  readonly workload: Workload;
}

/**
 * Throws a UsageError if a definition names a nemesis, workload or consistency model that does not
 * exist. It checks all of them, not only those of this run, so that every run of a swarm accepts or
 * rejects the same definitions.
 */
export function checkSystem(system: SystemDefinition, run: RunContext): void {
  // Runs a check, and adds the field and the module to its error.
  const checkField = (name: string, check: () => void): void => {
    try {
      check();
    } catch (error) {
      if (!(error instanceof UsageError)) {
        throw error;
      }
      const { message, remedy } = error;
      throw new UsageError('bad-system', `${name} of ${run.module}: ${message}`, { remedy });
    }
  };

  const known = [...workloads, run.workload];
  checkField('survives', () => {
    for (const spec of listedFaults(system, run.options) ?? []) {
      checkSurvives(parseNemesis(spec), system, run);
    }
  });
  for (const scenario of listedScenarios(system, run.options)) {
    checkField(`the scenario ${scenario.name}`, () => checkScenario(scenario, system, run));
  }
  for (const claimant of claimantsOf(system)) {
    checkField(`dependencies.${claimant.name}.survives`, () => {
      for (const spec of claimant.claims.flatMap((claim) => nemesisOfClaim(claim, claimant) ?? [])) {
        checkSurvives(spec, system, run);
      }
    });
  }

  checkField('clients', () => {
    const names = known.map(({ name, client }) => client ?? name);
    for (const name of Object.keys(system.clients)) {
      rejectTypo(name, names);
    }
  });
  checkField('actions', () => {
    for (const name of Object.keys(system.actions ?? {})) {
      const nearest = clusterChangeNames.includes(name) ? null : closestMatch(name, clusterChangeNames);
      if (nearest !== null) {
        throw badSystem(`${name} looks like a misspelling of ${nearest}`, 'Correct it, or choose another name.');
      }
    }
  });
  checkField('guarantees', () => checkGuarantees(system.guarantees?.(run.options) ?? {}, known, system.clients));

  checkField('nodes', () => checkNodeCount(system, run));
}

/**
 * If the system uses Compose services or Kubernetes pods that are already running, checks that
 * `system.nodes` equals their number, not counting dependencies.
 */
function checkNodeCount(system: SystemDefinition, run: RunContext): void {
  if (!capabilitiesOf(run).runsProcesses || existingNodesOf(system) === null || system.nodes === undefined) {
    return;
  }
  const count = run.nodes.length - dependenciesOf(system).size;
  if (system.nodes !== count) {
    throw badSystem(`it is ${system.nodes}, but ${count} services have clients`, 'Remove it.');
  }
}

/**
 * Checks a nemesis that the system claims to survive: its options must be valid, and the definition
 * must have the fields that it needs.
 */
function checkSurvives(spec: NemesisSpec, system: SystemDefinition, { nodes, options }: RunContext): void {
  if (fitsClusterSize(spec, nodes.length)) {
    // Creating the nemesis validates its options. Pretend that there is a second machine, because
    // `partition:shape=hosts` is rejected if there is only one.
    createNemesis(spec, { random: seededRandom(0), nodes, hosts: [nodes, []] });
  }

  const { name, missingField } = getNemesisKind(spec.name);
  const field = missingField?.(system, options);
  // `upgradeTo` may be a function that returns no image for this run's options. That is not a
  // mistake in the definition.
  const dependsOnOptions = field === 'upgradeTo' && system.upgradeTo !== undefined;
  if (field && !dependsOnOptions) {
    throw badSystem(`the nemesis ${name} needs ${field}`, `Add it, or remove ${name}.`);
  }
}

function checkScenario(
  { faults = [], options = {}, workload }: ScenarioDefinition,
  system: SystemDefinition,
  run: RunContext,
): void {
  if (!canBeSimulated(system)) {
    throw badSystem('it is for swarms, but the system cannot be simulated', 'Pass its faults with --nemesis instead.');
  }
  // A swarm runs a scenario only on a cluster that is large enough for it. This run's cluster may
  // be smaller, so add nodes before validating the faults.
  const nodes = [...new Set([...run.nodes, ...nodeNames(system.nodes ?? 5)])];
  for (const fault of faults.flat()) {
    checkSurvives(parseNemesis(fault), system, { ...run, nodes });
  }
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(run.options, name) || system.options?.[name]?.values?.includes(value) === false) {
      throw badSystem(`the system has no option ${name} with the value ${value}`, 'Declare it in `options`.');
    }
  }
  if (workload !== undefined && clientOpener(getWorkload(workload), system) === undefined) {
    throw badSystem(`the system has no client for the workload ${workload}`, 'Add it to `clients`.');
  }
}

function checkGuarantees(guarantees: unknown, known: readonly Workload[], clients: object): void {
  if (!isRecord(guarantees)) {
    throw badSystem(`it returned ${foundText(guarantees)}`, "Return models by workload, such as { set: 'eventual' }.");
  }
  for (const [name, claims] of Object.entries(guarantees)) {
    const workload = known.find((candidate) => candidate.name === name);
    if (workload === undefined && !Object.hasOwn(clients, name)) {
      const names = known.map((candidate) => candidate.name);
      throw badSystem(
        `there is no workload ${name}`,
        `${didYouMean(name, names)}If it is user-defined, pass its module with --workload FILE.`,
      );
    }
    if (workload !== undefined && claims !== undefined) {
      checkClaims(workload, [claims].flat());
    }
  }
}

/** Checks what a system claims for a workload: at most one model, and any optional guarantees. */
function checkClaims(
  { name, guarantees: models = [], optionalGuarantees = [] }: Workload,
  claims: readonly unknown[],
): void {
  const [model, other] = claims.filter((claim) => !optionalGuarantees.some((optional) => optional === claim));
  const optional = optionalGuarantees.length === 0 ? '' : ` Optional guarantees: ${optionalGuarantees.join(', ')}.`;
  const available = `Available models: ${models.join(', ')}.${optional}`;

  if (other !== undefined) {
    throw badSystem(`the workload ${name} takes one model, not ${model} and ${other}`, available);
  }
  if (model === undefined || models.some((known) => known === model)) {
    return;
  }
  throw models.length === 0
    ? badSystem(`the workload ${name} is not checked against a consistency model`, `Remove this guarantee.${optional}`)
    : badSystem(`the workload ${name} has no model ${model}`, available);
}

/**
 * Rejects a likely misspelling of a known workload. Any other name may belong to a user-defined
 * workload that this run does not load.
 */
function rejectTypo(name: string, known: readonly string[]): void {
  const nearest = known.includes(name) ? null : closestMatch(name, known);
  if (nearest === null) {
    return;
  }
  throw badSystem(
    `there is no workload ${name}`,
    `Did you mean ${nearest}? If it is user-defined, pass its module with --workload FILE.`,
  );
}

function badSystem(message: string, remedy: string): UsageError {
  return new UsageError('bad-system', message, { remedy });
}
