import { abbreviate, formatCount, formatElapsed, formatList, plural } from '../../base/format.ts';
import { isServed } from '../../history/operation-traits.ts';
import type { FailingOperation } from '../../history/settlement.ts';
import type { ClientCall } from '../monitors/call-monitor.ts';
import type { Poll } from './settle.ts';

/**
 * The last poll of a condition whose operations kept failing for `durationNs` of an `activity`,
 * such as `final reads`. `failures` are among `calls`, and there is at least one.
 */
export function describeFailures(
  failures: readonly ClientCall[],
  calls: readonly ClientCall[],
  durationNs: number,
  activity: string,
): Poll {
  const failing = summarizeFailures(failures, calls).sort((a, b) => b.failed - a.failed);
  const nodes = [...new Set(failing.map(({ node }) => node))].sort();
  const kinds = formatList([...new Set(failing.map(({ f }) => f))]);
  const summary = `${kinds} still failed on ${formatList(nodes)} after ${formatElapsed(durationNs)} of ${activity}`;
  const sentence = `${summary}: ${formatList(abbreviate(failing, 3, describeShare))}.`;
  return { gaps: [{ sentence, nodes, failing: failing[0] }], summary, evidence: 'last-failures', isLast: true };
}

function describeShare({ f, node, key, failed, attempted }: FailingOperation): string {
  return `${formatCount(failed)} of ${plural(attempted, 'call')} of ${f}${key === undefined ? '' : ` for ${key}`} on ${node}`;
}

/** Sums up the failures for each node and kind of operation. */
function summarizeFailures(failures: readonly ClientCall[], calls: readonly ClientCall[]): FailingOperation[] {
  const lastOfEach = new Map(failures.map((call) => [`${call.node} ${call.f}`, call]));
  return [...lastOfEach.values()].map((last) => {
    const { node, f, keys, completion } = last;
    const isAlike = (call: ClientCall): boolean => call.node === node && call.f === f;
    const failed = failures.filter(isAlike);
    const attempts = calls.filter(isAlike);

    // Blame a key if there are at least three failures, all of them involve that key, and a call
    // without the key was served.
    const isToBlame = (key: string): boolean =>
      failed.length > 2 &&
      failed.every((call) => call.keys.includes(key)) &&
      attempts.some((call) => isServed(call.outcome) && !call.keys.includes(key));
    const key = keys.find(isToBlame);
    const attempted = attempts.filter((call) => key === undefined || call.keys.includes(key)).length;
    const { code = '', message = '' } = completion.error ?? {};
    return { node, f, key, failed: failed.length, attempted, code, message };
  });
}
