// `raft-chaos nightly issues`: keeps GitHub issues in sync with the ledger, the file that tracks
// failures from night to night. Each issue begins with an HTML comment that holds a copy of its
// ledger entries. The copy links the issue to its failures, records the last state that was posted
// for each, and serves as a backup if the ledger is lost.
//
// A failure fails the CI job until it is fixed, or until the user *accepts* it in the
// configuration.

import * as v from 'valibot';
import { ChaosError, errorCode } from '../../base/errors.ts';
import { plural, truncateText } from '../../base/format.ts';
import { tryParseJson } from '../../base/value-checks.ts';
import { accepts, failsJob, isSameFailure, keyOf, stateWhenSeen } from '../many/failures.ts';
import { formatNightlyRun, titleOf } from '../many/report/format.ts';
import { renderFailure } from '../many/report/markdown.ts';
import type { Acceptance, LedgerEntry, NightlyRef } from '../many/summary.ts';
import { entriesOf, groupBySymptom } from '../many/symptoms.ts';
import { GitHubIssues, type Issue, maxBodyChars, type Repository } from './github.ts';
import { parseStored, withVersion } from './stored-file.ts';
import { markerFormat } from './stored-schema.ts';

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

const label = 'raft-chaos';
/** The limit for a new issue's hidden comment, which grows as its failures get more retests. */
const maxNewMarkerChars = 20_000;
/** The rest of an issue is reserved for its last lines. */
const maxMarkerChars = maxBodyChars - 2000;

interface ReportedNight extends NightlyRef {
  readonly failures: readonly LedgerEntry[];
  readonly accept: readonly Acceptance[];
}

/**
 * Opens, updates and closes issues. In the result, `lost` lists the unfixed failures that an issue
 * records, but that are missing or outdated in the ledger. `hasUnaccepted` says whether any of
 * those has not been accepted.
 */
export async function reportFailures(summary: ReportedNight, repository: Repository, origin: Origin) {
  const nightly = { ...summary, failures: summary.failures.flatMap(entriesOf) };
  const github = new GitHubIssues(repository, label);
  const existing = (await github.list()).map((issue) => ({ issue, stored: readMarker(issue, origin) }));
  const filed = existing.flatMap(({ stored }) => stored);
  const unfiled = nightly.failures.filter((each) => failsJob(each) && !filed.some((old) => isSameFailure(old, each)));
  // Only a further workload with the symptom of an open issue is added to it.
  const byIssue = Map.groupBy(unfiled, (failure) =>
    existing.find(({ issue, stored }) => issue.state === 'open' && stored.some((old) => hasSymptomOf(old, failure))),
  );

  const issues: ReportedIssue[] = [];
  for (const entries of groupIntoIssues(byIssue.get(undefined) ?? []).flatMap((group) => splitToFit(group, origin))) {
    const { html_url } = await github.open(
      titleOf(groupBySymptom(entries, nightly.id)[0]!),
      issueBody(entries, nightly, origin),
    );
    issues.push({ done: 'opened', issue: html_url, signatures: entries.map(keyOf) });
  }

  const lost: LedgerEntry[] = [];
  for (const known of existing) {
    const { issue, stored } = known;
    const entries = [...stored.map((entry) => reconcile(entry, nightly)), ...(byIssue.get(known) ?? [])];
    const changed = entries.filter(({ state }, index) => state !== stored[index]?.state);
    lost.push(...entries.filter((entry, index) => entry === stored[index] && entry.state !== 'fixed'));
    if (changed.length > 0) {
      await github.comment(issue, describe(changed, nightly, origin, maxBodyChars));
    }
    if (entries.some((entry, index) => entry !== stored[index])) {
      const { done, ...change } = transition(issue, entries, changed, nightly);
      await github.update(issue, { body: issueBody(entries, nightly, origin), ...change });
      issues.push({ done, issue: issue.html_url, signatures: entries.map(keyOf) });
    }
  }
  return { issues, lost, hasUnaccepted: lost.some((entry) => !nightly.accept.some((each) => accepts(each, entry))) };
}

function hasSymptomOf(a: LedgerEntry, b: LedgerEntry): boolean {
  return a.system === b.system && a.signature.symptom === b.signature.symptom;
}

/**
 * Failures share an issue if they have the same symptom, or are crashes at one line that began on
 * one night, because one bug may fail several workloads, or crash with several messages. So do a
 * failure and one that it has subsumed in some run, because other runs may show only the latter.
 */
function groupIntoIssues(failures: readonly LedgerEntry[]): LedgerEntry[][] {
  const topicOf = (
    { system, firstSeen }: LedgerEntry,
    { severity, source, symptom }: LedgerEntry['signature'],
  ): string => JSON.stringify(severity === 'crash' ? [system, source || symptom, firstSeen.id] : [system, symptom]);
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

/** Divides a group that is too large for one issue. */
function splitToFit(group: LedgerEntry[], origin: Origin): LedgerEntry[][] {
  if (group.length === 1 || encodeMarker(group, origin).length <= maxNewMarkerChars) {
    return [group];
  }
  const half = Math.ceil(group.length / 2);
  return [group.slice(0, half), group.slice(half)].flatMap((part) => splitToFit(part, origin));
}

/**
 * Updates an entry from an issue with tonight's results. Returns `stored` itself if the ledger has
 * nothing newer about the failure.
 */
function reconcile(stored: LedgerEntry, { failures }: ReportedNight): LedgerEntry {
  const inLedger = failures.find((failure) => isSameFailure(stored, failure));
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

/** Reads the ledger entries in an issue. Throws a ChaosError if they are corrupt and it is open. */
function readMarker({ body, state, html_url, pull_request }: Issue, { ledger }: Origin): readonly LedgerEntry[] {
  const [, data] = /^<!-- raft-chaos: (.*) -->/m.exec(body ?? '') ?? [];
  if (data === undefined || pull_request) {
    return [];
  }
  try {
    const document = tryParseJson(Buffer.from(data, 'base64').toString());
    const marker = parseStored(document, markerFormat, `the hidden comment in ${html_url}`);
    return marker.ledger === ledger ? marker.entries : [];
  } catch (error) {
    if (state === 'open' || errorCode(error) !== markerFormat.code) {
      throw error;
    }
    return [];
  }
}

function encodeMarker(entries: readonly LedgerEntry[], origin: Origin): string {
  const data = JSON.stringify(withVersion(v.parse(markerFormat.schema, { ...origin, entries }), markerFormat));
  return `<!-- raft-chaos: ${Buffer.from(data).toString('base64')} -->`;
}

/**
 * The hidden comment of an issue. It is never cut, since its failures would then be filed again. If
 * it is too long, it keeps only what is needed to recognize and retest each failure. Throws a
 * ChaosError if even that is too long.
 */
function markerOf(entries: readonly LedgerEntry[], origin: Origin): string {
  const essentials = entries.map(({ signature, retests, ...entry }) => ({
    ...entry,
    signature: {
      ...signature,
      title: truncateText(signature.title, 200),
      sentence: truncateText(signature.sentence, 200),
    },
    retests: retests.slice(0, 1),
    commits: [],
  }));
  const markers = [entries, essentials].map((each) => encodeMarker(each, origin));
  const marker = markers.find(({ length }) => length <= maxMarkerChars);
  if (marker === undefined) {
    throw new ChaosError('bad-issue', `the failure "${titleOf(entries[0]!)}" is too large for a GitHub issue`, {
      remedy: 'An issue stores the options of the failed run. Move long values from the options into files.',
    });
  }
  return marker;
}

function issueBody(entries: readonly LedgerEntry[], nightly: ReportedNight, origin: Origin): string {
  const start = `${markerOf(entries, origin)}\n\n`;
  const end =
    '\n\nThis issue closes when all its failures are fixed. Until then they fail the job, unless `accept` in the configuration lists them.';
  return start + describe(entries, nightly, origin, maxBodyChars - start.length - end.length) + end;
}

/** Describes as many whole failures as fit into `maxChars`, and counts the others. */
function describe(entries: readonly LedgerEntry[], nightly: ReportedNight, { runUrl }: Origin, maxChars: number) {
  const footer = [`As of ${formatNightlyRun(nightly)}.`];
  if (runUrl !== null) {
    footer.push(`The report is among the artifacts of [this run](${runUrl}).`);
    const good = entries.find(({ state }) => state === 'new' || state === 'regressed')?.lastGood?.commit;
    if (good && nightly.commit) {
      footer.push(`[Compare the commits](${new URL(`../../compare/${good}...${nightly.commit}`, runUrl)}).`);
    }
  }

  const sections = groupBySymptom(entries, nightly.id).map(renderFailure);
  for (let omitted = 0; ; omitted++) {
    const note = omitted === 0 ? [] : [`The report has ${plural(omitted, 'more failure')}, which did not fit here.`];
    const text = [...sections, ...note, footer.join(' ')].join('\n\n');
    if (text.length <= maxChars || sections.pop() === undefined) {
      return text;
    }
  }
}
