/** A verdict: true if everything was checked and found valid, false if there is an anomaly, and `unknown` otherwise. */
export type Validity = true | false | 'unknown';

/** A violation of a guarantee made by the system under test. */
export interface Anomaly {
  /** A standard term, such as `lost`, `duplicated`, `phantom` or `split-brain`. */
  readonly kind: string;
  /** A one-sentence description for readers who know the system but not the checker. */
  readonly sentence: string;
  /**
   * The history indices of the operations that prove the anomaly. The `fail` completion of an operation is listed only if the anomaly is that the
   * operation took effect despite failing.
   */
  readonly operations: readonly number[];
  /** The line numbers of `operations` in the history file. Absent if the history was not read from a file. */
  readonly lines?: readonly number[];
  /** The nodes that exhibit the anomaly, if it is specific to certain nodes. */
  readonly nodes?: readonly string[];
  /** Additional machine-readable details, such as the message and its positions. */
  readonly details?: Readonly<Record<string, unknown>>;
}

export interface CheckerResult {
  readonly valid: Validity;
  /** One sentence that explains why the verdict is invalid or unknown, or what a valid verdict proves. */
  readonly reason: string;
  readonly anomalies: readonly Anomaly[];
  /** The number of additional anomalies omitted from the list, by kind. */
  readonly unlisted?: Readonly<Record<string, number>>;
  /** Counts and other facts for the report. */
  readonly stats?: Readonly<Record<string, unknown>>;
}

/** A fault in a history, with evidence of its effect. */
export interface FaultRecord {
  /** The name of the nemesis, such as `partition`. */
  readonly nemesis: string;
  /** A human-readable description of the fault, such as `n1 n2 | n3 n4 n5`. */
  readonly description: string;
  /**
   * The start and end of injection, followed by the start and end of healing, in nanoseconds since the start of the run. The last two are absent if
   * the fault was never healed.
   */
  readonly startTime: number;
  readonly injectedTime?: number;
  readonly stopTime?: number;
  readonly endTime?: number;
  readonly effective: boolean;
  /** Whether a majority of nodes remained functional throughout the fault. If so, the system is expected to make progress. */
  readonly leavesQuorum: boolean;
  /** The nodes that the fault stopped or cut off from the largest group; absent if unknown. */
  readonly hit?: readonly string[];
  /** The node that acted as the only bridge between the other nodes during the fault. Absent if there was no such node. */
  readonly hub?: string;
  /** The leader when the fault began. Null if there was no leader, and absent if unknown. */
  readonly leader?: string | null;
  /** Number of nodes that served clients. */
  readonly nodeCount?: number;
  /** Observations that prove the fault took effect, one sentence each. */
  readonly evidence: readonly string[];
  /** The indices of the nemesis operations that started and ended the fault. */
  readonly operations: readonly number[];
}

/** The contents of `results.json`. */
export interface Results {
  readonly valid: Validity;
  /** A summary of the verdict, at most a few sentences long. */
  readonly summary: string;
  readonly checkers: Readonly<Record<string, CheckerResult>>;
  readonly anomalies: readonly Anomaly[];
  readonly faults: readonly FaultRecord[];
  /** Warnings about the run: restarts after crashes, gaps in fault coverage, and features that the cluster lacks. Absent for imported histories. */
  readonly warnings?: readonly string[];
  readonly stats: Readonly<Record<string, unknown>>;
}

/** Combines verdicts: false if any is false, otherwise unknown if any is unknown, otherwise true. */
export function mergeValidity(parts: Iterable<Validity>): Validity {
  const all = new Set(parts);
  if (all.has(false)) return false;
  return all.has('unknown') ? 'unknown' : true;
}

/** Returns the name and reason of each checker whose verdict is `unknown`. */
export function inconclusiveCheckers({
  checkers,
}: Pick<Results, 'checkers'>): readonly (readonly [name: string, reason: string])[] {
  return Object.entries(checkers).flatMap(([name, { valid, reason }]) => (valid === 'unknown' ? [[name, reason]] : []));
}

/** One example of each kind of anomaly. */
export function firstOfEachKind(anomalies: readonly Anomaly[]): readonly Pick<Anomaly, 'kind' | 'sentence'>[] {
  const first = new Map<string, string>();
  for (const { kind, sentence } of anomalies) if (!first.has(kind)) first.set(kind, sentence);
  return [...first].map(([kind, sentence]) => ({ kind, sentence }));
}

/** Joins items into an English list, such as `n1, n3 and n4`. */
export function formatList(items: readonly string[]): string {
  const last = items.at(-1) ?? '';
  return items.length < 2 ? last : `${items.slice(0, -1).join(', ')} and ${last}`;
}

/** Formats the first `max` items. If there are more, adds an entry such as `3 more`. */
export function abbreviate<Item>(items: readonly Item[], max: number, format: (item: Item) => string): string[] {
  const listed = items.slice(0, max).map((item) => format(item));
  return items.length > max ? [...listed, `${items.length - max} more`] : listed;
}

/** Formats a count with the singular or plural noun, such as `1 message` or `2 messages`. */
export function pluralize(count: number, noun: string, plural = `${noun}s`): string {
  return `${count} ${count === 1 ? noun : plural}`;
}

/** Turns a reason or an error message into a sentence by capitalizing it and adding a period. */
export function asSentence(text: string): string {
  return `${text.slice(0, 1).toUpperCase()}${text.slice(1)}.`;
}

/** Returns the last non-blank line of a node's output, without its timestamp or trailing period. Returns null if there is none. */
export function lastOutputLine(output: string): string | null {
  const line = output.split('\n').findLast((candidate) => candidate.trim() !== '');
  return line === undefined ? null : line.trim().replace(/^\d{4}-\d\d-\d\d[T ]\S+ |\.$/g, '');
}

const maxListedPerKind = 10;

/** Collects anomalies, listing the first few of each kind and only counting the rest. */
export class AnomalyCollector {
  readonly anomalies: Anomaly[] = [];
  readonly #counts = new Map<string, number>();

  /** Adds an anomaly. `describe` is called only if the anomaly is listed. */
  add(kind: string, describe: () => Omit<Anomaly, 'kind'>): void {
    const count = this.count(kind) + 1;
    this.#counts.set(kind, count);
    if (count <= maxListedPerKind) this.anomalies.push({ kind, ...describe() });
  }

  /** Adds all anomalies from another checker's result, including those that it only counted and did not describe. */
  addAll({ anomalies, unlisted = {} }: Pick<CheckerResult, 'anomalies' | 'unlisted'>): void {
    for (const anomaly of anomalies) this.add(anomaly.kind, () => anomaly);
    for (const [kind, omitted] of Object.entries(unlisted)) this.#counts.set(kind, this.count(kind) + omitted);
  }

  /** Number of anomalies of this kind, listed or not. */
  count(kind: string): number {
    return this.#counts.get(kind) ?? 0;
  }

  /** The anomaly kinds found so far, in order of first appearance. */
  get kinds(): string[] {
    return [...this.#counts.keys()];
  }

  get total(): number {
    let total = 0;
    for (const count of this.#counts.values()) total += count;
    return total;
  }

  counts(): Record<string, number> {
    return Object.fromEntries(this.#counts);
  }

  /** Returns the listed anomalies and the per-kind counts of unlisted ones, in the shape that `CheckerResult` uses. */
  result(): Pick<CheckerResult, 'anomalies' | 'unlisted'> {
    const unlisted: Record<string, number> = {};
    for (const [kind, count] of this.#counts) {
      const listed = this.anomalies.filter((anomaly) => anomaly.kind === kind).length;
      if (count > listed) unlisted[kind] = count - listed;
    }
    return Object.keys(unlisted).length === 0 ? { anomalies: this.anomalies } : { anomalies: this.anomalies, unlisted };
  }

  /** Builds a checker's result. The verdict is false if there are any anomalies. Otherwise, `defaultVerdict` supplies the verdict and its reason. */
  verdict(
    stats: NonNullable<CheckerResult['stats']>,
    defaultVerdict: () => readonly [valid: true | 'unknown', reason: string],
  ): CheckerResult {
    if (this.total > 0) return { valid: false, reason: `anomalies: ${this.formatCounts()}`, ...this.result(), stats };
    const [valid, reason] = defaultVerdict();
    return { valid, reason, anomalies: [], stats };
  }

  /** Formats the count for each kind, such as `2 lost, 1 reordered`. */
  formatCounts(): string {
    return [...this.#counts].map(([kind, count]) => `${count} ${kind}`).join(', ');
  }
}

/** Sorts and deduplicates operation indices. Drops negative indices, which represent the time before the history began. */
export function sortedIndices(...indices: readonly number[]): number[] {
  return [...new Set(indices)].filter((index) => index >= 0).sort((a, b) => a - b);
}
