import { describe, expect, it } from 'vitest';
import { present } from '../../../../src/base/assert.ts';
import { reportFailures } from '../../../../src/runner/nightly/issues.ts';
import { failingNightly, hostileNightly } from './fixtures.ts';
import { withGitHub } from './github-api.ts';

const page = 'https://github.com/owner/name/actions/runs/7';
const origin = { ledger: 'nightly', runUrl: page };

describe('issues for the failures of a nightly run', () => {
  it('opens one for each failure, and later runs update it', async () => {
    await withGitHub(async (repository, issues) => {
      const { issues: first } = await reportFailures(failingNightly(), repository, origin);
      expect(first.map(({ done }) => done)).toEqual(['opened', 'opened']);
      expect(issues.map(({ title, labels }) => [title, labels])).toEqual([
        ['redis: 3 stale-read anomalies', ['raft-chaos']],
        ['raft: 3 lost anomalies', ['raft-chaos']],
      ]);
      const [issue] = issues;
      for (const part of ['**cause:** n1 responds', '9 runs failed', 'raft-chaos run --system redis', page]) {
        expect(issue?.body).toContain(part);
      }
      expect(issues[1]?.body).toContain('https://github.com/owner/name/compare/9be1f04c');

      // More issues than fit on one page, and a pull request that quotes an issue.
      const others = Array.from({ length: 205 }, (_, at) => ({
        ...present(issue, 'issue'),
        number: at + 3,
        body: 'other',
      }));
      issues.push(...others, { ...present(issue, 'issue'), number: 208, pull_request: {} });
      const next = { ...failingNightly(), startedAt: '2026-12-19T23:00:00.000Z' };
      const { issues: second } = await reportFailures(next, repository, origin);
      expect(second).toEqual(first.map((each) => ({ ...each, done: 'updated' })));
      expect(issues).toHaveLength(208);
      expect(issue?.body).toContain('As of 2026-12-19');
    });
  });

  it('reopens one that a person has closed, unless it was not planned', async () => {
    await withGitHub(async (repository, issues) => {
      await reportFailures(failingNightly(), repository, origin);
      for (const issue of issues) {
        issue.state = 'closed';
      }
      Object.assign(issues[0] ?? {}, { state_reason: 'completed' });
      Object.assign(issues[1] ?? {}, { state_reason: 'not_planned' });
      const again = await reportFailures(failingNightly(), repository, origin);
      expect(again.issues.map(({ done }) => done)).toEqual(['reopened', 'updated']);
      expect(issues.map(({ state }) => state)).toEqual(['open', 'closed']);
    });
  });

  it('finds an issue again, whatever the name of its failure', async () => {
    const text = '--> 100 % <b>@all</b>';
    await withGitHub(async (repository, issues) => {
      await reportFailures(hostileNightly(text), repository, origin);
      const count = issues.length;
      await reportFailures(hostileNightly(text), repository, origin);
      expect(issues).toHaveLength(count);
      expect(count).toBeGreaterThan(0);
      for (const { body } of issues) {
        expect(body.indexOf('-->')).toBe(body.split('\n')[0]?.lastIndexOf('-->'));
      }
    });
  });

  it('suggests a remedy if GitHub rejects a request', async () => {
    await withGitHub(async (repository) => {
      const reported = reportFailures(failingNightly(), { ...repository, token: 'other' }, origin);
      await expect(reported).rejects.toMatchObject({
        code: 'github-error',
        remedy: expect.stringContaining('issues: write'),
      });
    });
  });
});
