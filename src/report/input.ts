import type { Results } from '../checker/verdict.ts';
import type { TestRecord } from '../controller/store/run-folder.ts';
import type { Operation } from '../history/operation.ts';
import type { Explanation } from '../system/explanation.ts';
import type { NodeTrace } from '../system/node-trace.ts';
import type { SystemObserver } from '../system/observer.ts';

/** A history and its checker results. */
export interface AnalyzedHistory {
  readonly results: Results;
  readonly operations: readonly Operation[];
}

/** A checked history that was imported from a file rather than recorded by `raft-chaos run`. */
export interface ImportedHistory extends AnalyzedHistory {
  readonly name: string;
  readonly format: string;
  /** The command that repeats the check. */
  readonly command: string;
  readonly warnings: readonly string[];
}

/** A run as stored in its folder. */
export interface RunData extends AnalyzedHistory {
  readonly test: TestRecord;
  /**
   * The system's observer, which interprets its nodes' traces. It comes from the user's system module, and is undefined if that module is not loaded.
   */
  readonly observer?: SystemObserver | undefined;
}

/** A file in the run's folder. The path is relative and uses `/` as its separator. */
export interface RunFile {
  readonly path: string;
  readonly bytes: number;
}

/** The complete input to a report. The same input always produces byte-identical output. */
export interface ReportInput extends RunData {
  /** The traces, keyed by node. Nodes without a trace are omitted. */
  readonly traces: ReadonlyMap<string, NodeTrace>;
  /** The events that led to the first anomaly. Null if they are unknown. */
  readonly explanation: Explanation | null;
  /** The files to link to. Null if the page will not be stored in the run's folder. */
  readonly files: readonly RunFile[] | null;
}
