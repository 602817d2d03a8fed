import { describe, expect, it } from 'vitest';
import { present } from '../../../src/base/assert.ts';
import { reportFailures } from '../../../src/nightly/report/issues.ts';
import { failingNightly, hostileNightly, passingNightly } from './fixtures.ts';
import { withGitHub } from './github-api.ts';

const page = 'https://github.com/owner/name/actions/runs/7';

describe('issues for the failures of a nightly run', () => {
  it('opens one for each failure, and later runs update it', async () => {
    await withGitHub(async (repository, issues) => {
      const first = await reportFailures(failingNightly(), repository, page);
      expect(first.map(({ done }) => done)).toEqual(['opened', 'opened']);
      expect(issues.map(({ title, labels }) => [title, labels])).toEqual([
        ['redis: 3 stale-read anomalies', ['raft-chaos']],
        ['raft: 3 lost anomalies', ['raft-chaos']],
      ]);
      const [issue] = issues;
      for (const part of ['**Cause:** n1 responds', '7 of 20 runs', 'raft-chaos run --system redis', page]) {
        expect(issue?.body).toContain(part);
      }

      // More issues than fit on one page, and a pull request that quotes an issue.
      const others = Array.from({ length: 205 }, (_, at) => ({
        ...present(issue, 'issue'),
        number: at + 3,
        body: 'other',
      }));
      issues.push(...others, { ...present(issue, 'issue'), number: 208, pull_request: {} });
      const next = { ...failingNightly(), startedAt: '2026-12-19T23:00:00.000Z' };
      const second = await reportFailures(next, repository, null);
      expect(second).toEqual(first.map((each) => ({ ...each, done: 'updated' })));
      expect(issues).toHaveLength(208);
      expect(issue?.body).toContain('Last seen: 2026-12-19');
    });
  });

  it('closes none, and reopens one only if it was closed as completed', async () => {
    await withGitHub(async (repository, issues) => {
      await reportFailures(failingNightly(), repository, page);
      expect(await reportFailures(passingNightly(), repository, page)).toEqual([]);
      expect(issues.map(({ state }) => state)).toEqual(['open', 'open']);
      for (const issue of issues) {
        issue.state = 'closed';
      }
      Object.assign(issues[0] ?? {}, { state_reason: 'completed' });
      Object.assign(issues[1] ?? {}, { state_reason: 'not_planned' });
      const again = await reportFailures(failingNightly(), repository, page);
      expect(again.map(({ done }) => done)).toEqual(['reopened', 'updated']);
      expect(issues.map(({ state }) => state)).toEqual(['open', 'closed']);
    });
  });

  it('finds an issue again, whatever the name of its failure', async () => {
    const text = '--> 100 % <b>@all</b>';
    await withGitHub(async (repository, issues) => {
      await reportFailures(hostileNightly(text), repository, page);
      const count = issues.length;
      await reportFailures(hostileNightly(text), repository, page);
      expect(issues).toHaveLength(count);
      expect(count).toBeGreaterThan(0);
      for (const { body } of issues) {
        expect(body.indexOf('-->')).toBe(body.split('\n')[0]?.lastIndexOf('-->'));
      }
    });
  });

  it('suggests a remedy if GitHub rejects a request', async () => {
    await withGitHub(async (repository) => {
      const reported = reportFailures(failingNightly(), { ...repository, token: 'other' }, page);
      await expect(reported).rejects.toMatchObject({
        code: 'github-error',
        remedy: expect.stringContaining('issues: write'),
      });
    });
  });
});
