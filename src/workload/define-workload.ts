import * as v from 'valibot';
import { UsageError } from '../base/errors.ts';
import {
  aFunction,
  dictionary,
  findProblems,
  functionsByName,
  nonEmptyString,
  objectOf,
  positiveInteger,
  simpleName,
  stringArray,
} from '../base/schemas.ts';
import type { OperationTraits } from '../history/operation-traits.ts';
import type { Workload } from './workload.ts';

/**
 * Defines a workload for `raft-chaos run --workload FILE`. Throws a UsageError that lists every
 * problem in the definition.
 */
export function defineWorkload<Client extends object>(workload: Workload<Client>): Workload<Client> {
  const shapeProblems = findProblems(workloadSchema, workload);
  const problems = shapeProblems.length > 0 ? shapeProblems : findTraitProblems(workload);
  if (problems.length === 0) {
    return workload;
  }
  throw new UsageError('bad-workload', `invalid workload definition: ${problems.join('; ')}`, {
    remedy: 'See docs/reference/workloads.md for an example.',
  });
}

function findTraitProblems({ operations, traits = {} }: Workload): string[] {
  const names = Object.keys(operations);
  const expected = `one of the operations (${names.join(', ')})`;
  return Object.entries(traits).flatMap(([f, { mayBlock, releasedBy }]) => {
    if (!names.includes(f)) {
      return `traits.${f} is not ${expected}`;
    }
    if (releasedBy !== undefined && !names.includes(releasedBy)) {
      return `traits.${f}.releasedBy must be ${expected}`;
    }
    return releasedBy !== undefined && !mayBlock ? `traits.${f}.releasedBy requires mayBlock: true` : [];
  });
}

const flag = v.optional(v.boolean('true or false'));

const traitsSchema = objectOf<OperationTraits>({
  access: v.optional(v.picklist(['read', 'write', 'transaction'], "'read', 'write' or 'transaction'")),
  local: flag,
  mayBlock: flag,
  releasedBy: v.optional(nonEmptyString),
  declines: v.optional(stringArray),
});

const workloadSchema = objectOf<Workload>({
  name: simpleName,
  summary: nonEmptyString,
  client: v.optional(nonEmptyString),
  options: v.optional(
    dictionary(v.union([v.literal(0), positiveInteger], '0 or a positive integer'), 'an object of integers'),
  ),
  readersPerNode: v.optional(positiveInteger),
  start: aFunction,
  operations: functionsByName,
  traits: v.optional(dictionary(traitsSchema, 'an object of traits by operation name')),
  guarantees: v.optional(stringArray),
  optionalGuarantees: v.optional(stringArray),
  converges: flag,
  checkers: functionsByName,
});
