// The migrations of `results.json`. In version 0, the results of 88866a64e lack nothing.

import type { Migration } from '../../../base/stored-format.ts';
import { type Fields, isRecord, recordOf } from '../../../base/value-checks.ts';
import { categoryOf, severities, severityOf } from '../../../checker/anomaly-kinds.ts';
import { withDiscarded } from './events.ts';
import { mapRecords } from './records.ts';

export const resultsMigrations: readonly Migration[] = [
  fromUnversioned,
  // Version 2 adds optional fields about groups.
  (results) => results,
];

function fromUnversioned(results: Fields): Fields {
  const { checkers, findings, faults } = results;
  const { anomalies } = recordOf(recordOf(checkers)['logs']);
  const logged = Array.isArray(anomalies) ? anomalies.map((line) => ({ kind: String(recordOf(line)['kind']) })) : [];

  const completeFinding = (finding: Fields): Fields => {
    const { kind, related, episode } = finding;
    const all = [String(kind), ...Object.keys(recordOf(related))].map((each) =>
      severityOf(each, categoryOf(each, logged)),
    );
    return {
      ...finding,
      severity: finding['severity'] ?? severities.find((severity) => all.includes(severity)),
      ...(isRecord(episode) && { episode: { ...episode, firstNumber: episode['firstNumber'] ?? episode['number'] } }),
    };
  };
  return { ...results, findings: mapRecords(findings, completeFinding), faults: mapRecords(faults, withDiscarded) };
}
