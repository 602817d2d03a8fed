import type { Night, NightTest } from '../../controller/night/record.ts';
import { isUnknownTest } from '../../controller/night/triage.ts';
import { type JunitCase, junitDocument } from '../junit-document.ts';
import { countsInWords } from './words.ts';

/** Renders a night's results as JUnit XML, with one case per test. A test with no judged runs is reported as an error. */
export function renderNightJunit(night: Night): string {
  const { id, startedAt, endedAt, commit, command, tests } = night;
  return junitDocument({
    name: `night ${id}`,
    startedAt,
    seconds: (Date.parse(endedAt) - Date.parse(startedAt)) / 1000,
    properties: { command, ...(commit === null ? {} : { commit }) },
    cases: tests.map((test) => caseOf(test, night)),
  });
}

function caseOf(test: NightTest, { groups, disturbances }: Night): JunitCase {
  const { name, system, backend, counts } = test;
  const of = { group: `${system} ${backend}`, name };
  const shown = groups.filter(({ tests }) => tests.includes(name));
  if (counts.invalid > 0) {
    const message = `${shown.map(({ fingerprint }) => fingerprint).join('; ')} (${countsInWords(counts)})`;
    const text = shown.map(({ fingerprint, sentence, runs }) => {
      const { command = '' } = runs.find(({ test }) => test === name) ?? runs[0] ?? {};
      return `${fingerprint}: ${sentence}\n${command}`;
    });
    return { ...of, valid: false, message, text: text.join('\n\n') };
  }
  if (counts.valid > 0 && !isUnknownTest(test, disturbances)) return { ...of, valid: true, message: '', text: '' };
  const reasons = disturbances.filter(({ tests }) => tests.includes(name));
  const text = reasons.map(({ code, sentence, remedy }) => [`${code}: ${sentence}`, remedy ?? ''].join('\n').trim());
  return { ...of, valid: 'unknown', message: reasons[0]?.sentence ?? 'no run was made', text: text.join('\n\n') };
}
