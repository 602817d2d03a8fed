// A *pair* tests one place where a monitor reports a violation. It plays one short scene several
// times, and changes one value in it: once so that the rule is broken, and then so that it is just
// kept. test/raft-rules/pairs.test.ts fails if the sources have a report that no test expects.

import { expect, it } from 'vitest';
import type { RuleViolation } from '../../../src/checker/protocol.ts';

/** Monitors report a violation, null for none, or only a problem if they check a single rule. */
export type Report = (violation: RuleViolation | string | null) => void;

/**
 * Returns the function that defines pairs for a monitor. `create` is called anew for each value.
 * The first report for the `wrong` value must be `expected`, which also names the test. There must
 * be no report for any `allowed` value.
 */
export function pairsFor<Subject>(create: (report: Report) => Subject) {
  return <const Wrong, const Allowed extends readonly [unknown, ...unknown[]]>(
    expected: string,
    { wrong, allowed }: { readonly wrong: Wrong; readonly allowed: Allowed },
    play: (subject: Subject, value: Wrong | Allowed[number]) => void,
  ): void => {
    const reportsFor = (value: Wrong | Allowed[number]): string[] => {
      const reports: string[] = [];
      const subject = create((violation) => {
        if (violation !== null) {
          reports.push(typeof violation === 'string' ? violation : `${violation.rule}: ${violation.sentence}`);
        }
      });
      play(subject, value);
      return reports;
    };

    it(expected, () => {
      expect(reportsFor(wrong)[0]).toBe(expected);
      for (const value of allowed) {
        expect(reportsFor(value), `with ${JSON.stringify(value)}`).toEqual([]);
      }
    });
  };
}

export function repeat(count: number, action: (index: number) => void): void {
  for (let index = 0; index < count; index++) {
    action(index);
  }
}
