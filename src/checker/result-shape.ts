import { foundText, isListOf, isNumber, isRecord, isText, isTexts, type ValueCheck } from '../base/value-checks.ts';

type Shape = Readonly<Record<string, readonly [expected: string, is: ValueCheck]>>;

const ofResult: Shape = {
  valid: ["true, false or 'unknown'", (value) => [true, false, 'unknown'].includes(value as boolean)],
  reason: ['a text', isText],
  anomalies: ['a list', Array.isArray],
};

const ofAnomaly: Shape = {
  kind: ['a text', isText],
  sentence: ['a text', isText],
  operations: ['a list of indices of operations', isListOf(isNumber)],
  nodes: ['a list of texts, or nothing', (value) => value === undefined || isTexts(value)],
  details: ['an object, or nothing', (value) => value === undefined || isRecord(value)],
};

/** Describes the first structural error in a checker's result, or returns null if there is none. */
export function wrongInResult(result: unknown): string | null {
  const wrong = wrongFieldOf(result, ofResult, 'the result');
  if (wrong !== null) return wrong;
  const { anomalies } = result as { readonly anomalies: readonly unknown[] };
  for (const [at, anomaly] of anomalies.entries()) {
    const wrongHere = wrongInAnomaly(anomaly, `anomalies[${at}]`);
    if (wrongHere !== null) return wrongHere;
  }
  return null;
}

/** Describes the first structural error in an anomaly, or returns null if there is none. `place` identifies the anomaly's location in the result. */
export function wrongInAnomaly(anomaly: unknown, place = 'the anomaly'): string | null {
  return wrongFieldOf(anomaly, ofAnomaly, place);
}

function wrongFieldOf(value: unknown, shape: Shape, place: string): string | null {
  if (!isRecord(value) || 'then' in value) {
    return `${place}: expected { ${Object.keys(shape).slice(0, 3).join(', ')} }, found ${foundText(value)}`;
  }
  const wrong = Object.entries(shape).find(([name, [, is]]) => !is(value[name]));
  if (wrong === undefined) return null;
  const [name, [expected]] = wrong;
  return `${place}.${name}: expected ${expected}, found ${foundText(value[name])}`;
}
