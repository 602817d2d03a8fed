// Checks the version numbers or fencing tokens that calls returned: one linearization must explain
// both these and the values. "Versions and fencing tokens" in docs/concepts/checkers.md has the
// guarantees. The check has two steps:
//
// 1. Scan for two calls that contradict each other, such as a write that returns version 5 although
//    another had returned 7 before it began. This finds most violations quickly, and is the only
//    step that compares different keys.
// 2. If the scan finds nothing, search for a linearization of each key, with a model whose state
//    includes the version (`versioned-model.ts`).
//
// A call's *role* says how it relates to the version: a `write` or the `grant` of a lock creates
// one, a `read` returns the current one, a `miss` is a read that found no value, and a `delete`
// removes the key. Times are indexes in the history.

import { plural } from '../../base/format.ts';
import { stringify } from '../../base/stringify.ts';
import { indicesOf, type Operation, type Pair, RejectedOperationError } from '../../history/operation.ts';
import { type Budget, describeLimit } from '../budget.ts';
import { compareRevisions, parseRevision, type Revision } from '../revision.ts';
import { AnomalyCollector, type CheckerResult, sortedIndices } from '../verdict.ts';
import type { ObjectCalls } from './calls.ts';
import { decidePart } from './decide.ts';
import { formatKeySuffix } from './explain.ts';
import type { Call, VersionRole } from './model.ts';
import { createsVersion, noRank, type VersionedAction, versionedModel, withoutVersion } from './versioned-model.ts';
import { findWitness, findWitnessNear, type Witness } from './witness.ts';

/**
 * The first, short search of a key (see `searchPart`) is limited to `shortWorkLimit` units of work,
 * plus one for every `callsPerWorkUnit` calls. A unit is a few hundred search steps, so this allows
 * little backtracking.
 */
const shortWorkLimit = 10;
const callsPerWorkUnit = 100;
const maxDescribedCalls = 6;

interface VersionedCall {
  readonly call: Call;
  readonly pair: Pair;
  readonly role: VersionRole;
  readonly version: Revision;
  /** The object's state after the call. */
  readonly value: unknown;
  /**
   * When the first write of the returned value began. Set only for reads whose versions are
   * compared across keys (see `addWriteTimes`).
   */
  readonly writtenAfter?: number;
}

/** A call whose version is too low, and the earlier call that proves it. */
type Regression = readonly [later: VersionedCall, earlier: VersionedCall];

/**
 * Checks the versions in `parts`, and merges the outcome into `result`, which is the verdict of the
 * linearizability check on the values alone. `isGlobal` says that all keys share one sequence of
 * versions. Throws a UsageError for a version that is not a number.
 */
export function withVersionCheck(
  result: CheckerResult,
  parts: readonly ObjectCalls[],
  isGlobal: boolean,
  budget: Budget,
): CheckerResult {
  const withMisses = parts.map(versionedCalls);
  const callsByPart = withMisses.map((versioned) => versioned.filter(({ role }) => role !== 'miss'));
  const calls = callsByPart.flat();
  // Skip the check if the values are already invalid, because the version of a stale value would
  // only repeat the anomaly. Also skip it if no versions were returned or expected.
  if (result.valid === false || (calls.length === 0 && !isGlobal)) {
    return result;
  }

  // Step 1: the scan. Each sequence holds calls on one key among which versions must not decrease.
  const sequences = isGlobal ? callsByPart : parts.flatMap((part, index) => splitAtDeletes(callsByPart[index]!, part));
  const acrossKeys = isGlobal
    ? findRegressions(parts.flatMap((part, index) => addWriteTimes(withMisses[index]!, part)))
    : [];
  const writes = isGlobal ? [calls.filter(({ role }) => createsVersion(role))] : [];
  const shared = [...writes, ...sequences].flatMap(findSharedVersions);
  const all = [...shared, ...acrossKeys, ...sequences.flatMap(findRegressions)];
  const regressions = new Map(all.map((regression) => [regression[0].call, regression]));

  const found = new AnomalyCollector();
  for (const [later, earlier] of [...regressions.values()].sort(([a], [b]) => a.call.completed - b.call.completed)) {
    found.add(kindOf(later), later.call.completed, () => describeRegression(later, earlier));
  }

  // Step 2: the search.
  let gaveUpReason: string | undefined;
  if (found.total === 0 && result.valid === true) {
    const sequencedCalls = new Set(sequences.flat().map(({ call }) => call));
    for (const [index, versioned] of callsByPart.entries()) {
      if (versioned.length > 0) {
        const part = withVersionsInState(parts[index]!, versioned, sequencedCalls, isGlobal);
        gaveUpReason = searchPart(part, versioned, budget, found) ?? gaveUpReason;
      }
    }
  }

  const checked = calls.filter(({ role }) => isGlobal || role !== 'delete').length;
  return found.verdict({ ...result.stats, versions: checked }, () => {
    if (gaveUpReason !== undefined) {
      return ['unknown', gaveUpReason];
    }
    if (result.valid === 'unknown') {
      return ['unknown', result.reason];
    }
    if (calls.length === 0) {
      return ['unknown', 'versions are said to be global, but no operation returned one'];
    }
    const scope = isGlobal ? 'across keys' : 'within a key';
    return [true, `${result.reason}, and none of ${plural(checked, nounOf(calls[0]!))} went back ${scope}`];
  });
}

/**
 * Converts a part for `versionedModel`. Each version becomes its *rank* among the key's sorted
 * versions. Unless versions are global, a delete becomes a *restart*, after which they may begin
 * again. `sequencedCalls` are the calls with a version that overlap no restart.
 */
function withVersionsInState(
  part: ObjectCalls,
  versioned: readonly VersionedCall[],
  sequencedCalls: ReadonlySet<Call>,
  isGlobal: boolean,
): ObjectCalls {
  const { model, initial } = part.problem;
  const ranks = new Map(groupByVersion(versioned).flatMap((group, rank) => group.map(({ call }) => [call, rank])));
  const calls = part.problem.calls.map((call) => {
    const role = model.versionRole?.(call.action);
    const restarts = role === 'delete' && !isGlobal;
    const action: VersionedAction = {
      action: call.action,
      role: restarts ? 'restart' : role,
      rank: restarts ? noRank : (ranks.get(call) ?? noRank),
      isOptional: !call.required,
      overlapsRestart: !sequencedCalls.has(call),
    };
    return { ...call, action };
  });
  return { ...part, problem: { model: versionedModel(model), initial: withoutVersion(initial), calls } };
}

/**
 * Searches for a linearization of one key's calls, and adds an anomaly to `found` if there is none.
 * If the search gives up, returns the reason.
 *
 * A short search comes first. If it gets stuck, the calls around that point are examined for a
 * witness. The expensive full search runs only if there is no such witness, and no other key has an
 * anomaly.
 */
function searchPart(
  part: ObjectCalls,
  versioned: readonly VersionedCall[],
  budget: Budget,
  found: AnomalyCollector,
): string | undefined {
  let { problem, result } = decidePart(part, budget, shortWorkLimit + part.pairs.length / callsPerWorkUnit);
  let witness = result.kind === 'gave-up' ? findWitnessNear(problem, result.explained, budget) : null;
  if (result.kind === 'gave-up' && witness === null && found.total === 0) {
    ({ problem, result } = decidePart(part, budget, Number.POSITIVE_INFINITY));
  }
  if (result.kind === 'not-linearizable') {
    witness = findWitness(problem, result, budget);
  }

  if (witness !== null) {
    // The report shows the anomaly at the completion of the call that fits into no order.
    const mark = witness.problem.calls[witness.unplaced]?.completed;
    found.add(kindOf(versioned[0]!), mark, () => describeWitness(part, versioned, witness));
  } else if (result.kind === 'gave-up') {
    return `${describeLimit(result.reason, budget)} before the ${nounOf(versioned[0]!)}s${formatKeySuffix(part)} were checked`;
  }
  return undefined;
}

/** Returns the successful calls that have a version, in the order of their invocations. */
function versionedCalls({ pairs, problem: { model, calls } }: ObjectCalls): VersionedCall[] {
  const versioned: VersionedCall[] = [];
  calls.forEach((call, index) => {
    const pair = pairs[index]!;
    const { completion } = pair;
    if (completion?.version === undefined || completion.type !== 'ok' || !call.required) {
      return;
    }
    const role = model.versionRole?.(call.action);
    // Ignore an invalid version on a read that found no value (a `miss`), because a store may
    // return a placeholder such as -1 for a missing key.
    if (role !== undefined && (role !== 'miss' || parseRevision(completion.version) !== null)) {
      const { from, to } = model.transition?.(call.action) ?? {};
      versioned.push({ call, pair, role, version: requireVersion(completion), value: to ?? from });
    }
  });
  return versioned;
}

function requireVersion(completion: Operation): Revision {
  const version = parseRevision(completion.version);
  if (version !== null) {
    return version;
  }
  throw new RejectedOperationError(
    completion,
    `expected a non-negative version number, found ${stringify(completion.version)}`,
    'If versions have no order, as with ETags, drop them with --rename version=.',
  );
}

/**
 * Splits a key's calls at its deletes, because its versions may start again after a delete. Calls
 * that overlap a delete are omitted, because they may be on either side of it.
 */
function splitAtDeletes(versioned: readonly VersionedCall[], { problem }: ObjectCalls): VersionedCall[][] {
  const deletes = problem.calls.filter(({ action }) => problem.model.versionRole?.(action) === 'delete');
  const sequences: VersionedCall[][] = [[]];
  let next = 0;
  let deletingUntil = -1;

  for (const entry of sortedByCompletion(versioned)) {
    while (next < deletes.length && deletes[next]!.invoked < entry.call.completed) {
      deletingUntil = Math.max(deletingUntil, deletes[next]!.completed);
      sequences.push([]);
      next++;
    }
    if (entry.call.invoked > deletingUntil) {
      sequences.at(-1)!.push(entry);
    }
  }
  return sequences;
}

/**
 * Sets `writtenAfter` on each read, for the comparison across keys. A read may return the version
 * of its key's last write, even if other keys have much higher versions by now. So it is compared
 * only with the calls that ended before that write can have begun.
 */
function addWriteTimes(versioned: readonly VersionedCall[], { problem }: ObjectCalls): VersionedCall[] {
  const { model, initial, calls } = problem;
  const firstWrites = new Map(
    calls.toReversed().map(({ action, invoked }) => [model.transition?.(action).to, invoked]),
  );
  return versioned.map((entry) => {
    if (entry.role !== 'read' && entry.role !== 'miss') {
      return entry;
    }
    // A miss or a read of the initial value needs no write, so no call is known to precede it.
    const needsWrite = entry.role === 'read' && model.step(initial, entry.call.action).length === 0;
    const firstWrite = needsWrite ? firstWrites.get(entry.value) : undefined;
    return { ...entry, writtenAfter: Math.min(firstWrite ?? Number.NEGATIVE_INFINITY, entry.call.completed) };
  });
}

function startOf({ writtenAfter, call }: VersionedCall): number {
  return writtenAfter ?? call.invoked;
}

/** Finds the calls whose version is too low, given the highest one returned before they began. */
function findRegressions(calls: readonly VersionedCall[]): Regression[] {
  const completions = sortedByCompletion(calls);
  const regressions: Regression[] = [];
  let next = 0;
  let highest: VersionedCall | undefined;

  for (const later of calls.toSorted((a, b) => startOf(a) - startOf(b))) {
    // No bounds check is needed, because the loop stops at the completion of `later` at the latest.
    for (; completions[next]!.call.completed < startOf(later); next++) {
      const earlier = completions[next]!;
      if (highest === undefined || compareRevisions(earlier.version, highest.version) > 0) {
        highest = earlier;
      }
    }
    if (highest !== undefined && isTooLow(later, highest)) {
      regressions.push([later, highest]);
    }
  }
  return regressions;
}

/**
 * Finds pairs of calls that wrongly share a version: both created it, or they have different values
 * for it.
 */
function findSharedVersions(calls: readonly VersionedCall[]): Regression[] {
  return groupByVersion(calls.filter(({ role }) => role !== 'delete')).flatMap((group) => {
    const owner = group.find(({ role }) => createsVersion(role)) ?? group[0]!;
    return group
      .filter((other) => other !== owner && (createsVersion(other.role) || other.value !== owner.value))
      .map((other): Regression => (other.call.completed > owner.call.completed ? [other, owner] : [owner, other]));
  });
}

/** Returns the calls of each version, from the lowest version to the highest. */
function groupByVersion(calls: readonly VersionedCall[]): VersionedCall[][] {
  const groups: VersionedCall[][] = [];
  for (const entry of sortedByCompletion(calls).sort((a, b) => compareRevisions(a.version, b.version))) {
    const last = groups.at(-1);
    if (last !== undefined && compareRevisions(last[0]!.version, entry.version) === 0) {
      last.push(entry);
    } else {
      groups.push([entry]);
    }
  }
  return groups;
}

function sortedByCompletion(calls: readonly VersionedCall[]): VersionedCall[] {
  return calls.toSorted((a, b) => a.call.completed - b.call.completed);
}

function isTooLow(later: VersionedCall, earlier: VersionedCall): boolean {
  const order = compareRevisions(later.version, earlier.version);
  return createsVersion(later.role) || later.writtenAfter !== undefined ? order <= 0 : order < 0;
}

function describeRegression(later: VersionedCall, earlier: VersionedCall) {
  const wentBack = earlier.call.completed < startOf(later) && isTooLow(later, earlier);
  const sharing = createsVersion(later.role) && createsVersion(earlier.role) ? 'too' : 'with another value';
  const start = later.writtenAfter === undefined ? 'before it began' : 'before any write of that value began';
  const circumstance = wentBack ? start : sharing;
  return {
    sentence:
      `The ${describeCall(later)} returned ${nounOf(later)} ${later.version.text}, ` +
      `but the ${describeCall(earlier)} had already returned ${earlier.version.text} ${circumstance}.`,
    operations: sortedIndices(...indicesOf(earlier.pair), ...indicesOf(later.pair)),
    details: { key: later.pair.invocation.key, version: later.version.text, earlierVersion: earlier.version.text },
  };
}

function describeWitness(part: ObjectCalls, versioned: readonly VersionedCall[], { ids, problem }: Witness) {
  const noun = nounOf(versioned[0]!);
  const required = problem.calls.filter((call) => call.required);
  const described = required.slice(-maxDescribedCalls).map(({ action, completed }) => {
    const version = versioned.find(({ call }) => call.completed === completed)?.version;
    const suffix = version === undefined ? '' : ` with ${noun} ${version.text}`;
    return `the ${problem.model.describe(action).brief}${suffix} (operation #${completed})`;
  });
  const omitted = ids.length - described.length;
  const others = omitted === 0 ? '' : `, and ${plural(omitted, 'other call')}`;
  return {
    sentence: `No order${formatKeySuffix(part)} explains both the results and the ${noun}s of ${described.join(', ')}${others}.`,
    operations: [...new Set(ids.flatMap((id) => indicesOf(part.pairs[id]!)))].sort((a, b) => a - b),
    details: { key: part.key },
  };
}

function kindOf({ role }: VersionedCall): string {
  return role === 'grant' ? 'stale-token' : 'stale-version';
}

function describeCall({ pair, call }: VersionedCall): string {
  const { f, key } = pair.invocation;
  const target = key === undefined ? '' : ` of key ${stringify(key)}`;
  return `${f}${target} (operation #${call.completed})`;
}

function nounOf({ role }: VersionedCall): string {
  return role === 'grant' ? 'fencing token' : 'version';
}
