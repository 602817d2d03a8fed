// Draws a linearizability violation as Porcupine does, with one lane for each client:
//
//   client 1   [1 write(1)]   [2 write(2)]
//   client 2                                 [read() → 1: impossible]

import { truncateMiddle } from '../../base/format.ts';
import { isRecord } from '../../base/value-checks.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import { type Operation, type Pair, recordedPosition } from '../../history/operation.ts';
import { formatTimeOf, previewValue } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import { formatTransaction } from '../micro-operations.ts';
import { outcomeWord } from '../page-data.ts';
import { describeClient, type PairLookup } from '../sections/cited-operations.ts';

/**
 * An operation's role in the diagram of a linearizability violation:
 * - `impossible`: no valid order of operations can explain its result.
 * - `source`: it wrote the value that the impossible read returned.
 * - `newer`: it overwrote that value before the read.
 * - `other`: it is shown only for context and is not highlighted.
 */
type OperationRole = 'impossible' | 'source' | 'newer' | 'other';

const captions: Readonly<Record<OperationRole, string | null>> = {
  impossible: 'impossible',
  source: 'the value that was read',
  newer: 'the newer value',
  other: null,
};

interface LaneOperation {
  readonly pair: Pair;
  readonly role: OperationRole;
  readonly isRead: boolean;
  /**
   * The operation's one-based position in the longest valid linearization that the checker found,
   * and the object's state after it. Null if the operation is not part of that linearization.
   */
  readonly step: { readonly number: number; readonly state: string } | null;
}

/**
 * Draws a linearizability violation, with one lane of operations per client. The numbers on the
 * operations show the longest valid linearization that the checker found before it got stuck.
 * Returns null for other anomalies.
 *
 * The diagram is an HTML table, so that its columns resize to fit their text.
 */
export function clientLanes(anomaly: Anomaly, pairOf: PairLookup): Html | null {
  const linearization = parseLinearization(anomaly.details ?? {});
  if (linearization === null) {
    return null;
  }
  const operations = laneOperations(linearization, pairOf);
  const axis = new Axis(operations.map(({ pair }) => pair));
  const rows = assignLanes(operations, axis).map((lane) => axis.laneRow(lane));
  return html`<div class="scroll from-end" role="group" aria-label="Operations by client" tabindex="0"><table class="client-lanes"><tbody>
${rows}${axis.spacerRow()}</tbody></table></div>
<p class="note">${legend(linearization)}</p>
`;
}

/**
 * The longest valid linearization that the checker found, as read back from an anomaly's details.
 * It mirrors the checker's `ReportedOrder`, but its values are not trusted, because the run's files
 * may have been edited.
 */
interface PartialLinearization {
  /** The number of earlier steps that `steps` leaves out. */
  readonly skippedSteps: number;
  readonly steps: readonly { readonly operation: number; readonly state: string }[];
  /** The history indices of the operations that cannot come next. */
  readonly stuck: readonly number[];
  /** The history indices of the operations with the roles `source` and `newer`, or null. */
  readonly source: number | null;
  readonly newer: number | null;
  readonly reads: readonly unknown[];
}

function parseLinearization({ order }: Readonly<Record<string, unknown>>): PartialLinearization | null {
  if (!isRecord(order)) {
    return null;
  }
  const { earlier: skippedSteps, steps, stuck, source, newer, reads } = order;
  return {
    skippedSteps: Number(skippedSteps),
    steps: (Array.isArray(steps) ? steps : []).filter(isRecord).map(({ operation, state }) => {
      return { operation: Number(operation), state: String(state) };
    }),
    stuck: (Array.isArray(stuck) ? stuck : []).map(Number),
    source: typeof source === 'number' ? source : null,
    newer: typeof newer === 'number' ? newer : null,
    reads: Array.isArray(reads) ? reads : [],
  };
}

function laneOperations(
  { skippedSteps, steps, stuck, source, newer, reads }: PartialLinearization,
  pairOf: PairLookup,
): LaneOperation[] {
  // If an operation has several roles, the later assignments below take precedence.
  const roles = new Map<number, OperationRole>();
  for (const { operation } of steps) {
    roles.set(operation, 'other');
  }
  for (const operation of stuck) {
    roles.set(operation, 'impossible');
  }
  if (source !== null) {
    roles.set(source, 'source');
  }
  if (newer !== null) {
    roles.set(newer, 'newer');
  }

  return [...roles].flatMap(([operation, role]) => {
    const pair = pairOf(operation);
    const stepIndex = steps.findIndex((step) => step.operation === operation);
    const step = stepIndex < 0 ? null : { number: skippedSteps + stepIndex + 1, state: steps[stepIndex]!.state };
    return pair === undefined ? [] : [{ pair, role, step, isRead: reads.includes(operation) }];
  });
}

function legend({ steps }: PartialLinearization): string {
  const time = 'Time runs from left to right, not to scale.';
  const last = steps.at(-1);
  if (last === undefined) {
    return time;
  }
  return `The numbers show the longest valid linearization. The state after it is ${last.state}. ${time}`;
}

/** Divides the table into columns, with a boundary at the start and end of each operation. */
class Axis {
  readonly #events: readonly Operation[];

  constructor(pairs: readonly Pair[]) {
    const events = pairs
      .flatMap((pair) => [pair.invocation, definiteCompletion(pair)])
      .filter((event) => event !== null);
    this.#events = [...new Set(events)].sort((a, b) => recordedPosition(a) - recordedPosition(b));
  }

  /**
   * Returns the columns that an operation spans. An operation with no known end extends to the last
   * column.
   */
  span(pair: Pair): { readonly from: number; readonly to: number } {
    const from = this.#events.indexOf(pair.invocation);
    const end = definiteCompletion(pair);
    const to = end === null ? this.#events.length : Math.max(from + 1, this.#events.indexOf(end));
    return { from, to };
  }

  /** Places a lane's operations in their columns, and fills the gaps with empty cells. */
  laneRow(lane: readonly LaneOperation[]): Html {
    const cells: Content[] = [];
    let column = 0;
    for (const operation of lane) {
      const { from, to } = this.span(operation.pair);
      cells.push(gapCell(from - column), operationCell(operation, to - from));
      column = to;
    }
    cells.push(gapCell(this.#events.length - column));
    return html`<tr><th scope="row">${describeClient(lane[0]!.pair)}</th>${cells}</tr>
`;
  }

  /** An invisible row that gives each column a minimum width. */
  spacerRow(): Html {
    return html`<tr class="axis" aria-hidden="true"><td></td>${this.#events.map(() => html`<td></td>`)}</tr>`;
  }
}

function gapCell(columns: number): Html | null {
  return columns > 0 ? html`<td colspan="${columns}"></td>` : null;
}

/** Returns an operation's completion, or null if the operation may still take effect later. */
function definiteCompletion({ completion }: Pair): Operation | null {
  return completion === null || completion.type === 'info' ? null : completion;
}

/**
 * Groups operations into lanes by client, sorted by start. A client's overlapping operations go
 * into separate lanes.
 */
function assignLanes(operations: readonly LaneOperation[], axis: Axis): LaneOperation[][] {
  const lanes: LaneOperation[][] = [];
  for (const operation of operations.toSorted((a, b) => axis.span(a.pair).from - axis.span(b.pair).from)) {
    const { from } = axis.span(operation.pair);
    const client = describeClient(operation.pair);
    const freeLane = lanes.find((lane) => {
      const { pair } = lane.at(-1)!;
      return describeClient(pair) === client && axis.span(pair).to <= from;
    });
    if (freeLane === undefined) {
      lanes.push([operation]);
    } else {
      freeLane.push(operation);
    }
  }
  return lanes;
}

function operationCell(operation: LaneOperation, columns: number): Html {
  const { pair, role, step } = operation;
  const number = step === null ? null : html`<b>${step.number}</b> `;
  const call = html`<span class="code">${number}${formatCall(operation)}</span>`;
  const caption = captions[role];
  const note = caption === null ? null : html`<small>${caption}</small>`;
  const classes = definiteCompletion(pair) === null ? `call ${role} open` : `call ${role}`;
  return html`<td colspan="${columns}"><div class="${classes}" title="${tooltip(operation)}">${call}${note}</div></td>`;
}

function tooltip({ pair: { invocation, completion }, step }: LaneOperation): string {
  const { index } = completion ?? invocation;
  const times =
    (invocation.fileTime ?? invocation.time) === undefined
      ? ''
      : `, ${formatTimeOf(invocation)} – ${formatTimeOf(completion)}`;
  const outcome = outcomeWord(completion?.type ?? 'open');
  const state = step === null ? '' : `; the state after it is ${step.state}`;
  return `operation ${index}${times}, ${outcome}${state}`;
}

/** Describes a call, such as `write(1)` or `read() → 1`. */
function formatCall({ pair: { invocation, completion }, isRead }: LaneOperation): string {
  const { f, value: input } = invocation;
  const format = (value: unknown): string =>
    f === 'txn' ? formatTransaction(value) : truncateMiddle(previewValue(value), 28);

  // Show a value only once if the invocation and the completion both have it: as the result of a
  // read, or as the argument of any other operation.
  const isSame = JSON.stringify(completion?.value) === JSON.stringify(input);
  const hasInput = input !== null && input !== undefined && !(isRead && isSame);
  const call = `${f}(${hasInput ? format(input) : ''})`;

  if (completion === null || completion.type === 'info') {
    return `${call} → ?`;
  }
  if (completion.type === 'fail') {
    return `${call} → ${completion.error?.code ?? 'failed'}`;
  }
  const hasOutput = completion.value !== undefined && (isRead || !isSame);
  return hasOutput ? `${call} → ${format(completion.value)}` : call;
}
