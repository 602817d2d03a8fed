import { escapeXml } from '../base/escape.ts';
import type { CheckOutcome } from '../checker/verdict.ts';

export interface JunitSuite {
  readonly name: string;
  /** The time at which the tests started, in ISO 8601 format. */
  readonly startedAt: string;
  readonly seconds: number;
  /** Properties whose value is null are omitted. */
  readonly properties: Readonly<Record<string, string | null>>;
  readonly cases: readonly JunitCase[];
}

export interface JunitCase {
  /** The name of the test's group. Most tools show it above the test name. */
  readonly group: string;
  readonly name: string;
  readonly valid: CheckOutcome;
  /**
   * Why the test did not pass. `message` is a one-sentence summary, and `text` is the
   * full explanation.
   */
  readonly message: string;
  readonly text: string;
}

/**
 * Creates a JUnit document with one suite. An inconclusive case is reported as an error rather than
 * skipped, because CI systems treat skipped tests as passing.
 */
export function junitDocument({ name, startedAt, seconds, properties, cases }: JunitSuite): string {
  const failures = cases.filter(({ valid }) => valid === false).length;
  const errors = cases.filter(({ valid }) => valid === 'unknown').length;
  const skipped = cases.filter(({ valid }) => valid === 'untested').length;
  const counts = `tests="${cases.length}" failures="${failures}" errors="${errors}" skipped="${skipped}"`;
  const time = `time="${seconds.toFixed(3)}"`;
  const propertyLines = Object.entries(properties).flatMap(([key, value]) =>
    value === null ? [] : `      <property name=${attribute(key)} value=${attribute(value)}/>`,
  );
  return `<?xml version="1.0" encoding="UTF-8"?>
<testsuites ${counts} ${time}>
  <testsuite name=${attribute(name)} timestamp=${attribute(startedAt)} ${time} ${counts}>
    <properties>
${propertyLines.join('\n')}
    </properties>
${cases.map(testCase).join('\n')}
  </testsuite>
</testsuites>
`;
}

function attribute(text: string): string {
  return `"${escapeXml(text)}"`;
}

function testCase({ group, name, valid, message, text }: JunitCase): string {
  const head = `    <testcase classname=${attribute(group)} name=${attribute(name)}`;
  if (valid === true) {
    return `${head}/>`;
  }
  if (valid === 'untested') {
    return `${head}><skipped message=${attribute(message)}/></testcase>`;
  }
  const element = valid === false ? 'failure' : 'error';
  const type = valid === false ? 'invalid' : 'unknown';
  return `${head}>
      <${element} type="${type}" message=${attribute(message)}>${escapeXml(text)}</${element}>
    </testcase>`;
}
