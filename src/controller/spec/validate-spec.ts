// The checks that a complete spec must pass before anything starts, whether it is new or replayed.

import { UsageError } from '../../base/errors.ts';
import { formatPairs } from '../../base/options.ts';
import { seededRandom } from '../../base/random.ts';
import { allowsAbsence, faultStepTable, isFaultStep, stepsByKind, stepsOf } from '../../nemesis/episodes/steps.ts';
import { pausesThread } from '../../nemesis/faults/thread-pause.ts';
import type { NemesisKind, Schedule } from '../../nemesis/nemesis.ts';
import { parseChoice } from '../../nemesis/options.ts';
import { hardCases } from '../../nemesis/paced/agenda.ts';
import { periodOf } from '../../nemesis/schedule.ts';
import { createNemesis, damagesFiles, formatNemesis, getNemesisKind, type NemesisSpec } from '../../nemesis/spec.ts';
import { nodeActionsOf } from '../../system/actions.ts';
import { suggestBackend } from '../../system/backends.ts';
import { clientPrograms } from '../../system/client-program.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { clientOpener, supportedWorkloads, validateWorkloadOptions } from '../../workload/workloads.ts';
import { commonRules, rulesOf } from '../kinds.ts';
import { type Definitions, systemOf, workloadOf } from './definitions.ts';
import { validateKubernetes } from './kubernetes.ts';
import { maxClients } from './run-options.ts';
import { machinesOf, type RunSpec, runFactsOf } from './run-spec.ts';
import { validateDataFault } from './validate-data-faults.ts';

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
  if (backend === 'sim' && clientPrograms.has(openClient)) {
    const message = `${label} cannot be simulated with --workload ${workload.name}: its client is a clientProgram`;
    const remedy = `Name a --workload whose client is in JavaScript.${suggestBackend('docker', system)}`;
    throw new UsageError('wrong-backend', message, { remedy });
  }
  if (concurrency > maxClients) {
    throw usageError(`--concurrency: ${concurrency} clients are too many`, `Use at most ${maxClients}.`);
  }
  validateKubernetes(spec, system);
  validateNemeses(spec, system, definitions);
  validateEpisodes(spec, system);
  validatePlannedEpisodes(spec, system);

  const maxLatencyUs = latencyUs && { link: latencyUs.link[1], sync: latencyUs.sync[1] };
  const conditions = { backend, opTimeoutMs: spec.opTimeoutMs[0], recoveryTimeoutMs, maxLatencyUs };
  system.tuning?.validate?.(spec.system.options, { ...conditions, workload: workload.name, nemeses: spec.nemeses });
}

function validateNemeses(spec: RunSpec, system: SystemDefinition, { userNemeses }: Definitions): void {
  const { backend, kubernetes } = spec;
  const label = systemFlag(spec);
  const nodes = machinesOf(spec);
  // `hosts` groups the nodes by machine, and a partition with `shape=hosts` needs two groups. On
  // Kubernetes, the placement is not known yet, so add an empty group to let that option pass. The
  // nemeses are validated again once the pods have started.
  const hosts = kubernetes === undefined ? [nodes] : [nodes, []];
  const context = { random: seededRandom(spec.seed), nodes, hosts, userNemeses };

  // Creating a nemesis validates its options. Skip this for a run with a `script`, such as a shrunk
  // run, because the script already fixes the target and time of every fault.
  if (spec.script === null) {
    const schedules = spec.nemeses.map((nemesis) => createNemesis(nemesis, context, runFactsOf(spec)).schedule);
    validatePace(schedules, spec);
  }

  for (const nemesis of spec.nemeses) {
    requireSimulator(nemesis, spec, system);
    requireLoneRollback(nemesis, spec);
    requireOptionalTargets(nemesis, spec);
    validateThreadPause(nemesis, spec);

    // Some nemeses need something of the system.
    const kind = getNemesisKind(nemesis.name, userNemeses);
    const { name } = kind;
    commonRules.validateNemesis(nemesis, system, label);
    if (kind.needsSimulator && backend === 'docker') {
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

/** Episodes choose their own nodes and times, so they refuse most options of a nemesis. */
function validateEpisodes(spec: RunSpec, system: SystemDefinition): void {
  if (spec.episodes === undefined) {
    return;
  }
  if (!runFactsOf(spec).hasSpareReplica && rulesOf(spec.system.kind).episodeScenario === undefined) {
    throw usageError('--episodes requires at least 3 nodes in a replicated system', 'Add nodes, or omit --episodes.');
  }
  const unfit = spec.nemeses.find((nemesis) => stepsOf(nemesis, system).length === 0);
  if (unfit !== undefined) {
    const names = new Set(stepsByKind[spec.system.kind].map((kind) => faultStepTable[kind].nemesis));
    throw usageError(
      `--episodes has no step for --nemesis ${formatNemesis(unfit)}`,
      `Episodes choose their own nodes and times. Name some of ${[...names].join(', ')}, without such options.`,
    );
  }
  if (!spec.nemeses.some((nemesis) => allowsAbsence(nemesis, system))) {
    throw usageError(
      '--episodes needs a fault by which a node can leave',
      'Add partition, kill, power or pause to --nemesis.',
    );
  }
}

/** Stored episodes may come from anyone, and must not get a correct system blamed. */
function validatePlannedEpisodes(
  { plannedEpisodes, episodes, nemeses, script }: RunSpec,
  system: SystemDefinition,
): void {
  const badRun = (message: string) =>
    new UsageError('bad-run', message, { remedy: 'Restore the stored run, or run the test again.' });
  if (plannedEpisodes !== undefined && (plannedEpisodes.length !== episodes || script !== null)) {
    throw badRun('a run with `plannedEpisodes` must have their number in `episodes`, and no `script`');
  }
  for (const [index, { steps }] of plannedEpisodes?.entries() ?? []) {
    for (const [position, { kind, target }] of steps.entries()) {
      const where = `step ${position + 1} of episode ${index + 1}`;
      if (kind === 'replace' && target !== 'focus') {
        throw badRun(`${where} may replace only the focus: a correct system can lose data if several nodes are wiped`);
      }
      if (isFaultStep(kind) && !nemeses.some((nemesis) => stepsOf(nemesis, system).includes(kind))) {
        throw badRun(`${where} is ${kind}, which the run's nemeses or its system do not allow`);
      }
    }
  }
}

/** Throws a UsageError if a hard case named by `case=` needs a nemesis that the run lacks. */
function requireCaseNemeses(schedules: readonly Schedule[], spec: RunSpec): void {
  const paced = schedules.flatMap((schedule, index) =>
    schedule.kind === 'paced' && schedule.cases.length > 0 ? { ...schedule, nemesis: spec.nemeses[index]!.name } : [],
  );
  for (const { cases, fromMs = 0 } of paced.filter(({ playsOnlyCases }) => playsOnlyCases)) {
    const others = paced.filter((other) => (other.fromMs ?? 0) === fromMs);
    for (const { name, needs } of hardCases.filter((each) => cases.includes(each.name))) {
      if (needs !== undefined && !others.some(({ nemesis }) => nemesis === needs)) {
        const remedy = `Add \`${needs}\` to --nemesis, for the same period.`;
        throw usageError(`--nemesis: the hard case ${name} needs the faults of another nemesis`, remedy);
      }
    }
  }
}

/** Checks that the paced nemeses can work together. A *period* is a [from, until] pair. */
function validatePace(schedules: readonly Schedule[], spec: RunSpec): void {
  const paced = schedules.filter((schedule) => schedule.kind === 'paced');
  requireCaseNemeses(schedules, spec);

  const periods = paced.map((schedule) => periodOf(schedule, spec.timeLimitMs));
  if (periods.some((a) => periods.some((b) => a[0] < b[1] && b[0] < a[1] && a.join() !== b.join()))) {
    throw usageError(
      "--nemesis: nemeses at the cluster's pace take turns, so their periods must be equal or must not overlap",
      'Change from= and until= beside case=, or give the other nemeses an interval with every=.',
    );
  }
}

/** Throws a UsageError if a real cluster is given an option that only the simulator can honor. */
function requireSimulator({ name, options }: NemesisSpec, { backend }: RunSpec, system: SystemDefinition): void {
  // A disk fault that targets particular files (`files=`) also works in containers.
  const simulated = damagesFiles({ name, options }) ? [] : ['power:call=tear', 'disk:fault=rollback'];
  const option = formatPairs(options).find((pair) => pair === 'every=dense' || simulated.includes(`${name}:${pair}`));
  if (option !== undefined && backend !== 'sim') {
    const remedy = `Omit ${option}.${suggestBackend('sim', system)}`;
    throw new UsageError('wrong-backend', `--nemesis ${name}:${option} requires --backend sim`, { remedy });
  }
}

function validateThreadPause(nemesis: NemesisSpec, { backend, nemeses }: RunSpec): void {
  if (!pausesThread(nemesis)) {
    return;
  }
  if (backend === 'sim') {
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
  if (name === 'upgrade' && spec.backend === 'sim' && !keepsImage) {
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
