// `raft-chaos nightly issues`: keeps one GitHub issue for each failure, through GitHub's REST API.

import { asChaosError, ChaosError } from '../../base/errors.ts';
import { truncateText } from '../../base/format.ts';
import type { FailureGroup, NightlyRecord } from '../nightly-record.ts';
import { formatNightlyRun } from './format.ts';
import { renderFailure } from './summary.ts';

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
 * Opens a GitHub issue for each failure of a nightly run. If the same failure (identified by its
 * fingerprint) already has an issue, that issue is updated instead, and reopened if it was closed
 * as completed. Issues are never closed automatically, because only a person can tell whether a
 * failure is fixed. `reportUrl` is the URL of the nightly report.
 */
export async function reportFailures(
  nightly: NightlyRecord,
  repository: Repository,
  reportUrl: string | null,
): Promise<readonly ReportedFailure[]> {
  if (nightly.groups.length === 0) {
    return [];
  }

  const issues = await listIssues(repository);
  const reported: ReportedFailure[] = [];
  // Update the issues sequentially, because GitHub rejects too many concurrent changes.
  for (const group of nightly.groups) {
    const { fingerprint } = group;
    const body = issueBody(group, nightly, reportUrl);
    const issue = issues.find(({ body: text, pull_request }) => !pull_request && text?.includes(issueMarker(group)));

    if (issue === undefined) {
      const newIssue = { title: truncateText(group.title, 200), body, labels: [label] };
      const { html_url } = (await request(repository, 'POST', 'issues', newIssue)).content as Issue;
      reported.push({ fingerprint, done: 'opened', issue: html_url });
    } else {
      const reopen = issue.state === 'closed' && issue.state_reason === 'completed';
      await request(repository, 'PATCH', `issues/${issue.number}`, { body, state: reopen ? 'open' : undefined });
      reported.push({ fingerprint, done: reopen ? 'reopened' : 'updated', issue: issue.html_url });
    }
  }
  return reported;
}

/** All issues opened by earlier nightly runs, newest first. */
async function listIssues(repository: Repository): Promise<readonly Issue[]> {
  const issues: Issue[] = [];
  for (let page = 1; ; page++) {
    const query = `issues?labels=${label}&state=all&per_page=100&page=${page}`;
    const { content, isLastPage } = await request(repository, 'GET', query);
    issues.push(...(content as readonly Issue[]));
    if (isLastPage) {
      return issues;
    }
  }
}

/**
 * Returns the hidden HTML comment by which later nightly runs find a failure's issue. It contains
 * the failure's fingerprint, URL-encoded so that a `-->` in it cannot end the comment early.
 */
function issueMarker({ fingerprint }: FailureGroup): string {
  return `<!-- raft-chaos: ${encodeURIComponent(fingerprint)} -->`;
}

function issueBody(group: FailureGroup, nightly: NightlyRecord, reportUrl: string | null): string {
  const reportLink =
    reportUrl === null ? '' : ` [The nightly report](${reportUrl}) is among the artifacts of that run.`;
  return [
    issueMarker(group),
    renderFailure(group),
    `Last seen: ${formatNightlyRun(nightly)}.${reportLink}`,
    'Every nightly run that hits this failure updates this issue. Close it when the failure is fixed: it is reopened if the failure recurs.',
  ].join('\n\n');
}

/** Sends a request to GitHub. Rejects with a ChaosError if it fails. */
async function request({ api, name, token }: Repository, method: string, path: string, body?: object) {
  const url = `${api}/repos/${name}/${path}`;
  let response: Response;
  try {
    response = await fetch(url, {
      method,
      headers: {
        accept: 'application/vnd.github+json',
        authorization: `Bearer ${token}`,
        'x-github-api-version': '2022-11-28',
      },
      body: body === undefined ? null : JSON.stringify(body),
      signal: AbortSignal.timeout(30_000),
    });
    if (response.ok) {
      return { content: await response.json(), isLastPage: !response.headers.get('link')?.includes('rel="next"') };
    }
  } catch (thrown) {
    throw new ChaosError('no-github', asChaosError(thrown, `${method} ${url}`).message, {
      remedy: 'Run `raft-chaos nightly issues` again with the folder of the nightly run.',
      cause: thrown,
    });
  }

  throw new ChaosError('github-error', `GitHub API request ${method} ${url} failed with status ${response.status}`, {
    remedy: 'Give the job `permissions: issues: write`, and make sure that issues are enabled in the repository.',
  });
}
