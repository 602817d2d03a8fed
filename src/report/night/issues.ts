import { asChaosError, ChaosError } from '../../base/errors.ts';
import { shortened } from '../../base/figures.ts';
import type { FailureGroup, Night } from '../../controller/night/record.ts';
import { renderFailure } from './summary.ts';
import { nightInWords } from './words.ts';

export interface Repository {
  /** The base URL of the REST API, such as `https://api.github.com`. */
  readonly api: string;
  /** The name of the repository, in the form `owner/name`. */
  readonly name: string;
  /** A token with permission to read and write issues. */
  readonly token: string;
}

export interface ReportedFailure {
  readonly fingerprint: string;
  readonly done: 'opened' | 'updated' | 'reopened';
  readonly issue: string;
}

/** The subset of GitHub's issue fields that is used here. */
interface Issue {
  readonly number: number;
  readonly html_url: string;
  readonly body: string | null;
  readonly state: 'open' | 'closed';
  readonly state_reason: string | null;
  /** Present only on pull requests, which the API also lists as issues. */
  readonly pull_request?: object;
}

const label = 'raft-chaos';

/**
 * Opens a GitHub issue for each of a night's failures. If the same failure (identified by its fingerprint) already has an issue, that issue is
 * updated instead, and reopened if it was closed as completed. Issues are never closed automatically, because only a person can tell whether a
 * failure is fixed. `page` is the URL of the night's page.
 */
export async function reportFailures(
  night: Night,
  repository: Repository,
  page: string | null,
): Promise<readonly ReportedFailure[]> {
  if (night.groups.length === 0) return [];
  const known = await issuesOf(repository);
  const reported: ReportedFailure[] = [];
  // Update the issues sequentially, because GitHub rejects too many concurrent changes.
  for (const group of night.groups) {
    const { fingerprint } = group;
    const body = bodyOf(group, night, page);
    const issue = known.find(({ body: text, pull_request }) => !pull_request && text?.includes(markOf(group)));
    if (issue === undefined) {
      const asked = { title: shortened(fingerprint, 200), body, labels: [label] };
      const { html_url } = (await request(repository, 'POST', 'issues', asked)).content as Issue;
      reported.push({ fingerprint, done: 'opened', issue: html_url });
    } else {
      const returns = issue.state === 'closed' && issue.state_reason === 'completed';
      await request(repository, 'PATCH', `issues/${issue.number}`, { body, ...(returns ? { state: 'open' } : {}) });
      reported.push({ fingerprint, done: returns ? 'reopened' : 'updated', issue: issue.html_url });
    }
  }
  return reported;
}

/** All issues opened by earlier nights, newest first. */
async function issuesOf(repository: Repository): Promise<readonly Issue[]> {
  const issues: Issue[] = [];
  for (let page = 1; ; page++) {
    const query = `issues?labels=${label}&state=all&per_page=100&page=${page}`;
    const { content, isLast } = await request(repository, 'GET', query);
    issues.push(...(content as readonly Issue[]));
    if (isLast) return issues;
  }
}

/**
 * Returns the hidden HTML comment by which later nights find a failure's issue. It contains the failure's fingerprint, URL-encoded so that a `-->` in
 * it cannot end the comment early.
 */
function markOf({ fingerprint }: FailureGroup): string {
  return `<!-- raft-chaos: ${encodeURIComponent(fingerprint)} -->`;
}

function bodyOf(group: FailureGroup, night: Night, page: string | null): string {
  const where = page === null ? '' : ` [The page of that night](${page}) is among its artifacts.`;
  return [
    markOf(group),
    renderFailure(group),
    `Last seen: ${nightInWords(night)}.${where}`,
    'Each night that sees this failure updates this text. Close the issue when the failure is mended: it is opened again if the failure returns.',
  ].join('\n\n');
}

interface Answer {
  readonly content: unknown;
  /** Whether this is the last page of a paginated response. */
  readonly isLast: boolean;
}

/** Sends a request to GitHub. Rejects with a ChaosError if it fails. */
async function request({ api, name, token }: Repository, method: string, path: string, body?: object): Promise<Answer> {
  const address = `${api}/repos/${name}/${path}`;
  let response: Response;
  try {
    response = await fetch(address, {
      method,
      headers: {
        accept: 'application/vnd.github+json',
        authorization: `Bearer ${token}`,
        'x-github-api-version': '2022-11-28',
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      signal: AbortSignal.timeout(30_000),
    });
    if (response.ok) {
      return { content: await response.json(), isLast: !response.headers.get('link')?.includes('rel="next"') };
    }
  } catch (thrown) {
    throw new ChaosError('no-github', asChaosError(thrown, `${method} ${address}`).message, {
      remedy: 'Run `raft-chaos nightly issues` again with the folder of the night.',
      cause: thrown,
    });
  }
  throw new ChaosError('github-refused', `GitHub refuses ${method} ${address} with status ${response.status}`, {
    remedy: 'Give the job `permissions: issues: write`, and make sure that the repository has issues.',
  });
}
