// A scenario's fault that the machine cannot inject is left out, and reported as not tested. Such a
// fault needs a *feature* that the machine lacks, such as a packet filter. That is discovered only
// when the cluster starts, so `api/run.ts` then plans the run again without the fault.

import { formatList } from '../../base/format.ts';
import type { Feature, MissingFeature } from '../../cluster/features.ts';
import { action } from '../../nemesis/faults/action.ts';
import type { NemesisSpec, UserNemeses } from '../../nemesis/nemesis.ts';
import { stepsOf } from '../../nemesis/player/fault-steps.ts';
import { getNemesisKind, isModule, nemesisSpec, traitsOf } from '../../nemesis/spec.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { existingNodesOf } from '../../system/image.ts';
import type { RunSpec } from '../spec/run-spec.ts';

/** The scenario's faults that a run left out for lack of one feature. */
export interface UnavailableFaults extends MissingFeature {
  /** The names of the faults, such as `power` or `network:fault=delay`. */
  readonly faults: readonly string[];
}

/**
 * The features that a nemesis needs in containers. The `launcher` is the entrypoint wrapper that
 * intercepts a node's system calls, and the `freezer` is the cgroup feature behind `docker pause`.
 */
export function featuresOf(spec: NemesisSpec, system: SystemDefinition, userNemeses?: UserNemeses): Feature[] {
  const kind = getNemesisKind(spec.name, userNemeses);
  // A breakpoint stops a node at a chosen file operation or log line, to inject a fault there. That
  // fault may be a power cut or a pause, so the features for both are needed.
  const forBreakpoints = ['launcher', 'packet-filter', 'freezer'] as const;
  return [
    ...(kind.needsDiskFaults ? (['launcher'] as const) : []),
    ...(kind.usesBreakpoints?.(spec.options, system) ? forBreakpoints : []),
    ...(kind.features?.(spec.options, system) ?? []),
  ];
}

/**
 * Returns the nemeses that need no missing feature. The `action` nemesis normally injects faults in
 * the middle of an operator's actions. It is kept without these faults (strikes), unless its
 * options explicitly ask for them.
 */
export function availableFaults(
  nemeses: readonly NemesisSpec[],
  system: SystemDefinition,
  missing: readonly MissingFeature[],
): readonly NemesisSpec[] {
  return nemeses.flatMap((spec) => {
    if (!missing.some(({ feature }) => featuresOf(spec, system).includes(feature))) {
      return spec;
    }
    const canRunPlain = spec.name === action.name && !traitsOf(spec).demandsStrikes;
    return canRunPlain ? nemesisSpec(spec.name, { ...spec.options, fault: 'none' }) : [];
  });
}

/**
 * Whether any nemesis injects faults, as opposed to only running an operator's actions. A nemesis
 * from a user's module is assumed to inject faults.
 */
export function injectsFaults(nemeses: readonly NemesisSpec[]): boolean {
  return nemeses.some(({ name, options }) => isModule(name) || (getNemesisKind(name).injectsFaults?.(options) ?? true));
}

/** Names what `availableFaults` leaves out. */
export function unavailableFaults(
  nemeses: readonly NemesisSpec[],
  system: SystemDefinition,
  missing: readonly MissingFeature[],
): readonly UnavailableFaults[] {
  return missing.flatMap(({ feature, reason }) => {
    const names = nemeses.filter((spec) => featuresOf(spec, system).includes(feature)).map(nameOf);
    return names.length === 0 ? [] : { feature, reason, faults: [...new Set(names)] };
  });
}

/**
 * Whether a run is a sweep that has nothing to do without breakpoints. A crash of all nodes at any
 * event can come at once instead.
 */
export function needsPoints({ source, sweep }: RunSpec): boolean {
  return source === 'sweep' && !(sweep?.point?.event === '*' && sweep.strikes?.includes('crash-all'));
}

/**
 * Whether a run's episodes should crash nodes at breakpoints, if it can have those. They need the
 * launcher, which only the containers that the harness creates in Docker have by default.
 */
export function crashesAtBreakpoints(run: RunSpec, system: SystemDefinition): boolean {
  const { source, kubernetes, nemeses } = run;
  const mayCrash = source === 'sweep' ? !needsPoints(run) : source === 'random' && run.system.kind === 'replicated';
  const hasCrashes = nemeses
    .flatMap((spec) => stepsOf(spec, system))
    .some((kind) => ['kill', 'cut-power'].includes(kind));
  return mayCrash && hasCrashes && kubernetes === undefined && existingNodesOf(system) === null;
}

/**
 * Episodes do without breakpoints if the launcher is missing, even if the user has named `kill`.
 */
export function noteMissingBreakpoints(
  spec: RunSpec,
  system: SystemDefinition,
  missing: readonly MissingFeature[],
): RunSpec {
  const launcher = missing.find(({ feature }) => feature === 'launcher');
  if (launcher === undefined || !crashesAtBreakpoints(spec, system)) {
    return spec;
  }
  const known = spec.unavailableFaults?.find(({ feature }) => feature === launcher.feature);
  const others = spec.unavailableFaults?.filter((each) => each !== known) ?? [];
  const faults = [...(known?.faults ?? []), 'crashes at file operations'];
  return { ...spec, unavailableFaults: [...others, { ...launcher, faults }] };
}

function nameOf({ name, options: { fault, method } }: NemesisSpec): string {
  if (name === action.name) {
    return 'faults inside actions';
  }
  if (method !== undefined) {
    return `${name}:method=${method}`;
  }
  return fault === undefined ? name : `${name}:fault=${fault}`;
}

export function describeUnavailable({ faults, reason }: Omit<UnavailableFaults, 'feature'>): string {
  return `${formatList(faults)} could not be tested: ${reason}`;
}
