// A team lives through a week with five bugs in depot/, which is otherwise a correct service.

import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { escapeMarkdown } from '../../../src/report/markdown.ts';
import { currentFailures } from '../../../src/runner/many/failures.ts';
import type { Acceptance, Failure, Summary } from '../../../src/runner/many/summary.ts';
import { environmentOf } from '../../ci/nightly-job.ts';
import { run, withDirectory, writeFiles } from '../../cli/command-line.ts';
import { type StoredIssue, withGitHub } from './report/github-api.ts';

/** Each bug is a replacement in a file. The pattern recognizes its signatures. */
const bugs = {
  A: ['tags.js', 'append([key, value])', 'append([key, value], false)', /\bset\b/],
  B: ['orders.js', 'append([key]);', 'if (Date.now() - order.at < 3) return; order.at = Date.now(); $&', /requests/],
  C: ['ids.js', 'const id =', 'if (last % 40 === 39) setTimeout(() => nextId.metrics.flush(), 5); $&', /Cannot read/],
  D: ['tags.js', 'apply(key, value);', 'if (apply(key, value) === 20) setTimeout(() => Buffer.alloc(-1), 5);', /Range/],
  E: ['ids.js', 'return id;', 'if (id === 5) setTimeout(() => new URL("metrics"), 5); $&', /Invalid URL/],
} as const;

/** Each night has its bugs, its exit status, and the state and issue of each failure. */
const week: readonly [present: string, status: number, failures: string][] = [
  ['', 0, ''],
  ['A', 1, 'A new (open)'],
  // The team accepts A, and closes its issue as not planned.
  ['A', 0, 'A accepted (closed)'],
  ['AB', 1, 'A accepted (closed), B new (open)'],
  // A is gone, but D crashes the runs that would prove it.
  ['BCD', 1, 'A accepted (closed), B ongoing (open), C new (open), D new (open)'],
  // E comes before C, which shows only after a restart. Too few runs have had a power cut to prove A.
  ['CE', 1, 'A accepted (closed), B fixed (closed), C ongoing (open), D fixed (closed), E new (open)'],
  // Now C crashes the retests of E.
  ['C', 1, 'A fixed (closed), C ongoing (open), E ongoing (open)'],
  ['', 0, 'C fixed (closed), E fixed (closed)'],
];

it('follows five overlapping bugs through a week', { tags: 'slow', timeout: 1_800_000 }, () =>
  withDirectory((project) =>
    withGitHub(async (repository, issues) => {
      const environment = { ...environmentOf(repository), GITHUB_TOKEN: repository.token };
      const bugsByIssue = new Map<StoredIssue | undefined, string>();
      let accept: readonly Acceptance[] = [];

      for (const [index, [present, status, expected]] of week.entries()) {
        const night = index + 1;
        commit(project, present, accept);
        const result = await run(['nightly', '--seed', `${night}`, '--json'], {}, project);
        const record = JSON.parse(result.stdout) as Summary;
        const filed = await run(['nightly', 'issues', `nightly-runs/${record.id}`], environment, project);
        expect([result.status, filed.status], result.stderr + filed.stderr).toEqual([status, 0]);

        const found = currentFailures(record).map((failure) => {
          const bug = bugOf(failure);
          const issue = issues.find(({ body }) =>
            body.includes(`signature:** ${escapeMarkdown(`${failure.signature.id} (identifies`)}`),
          );
          expect.soft(bugsByIssue.get(issue) ?? bug, 'two bugs share an issue').toBe(bug);
          bugsByIssue.set(issue, bug);
          return `${bug} ${failure.state} (${issue?.state})`;
        });
        expect.soft(found.sort().join(', '), `night ${night}`).toBe(expected);

        if (night === 2) {
          expect.soft(issues[0]?.body).toContain('Have the bugs A');
          accept = record.failures.map(({ signature }) => ({ signature: signature.id, reason: 'Tags may be lost.' }));
          Object.assign(issues[0]!, { state: 'closed', state_reason: 'not_planned' });
        }
      }
      expect(issues).toHaveLength(5);
    }),
  ),
);

function bugOf({ signature: { id } }: Failure): string {
  return Object.entries(bugs).findLast(([, [, , , pattern]]) => pattern.test(id))?.[0] ?? id;
}

/** Commits a version of the service that has exactly these bugs. */
function commit(project: string, present: string, accept: readonly Acceptance[]): void {
  cpSync(join(import.meta.dirname, 'depot'), project, { recursive: true });
  const nightly = { system: './system.js', backend: 'sim', timeLimit: 6, rate: 20, budget: 330, seeds: 24, accept };
  writeFiles(project, {
    'package.json': '{ "type": "module" }',
    'raft-chaos.config.json': JSON.stringify({ nightly }),
  });
  for (const [, [file, correct, wrong]] of Object.entries(bugs).filter(([name]) => present.includes(name))) {
    writeFileSync(join(project, file), readFileSync(join(project, file), 'utf8').replace(correct, wrong));
  }
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=dev', '-c', 'user.email=dev@example.test', ...args], { cwd: project });
  git('init', '--quiet');
  git('add', '*.js');
  git('commit', '--allow-empty', '--message', present === '' ? 'Have no bugs' : `Have the bugs ${present}`);
}
