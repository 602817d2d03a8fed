import { type JunitCase, junitDocument } from '../../../report/junit-document.ts';
import { failsJob } from '../failures.ts';
import type { Summary, TestResult } from '../summary.ts';
import { formatRunCounts, reproduceCommand, titleOf } from './format.ts';

/**
 * Renders a nightly run's results as JUnit XML, with one case per test. A test with no conclusive
 * runs is reported as an error.
 */
export function renderSummaryJunit(nightly: Summary): string {
  const { id, startedAt, endedAt, commit, command, tests } = nightly;
  const cases = tests.map((test) => toJunitCase(test, nightly));
  // Add a case for the overall verdict where the tests' cases may not show it. Tests may have been
  // cut short or never started, or an earlier failure may not yet be proven fixed.
  if (nightly.valid === 'unknown' || (!nightly.valid && cases.every(({ valid }) => valid !== false))) {
    cases.unshift({
      group: 'nightly',
      name: 'all planned tests',
      valid: nightly.valid,
      message: nightly.summary,
      text: '',
    });
  }
  return junitDocument({
    name: `nightly ${id}`,
    startedAt,
    seconds: (Date.parse(endedAt) - Date.parse(startedAt)) / 1000,
    properties: { command, commit },
    cases,
  });
}

function toJunitCase(test: TestResult, { failures, inconclusive }: Summary): JunitCase {
  const { name, system, backend } = test;
  const identity = { group: `${system} ${backend}`, name };

  // `failsJob` excludes the failures that are fixed, or that the user has accepted.
  const own = failures.filter((failure) => failsJob(failure) && failure.tests.includes(name));
  if (own.length > 0) {
    const message = `${own.map(titleOf).join('; ')} (${formatRunCounts([test])})`;
    const text = own.map((failure) => `${failure.state}: ${failure.signature.sentence}\n${reproduceCommand(failure)}`);
    return { ...identity, valid: false, message, text: text.join('\n\n') };
  }

  if (test.unknownReason === null) {
    return { ...identity, valid: true, message: '', text: '' };
  }

  const reasons = inconclusive.filter(({ tests }) => tests.includes(name));
  const text = reasons.map(({ code, sentence, remedy }) => [`${code}: ${sentence}`, remedy ?? ''].join('\n').trim());
  return { ...identity, valid: 'unknown', message: test.unknownReason, text: text.join('\n\n') };
}
