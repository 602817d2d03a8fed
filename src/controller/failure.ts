// Names the failure of a run, so that it can be recognized in another: a replay, a smaller run, or
// a run with another seed. A name omits what differs between such runs, such as times and values.

import { familyOf } from '../checker/findings.ts';
import { type Anomaly, lastOutputLine, type Results } from '../checker/verdict.ts';

export interface FindingSummary {
  /**
   * The name that runs with the same bug share: the family of the finding's kind, such as
   * `isolation`, or the error of a crash.
   */
  readonly name: string;
  readonly title: string;
}

/** A run's main anomaly, or null if there are no anomalies. */
export function failureOf({ anomalies }: Pick<Results, 'anomalies'>): Anomaly | null {
  return anomalies[0] ?? null;
}

/**
 * A name that identifies a failure's cause. It consists of the anomaly kind and, for a crash, the
 * last line of output with numbers masked. An unexplained error has its message.
 */
export function failureName({ kind, details }: Anomaly): string {
  if (kind === 'unexplained-error') {
    return `${kind}: ${details?.['error']}`;
  }
  if (kind !== 'node-crash') {
    return kind;
  }
  return `${kind}: ${lastOutputLine(String(details?.output ?? ''))?.replaceAll(/\w*\d\w*/g, '#')}`;
}

/** Names a run's findings so that they can be compared with those of other runs. */
export function summarizeFindings({ findings, anomalies }: Pick<Results, 'findings' | 'anomalies'>): FindingSummary[] {
  return findings.map(({ kind, title, anomalies: [index = -1] }) => {
    const example = anomalies[index];
    if (example?.kind !== 'node-crash' && example?.kind !== 'unexplained-error') {
      return { name: familyOf(kind) ?? kind, title };
    }
    // The data that an error quotes differs from run to run.
    return { name: failureName(example).replace(/(: .*?): [[{].*/, '$1'), title };
  });
}
