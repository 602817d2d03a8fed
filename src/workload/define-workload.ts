import { UsageError } from '../base/errors.ts';
import { foundText, isBoolean, isRecord } from '../base/value-checks.ts';
import { aFunction, aName, functions, type Shape, text, texts, wrongFields } from '../system/define-system.ts';
import type { Workload } from './workload.ts';

/** Defines a workload for `raft-chaos run --workload FILE`. Throws a UsageError that lists every problem in the definition. */
export function defineWorkload<Typed extends object>(workload: Workload<Typed>): Workload<Typed> {
  const wrong = wrongInWorkload(workload);
  if (wrong.length === 0) return workload;
  throw new UsageError('bad-workload', `the definition of a workload is wrong: ${wrong.join('; ')}`, {
    remedy: 'docs/workloads.md has an example.',
  });
}

const fields: Readonly<Record<keyof Workload, Shape>> = {
  name: aName,
  summary: text,
  client: text,
  options: [
    'whole numbers from 1 by name',
    (value) => isRecord(value) && Object.values(value).every((each) => Number.isInteger(each) && Number(each) > 0),
  ],
  start: aFunction,
  operations: functions,
  promises: texts,
  converges: ['true or false', isBoolean],
  checkers: functions,
};

function wrongInWorkload(workload: unknown): readonly string[] {
  if (!isRecord(workload)) return [`expected an object, found ${foundText(workload)}`];
  const missing = ['name', 'summary', 'start', 'operations', 'checkers'].filter((name) => workload[name] === undefined);
  return [...missing.map((name) => `${name} is missing`), ...wrongFields(workload, fields, '')];
}
