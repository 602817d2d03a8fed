// Reads two fields of a system definition that decide a run's default faults: `survives`, the
// faults that the system claims to tolerate, and `scenarios`, its own scenarios. Each field may be
// a function of the system's options; the function's result is validated here.

import type * as v from 'valibot';
import { UsageError } from '../base/errors.ts';
import { findProblems, stringArray } from '../base/schemas.ts';
import type { ScenarioDefinition, SystemDefinition } from './definition.ts';
import { scenariosSchema } from './definition-schema.ts';
import type { SystemOptions } from './tuning.ts';

/** Returns the system's `survives`, or undefined if it sets no limit on the faults. */
export function listedFaults({ survives }: SystemDefinition, options: SystemOptions): readonly string[] | undefined {
  return typeof survives === 'function' ? validated('survives', stringArray, survives(options)) : survives;
}

/**
 * Whether the system claims to tolerate every fault of a nemesis. It does if `survives` is not set,
 * or has the bare name: `kill` counts, but `kill:target=one` does not.
 */
export function maySurvive(system: SystemDefinition, options: SystemOptions, nemesis: string): boolean {
  return listedFaults(system, options)?.includes(nemesis) ?? true;
}

export function listedScenarios(
  { scenarios = [] }: SystemDefinition,
  options: SystemOptions,
): readonly ScenarioDefinition[] {
  return typeof scenarios === 'function' ? validated('scenarios', scenariosSchema, scenarios(options)) : scenarios;
}

function validated<Value>(field: string, schema: v.GenericSchema, value: Value): Value {
  const problems = findProblems(schema, value, field);
  if (problems.length > 0) {
    throw new UsageError('bad-system', `the system's ${field}() returned an invalid list: ${problems.join('; ')}`, {
      remedy: 'See docs/reference/faults.md for an example.',
    });
  }
  return value;
}
