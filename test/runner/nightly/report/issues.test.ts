import { describe, expect, it } from 'vitest';
import { present } from '../../../../src/base/assert.ts';
import { keyOf } from '../../../../src/runner/many/failures.ts';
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

  it('files each failure once, however many and however large they become', async () => {
    const nightly = failingNightly();
    const model = present(nightly.failures[0], 'failure');
    const failures = Array.from({ length: 100 }, (_, at) => ({
      ...model,
      signature: { ...model.signature, id: `${model.signature.id} ${at}` },
    }));
    await withGitHub(async (repository, issues) => {
      const first = await reportFailures({ ...nightly, failures }, repository, origin);
      expect(first.issues.flatMap(({ signatures }) => signatures)).toEqual(failures.map(keyOf));

      const retest = { ...model.retests[0], option: [`note=${'x'.repeat(500)}`] };
      const grown = failures.map((each) => ({
        ...each,
        state: 'regressed' as const,
        lastSeen: { ...each.lastSeen, startedAt: '2036-01-01T00:00:00.000Z' },
        retests: Array.from({ length: 20 }, () => retest),
        commits: ['y'.repeat(20_000)],
      }));
      await reportFailures({ ...nightly, failures: grown }, repository, origin);
      for (const text of [issues[0]?.body, issues[0]?.comments?.[0]]) {
        expect(text).toMatch(/\d+ more failures, which did not fit here.\n\nAs of/);
      }

      const { lost } = await reportFailures({ ...nightly, failures: [] }, repository, origin);
      expect(lost.map((each) => [keyOf(each), each.retests])).toEqual(failures.map((each) => [keyOf(each), [retest]]));
      expect(issues).toHaveLength(first.issues.length);
    });
  });

  it('opens no issue that could not be found again', async () => {
    const nightly = failingNightly();
    const failures = nightly.failures.map((each) => ({ ...each, retests: [{ option: ['x'.repeat(70_000)] }] }));
    await withGitHub(async (repository, issues) => {
      const reported = reportFailures({ ...nightly, failures }, repository, origin);
      await expect(reported).rejects.toMatchObject({ code: 'bad-issue' });
      expect(issues).toEqual([]);
    });
  });
});
