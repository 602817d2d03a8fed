import { type JunitCase, junitDocument } from '../../report/junit-document.ts';
import type { NightlyRecord, NightlyTest } from '../nightly-record.ts';
import { isUnknownTest } from '../triage.ts';
import { formatRunCounts } from './format.ts';

/**
 * Renders a nightly run's results as JUnit XML, with one case per test. A test with no conclusive
 * runs is reported as an error.
 */
export function renderNightlyJunit(nightly: NightlyRecord): string {
  const { id, startedAt, endedAt, commit, command, tests } = nightly;
  const cases = tests.map((test) => toJunitCase(test, nightly));
  // All tests that ran may have passed, although others were cut short or could not start.
  if (nightly.valid === 'unknown') {
    cases.unshift({
      group: 'nightly',
      name: 'all planned tests',
      valid: 'unknown',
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

function toJunitCase(test: NightlyTest, { groups, inconclusive }: NightlyRecord): JunitCase {
  const { name, system, backend, counts } = test;
  const identity = { group: `${system} ${backend}`, name };

  const failures = groups.filter(({ tests }) => tests.includes(name));
  if (counts.invalid > 0) {
    const message = `${failures.map(({ title }) => title).join('; ')} (${formatRunCounts(counts)})`;
    const text = failures.map(({ title, sentence, runs }) => {
      const example = runs.find((run) => run.test === name) ?? runs[0];
      return `${title}\n${sentence}\n${example?.command ?? ''}`;
    });
    return { ...identity, valid: false, message, text: text.join('\n\n') };
  }

  if (counts.valid > 0 && !isUnknownTest(test, inconclusive)) {
    return { ...identity, valid: true, message: '', text: '' };
  }

  const reasons = inconclusive.filter(({ tests }) => tests.includes(name));
  const text = reasons.map(({ code, sentence, remedy }) => [`${code}: ${sentence}`, remedy ?? ''].join('\n').trim());
  return { ...identity, valid: 'unknown', message: reasons[0]?.sentence ?? 'not run', text: text.join('\n\n') };
}
