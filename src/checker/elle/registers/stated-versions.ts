import { addToList } from '../../../base/multimap.ts';
import type { Anomaly } from '../../verdict.ts';
import { nameOf, operationsOf } from '../analysis.ts';
import type { Transactions } from '../transactions.ts';
import { compareStated, type StatedVersion } from './stated.ts';
import type { VersionEdge } from './version-order.ts';
import { none } from './versions.ts';

/** A version number (a revision or timestamp) that the database reported for one read or write. */
interface Statement {
  readonly micro: number;
  readonly stated: StatedVersion;
}

/** Two contradictory statements by the database about a key: two versions for the same value, or the same version for two values. */
export interface Mismatch {
  readonly first: Statement;
  readonly second: Statement;
}

export interface StatedOrder {
  /** For each key, an edge from each reported version to the next. */
  readonly edges: ReadonlyMap<number, readonly VersionEdge[]>;
  readonly mismatches: readonly Mismatch[];
}

/** Returns the version order reported by the database. */
export function statedOrder(transactions: Transactions): StatedOrder {
  const { operands, owners, versions } = transactions;
  const mismatches: Mismatch[] = [];
  const byVersion = new Map<number, Statement>();
  for (const second of statementsOf(transactions)) {
    const version = operands[second.micro] as number;
    const first = byVersion.get(version);
    if (first === undefined) byVersion.set(version, second);
    else if (compareStated(first.stated, second.stated) !== 0) mismatches.push({ first, second });
  }
  const byKey = new Map<number, Statement[]>();
  for (const [version, statement] of byVersion) {
    const key = versions.keys.at(version);
    addToList(byKey, key, statement);
  }
  const edges = new Map<number, VersionEdge[]>();
  for (const [key, statements] of byKey) {
    statements.sort((a, b) => compareStated(a.stated, b.stated));
    const ofKey: VersionEdge[] = [];
    statements.forEach((second, at) => {
      const first = statements[at - 1];
      if (first === undefined) return;
      if (compareStated(first.stated, second.stated) === 0) {
        mismatches.push({ first, second });
        return;
      }
      ofKey.push({
        from: operands[first.micro] as number,
        to: operands[second.micro] as number,
        by: [owners[first.micro] as number, owners[second.micro] as number],
        stated: [first.stated.text, second.stated.text],
      });
    });
    if (ofKey.length > 0) edges.set(key, ofKey);
  }
  return { edges, mismatches };
}

/**
 * Returns all version numbers that the database reported, with those for writes before those for reads. If it reported one number for a whole
 * transaction, that number applies to the transaction's last write to each key.
 */
function statementsOf({ stated, begins, writes, keys, operands }: Transactions): Statement[] {
  const statements: Statement[] = [];
  for (const [transaction, version] of stated.byTransaction) {
    const written = new Set<number>();
    for (let micro = (begins[transaction + 1] as number) - 1; micro >= (begins[transaction] as number); micro--) {
      const key = keys[micro] as number;
      if (writes[micro] === 0 || written.has(key)) continue;
      written.add(key);
      if (!stated.byMicro.has(micro)) statements.push({ micro, stated: version });
    }
  }
  const single = [...stated.byMicro].filter(([micro]) => operands[micro] !== none);
  for (const isWrite of [1, 0]) {
    for (const [micro, version] of single) if (writes[micro] === isWrite) statements.push({ micro, stated: version });
  }
  return statements;
}

/** Describes two contradictory statements. */
export function describeMismatch(transactions: Transactions, { first, second }: Mismatch): Omit<Anomaly, 'kind'> {
  const { owners, keys, operands, writes, versions } = transactions;
  const said = ({ micro, stated }: Statement): string => {
    const key = versions.keyText(keys[micro] as number);
    const value = versions.text(operands[micro] as number);
    const did = writes[micro] === 1 ? 'wrote' : 'read';
    return `${nameOf(transactions, owners[micro] as number)} ${did} ${key} = ${value} at version ${stated.text}`;
  };
  return {
    sentence: `${said(first)}, but ${said(second)}.`,
    operations: operationsOf(transactions, [owners[first.micro] as number, owners[second.micro] as number]),
    details: { key: versions.keyText(keys[first.micro] as number) },
  };
}
