// The *account* of a finding has the facts that the terminal, the page, `summary.md` and
// `junit.xml` all state. They differ only in wording and in how much they have room for.

import { isProtocolRule } from '../checker/protocol.ts';
import type { Anomaly, Finding, Results } from '../checker/verdict.ts';
import type { Explanation } from '../system/explanation.ts';

export interface Account {
  /** Anomalies of the finding's own kind, with their indices in the results, the clearest first. */
  readonly examples: readonly (readonly [index: number, anomaly: Anomaly])[];
  /** The violation of a Raft invariant that led to them. */
  readonly violation: Anomaly | undefined;
  /** Undefined if the run had no faults, or nothing says when the anomalies occurred. */
  readonly faults: FaultAccount | undefined;
}

export interface FaultAccount {
  /**
   * `during` means at an anomaly or just before it, and `at-first` that the anomaly precedes all
   * faults. `Finding.nearby` explains the others.
   */
  readonly when: 'during' | 'at-first' | 'none' | NonNullable<Finding['nearby']>['when'];
  /** Indices into the results' faults. One that the cause blames comes first. */
  readonly indices: readonly number[];
  readonly isAlsoWithout: boolean;
}

export function accountOf({ anomalies, faults }: Results, finding: Finding): Account {
  const listed = finding.anomalies.flatMap((index) => (anomalies[index] ? [[index, anomalies[index]] as const] : []));
  const hasFaults = faults.length > 0 || finding.nearby?.when === 'final-power-cut';
  const isTimed = finding.operations.length > 0 || finding.faults.length > 0;
  return {
    examples: listed.filter(([, { kind }]) => kind === finding.kind),
    violation: listed.find(([, { kind }]) => kind !== finding.kind && isProtocolRule(kind))?.[1],
    faults: hasFaults && isTimed ? faultsOf(finding) : undefined,
  };
}

function faultsOf({ faults, nearby, precedesFaults = false }: Finding): FaultAccount {
  return faults.length > 0
    ? { when: 'during', indices: faults, isAlsoWithout: precedesFaults }
    : {
        when: nearby?.when ?? (precedesFaults ? 'at-first' : 'none'),
        indices: nearby?.faults ?? [],
        isAlsoWithout: false,
      };
}

/** Says in one line how a finding relates to its faults. `names` lists those. */
export function describeFaults({ when, isAlsoWithout }: FaultAccount, names: string): string {
  switch (when) {
    case 'during':
      return isAlsoWithout ? `${names}; also seen without a fault` : names;
    case 'at-first':
      return 'it occurred before the first fault';
    case 'none':
      return 'none was active at the time of the anomaly';
    case 'final-power-cut':
      return `the final power cut of all nodes${names && `; before it: ${names}`}`;
    case 'between':
      return `while the anomaly developed: ${names}`;
    case 'before':
      return `none was active at the time of the anomaly; the last one before it: ${names}`;
  }
}

/** Adds to each finding the fault that its explanation blames. */
export function withBlamedFaults(results: Results, explanations: readonly Explanation[]): Results {
  const findings = results.findings.map((finding, index) => {
    const fault = explanations[index]?.fault;
    return fault === undefined ? finding : { ...finding, faults: [...new Set([fault, ...finding.faults])] };
  });
  return { ...results, findings };
}

/** Describes the event that caused a finding, with its location in the user's code if known. */
export function describeCause(explanation: Explanation | undefined): string | undefined {
  const { text, source } = explanation?.cause ?? {};
  return source === undefined ? text : `${text} (at ${source})`;
}
