// Orders the writes of each register by the revisions that the database reported, such as etcd's
// `mod_revision`. If x = a has revision 17 and x = b has 12, then b was written before a. Without
// revisions, the checker has to search for an order of the writes that explains all reads.
//
// Mops and versions are represented by numbers (see `transactions.ts`). `operands[mop]` is the
// version that a mop read or wrote, and `owners[mop]` is its transaction. Messages for users say
// "version" for a revision.

import { compareRevisions, type Revision } from '../../revision.ts';
import type { Anomaly } from '../../verdict.ts';
import { operationIndices, txnName } from '../analysis.ts';
import type { Transactions } from '../transactions.ts';
import { none } from '../versions.ts';
import type { VersionEdge } from './version-order.ts';

/** The revision, which may be a timestamp, that the database reported for one read or write. */
interface RevisionReport {
  readonly mop: number;
  readonly revision: Revision;
}

/**
 * Two contradictory statements by the database about a key: two revisions for the same value, or
 * the same revision for two values.
 */
export interface Mismatch {
  readonly first: RevisionReport;
  readonly second: RevisionReport;
}

export interface RevisionOrder {
  /** For each key, an edge from each reported version to the next. */
  readonly edges: ReadonlyMap<number, readonly VersionEdge[]>;
  readonly mismatches: readonly Mismatch[];
}

/** Returns the version order reported by the database. */
export function revisionOrder(transactions: Transactions): RevisionOrder {
  const { operands, versions } = transactions;
  const mismatches: Mismatch[] = [];

  // All reports about one value must agree.
  const byVersion = new Map<number, RevisionReport>();
  for (const second of collectReports(transactions)) {
    const version = operands[second.mop]!;
    const first = byVersion.getOrInsert(version, second);
    if (compareRevisions(first.revision, second.revision) !== 0) {
      mismatches.push({ first, second });
    }
  }

  const byKey = Map.groupBy(byVersion.values(), ({ mop }) => versions.keys.at(operands[mop]!));

  // Different values of a key must have different revisions, which then give their order.
  const edges = new Map<number, VersionEdge[]>();
  for (const [key, reports] of byKey) {
    reports.sort((a, b) => compareRevisions(a.revision, b.revision));
    for (let i = 1; i < reports.length; i++) {
      const first = reports[i - 1]!;
      const second = reports[i]!;
      if (compareRevisions(first.revision, second.revision) === 0) {
        mismatches.push({ first, second });
        continue;
      }
      edges.getOrInsert(key, []).push({
        from: operands[first.mop]!,
        to: operands[second.mop]!,
        revisions: [first.revision.text, second.revision.text],
      });
    }
  }
  return { edges, mismatches };
}

/**
 * Returns all revisions that the database reported, first for writes and then for reads. A revision
 * that was reported for a whole transaction applies to its last write to each key.
 */
function collectReports({ revisions, starts, writes, keys, operands }: Transactions): RevisionReport[] {
  const reports: RevisionReport[] = [];
  for (const [transaction, revision] of revisions.byTransaction) {
    const written = new Set<number>();
    for (let mop = starts[transaction + 1]! - 1; mop >= starts[transaction]!; mop--) {
      const key = keys[mop]!;
      if (writes[mop] === 0 || written.has(key)) {
        continue;
      }
      written.add(key);
      if (!revisions.byMop.has(mop)) {
        reports.push({ mop, revision });
      }
    }
  }

  // A read of the initial value has no write to order.
  const mopReports = Array.from(revisions.byMop, ([mop, revision]) => ({ mop, revision })).filter(
    ({ mop }) => operands[mop] !== none,
  );
  const writeReports = mopReports.filter(({ mop }) => writes[mop] === 1);
  const readReports = mopReports.filter(({ mop }) => writes[mop] === 0);
  return [...reports, ...writeReports, ...readReports];
}

export function describeMismatch(transactions: Transactions, { first, second }: Mismatch): Omit<Anomaly, 'kind'> {
  const { owners, keys, operands, writes, versions } = transactions;
  const describeReport = ({ mop, revision }: RevisionReport): string => {
    const key = versions.formatKey(keys[mop]!);
    const value = versions.format(operands[mop]!);
    const verb = writes[mop] === 1 ? 'wrote' : 'read';
    return `${txnName(transactions, owners[mop]!)} ${verb} ${key} = ${value} at version ${revision.text}`;
  };
  return {
    sentence: `${describeReport(first)}, but ${describeReport(second)}.`,
    operations: operationIndices(transactions, [owners[first.mop]!, owners[second.mop]!]),
    details: { key: versions.formatKey(keys[first.mop]!) },
  };
}
