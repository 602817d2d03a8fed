// Draws the proof of a transactional anomaly: a cycle in which each transaction must precede the
// next, so that no serial order exists.

import { plural } from '../../base/format.ts';
import { isRecord } from '../../base/value-checks.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import type { Pair } from '../../history/operation.ts';
import { describeEdgeKind } from '../anomaly-descriptions.ts';
import { type Content, type Html, html } from '../html.ts';
import { formatTransaction } from '../micro-operations.ts';
import { outcomeWord } from '../page-data.ts';
import { TimeBars } from '../timeline/time-bars.ts';
import { describeClient, type PairLookup } from './cited-operations.ts';

/** The maximum number of transactions drawn per cycle. The complete cycle is in results.json. */
const maxCycleTransactions = 12;

/** A transaction in a cycle, with the reason it must precede the next one. */
interface CycleMember {
  readonly name: string;
  /** The transaction's invocation and completion. Undefined if the stored history lacks them. */
  readonly pair: Pair | undefined;
  /** The kind of the edge to the next transaction, such as `ww`, `wr` or `rw`. */
  readonly kind: string;
  readonly reason: string;
}

/**
 * Draws a cycle of transactions, showing what each one did and why it precedes the next. Returns
 * null if there is no cycle.
 */
export function cycleDiagram(anomaly: Anomaly, pairOf: PairLookup): Html | null {
  const members = cycleMembers(anomaly, pairOf);
  if (members.length === 0) {
    return null;
  }
  const listed = members.slice(0, maxCycleTransactions);
  const omitted = members.length - listed.length;
  const last = members.at(-1)!;

  const bars = new TimeBars(listed.flatMap(({ pair }) => pair ?? []));
  const rest: Content =
    omitted > 0 ? html`<li class="edge">and ${plural(omitted, 'transaction')} more: see results.json</li>` : null;
  const items = listed.map((member) => [transaction(member, bars), member === last ? null : edge(member, '↓')]);
  const closingEdge = edge(last, `↩ back to ${members[0]!.name}:`);
  return html`<ol class="cycle" aria-label="The cycle">
${items}${rest}${closingEdge}</ol>
${legend(members)}`;
}

function legend(members: readonly CycleMember[]): Html {
  const edgeKinds = [...new Set(members.map(({ kind }) => kind))];
  const entries = edgeKinds.flatMap((kind) => {
    const description = describeEdgeKind(kind);
    return description === null ? [] : [html`<li><b>${kind}</b>: ${description}</li>`];
  });
  return html`<ul class="kinds note">${entries}</ul>`;
}

/**
 * Reads the cycle from an anomaly's details. Their shape is checked, because they may come from a
 * results.json that someone has edited.
 */
function cycleMembers({ details }: Anomaly, pairOf: PairLookup): CycleMember[] {
  const { transactions, edges } = details ?? {};
  if (!Array.isArray(transactions) || !Array.isArray(edges) || transactions.length !== edges.length) {
    return [];
  }
  return transactions.flatMap((entry: unknown, position): CycleMember[] => {
    const next: unknown = edges[position];
    if (!isRecord(entry) || !isRecord(next)) {
      return [];
    }
    const index = entry['completion'] ?? entry['invocation'];
    const pair = typeof index === 'number' ? pairOf(index) : undefined;
    return [{ name: `T${entry['transaction']}`, pair, kind: String(next['kind']), reason: String(next['reason']) }];
  });
}

function transaction({ name, pair }: CycleMember, bars: TimeBars): Html {
  if (pair === undefined) {
    return html`<li class="transaction"><b>${name}</b> missing in the stored history</li>
`;
  }
  const { invocation, completion } = pair;
  const microOperations = formatTransaction(completion?.type === 'ok' ? completion.value : invocation.value);
  const client = html`<span class="note">${describeClient(pair)}, ${outcomeWord(completion?.type ?? 'open')}</span>`;
  const code = html`<span class="code">${microOperations}</span>`;
  return html`<li class="transaction"><b>${name}</b> ${code} ${client}${bars.draw(pair)}</li>
`;
}

function edge({ kind, reason }: CycleMember, arrow: string): Html {
  return html`<li class="edge">${arrow} <b>${kind}</b> ${reason}</li>
`;
}
