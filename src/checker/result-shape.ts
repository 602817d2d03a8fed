import {
  foundText,
  isListOf,
  isNumber,
  isOptional,
  isRecord,
  isRecordOf,
  isText,
  isTexts,
  type ValueCheck,
} from '../base/value-checks.ts';

type Shape = Readonly<Record<string, readonly [expected: string, is: ValueCheck]>>;

const resultShape: Shape = {
  valid: ["true, false or 'unknown'", (value) => [true, false, 'unknown'].includes(value as boolean)],
  reason: ['a string', isText],
  anomalies: ['a list', Array.isArray],
  unlisted: ['counts by kind, or undefined', isOptional(isRecordOf(isNumber))],
  marks: ['lists of operation indices by kind, or undefined', isOptional(isRecordOf(isListOf(isNumber)))],
  stats: ['an object, or undefined', isOptional(isRecord)],
};

const anomalyShape: Shape = {
  kind: ['a string', isText],
  sentence: ['a string', isText],
  operations: ['a list of operation indices', isListOf(isNumber)],
  nodes: ['a list of strings, or undefined', (value) => value === undefined || isTexts(value)],
  details: ['an object, or undefined', (value) => value === undefined || isRecord(value)],
};

/** Describes the first structural error in a checker's result, or returns null if there is none. */
export function validateResult(result: unknown): string | null {
  const problem = validateShape(result, resultShape, 'the result');
  if (problem !== null) {
    return problem;
  }
  const { anomalies } = result as { readonly anomalies: readonly unknown[] };
  for (const [index, anomaly] of anomalies.entries()) {
    const anomalyProblem = validateAnomaly(anomaly, `anomalies[${index}]`);
    if (anomalyProblem !== null) {
      return anomalyProblem;
    }
  }
  return null;
}

/**
 * Describes the first structural error in an anomaly, or returns null if there is none. `path`
 * identifies the anomaly's location in the result.
 */
export function validateAnomaly(anomaly: unknown, path = 'the anomaly'): string | null {
  return validateShape(anomaly, anomalyShape, path);
}

function validateShape(value: unknown, shape: Shape, path: string): string | null {
  if (!isRecord(value) || 'then' in value) {
    return `${path}: expected { ${Object.keys(shape).slice(0, 3).join(', ')} }, found ${foundText(value)}`;
  }
  const problem = Object.entries(shape).find(([name, [, isValid]]) => !isValid(value[name]));
  if (problem === undefined) {
    return null;
  }
  const [name, [expected]] = problem;
  return `${path}.${name}: expected ${expected}, found ${foundText(value[name])}`;
}
