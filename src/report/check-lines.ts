// Lists the checks of a verdict, as the terminal and every report show them. `check` loads this
// file for any history, so it must not import the harness.

import { abbreviate, plural } from '../base/format.ts';
import { anomalyKind, countAnomalies } from '../checker/anomaly-kinds.ts';
import { routineChecks } from '../checker/general-checks.ts';
import { finalRestartIndex, hasFinalPowerCut } from '../checker/health/final-restart.ts';
import { type CheckerResult, checkMarks, checkOutcome, type Results } from '../checker/verdict.ts';
import { isEventEnd } from '../history/events.ts';
import { declarationOf, faultEventOf } from '../history/fault-events.ts';
import type { Operation } from '../history/operation.ts';
import type { RunData } from './input.ts';

/** One check of a verdict. */
export interface CheckLine {
  readonly outcome: boolean | 'unknown' | 'untested';
  readonly name: string;
  readonly text: string;
  /** Replaces `text` in a summary. */
  readonly brief?: string;
  /** The kinds of anomalies that it found. */
  readonly kinds: readonly string[];
  /** Why a summary should quote it even if it passed. A `routine` check is only named. */
  readonly role: 'guarantee' | 'caveat' | 'recovery' | 'routine';
}

export const isBroadcastCheck = ({ stats }: CheckerResult): boolean => stats?.['endReads'] !== undefined;

/** The one list of checks that all outputs show. `run` adds to their texts, but changes no name. */
export function listChecks({ checkers }: Results, run?: RunData): CheckLine[] {
  const operations = run?.operations ?? [];
  return Object.entries(checkers).flatMap(([name, check]): CheckLine | CheckLine[] => {
    if (name === 'total-order' && isBroadcastCheck(check)) {
      return totalOrderLines(check, operations, run?.test.options.nodes.length ?? Infinity);
    }
    const outcome = checkOutcome(check);
    const line = { outcome, name, text: check.reason, kinds: [...new Set(check.anomalies.map(({ kind }) => kind))] };
    if (outcome === true && check.hasCaveat) {
      return { ...line, role: 'caveat' };
    }
    if (outcome === true && name === 'recovery' && finalRestartIndex(operations) >= 0) {
      const event = hasFinalPowerCut(operations) ? 'power cut' : 'restart';
      return {
        ...line,
        role: 'recovery',
        brief: `the system served clients again, also after a final ${event} of all nodes`,
      };
    }
    // The full reason defines each rule, which is too much for a summary of many.
    if (name === 'protocol' && line.kinds.length > 2) {
      return {
        ...line,
        role: 'routine',
        brief: `Raft invariants violated: ${abbreviate(line.kinds, 2, String).join(', ')}`,
      };
    }
    return { ...line, role: routineChecks.has(name) ? 'routine' : 'guarantee' };
  });
}

interface CheckGroup {
  readonly outcome: CheckLine['outcome'];
  readonly label: string;
  readonly names: string;
}

/** Such as `✗ failed: crashes · ✓ passed: progress, logs`. */
export function summarizeChecks(checks: readonly CheckLine[]): string {
  return groupChecks(checks)
    .map(({ outcome, label, names }) => `${checkMarks[`${outcome}`]} ${label}: ${names}`)
    .join(' · ');
}

/** Joins the names of the checks with the same outcome. */
export function groupChecks(checks: readonly CheckLine[]): CheckGroup[] {
  const labels = { false: 'failed', unknown: 'no verdict', true: 'passed', untested: 'not checked' };
  return ([false, 'unknown', true, 'untested'] as const).flatMap((outcome) => {
    const names = checks
      .filter((check) => check.outcome === outcome)
      .map(({ name, role }) => (role === 'caveat' ? `${name} (with a caveat)` : name));
    return names.length === 0 ? [] : { outcome, label: labels[`${outcome}`], names: names.join(', ') };
  });
}

/**
 * Splits the result of the total-order checker into three guarantees: total order, linearizability
 * and convergence. If one is violated, the others are shown as passed only if the order is intact
 * and every node's log was read to its end, in every final state.
 *
 * The checker runs on each final state. `check` is one result, and `otherFinalStates` are
 * the others that were not valid. `unlisted` counts, by kind, the anomalies omitted from
 * `anomalies`. `endReads` counts the `read-end` operations, which ask for the log's last position
 * and must be linearizable.
 */
function totalOrderLines(check: CheckerResult, operations: readonly Operation[], nodeCount: number): CheckLine[] {
  const { valid, reason, anomalies, unlisted = {}, stats = {}, otherFinalStates = [] } = check;
  const violations = new Map<string, string[]>();
  const guaranteeOf = (kind: string): string => anomalyKind(kind).guarantee ?? 'total-order';
  const foundKinds = [...new Set(anomalies.map(({ kind }) => kind))];
  for (const kind of foundKinds) {
    const count = anomalies.filter((anomaly) => anomaly.kind === kind).length + (unlisted[kind] ?? 0);
    violations.getOrInsert(guaranteeOf(kind), []).push(countAnomalies(kind, count));
  }
  const laterKinds = [...new Set(otherFinalStates.flatMap(({ kinds }) => kinds))];
  for (const name of laterKinds.map(guaranteeOf).filter((guarantee) => !violations.has(guarantee))) {
    const kinds = laterKinds.filter((kind) => guaranteeOf(kind) === name);
    violations.set(name, [`violated later in the run (anomalies: ${kinds.join(', ')})`]);
  }

  const isComplete = [check, ...otherFinalStates].every(
    (result) => result.valid !== 'unknown' && result.stats?.['missing'] === 0 && result.stats['acknowledged'] !== 0,
  );
  const line = (name: string, text: string): Omit<CheckLine, 'kinds' | 'role'> => {
    const found = violations.get(name);
    if (found !== undefined) {
      return { outcome: false, name, text: found.join(', ') };
    }
    if (violations.has('total-order')) {
      return { outcome: 'unknown', name, text: 'no verdict, because the total order is violated' };
    }
    if (valid === true || isComplete) {
      return { outcome: true, name, text };
    }
    if (valid === false) {
      return { outcome: 'unknown', name, text: 'no violation was found, but some logs are incomplete' };
    }
    return { outcome: 'unknown', name, text: name === 'total-order' ? reason : 'no verdict, for the same reason' };
  };

  const nodes = plural(Number(stats['nodes']), 'node');
  const messages = plural(Number(stats['acknowledged']), 'acknowledged message');
  const reads = Number(stats['endReads']);
  const deposed = countDeposedReads(operations);
  const note = deposed === 0 ? '' : `; clients tried ${plural(deposed, 'read')} on an already replaced leader`;
  const readers = Number(stats['nodes']) < nodeCount ? `the ${nodes} that clients read from` : 'every node';
  return [
    line('total-order', `${messages}, in one order on ${nodes}`),
    ...(reads === 0 && !violations.has('linearizability')
      ? []
      : [line('linearizability', `${plural(reads, 'read')}, none stale${note}`)]),
    line('convergence', `${readers} delivered all of the messages`),
  ].map((each) => ({
    ...each,
    role: 'guarantee',
    kinds: foundKinds.filter((kind) => guaranteeOf(kind) === each.name),
  }));
}

/**
 * Counts the reads sent to a deposed leader: a node that was leader when a fault hit it, and was
 * replaced while that fault was still active.
 */
function countDeposedReads(operations: readonly Operation[]): number {
  const faultedLeaders = new Map<unknown, { readonly node: unknown; readonly group: unknown; isDeposed: boolean }>();
  let count = 0;
  for (const operation of operations) {
    const { type, f, node } = operation;
    const { phase, fault } = faultEventOf(operation) ?? {};
    if (phase === 'injecting') {
      const { leader, group, hit = [] } = declarationOf(operation);
      if (leader != null && hit.includes(leader)) {
        faultedLeaders.set(fault, { node: leader, group, isDeposed: false });
      }
    } else if (phase === 'healing') {
      faultedLeaders.delete(fault);
    } else if (isEventEnd(operation, 'reaction') && operation.value.kind === 'elected') {
      for (const faulted of faultedLeaders.values().filter(({ group }) => group === operation.value.group)) {
        faulted.isDeposed = faulted.node !== operation.value.node;
      }
    } else if (type === 'invoke' && f === 'read-end') {
      count += Number([...faultedLeaders.values()].some((faulted) => faulted.isDeposed && faulted.node === node));
    }
  }
  return count;
}
