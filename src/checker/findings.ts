// One bug usually causes many anomalies of several kinds: a leader that loses its log gives `lost`
// writes, `split-brain` positions and a violation of `leader-completeness`. This file groups them
// into one finding, named after the kind that users notice, here `lost`.
//
// Of anomalies that are not listed, only the count and the marks are known.

import { formatCount, plural } from '../base/format.ts';
import { recordOf } from '../base/value-checks.ts';
import { eventsOf } from '../history/events.ts';
import {
  anomalyKind,
  categoryOf,
  countAnomalies,
  type Family,
  type Severity,
  severities,
  severityOf,
} from './anomaly-kinds.ts';
import { episodeAt } from './health/episodes.ts';
import { faultsAt, faultsNear } from './health/outages.ts';
import { lastLosses } from './health/power-cuts.ts';
import type { Overview } from './overview.ts';
import { describeRule, isProtocolRule } from './protocol.ts';
import type { Anomaly, AnomalyCollector, FaultRecord, Finding } from './verdict.ts';

/**
 * Maps a family to the families that it can cause. Such a consequence joins the finding of its
 * cause, unless the consequence appeared first.
 */
const consequences: Readonly<Partial<Record<Family, readonly Family[]>>> = {
  loss: ['order', 'staleness', 'non-convergence', 'isolation', 'sessions'],
  isolation: ['sessions'],
  crash: ['liveness'],
};

/**
 * A consequence may be marked this long before its cause, because the operations that show the two
 * are concurrent.
 */
export const concurrencyNs = 1e9;

/**
 * Groups a run's anomalies by cause. `listed` is `Results.anomalies`, and `all` also knows the
 * unlisted ones. A history cannot prove that two anomalies have one cause, so only kinds that are
 * known to go together are grouped, and `related` keeps their counts. `logged` are the anomalies
 * in the nodes' logs. Findings keep the order of their checkers, but those of liveness are last.
 */
export function groupFindings(
  listed: readonly Anomaly[],
  all: AnomalyCollector,
  faults: readonly FaultRecord[],
  overview: Overview,
  logged?: readonly Anomaly[],
): Finding[] {
  const worstOf = (kinds: readonly string[]): Severity =>
    severities.find((severity) => kinds.some((kind) => severityOf(kind, categoryOf(kind, logged)) === severity))!;
  const evidence = { listed, all, faults, overview };
  const findings = groupKinds(evidence, worstOf)
    .map((kinds) => toFinding(kinds, worstOf(kinds), evidence))
    .sort((a, b) => Number(a.severity === 'liveness') - Number(b.severity === 'liveness'));
  collectors.set(findings, all);
  return findings;
}

// Remembers the collector behind each list of findings, for `marksOf`. It is not a field of the
// findings, because they are written to results.json, which all the marks would bloat.
const collectors = new WeakMap<readonly Finding[], AnomalyCollector>();

/**
 * The marks of all anomalies of a kind, listed or not. Empty for findings that were read from a
 * file, rather than returned by a check.
 */
export function marksOf(findings: readonly Finding[], kind: string): readonly number[] {
  return collectors.get(findings)?.marks(kind) ?? [];
}

interface Evidence {
  readonly listed: readonly Anomaly[];
  readonly all: AnomalyCollector;
  readonly faults: readonly FaultRecord[];
  readonly overview: Overview;
}

/** `kinds` is a group from `groupKinds`, so its first kind names the finding. */
function toFinding(kinds: readonly string[], severity: Severity, evidence: Evidence): Finding {
  const { listed, all, faults, overview } = evidence;
  const kind = kinds[0]!;
  const others = kinds.slice(1);

  // Transaction anomalies of different kinds are added up, because each is a separate wrong result.
  // In other families, several kinds may describe the same wrong result.
  const countedKinds = isIsolation(kind) ? [kind, ...others.filter(isIsolation)] : [kind];
  const count = countedKinds.reduce((sum, counted) => sum + all.count(counted), 0);
  const totalNote = countedKinds.length === 1 ? '' : `, among ${formatCount(count)} transaction anomalies`;

  const marks = countedKinds.flatMap((counted) => all.marks(counted));
  const events = [...overview.nemesis.values()];
  // A line of a log cites no operation.
  const loggedNs = eventsOf(events, 'node-logs')
    .flatMap(({ value }) => value.failing)
    .flatMap(({ kind: logged, timeNs }) => (timeNs !== undefined && kinds.includes(logged) ? timeNs : []));
  const activeFaults = faultsAt(faults, marks.length > 0 ? timesAt(marks, overview) : loggedNs);
  const proofs = collectProofs(countedKinds, evidence);
  const nearby = activeFaults.length === 0 ? faultsNear(faults, timesAt(proofs[0] ?? [], overview)) : undefined;
  // Whether the anomaly appeared only after the power cut at the end of the run.
  const followsCut = listed.find((anomaly) => anomaly.kind === kind)?.after === 'final-power-cut';

  // A check during the run may have found an earlier anomaly than those that are listed.
  const liveTimesNs = eventsOf(events, 'anomaly').flatMap(({ value }) =>
    kinds.includes(value.kind) ? value.timeNs : [],
  );
  const provenNs = provenTimes(collectProofs(kinds, evidence), overview);
  const timesNs = [...provenNs, ...liveTimesNs, ...loggedNs].sort((a, b) => a - b);
  const episode = episodeAt(events, timesNs);
  const powerCuts = lastLosses(faults, events, episode?.shownNs ?? timesNs[0]);

  return {
    kind,
    severity,
    title: countedTitle(kind, evidence) + totalNote,
    count,
    related: others.length === 0 ? undefined : Object.fromEntries(others.map((other) => [other, all.count(other)])),
    anomalies: [...indicesOfKinds(listed, [kind]), ...indicesOfKinds(listed, others)],
    operations: marks,
    faults: followsCut ? [] : activeFaults,
    nearby: followsCut ? { when: 'final-power-cut', faults: activeFaults } : nearby,
    precedesFaults: proofs.some((proof) => precedesFaults(proof, evidence)) ? true : undefined,
    episode,
    powerCuts: powerCuts.length === 0 ? undefined : powerCuts,
  };
}

/** The times at which the proofs were complete, in ascending order. */
function provenTimes(proofs: readonly (readonly number[])[], overview: Overview): number[] {
  const ascending = (a: number, b: number) => a - b;
  return proofs.flatMap((proof) => timesAt(proof, overview).sort(ascending).slice(-1)).sort(ascending);
}

/** For each anomaly of these kinds, the indices of the operations that prove it. */
function collectProofs(kinds: readonly string[], { listed, all, overview }: Evidence): (readonly number[])[] {
  const proofs = listed
    .filter(({ kind }) => kinds.includes(kind))
    .map(({ kind, operations }) => {
      // Some anomalies are proven only when the history ends, so its last operation is added: a
      // hang, and a loss that no read shows, such as an element that is never dequeued. In such a
      // loss, the last cited operation is the lost write itself, which is also the mark.
      const lastIndex = operations.at(-1);
      const isUnreadLoss = kind === 'lost' && lastIndex !== undefined && all.marks(kind).includes(lastIndex);
      return isUnreadLoss || kind === 'hang' ? [...operations, overview.times.length - 1] : operations;
    });
  // Unlisted stale reads have only a mark. That suffices here, because the mark is the last
  // operation of the proof.
  const staleReads = kinds.includes('stale-read') ? all.marks('stale-read') : [];
  return [...proofs, ...staleReads.map((mark) => [mark])];
}

/**
 * Whether an anomaly occurred before the first fault. All operations of its proof must precede that
 * fault, because a later fault can lose or repeat an earlier write.
 */
function precedesFaults(proof: readonly number[], { faults, overview }: Evidence): boolean {
  const isBeforeFaults = (index: number): boolean =>
    faults.every(({ startTime }) => (overview.times.at(index) ?? Number.POSITIVE_INFINITY) < startTime);
  return faults.length > 0 && proof.length > 0 && proof.every(isBeforeFaults);
}

function timesAt(indices: readonly number[], { times }: Overview): number[] {
  return indices.flatMap((index) => times.at(index) ?? []);
}

function indicesOfKinds(anomalies: readonly Anomaly[], kinds: readonly string[]): number[] {
  return anomalies.flatMap(({ kind }, index) => (kinds.includes(kind) ? [index] : []));
}

/** Returns the kinds of each finding, with the kind that names it first. */
function groupKinds(evidence: Evidence, worstOf: (kinds: readonly string[]) => Severity): string[][] {
  const { all, overview } = evidence;
  const groups = groupByFamily(all.kinds);
  mergeConsequences(groups, (kind) => timesAt(all.marks(kind), overview));

  // The violations of Raft's invariants (`protocol`) that concern the first wrong result that
  // clients saw join its finding. The others follow it as a finding of their own.
  const [, seenByClients] =
    [...groups].find(
      ([family, group]) => !['protocol', 'crash', 'liveness'].includes(family) && worstOf(group) !== 'liveness',
    ) ?? [];
  const rules = groups.get('protocol');
  if (seenByClients !== undefined && rules !== undefined) {
    const [proof = []] = collectProofs(seenByClients.slice(0, 1), evidence);
    const others = rules.filter((rule) => !concerns(rule, proof, evidence));
    seenByClients.push(...rules.filter((rule) => !others.includes(rule)));
    groups.delete('protocol');
    if (others.length > 0) {
      groups.set('protocol', others);
    }
  }
  return [...groups.values()];
}

/** Whether a rule was violated during the operations that prove an anomaly, or just before them. */
function concerns(rule: string, proof: readonly number[], { all, overview }: Evidence): boolean {
  const proofNs = timesAt(proof, overview).sort((a, b) => a - b);
  const [firstNs = Number.NEGATIVE_INFINITY, lastNs = Number.POSITIVE_INFINITY] = [proofNs[0], proofNs.at(-1)];
  const violations = eventsOf(
    all.marks(rule).flatMap((index) => overview.nemesis.get(index) ?? []),
    'broken-rule',
  );
  return violations.some(
    ({ time = 0, value: { timeNs = time } }) => firstNs - concurrencyNs <= timeNs && timeNs <= lastNs,
  );
}

/** The kinds that occurred, by the name of their family. */
type Groups = Map<string, string[]>;

function groupByFamily(kinds: readonly string[]): Groups {
  const groups = Map.groupBy(kinds, (kind) => anomalyKind(kind).family ?? `only ${kind}`);

  for (const [family, group] of groups) {
    // Violations of Raft's invariants stay in the order in which they happened.
    if (family !== 'protocol') {
      group.sort((a, b) => anomalyKind(a).rank - anomalyKind(b).rank);
    }
  }
  return groups;
}

/** Merges each family into the one that causes it, unless it began earlier. */
function mergeConsequences(groups: Groups, timesOf: (kind: string) => readonly number[]): void {
  const beginNs = (family: string): number => {
    const timesNs = groups.get(family)?.flatMap(timesOf) ?? [];
    return timesNs.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
  };

  for (const [cause, effects] of Object.entries(consequences)) {
    for (const effect of effects) {
      if (groups.has(cause) && beginNs(effect) + concurrencyNs >= beginNs(cause)) {
        mergeGroup(groups, { from: effect, into: cause });
      }
    }
  }
}

function mergeGroup(groups: Groups, { from, into }: { readonly from: string; readonly into: string }): void {
  const moved = groups.get(from) ?? [];
  groups.set(into, groups.get(into)!.concat(moved));
  groups.delete(from);
}

function isIsolation(kind: string): boolean {
  return anomalyKind(kind).family === 'isolation';
}

/**
 * Returns the label for a finding's marks on a timeline: its kind, or a general term if it combines
 * several kinds of transaction anomalies.
 */
export function markKind({ kind, related = {} }: Finding): string {
  return isIsolation(kind) && Object.keys(related).some(isIsolation) ? 'transaction anomaly' : kind;
}

/**
 * Returns a finding's title. Its number counts the things that the title names, such as reads or
 * replicas, each of which may have several anomalies.
 */
function countedTitle(kind: string, { listed, all }: Evidence): string {
  const count = all.count(kind);
  const examples = listed.filter((anomaly) => anomaly.kind === kind);
  const { title, logTitle = title, countsOperations } = anomalyKind(kind);

  if (kind === 'lost' && count <= all.acknowledgedWrites) {
    const writes = plural(all.acknowledgedWrites, 'acknowledged write');
    return `${formatCount(count)} of ${writes} ${count === 1 ? 'was' : 'were'} lost`;
  }

  // Count distinct replicas, because each checker and each key may report the same one. Unlisted
  // anomalies do not name their replica, so the count may be a lower bound.
  if (kind === 'not-converged' && count > 1) {
    const nodes = examples.flatMap((anomaly) => anomaly.nodes ?? []);
    return `${nodes.length < count ? 'At least ' : ''}${title(Math.max(1, new Set(nodes).size), kind)}`;
  }

  const marks = countsOperations ? all.marks(kind) : [];
  const repeatCount = marks.length - new Set(marks).size;
  const isOfLog = examples.some(({ details }) => 'position' in recordOf(details));
  return (isOfLog ? logTitle : title)(count - repeatCount, kind);
}

/** Returns a finding's title, which tells a failure of liveness from a certain violation. */
export function titleWithClass({ title, severity }: Finding): string {
  return severity === 'liveness' ? `${title} (liveness)` : title;
}

/**
 * Names the other kinds of anomalies in a finding, such as `390 stale reads`. Returns
 * null if there are none.
 */
export function describeRelated({ related }: Finding): string | null {
  if (related === undefined) {
    return null;
  }
  return Object.entries(related)
    .map(([kind, count]) =>
      isProtocolRule(kind) ? `${plural(count, 'violation')} of ${describeRule(kind)}` : countAnomalies(kind, count),
    )
    .join(', ');
}
