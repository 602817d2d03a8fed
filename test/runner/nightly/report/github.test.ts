import { describe, expect, it } from 'vitest';
import type { ChaosError } from '../../../../src/base/errors.ts';
import { GitHubIssues } from '../../../../src/runner/nightly/github.ts';
import { type Mishap, withGitHub } from './github-api.ts';

/** Opens an issue while the first writes meet `mishaps`. Resolves to a transcript. */
async function openDespite(...mishaps: Mishap[]): Promise<string> {
  let transcript = '';
  await withGitHub(async (repository, issues, traffic) => {
    traffic.mishapOf = (method) => (method === 'POST' ? mishaps.shift() : undefined);
    const outcome = await new GitHubIssues(repository, 'label').open('title', 'body').then(
      ({ number }) => `opened #${number} of ${issues.length}`,
      ({ message, remedy }: ChaosError) => `${message.replace(/.* failed with /, '')} | ${remedy}`,
    );
    transcript = [...traffic.requests, outcome].join(', ');
  });
  return transcript;
}

const secondary = { status: 403, message: 'You have exceeded a secondary rate limit.' };
const exhaustedUntil = (reset: string): Mishap => ({
  status: 403,
  message: 'API rate limit exceeded',
  headers: { 'x-ratelimit-remaining': '0', 'x-ratelimit-reset': reset },
});

describe('the GitHub client', () => {
  it.each<[string, Mishap[], string]>([
    ['as long as retry-after says', [{ status: 403, headers: { 'retry-after': '7' } }], '7 s: POST'],
    ['until the limit is reset', [exhaustedUntil('90')], '90 s: POST'],
    ['a second if the reset has passed', [exhaustedUntil('0')], '1 s: POST'],
    ['a minute, and then two, if no header says', [secondary, { status: 429 }], '60 s: POST, 180 s: POST'],
  ])('waits %s', async (_, mishaps, retries) => {
    expect(await openDespite(...mishaps)).toBe(`0 s: POST, ${retries}, opened #1 of 1`);
  });

  it.each<Mishap>([{ status: 502 }, {}])(
    'looks for the issue before it repeats a request that met %o',
    async (mishap) => {
      expect(await openDespite({ ...mishap, isExecuted: true })).toBe('0 s: POST, 30 s: GET, opened #1 of 1');
      expect(await openDespite(mishap)).toBe('0 s: POST, 30 s: GET, 30 s: POST, opened #1 of 1');
    },
  );

  it('does not repeat a request whose effect it cannot look for', () =>
    withGitHub(async (repository, issues, traffic) => {
      traffic.mishapOf = () => ({ isExecuted: true });
      await expect(new GitHubIssues(repository, 'label').open('t', 'b')).rejects.toMatchObject({ code: 'no-github' });
      expect(traffic.requests.join(', ')).toBe('0 s: POST, 30 s: GET, 31 s: GET, 33 s: GET, 37 s: GET, 45 s: GET');
      expect(issues).toHaveLength(1);
    }));

  it('leaves a second between writes, and posts a comment once', () =>
    withGitHub(async (repository, issues, traffic) => {
      const github = new GitHubIssues(repository, 'label');
      const issue = await github.open('title', 'body');
      const mishaps = [{ status: 504, isExecuted: true }, undefined, { status: 500 }];
      traffic.mishapOf = () => mishaps.shift();
      await github.comment(issue, 'fixed');
      await github.update(issue, { state: 'closed' });
      expect(traffic.requests.join(', ')).toBe('0 s: POST, 1 s: POST, 31 s: GET, 31 s: PATCH, 32 s: PATCH');
      expect(issues).toMatchObject([{ state: 'closed', comments: ['fixed'] }]);
    }));

  it("gives up with GitHub's message", async () => {
    expect([
      await openDespite(secondary, secondary, secondary),
      await openDespite(exhaustedUntil('3000')),
      await openDespite({ status: 403, message: 'Resource not accessible by integration' }),
      await openDespite({ status: 410, message: 'Issues are disabled for this repo' }),
      await openDespite({ status: 401, message: 'Bad credentials' }),
    ]).toMatchInlineSnapshot(`
      [
        "0 s: POST, 60 s: POST, 180 s: POST, status 403: You have exceeded a secondary rate limit. (attempt 3) | Wait 4 min. Run \`raft-chaos nightly issues\` again later, with the folder of the nightly run.",
        "0 s: POST, status 403: API rate limit exceeded (attempt 1) | Wait 50 min. Run \`raft-chaos nightly issues\` again later, with the folder of the nightly run.",
        "0 s: POST, status 403: Resource not accessible by integration | Give the job \`permissions: issues: write\`.",
        "0 s: POST, status 410: Issues are disabled for this repo | Enable issues in the repository, or set \`issues: false\` for the action.",
        "0 s: POST, status 401: Bad credentials | Set GITHUB_TOKEN to a valid token.",
      ]
    `);
  });
});
