// A scenario's fault that the machine cannot inject is left out, and reported as not tested. Only
// a cluster's start shows what is missing, so `api/run.ts` then plans the run again.

import { formatList } from '../../checker/verdict.ts';
import type { Feature, MissingFeature } from '../../cluster/features.ts';
import { action, demandsStrikes } from '../../nemesis/faults/action.ts';
import type { UserNemeses } from '../../nemesis/nemesis.ts';
import { getNemesisKind, isModule, type NemesisSpec, nemesisSpec } from '../../nemesis/spec.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { withPlayableRepairs } from './case-nemeses.ts';

/** The default faults that a run left out for lack of one feature. */
export interface UnavailableFaults extends MissingFeature {
  /** The names of the faults, such as `power` or `network:fault=delay`. */
  readonly faults: readonly string[];
}

/** The features that a nemesis needs in containers. */
export function featuresOf(spec: NemesisSpec, system: SystemDefinition, userNemeses?: UserNemeses): Feature[] {
  const kind = getNemesisKind(spec.name, userNemeses);
  // The fault at a breakpoint may be a power cut or a pause.
  const forBreakpoints = ['launcher', 'packet-filter', 'freezer'] as const;
  return [
    ...(kind.needsDiskFaults ? (['launcher'] as const) : []),
    ...(kind.usesBreakpoints?.(spec.options, system) ? forBreakpoints : []),
    ...(kind.features?.(spec.options, system) ?? []),
  ];
}

/** The nemeses that need no missing feature. Actions still run, without faults inside them. */
export function availableFaults(
  nemeses: readonly NemesisSpec[],
  system: SystemDefinition,
  missing: readonly MissingFeature[],
): readonly NemesisSpec[] {
  const available = nemeses.flatMap((spec) => {
    if (!missing.some(({ feature }) => featuresOf(spec, system).includes(feature))) {
      return spec;
    }
    const canRunPlain = spec.name === action.name && !demandsStrikes(spec.options);
    return canRunPlain ? nemesisSpec(spec.name, { ...spec.options, fault: 'none' }) : [];
  });
  return withPlayableRepairs(available);
}

/** Whether any nemesis injects faults, as opposed to only running an operator's actions. */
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
