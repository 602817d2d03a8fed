import type { Results } from '../checker/verdict.ts';
import type { TestRecord } from '../controller/store/run-folder.ts';
import type { Operation } from '../history/operation.ts';
import type { Explanation } from '../system/explanation.ts';
import type { NodeTrace } from '../system/node-trace.ts';
import type { SystemObserver } from '../system/observer.ts';
import type { RunRows } from './explanation/diagram-data.ts';

/** A history and its checker results. */
export interface AnalyzedHistory {
  readonly results: Results;
  readonly operations: readonly Operation[];
  /**
   * Set if an imported history's timestamps have an unknown unit. They have then been read as
   * seconds, and the report shows them without a unit.
   */
  readonly isUnitless?: boolean;
}

/** A checked history that was imported from a file rather than recorded by `raft-chaos run`. */
export interface ImportedHistory extends AnalyzedHistory {
  readonly name: string;
  readonly format: string;
  /** The command that repeats the check. */
  readonly command: string;
  readonly warnings: readonly string[];
  /** The history that was shrunk to this one. `path` is relative to the report's HTML file. */
  readonly shrunkFrom?: { readonly path: string; readonly operations: number };
}

/** A run as stored in its folder. */
export interface RunData extends AnalyzedHistory {
  readonly test: TestRecord;
  /**
   * Set if `raft-chaos serve` shows a run that has no stored report yet. `silent` means that the
   * run has stopped writing its files.
   */
  readonly live?: 'running' | 'silent';
  /**
   * The system's observer, which interprets its nodes' traces. It comes from the user's system
   * module, and is undefined if that module is not loaded.
   */
  readonly observer?: SystemObserver | undefined;
}

/** A file in the run's folder. The path is relative and uses `/` as its separator. */
export interface RunFile {
  readonly path: string;
  readonly bytes: number;
}

/** A line that a node printed. */
export interface LogLine {
  readonly node: string;
  readonly stream: string;
  /** The line's number in its file, from 1. */
  readonly line: number;
  /**
   * Seconds since the start of the run, negative while the cluster was starting. Null if the time
   * was not recorded.
   */
  readonly time: number | null;
  /** The line of the user's code that printed it, as `file:line`. Empty if that is not known. */
  readonly source: string;
  readonly text: string;
}

/**
 * The output of all nodes in time order. Lines without a time come last. `problems` says which
 * files could not be read in full.
 */
export interface NodeOutput {
  readonly lines: readonly LogLine[];
  readonly problems: readonly string[];
}

/** The complete input to a report. The same input always produces byte-identical output. */
export interface ReportInput extends RunData {
  /** The traces, keyed by node. Nodes without a trace are omitted. */
  readonly traces: ReadonlyMap<string, NodeTrace>;
  /**
   * An explanation lists the events that led to an anomaly. The first few of `results.findings`
   * (groups of anomalies with a common cause) each have an explanation of their first anomaly. A
   * run with an unknown verdict has no findings, but it has one explanation if nodes made no
   * progress.
   */
  readonly explanations: readonly Explanation[];
  readonly output: NodeOutput;
  /** The rows that the sequence diagram shows when no anomaly's explanation is selected. */
  readonly runRows: RunRows;
  /** The files to link to. Null if the page will not be stored in the run's folder. */
  readonly files: readonly RunFile[] | null;
}
