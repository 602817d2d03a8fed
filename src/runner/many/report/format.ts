// Formats failures and runs for all outputs of a summary.

import { shortenError } from '../../../base/error-text.ts';
import { shellQuote } from '../../../base/escape.ts';
import { formatCount, truncateText } from '../../../base/format.ts';
import { sumOf } from '../../../base/numbers.ts';
import { flagOf } from '../../../base/options.ts';
import { runFiles } from '../../../controller/store/run-folder.ts';
import { describeSignature } from '../../../report/format.ts';
import { hasLogged } from '../record.ts';
import { sumCounts } from '../summarize.ts';
import type { Failure, LedgerEntry, NightlyRef, Summary, TestResult } from '../summary.ts';

export function titleOf({ system, signature: { workload, title } }: LedgerEntry): string {
  return shortenError(`${system}${workload === null ? '' : `, ${workload}`}: ${title}`, 200);
}

/**
 * Lists the facts that appear below a failure's title in the terminal, the HTML report, the
 * Markdown summary and the GitHub issue.
 */
export function failureFacts(failure: LedgerEntry & Partial<Failure>): [label: string, text: string][] {
  const { signature, state, example, firstSeen, lastGood, commits, entries } = failure;
  // `example` is one run that had this failure. It may have had other failures too, and its `cause`
  // and `leadUp` explain only the first in its list.
  const isFirst = example?.valid === false && example.signatures[0]?.id === exampleIdOf(failure);
  const { cause, leadUp = [] } = isFirst ? example : {};
  const isOpen = state !== 'fixed';
  // The details of a crash are the node's output, whose error the title already quotes. So show
  // them only if the example run has no stored report in which to look them up.
  const hasDetails = isOpen && (signature.severity !== 'crash' || example?.folder === null);
  // Without a run of tonight, the command comes from the ledger or an issue, which may be forged.
  const isCommandStored = isOpen && !example;
  const facts = {
    status: failure.status,
    accepted: failure.reason,
    [cause ? 'cause' : 'example']: hasDetails && shortenError(cause || signature.sentence, 1000),
    source: signature.source,
    signature: describeSignature(signature.id),
    workloads: entries
      ?.map((entry) => entry.signature.workload)
      .sort()
      .join(', '),
    note: failure.oftenOccursWith?.length && `often occurs with ${failure.oftenOccursWith.join('; ')}`,
    'to accept': state === 'new' && example && hasLogged(example, signature) && describeAcceptance(signature.id),
    'first seen': state !== 'new' && formatNightlyRun(firstSeen),
    'absent on': isOpen && lastGood && formatNightlyRun(lastGood),
    commits: isOpen && commits.join('; '),
    caution: isCommandStored && 'the command comes from a stored file, so read it before you run it',
  };
  return [
    ...Object.entries(facts).filter((fact): fact is [string, string] => Boolean(fact[1])),
    ...leadUp.map(([label, text]): [string, string] => [label, truncateText(text, 1000)]),
  ];
}

/** The id under which `example` lists a failure. */
function exampleIdOf({ signature, entries }: LedgerEntry & Partial<Failure>): string {
  return (entries?.[0]?.signature ?? signature).id;
}

function describeAcceptance(id: string): string {
  return `add { signature: ${JSON.stringify(id)}, reason: "…" } to nightly.accept in the configuration`;
}

/** Returns the command for the first of `retests`, or without a ledger that of the example. */
export function reproduceCommand({ retests: [options], example }: LedgerEntry & Partial<Failure>): string {
  if (options === undefined) {
    return example?.command ?? '';
  }
  const args = Object.entries(options).flatMap(([name, values]) =>
    [values].flat().flatMap((value) => (value === true ? [flagOf(name)] : [flagOf(name), value])),
  );
  return `raft-chaos run ${args.map(shellQuote).join(' ')} --config none`;
}

/**
 * Returns the path of a failure's report, preferably that of the shrunk (minimized) run. Null if
 * none is stored.
 */
export function reportOf(failure: LedgerEntry & Partial<Failure>): string | null {
  const folder = failure.example?.shrunk?.[exampleIdOf(failure)] ?? failure.example?.folder;
  return folder ? `${folder}/${runFiles.report}` : null;
}

/** A shard can show that a nightly run is invalid, but not that it is valid. */
export function isPassedShard({ valid, shard }: Summary): boolean {
  return valid === true && shard !== null;
}

function dateOf({ startedAt }: NightlyRef): string {
  return startedAt.slice(0, 10);
}

/** Names one of several nights: by its date, and by its time too if another has that date. */
export function nameAmong(nights: readonly NightlyRef[], night: NightlyRef): string {
  const isAlone = nights.every((other) => other.id === night.id || dateOf(other) !== dateOf(night));
  return isAlone ? dateOf(night) : `${dateOf(night)} ${night.startedAt.slice(11, 16)}`;
}

/** The date and commit of a nightly run, such as `2026-12-18 at commit 3f2a9c01be`. */
export function formatNightlyRun(nightly: NightlyRef): string {
  return dateOf(nightly) + commitSuffix(nightly);
}

/**
 * Returns a suffix such as ` at commit 3f2a9c01be`, or an empty string if the nightly run did not
 * run in a repository.
 */
export function commitSuffix({ commit }: NightlyRef): string {
  return commit === null ? '' : ` at commit ${shortCommit(commit)}`;
}

export function shortCommit(commit: string): string {
  return commit.slice(0, 10);
}

/** Formats the run counts that are not zero, as in `412 valid, 7 INVALID`. */
export function formatRunCounts(tests: readonly Pick<TestResult, 'counts' | 'acceptedRuns'>[]): string {
  const { valid, invalid, inconclusive } = sumCounts(tests);
  const accepted = sumOf(tests, ({ acceptedRuns = 0 }) => acceptedRuns);
  const counts = {
    valid,
    INVALID: invalid - accepted,
    'with an accepted failure': accepted,
    'without a verdict': inconclusive,
  };
  const labels = Object.entries(counts).flatMap(([label, count]) =>
    count > 0 ? `${formatCount(count)} ${label}` : [],
  );
  return labels.length === 0 ? 'none' : labels.join(', ');
}
