// The checks that a complete spec must pass before anything starts, whether it is new or replayed.

import { UsageError } from '../../base/errors.ts';
import { formatList } from '../../base/format.ts';
import { seededRandom } from '../../base/random.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import type { Episode, EpisodeStep, FaultStepKind } from '../../history/episode.ts';
import { mayAimAt } from '../../nemesis/aim.ts';
import { casesOf, lendsFaults, plannedCases } from '../../nemesis/hard-cases/cases.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { isFaultStep, stepsOf } from '../../nemesis/player/fault-steps.ts';
import { createNemesis, formatNemesis, getNemesisKind, namedCases, traitsOf } from '../../nemesis/spec.ts';
import { sweepStepsOf } from '../../nemesis/sweep/repertoire.ts';
import { suggestBackend } from '../../system/backends.ts';
import { clientPrograms } from '../../system/client-program.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { existingNodesOf } from '../../system/image.ts';
import { clientOpener, supportedWorkloads, validateWorkloadOptions } from '../../workload/workloads.ts';
import { type Definitions, systemOf, workloadOf } from './definitions.ts';
import { validateKubernetes } from './kubernetes.ts';
import { maxClients } from './run-options.ts';
import { machinesOf, maxLoadMs, type RunSpec } from './run-spec.ts';

/**
 * Throws a UsageError if the parts of a spec conflict, or if the code that it refers to is missing
 * or does not support it.
 */
export function validateSpec(spec: RunSpec, definitions: Definitions): void {
  const { backend, concurrency, latencyUs, recoveryTimeoutMs } = spec;
  const system = systemOf(spec, definitions);
  const workload = workloadOf(spec, definitions);
  const label = systemFlag(spec);

  validateWorkloadOptions(workload, spec.workload.options);
  const openClient = clientOpener(workload, system);
  if (openClient === undefined) {
    const names = supportedWorkloads(system).map(({ name }) => name);
    throw usageError(
      `${label} has no client for --workload ${workload.name}`,
      `It has one for ${names.join(' and ')}.`,
    );
  }
  if (!capabilitiesOf(spec).runsProcesses && clientPrograms.has(openClient)) {
    const message = `${label} cannot be simulated with --workload ${workload.name}: its client is a clientProgram`;
    const remedy = `Name a --workload whose client is in JavaScript.${suggestBackend('docker', system)}`;
    throw new UsageError('wrong-backend', message, { remedy });
  }
  if (concurrency > maxClients) {
    throw usageError(`--concurrency: ${concurrency} clients are too many`, `Use at most ${maxClients}.`);
  }
  validateNemeses(spec, definitions);
  validatePlannedEpisodes(spec, system, definitions);

  const maxLatencyUs = latencyUs && { link: latencyUs.link[1], sync: latencyUs.sync[1] };
  const conditions = { backend, opTimeoutMs: spec.opTimeoutMs[0], recoveryTimeoutMs, maxLatencyUs };
  system.tuning?.validate?.(spec.system.options, { ...conditions, workload: workload.name, nemeses: spec.nemeses });
  requireDisposableData(spec, system);
}

export function validateNemeses(spec: RunSpec, definitions: Definitions): void {
  const { kubernetes } = spec;
  const { userNemeses } = definitions;
  const system = systemOf(spec, definitions);
  const label = systemFlag(spec);
  validateKubernetes(spec, system);

  const nodes = machinesOf(spec);
  // `hosts` groups the nodes by machine, and a partition with `shape=hosts` needs two groups. On
  // Kubernetes, the placement is not known yet, so add an empty group to let that option pass. The
  // nemeses are validated again once the pods have started.
  const hosts = kubernetes === undefined ? [nodes] : [nodes, []];
  const context = { random: seededRandom(spec.seed), nodes, hosts, userNemeses };
  const run = { ...capabilitiesOf(spec), system, label, nodes: spec.nodes, nemeses: spec.nemeses.map(traitsOf) };

  for (const nemesis of spec.nemeses) {
    // Creating a nemesis validates its options. Planned episodes have their own times.
    createNemesis(nemesis, context, spec.plannedEpisodes ? undefined : maxLoadMs(spec));
    requireCaseNemeses(nemesis, spec);

    const { name, needsSimulator, missingField, validate } = getNemesisKind(nemesis.name, userNemeses);
    const { simulatedOption: option } = traitsOf(nemesis);
    if ((needsSimulator || option) && !run.controlsHardware) {
      const message = `--nemesis ${option ? `${name}:${option}` : name} requires --backend sim`;
      const remedy = `Omit ${option ?? 'it'}.${suggestBackend('sim', system)}`;
      throw new UsageError('wrong-backend', message, { remedy });
    }
    const field = missingField?.(system, spec.system.options);
    if (field) {
      const remedy = "Add it to the system's module, or omit the nemesis.";
      throw usageError(`${label} has no ${field}, which --nemesis ${name} needs`, remedy);
    }
    validate?.(nemesis, run);
  }
}

/** Stored episodes may come from anyone, and must not get a correct system blamed. */
function validatePlannedEpisodes(spec: RunSpec, system: SystemDefinition, { userNemeses }: Definitions): void {
  const { nemeses, plannedEpisodes = [] } = spec;
  const isAllowed = (step: EpisodeStep, { focus, group = wholeCluster, sweep }: Episode): boolean => {
    const aimed = nemeses.filter(({ name, options }) =>
      mayAimAt(group, getNemesisKind(name, userNemeses), options, system),
    );
    switch (step.kind) {
      case 'nemesis':
        return step.nemesis < nemeses.length;
      case 'fault':
        return nemeses.some(({ name }) => getNemesisKind(name, userNemeses).name === step.nemesis);
      case 'hard-case':
        return (
          spec.nodes.length > 2 &&
          plannedCases(aimed).some(({ hardCase, nemesis }) => hardCase.name === step.name && nemesis === step.nemesis)
        );
      default: {
        // A correct system can lose data if several nodes are wiped.
        const { kind, target } = step;
        const hasNemesis = (kind: FaultStepKind) =>
          aimed.some((each) => (sweep ? sweepStepsOf : stepsOf)(each, system).includes(kind));
        const hasFocus =
          focus !== undefined &&
          (spec.nodes.length > 2 || group !== wholeCluster || !['leader', 'follower'].includes(focus.role));
        const isAimed = hasFocus || (sweep !== undefined && kind !== 'replace' && kind !== 'toggle-member');
        return !isFaultStep(kind) || (isAimed && hasNemesis(kind) && (kind !== 'replace' || target === 'focus'));
      }
    }
  };

  for (const [index, episode] of plannedEpisodes.entries()) {
    const position = episode.steps.findIndex((step) => !isAllowed(step, episode));
    if (position >= 0) {
      const where = `step ${position + 1} of episode ${index + 1}`;
      throw new UsageError('bad-run', `${where} is ${episode.steps[position]!.kind}, which this run does not allow`, {
        remedy: 'Restore the stored run, or run the test again.',
      });
    }
  }
}

/** Throws a UsageError if `case=` names a case that the run's other nemeses do not allow. */
function requireCaseNemeses(nemesis: NemesisSpec, { nemeses }: RunSpec): void {
  if (namedCases(nemesis).length === 0) {
    return;
  }
  const unfit = nemeses.find((other) => casesOf(other).length === 0);
  if (unfit !== undefined) {
    const message = `--nemesis ${formatNemesis(unfit)} plays no hard case, so it cannot run beside case=`;
    throw usageError(message, 'Omit one of them.');
  }
  for (const { name, needs } of casesOf(nemesis)) {
    if (needs !== undefined && !lendsFaults(nemeses, needs)) {
      throw usageError(
        `--nemesis: the hard case ${name} needs the faults of another nemesis`,
        `Add \`${needs}\` to --nemesis.`,
      );
    }
  }
}

/**
 * Throws a UsageError if the run would use nodes that the harness has not created, without the
 * user's word that their data may be lost. A run without faults writes to them too.
 */
function requireDisposableData(spec: RunSpec, system: SystemDefinition): void {
  const existing = existingNodesOf(system);
  if (existing !== null && !existing.isDisposable && capabilitiesOf(spec).runsProcesses) {
    const message = `a run may destroy the data of ${formatList(existing.names)} in ${existing.group}, including their volumes and host folders`;
    throw new UsageError('not-disposable', message, {
      remedy:
        "If that data may be lost, set `disposable: true` in the system's `image`. Otherwise test a copy. Nothing was changed.",
    });
  }
}

function systemFlag({ system }: RunSpec): string {
  return `--system ${system.module ?? system.name}`;
}

function usageError(message: string, remedy: string): UsageError {
  return new UsageError('bad-option', message, { remedy });
}
