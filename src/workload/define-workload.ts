import { UsageError } from '../base/errors.ts';
import { foundText, isBoolean, isRecord } from '../base/value-checks.ts';
import {
  type FieldRule,
  fieldProblems,
  functionMap,
  functionRule,
  nameRule,
  stringArray,
  stringRule,
} from '../system/define-system.ts';
import type { Workload } from './workload.ts';

/**
 * Defines a workload for `raft-chaos run --workload FILE`. Throws a UsageError that lists every
 * problem in the definition.
 */
export function defineWorkload<Client extends object>(workload: Workload<Client>): Workload<Client> {
  const problems = validateWorkload(workload);
  if (problems.length === 0) {
    return workload;
  }
  throw new UsageError('bad-workload', `invalid workload definition: ${problems.join('; ')}`, {
    remedy: 'See docs/reference/workloads.md for an example.',
  });
}

const fields: Readonly<Record<keyof Workload, FieldRule>> = {
  name: nameRule,
  summary: stringRule,
  client: stringRule,
  options: [
    'an object of positive integers',
    (value) =>
      isRecord(value) && Object.values(value).every((option) => Number.isInteger(option) && Number(option) > 0),
  ],
  start: functionRule,
  operations: functionMap,
  guarantees: stringArray,
  optionalGuarantees: stringArray,
  converges: ['true or false', isBoolean],
  checkers: functionMap,
};

function validateWorkload(workload: unknown): readonly string[] {
  if (!isRecord(workload)) {
    return [`expected an object, found ${foundText(workload)}`];
  }
  const missing = ['name', 'summary', 'start', 'operations', 'checkers'].filter((name) => workload[name] === undefined);
  return [...missing.map((name) => `${name} is missing`), ...fieldProblems(workload, fields, '')];
}
