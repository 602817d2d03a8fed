// Turns the clues of all predicate reads (`clues.ts`) into orders between transactions.
//
// The dependency graph gets only what holds at every isolation level. The search for an order gets
// more, because its levels all imply read atomic: a transaction that has read from another one sees
// none of the states that this other one replaced. That tells a deleted row from one that has not
// been inserted yet. Likewise, if it has missed one write of another, it sees none.

import { operationIndices, type ReportAnomaly, txnName, type UnreturnedRow, writerOf } from '../analysis.ts';
import { edgeKinds, type GraphBuilder } from '../cycles/graph.ts';
import type { InferredRead } from '../registers/accesses.ts';
import { none } from '../versions.ts';
import type { KnownOrder } from './bounds.ts';
import { type Clue, examineRead, type Rows } from './clues.ts';
import type { PredicateRead } from './predicate-reads.ts';
import { describeClue, explainSighting, type Sighting } from './reasons.ts';
import type { View } from './views.ts';

/**
 * A predicate such as "all rows" concerns every key, so the work may be quadratic. The inference
 * looks at this many states, and at `workPerOperation` more for each read and write.
 */
const maxWork = 2e7;
const workPerOperation = 50;

interface Placement extends Sighting, InferredRead {
  /** A transaction that the reader knew, without which the version would be open, or `none`. */
  readonly known: number;
  /** Whether it rests on read atomic. */
  readonly isNarrowed: boolean;
  /** Whether the read may have seen another version instead. */
  readonly isOpen: boolean;
}

/** The facts from a transaction's reads of single keys and its returned rows. */
interface Knowledge {
  readonly writers: ReadonlySet<number>;
  /** The keys whose initial state it read. It has missed all their writers. */
  readonly initialKeys: ReadonlySet<number>;
  /** The state of each key that it read before it wrote that key. */
  readonly states: ReadonlyMap<number, number>;
}

export class PredicateInference {
  readonly count: number;
  /** For each view, the number of reads of which it has all that matters to its levels. */
  readonly decided: Record<View, number> = { items: 0, repeatable: 0, direct: 0, all: 0 };
  isOverLimit = false;
  readonly #rows: Rows;
  readonly #order: KnownOrder;
  readonly #placements: Placement[] = [];
  /** The reads within the limit, by transaction. Their clues are too many to keep. */
  readonly #reads = new Map<number, PredicateRead[]>();
  readonly #anomalies: Parameters<ReportAnomaly>[] = [];
  #placementsByReader: Map<number, Placement[]> | undefined;

  /** `reads` are sorted by transaction. */
  constructor(reads: readonly PredicateRead[], rows: Rows, order: KnownOrder) {
    this.#rows = rows;
    this.#order = order;
    this.count = reads.length;
    let remainingWork = maxWork + workPerOperation * rows.transactions.owners.length;
    for (const [transaction, own] of Map.groupBy(reads, (read) => read.transaction)) {
      const knowledge = this.#knowledgeOf(transaction);
      this.#reads.set(transaction, own);
      for (const read of own) {
        const { clues, isComplete, work } = examineRead(read, rows, (...anomaly) => this.#anomalies.push(anomaly));
        let [isExact, isPinned] = [isComplete, isComplete];
        for (const clue of clues) {
          const precision = this.#place(clue, knowledge);
          isExact &&= precision !== 'open';
          isPinned &&= precision === 'pinned';
        }
        // A level that allows phantoms needs only the first version that a range may have seen.
        const hasFirst = ({ possible }: Clue): boolean => possible.length === 1 || possible.includes(none);
        const isRange = read.form !== 'absence';
        const isLoose = isComplete && clues.every((clue) => isRange && hasFirst(clue));
        this.decided.items += Number(isLoose);
        this.decided.repeatable += Number(isRange ? isLoose : isExact);
        this.decided.direct += Number(isPinned);
        this.decided.all += Number(isExact);
        remainingWork -= work;
        if (remainingWork < 0) {
          this.isOverLimit = true;
          return;
        }
      }
    }
  }

  report(report: ReportAnomaly): void {
    for (const anomaly of this.#anomalies) {
      report(...anomaly);
    }
  }

  /** Returns what the search for an order must explain, sorted by transaction. */
  inferredReads(view: View): readonly InferredRead[] {
    if (view === 'all') {
      return this.#placements;
    }
    if (view === 'direct') {
      return this.#placements.filter(({ relation }) => relation !== 'wr');
    }
    return (view === 'items' ? [] : this.#placements).flatMap((placement) => {
      const { read, relation, version, isNarrowed } = placement;
      if (read.form === 'absence') {
        return placement;
      }
      return relation !== 'rw' && version !== none && !isNarrowed ? { ...placement, relation: 'wr' as const } : [];
    });
  }

  /** Adds the edges that are certain. See `Analysis.addPredicateEdges`. */
  addEdges(graph: GraphBuilder): void {
    for (const reader of this.#reads.keys()) {
      let helper = none;
      for (const { relation, version } of this.#certainPlacements(reader)) {
        const writer = writerOf(this.#rows.transactions, version);
        if (relation === 'wr') {
          graph.add(writer, reader, edgeKinds.wr);
          continue;
        }
        if (helper === none) {
          helper = graph.addNode();
          graph.add(reader, helper, edgeKinds.rw);
        }
        graph.add(helper, writer, edgeKinds.via);
      }
    }
  }

  /** Returns what a transaction's predicate reads show of the rows that they did not return. */
  unreturnedRows(reader: number): UnreturnedRow[] {
    return this.#cluesOf(reader).map((clue) => ({
      ...clue,
      reader,
      describe: () => describeClue(this.#rows.transactions, clue),
    }));
  }

  /** Explains an edge that a predicate read causes without a search, or returns null. */
  explainEdge(from: number, to: number, kind: 'wr' | 'rw'): string | null {
    const { transactions } = this.#rows;
    const [reader, writer] = kind === 'wr' ? [to, from] : [from, to];
    const certain = this.#certainPlacements(reader);
    const found = [...certain, ...this.#placementsOf(reader)].find(
      ({ relation, version }) =>
        (relation === 'rw') === (kind === 'rw') && version !== none && writerOf(transactions, version) === writer,
    );
    return found === undefined ? null : this.#explain(found, kind, found.version);
  }

  /**
   * Explains that a transaction saw a state before the version `later`, or that version itself if
   * `kind` is `wr`. Returns null unless only a predicate read shows which state it saw.
   */
  explainState(reader: number, later: number, kind: 'wr' | 'rw'): string | null {
    const key = this.#rows.transactions.versions.keys.at(later);
    const found = this.#placementsOf(reader).find(
      (each) => each.relation === 'read' && each.key === key && (each.version === later) === (kind === 'wr'),
    );
    return found === undefined ? null : this.#explain(found, kind, later);
  }

  #explain(placement: Placement, kind: 'wr' | 'rw', version: number): string {
    const { transactions } = this.#rows;
    const { known } = placement;
    const premise = known === none ? '' : ` (it had read from ${txnName(transactions, known)}, which wrote that row)`;
    const doubt = kind === 'wr' && placement.isOpen ? ', or because of a later write' : '';
    return `${explainSighting(transactions, placement, kind, version)}${doubt}${premise}`;
  }

  #cluesOf(reader: number): Clue[] {
    return (this.#reads.get(reader) ?? []).flatMap((read) => examineRead(read, this.#rows, () => undefined).clues);
  }

  #placementsOf(reader: number): readonly Placement[] {
    this.#placementsByReader ??= Map.groupBy(this.#placements, ({ transaction }) => transaction);
    return this.#placementsByReader.get(reader) ?? [];
  }

  #knowledgeOf(transaction: number): Knowledge {
    const { transactions } = this.#rows;
    const { starts, keys, writes, operands, versions } = transactions;
    const writers = new Set<number>();
    const states = new Map<number, number>();
    const initialKeys = new Set<number>();
    const written = new Set<number>();
    for (let mop = starts[transaction]!; mop < starts[transaction + 1]!; mop++) {
      const [key, state] = [keys[mop]!, operands[mop]!];
      if (writes[mop] === 1) {
        written.add(key);
      } else if (!written.has(key) && !versions.absences.has(state) && !this.#rows.isAmbiguous(key)) {
        states.getOrInsert(key, state);
        if (state === none) {
          initialKeys.add(key);
        } else {
          writers.add(writerOf(transactions, state));
        }
      }
    }
    return { writers, states, initialKeys };
  }

  /** Adds the placements of a clue. They name its one version, say all that it says, or less. */
  #place(clue: Clue, { writers, states, initialKeys }: Knowledge): 'pinned' | 'exact' | 'open' {
    const { transactions } = this.#rows;
    const { read, key, all } = clue;
    const state = states.get(key);
    if (state !== undefined && clue.possible.includes(state)) {
      return 'pinned';
    }

    if (clue.possible.length === 1) {
      this.#placements.push(placementOf(clue, 'read', clue.possible[0]!));
      return 'pinned';
    }

    const knownVersions = all.filter((each) => each !== none && writers.has(writerOf(transactions, each)));
    const replaced = this.#order.before(knownVersions);
    const possible = [
      (each: number) => !replaced.has(each),
      (each: number) => !this.#hasWritten(each, initialKeys),
    ].reduce(narrow, clue.possible);
    const isNarrowed = possible.length < clue.possible.length;
    const known = isNarrowed && knownVersions.length > 0 ? writerOf(transactions, knownVersions[0]!) : none;
    const place = (relation: Placement['relation'], version: number) =>
      this.#placements.push(placementOf(clue, relation, version, possible, known));
    if (possible.length === 1) {
      place('read', possible[0]!);
      return 'pinned';
    }
    // Bounds may be too wide to show that the transaction saw two states of this row.
    if (state !== undefined && read.form !== 'absence' && all.includes(state)) {
      this.#reportUnrepeatable(clue, state);
    }
    const { first = none, later, isExact } = this.#order.bounds(possible, all);
    if (first !== none) {
      place('wr', first);
    }
    for (const version of later) {
      place('rw', version);
    }
    return isExact ? 'exact' : 'open';
  }

  /** Whether the writer of a state also wrote one of these keys. */
  #hasWritten(state: number, others: ReadonlySet<number>): boolean {
    if (state === none || others.size === 0) {
      return false;
    }
    const { transactions } = this.#rows;
    const { starts, keys, writes } = transactions;
    const writer = writerOf(transactions, state);
    const start = starts[writer]!;
    return keys.subarray(start, starts[writer + 1]).some((key, i) => writes[start + i] === 1 && others.has(key));
  }

  /** In the graph, the earliest later versions are enough, because they lead to the others. */
  #certainPlacements(reader: number): Placement[] {
    return this.#cluesOf(reader).flatMap((clue) => {
      const { first = none, next } = this.#order.bounds(clue.possible, clue.all);
      const upper = next.map((version) => placementOf(clue, 'rw', version));
      return first === none ? upper : [placementOf(clue, 'wr', first), ...upper];
    });
  }

  #reportUnrepeatable(clue: Clue, state: number): void {
    const { transactions } = this.#rows;
    const { transaction } = clue.read;
    const describe = () => {
      const value = state === none ? 'its initial value' : `the value ${transactions.versions.format(state)}`;
      return {
        sentence: `${describeClue(transactions, clue)}, although another of its reads found that row with ${value}.`,
        operations: operationIndices(transactions, [transaction]),
        details: { key: transactions.versions.formatKey(clue.key) },
      };
    };
    this.#anomalies.push(['internal', transaction, describe]);
  }
}

/** `possible` are the clue's states that remain under read atomic. */
function placementOf(
  clue: Clue,
  relation: Placement['relation'],
  version: number,
  possible = clue.possible,
  known = none,
): Placement {
  const { read, key, isMatch } = clue;
  const [isNarrowed, isOpen] = [possible.length < clue.possible.length, possible.length > 1];
  return { read, key, isMatch, transaction: read.transaction, relation, version, known, isNarrowed, isOpen };
}

/** If nothing would remain, the read contradicts its transaction, as the search will show. */
function narrow(states: readonly number[], mayBeSeen: (state: number) => boolean): readonly number[] {
  const remaining = states.filter(mayBeSeen);
  return remaining.length > 0 ? remaining : states;
}
