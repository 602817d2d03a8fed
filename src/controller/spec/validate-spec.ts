// The checks that a complete spec must pass before anything starts, whether it is new or replayed.

import { UsageError } from '../../base/errors.ts';
import { formatPairs } from '../../base/options.ts';
import { seededRandom } from '../../base/random.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { Episode, EpisodeStep, FaultStepKind } from '../../history/episode.ts';
import { pausesThread } from '../../nemesis/faults/thread-pause.ts';
import { casesOf, lendsFaults, plannedCases } from '../../nemesis/hard-cases/cases.ts';
import type { NemesisKind, NemesisSpec } from '../../nemesis/nemesis.ts';
import { parseChoice } from '../../nemesis/options.ts';
import { isFaultStep, stepsOf } from '../../nemesis/player/fault-steps.ts';
import { createNemesis, damagesFiles, formatNemesis, getNemesisKind, isModule } from '../../nemesis/spec.ts';
import { nodeActionsOf } from '../../system/actions.ts';
import { suggestBackend } from '../../system/backends.ts';
import { clientPrograms } from '../../system/client-program.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { clientOpener, supportedWorkloads, validateWorkloadOptions } from '../../workload/workloads.ts';
import { commonRules } from '../kinds.ts';
import { type Definitions, systemOf, workloadOf } from './definitions.ts';
import { validateKubernetes } from './kubernetes.ts';
import { maxClients } from './run-options.ts';
import { machinesOf, maxLoadMs, type RunSpec } from './run-spec.ts';
import { requireDisposableData, validateDataFault } from './validate-data-faults.ts';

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

  for (const nemesis of spec.nemeses) {
    // Creating a nemesis validates its options. Planned episodes have their own times.
    createNemesis(nemesis, context, spec.plannedEpisodes ? undefined : maxLoadMs(spec));
    requireCaseNemeses(nemesis, spec);
    requireSimulator(nemesis, spec, system);
    requireLoneRollback(nemesis, spec);
    requireOptionalTargets(nemesis, spec);
    validateThreadPause(nemesis, spec);

    // Some nemeses need something of the system.
    const kind = getNemesisKind(nemesis.name, userNemeses);
    const { name } = kind;
    commonRules.validateNemesis(nemesis, system, label);
    if (kind.needsSimulator && !capabilitiesOf(spec).controlsHardware) {
      const remedy = `Omit it.${suggestBackend('sim', system)}`;
      throw new UsageError('wrong-backend', `--nemesis ${name} requires --backend sim`, { remedy });
    }
    requireFields(spec, system, kind);
    validateDataFault(nemesis, spec, system);
    if (name === 'action' && 'name' in nemesis.options) {
      parseChoice(nemesis.options['name'], [...nodeActionsOf(system).keys()], 'action');
    }
  }
}

/** Stored episodes may come from anyone, and must not get a correct system blamed. */
function validatePlannedEpisodes(spec: RunSpec, system: SystemDefinition, { userNemeses }: Definitions): void {
  const { nemeses, plannedEpisodes = [] } = spec;
  const isAllowed = (step: EpisodeStep, { focus }: Episode): boolean => {
    switch (step.kind) {
      case 'nemesis':
        return step.nemesis < nemeses.length;
      case 'fault':
        return nemeses.some(({ name }) => getNemesisKind(name, userNemeses).name === step.nemesis);
      case 'hard-case':
        return (
          spec.nodes.length > 2 &&
          plannedCases(nemeses).some(({ hardCase, nemesis }) => hardCase.name === step.name && nemesis === step.nemesis)
        );
      default: {
        // A correct system can lose data if several nodes are wiped.
        const { kind, target } = step;
        const hasNemesis = (kind: FaultStepKind) => nemeses.some((each) => stepsOf(each, system).includes(kind));
        const hasFocus = focus !== undefined && (spec.nodes.length > 2 || !['leader', 'follower'].includes(focus.role));
        return !isFaultStep(kind) || (hasFocus && hasNemesis(kind) && (kind !== 'replace' || target === 'focus'));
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
  if (!('case' in nemesis.options) || isModule(nemesis.name)) {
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

/** Throws a UsageError if a real cluster is given an option that only the simulator can honor. */
function requireSimulator({ name, options }: NemesisSpec, spec: RunSpec, system: SystemDefinition): void {
  // A disk fault that targets particular files (`files=`) also works in containers.
  const simulated = damagesFiles({ name, options }) ? [] : ['power:call=tear', 'disk:fault=rollback'];
  const option = formatPairs(options).find((pair) => simulated.includes(`${name}:${pair}`));
  if (option !== undefined && !capabilitiesOf(spec).controlsHardware) {
    const remedy = `Omit ${option}.${suggestBackend('sim', system)}`;
    throw new UsageError('wrong-backend', `--nemesis ${name}:${option} requires --backend sim`, { remedy });
  }
}

function validateThreadPause(nemesis: NemesisSpec, { backend, nemeses }: RunSpec): void {
  if (!pausesThread(nemesis)) {
    return;
  }
  if (!capabilitiesOf({ backend }).runsProcesses) {
    throw new UsageError('wrong-backend', '--nemesis pause:method=thread requires --backend docker', {
      remedy: 'Use that backend, or omit method=thread. Simulated nodes have no threads.',
    });
  }

  // A thread is paused by holding it in a system call, and meanwhile the kernel cannot suspend its
  // process. So reject nemeses that suspend processes: `pause`, `clock`, and `action` if it may
  // interrupt an action with a pause.
  const stopsProcess = ({ name, options }: NemesisSpec): boolean =>
    name === 'action' ? (options['fault'] ?? 'pause') === 'pause' : name === 'pause' || name === 'clock';
  const rival = nemeses.find((other) => stopsProcess(other) && !pausesThread(other));
  if (rival !== undefined) {
    throw usageError(
      `--nemesis pause:method=thread cannot run with ${rival.name}, which suspends whole processes`,
      'Give each a run of its own with --nemesis.',
    );
  }
}

/** Rolling back a whole disk loses synced writes, so it must be the only fault of its run. */
function requireLoneRollback({ name, options }: NemesisSpec, { nemeses }: RunSpec): void {
  const isWholeDisk = name === 'disk' && !('files' in options);
  if (isWholeDisk && options['fault'] === 'rollback' && (nemeses.length > 1 || !('at' in options))) {
    const message =
      '--nemesis disk:fault=rollback must be the only fault of its run, or a correct system may lose data';
    throw usageError(message, 'Give it a time with at=, and omit other nemeses.');
  }
}

function requireOptionalTargets({ name, options }: NemesisSpec, { system }: RunSpec): void {
  const isOptional = (node: string) => system.optionalDependencies.includes(node);
  if (name === 'kill' && options['data'] === 'erase' && !options['nodes']?.split('+').every(isOptional)) {
    throw usageError(
      '--nemesis kill:data=erase applies only to optional dependencies',
      'Name them with nodes=, and declare them with `optional: true`.',
    );
  }
}

/** Throws a UsageError if the system's definition lacks a usable field that a nemesis needs. */
function requireFields(spec: RunSpec, system: SystemDefinition, { name, missingField }: NemesisKind): void {
  // An upgrade to the same image is a rolling restart, which can be simulated.
  const keepsImage = system.image !== undefined && system.upgradeTo === system.image;
  if (name === 'upgrade' && !capabilitiesOf(spec).runsProcesses && !keepsImage) {
    const message = `${systemFlag(spec)} cannot be simulated with the nemesis upgrade: upgradeTo is an image`;
    throw new UsageError('wrong-backend', message, { remedy: 'Choose other faults, or use --backend docker.' });
  }
  const field = missingField?.(system, spec.system.options);
  if (field) {
    throw usageError(
      `${systemFlag(spec)} has no ${field}, which --nemesis ${name} needs`,
      "Add it to the system's module, or omit the nemesis.",
    );
  }
}

function systemFlag({ system }: RunSpec): string {
  return `--system ${system.module ?? system.name}`;
}

function usageError(message: string, remedy: string): UsageError {
  return new UsageError('bad-option', message, { remedy });
}
