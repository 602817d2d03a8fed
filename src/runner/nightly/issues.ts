// `raft-chaos nightly issues`: keeps GitHub issues in sync with the ledger, the file that tracks
// failures from night to night. Each issue begins with an HTML comment that holds a copy of its
// ledger entries. The copy links the issue to its failures, records the last state that was posted
// for each, and serves as a backup if the ledger is lost.
//
// A failure fails the CI job until it is fixed, or until the user *accepts* it in the
// configuration.

import * as v from 'valibot';
import { asChaosError, ChaosError } from '../../base/errors.ts';
import { truncateText } from '../../base/format.ts';
import { accepts, failsJob, keyOf, stateWhenSeen } from '../many/failures.ts';
import { formatNightlyRun, titleOf } from '../many/report/format.ts';
import { renderFailure } from '../many/report/markdown.ts';
import { resultFiles } from '../many/report/write-report.ts';
import type { Acceptance, LedgerEntry, NightlyRef } from '../many/summary.ts';
import { parseStored, parseUntrustedJson, readJsonFile } from './folder.ts';
import { entrySchema } from './ledger.ts';
import { ref, runReferences, signatureSchema } from './stored-schema.ts';

export interface Repository {
  /** The base URL of the REST API, such as `https://api.github.com`. */
  readonly api: string;
  /** The name of the repository, in the form `owner/name`. */
  readonly name: string;
  /** A token with permission to read and write issues. */
  readonly token: string;
}

interface Origin {
  /** The name of the ledger's folder. Each ledger of a repository has its own issues. */
  readonly ledger: string;
  /** The URL of the workflow run, whose artifacts include the report. */
  readonly runUrl: string | null;
}

interface ReportedIssue {
  readonly done: 'opened' | 'updated' | 'reopened' | 'closed';
  readonly issue: string;
  readonly signatures: readonly string[];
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
/** GitHub rejects longer issues. */
const maxBodyChars = 65_000;

/** The content of the HTML comment with which an issue begins. */
const markerSchema = v.object({ ledger: v.string(), entries: v.array(entrySchema) });

interface ReportedNight extends NightlyRef {
  readonly failures: readonly LedgerEntry[];
  readonly accept: readonly Acceptance[];
}

/** The fields of `summary.json` that issues are made from. Parsing drops the others. */
const recordSchema = v.object({
  ...ref.entries,
  accept: v.array(v.object({ signature: v.string(), reason: v.string(), system: v.exactOptional(v.string()) })),
  failures: v.array(
    v.object({
      ...entrySchema.entries,
      signature: signatureSchema,
      status: v.string(),
      reason: v.nullable(v.string()),
      oftenOccursWith: v.array(v.string()),
      example: v.nullable(
        v.object({
          ...runReferences,
          signatures: v.array(signatureSchema),
          cause: v.exactOptional(v.string()),
          leadUp: v.exactOptional(v.array(v.tuple([v.string(), v.string()]))),
        }),
      ),
    }),
  ),
});

/** Reads a nightly run's results. Throws a UsageError if they are missing or invalid. */
export function readSummary(folder: string): ReportedNight {
  const name = resultFiles.summary;
  return parseStored(folder, v.object({ [name]: recordSchema }), { [name]: readJsonFile(folder, name) })[name];
}

/**
 * Opens, updates and closes issues. In the result, `lost` lists the unfixed failures that an issue
 * records, but that are missing or outdated in the ledger. `hasUnaccepted` says whether any of
 * those has not been accepted.
 */
export async function reportFailures(nightly: ReportedNight, repository: Repository, origin: Origin) {
  const existing = (await listIssues(repository)).map((issue) => ({ issue, stored: entriesOf(issue, origin) }));
  const filed = new Set(existing.flatMap(({ stored }) => stored.map(keyOf)));

  // A failure is never added to an existing issue.
  const unfiled = nightly.failures.filter((each) => failsJob(each) && !filed.has(keyOf(each)));

  // The requests are sequential, because GitHub rejects too many concurrent changes.
  const issues: ReportedIssue[] = [];
  for (const entries of groupIntoIssues(unfiled)) {
    const created = { title: titleOf(entries[0]!), body: issueBody(entries, nightly, origin), labels: [label] };
    const { html_url } = (await request(repository, 'POST', 'issues', created)).content as Issue;
    issues.push({ done: 'opened', issue: html_url, signatures: entries.map(keyOf) });
  }

  const lost: LedgerEntry[] = [];
  for (const { issue, stored } of existing) {
    const entries = stored.map((entry) => reconcile(entry, nightly));
    const changed = entries.filter(({ state }, index) => state !== stored[index]!.state);
    lost.push(...entries.filter((entry, index) => entry === stored[index] && entry.state !== 'fixed'));
    if (changed.length > 0) {
      await request(repository, 'POST', `issues/${issue.number}/comments`, {
        body: describe(changed, nightly, origin),
      });
    }
    if (entries.some((entry, index) => entry !== stored[index])) {
      const { done, ...change } = transition(issue, entries, changed, nightly);
      await request(repository, 'PATCH', `issues/${issue.number}`, {
        body: issueBody(entries, nightly, origin),
        ...change,
      });
      issues.push({ done, issue: issue.html_url, signatures: entries.map(keyOf) });
    }
  }
  return { issues, lost, hasUnaccepted: lost.some((entry) => !nightly.accept.some((each) => accepts(each, entry))) };
}

/**
 * Failures that first appeared on the same night share an issue if they have the same symptom or
 * crash location, because one bug may fail several workloads, or crash with several messages. So do
 * a failure and one that it has subsumed in some run, because other runs may show only the latter.
 */
function groupIntoIssues(failures: readonly LedgerEntry[]): LedgerEntry[][] {
  const topicOf = (
    { system, firstSeen }: LedgerEntry,
    { severity, source, symptom }: LedgerEntry['signature'],
  ): string => JSON.stringify([system, (severity === 'crash' && source) || symptom, firstSeen.id]);
  const groups = Map.groupBy(failures, (failure) => topicOf(failure, failure.signature));

  for (const [topic, group] of groups) {
    // This loop also visits the failures that it appends.
    for (const failure of group) {
      const effects = failure.signature.subsumed?.map((signature) => topicOf(failure, signature)) ?? [];
      for (const effect of effects.filter((each) => each !== topic)) {
        group.push(...(groups.get(effect) ?? []));
        groups.delete(effect);
      }
    }
  }
  return [...groups.values()];
}

/**
 * Updates an entry from an issue with tonight's results. Returns `stored` itself if the ledger has
 * nothing newer about the failure.
 */
function reconcile(stored: LedgerEntry, { failures }: ReportedNight): LedgerEntry {
  const inLedger = failures.find((failure) => keyOf(failure) === keyOf(stored));
  if (inLedger === undefined || inLedger.lastSeen.startedAt < stored.lastSeen.startedAt) {
    return stored;
  }
  const hasRecurred = inLedger.lastSeen.startedAt > stored.lastSeen.startedAt;
  if (stored.state === 'fixed' && !hasRecurred) {
    return stored;
  }
  // If the ledger was lost, it reports a known failure as new. The issue then supplies its history.
  const knownState = hasRecurred ? stateWhenSeen(stored.state) : stored.state;
  const { firstSeen, lastGood, commits } = stored;
  // `lastGood` is the last night without the failure, and `commits` lists the commits in
  // between. If the ledger lacks them, take them from the issue, unless they predate a fix.
  const onset = inLedger.lastGood === null && stored.state !== 'fixed' && { lastGood, commits };
  return { ...inLedger, ...onset, firstSeen, state: inLedger.state === 'new' ? knownState : inLedger.state };
}

/**
 * Decides whether to close, reopen or only update an issue. An issue that was closed as not planned
 * stays closed, unless one of its failures returns after a fix.
 */
function transition(issue: Issue, entries: LedgerEntry[], changed: LedgerEntry[], { id }: ReportedNight) {
  if (issue.state === 'open' && entries.every(({ state }) => state === 'fixed')) {
    return { done: 'closed', state: 'closed', state_reason: 'completed' } as const;
  }
  const isBack =
    changed.some(({ state }) => state === 'regressed') ||
    (issue.state_reason === 'completed' && entries.some((entry) => failsJob(entry) && entry.lastSeen.id === id));
  return issue.state === 'closed' && isBack
    ? ({ done: 'reopened', state: 'open' } as const)
    : ({ done: 'updated' } as const);
}

/** All issues opened by earlier nightly runs, oldest first. */
async function listIssues(repository: Repository): Promise<readonly Issue[]> {
  const issues: Issue[] = [];
  for (let page = 1; ; page++) {
    const query = `issues?labels=${label}&state=all&per_page=100&page=${page}`;
    const { content, isLastPage } = await request(repository, 'GET', query);
    issues.push(...(content as readonly Issue[]));
    if (isLastPage) {
      return issues.reverse();
    }
  }
}

/** Reads the ledger entries in an issue. Throws a ChaosError if they are corrupt and it is open. */
function entriesOf({ body, state, html_url, pull_request }: Issue, { ledger }: Origin): readonly LedgerEntry[] {
  const [, data] = /^<!-- raft-chaos: (.*) -->/m.exec(body ?? '') ?? [];
  if (data === undefined || pull_request) {
    return [];
  }
  const marker = v.safeParse(markerSchema, parseUntrustedJson(Buffer.from(data, 'base64').toString()));
  if (!marker.success && state === 'open') {
    throw new ChaosError('bad-issue', `the hidden comment in ${html_url} is corrupt`, {
      remedy: 'Undo the last edit of the issue, or close it.',
    });
  }
  return marker.success && marker.output.ledger === ledger ? marker.output.entries : [];
}

function issueBody(entries: readonly LedgerEntry[], nightly: ReportedNight, origin: Origin): string {
  const data = JSON.stringify(v.parse(markerSchema, { ...origin, entries }));
  const parts = [
    `<!-- raft-chaos: ${Buffer.from(data).toString('base64')} -->`,
    describe(entries, nightly, origin),
    'This issue closes when all its failures are fixed. Until then they fail the job, unless `accept` in the configuration lists them.',
  ];
  return truncateText(parts.join('\n\n'), maxBodyChars);
}

function describe(entries: readonly LedgerEntry[], nightly: ReportedNight, { runUrl }: Origin): string {
  const footer = [`As of ${formatNightlyRun(nightly)}.`];
  if (runUrl !== null) {
    footer.push(`The report is among the artifacts of [this run](${runUrl}).`);
    const good = entries.find(({ state }) => state === 'new' || state === 'regressed')?.lastGood?.commit;
    if (good && nightly.commit) {
      footer.push(`[Compare the commits](${new URL(`../../compare/${good}...${nightly.commit}`, runUrl)}).`);
    }
  }
  return [...entries.map(renderFailure), footer.join(' ')].join('\n\n');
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
