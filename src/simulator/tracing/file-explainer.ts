import { plural } from '../../base/format.ts';
import type { FileSyscalls } from '../../base/ports/file-system.ts';
import type { DiagramRow } from '../../system/explanation.ts';

/** A trace entry for a system call on a node's disk. Times are in nanoseconds. */
export interface TracedFileCall {
  readonly time: number;
  readonly what: 'file';
  readonly node: string;
  /**
   * The name of the system call. `empty` is an `open` that discards the file's contents, and
   * `write-sync` is a write that is durable at once.
   */
  readonly call: keyof FileSyscalls | 'empty' | 'write-sync';
  readonly path: string;
  /** The new path of a `rename` or `link`. */
  readonly to?: string | undefined;
  /** The number of bytes that were read or written, or the new length of a truncated file. */
  readonly bytes?: number | undefined;
  /**
   * The offset at which a write ended, unless it appended. For a read, the offset at which the file
   * ends, if that is known.
   */
  readonly end?: number | undefined;
  /** The last characters of the data that was read or written, if it is text. */
  readonly text?: string | undefined;
  /** The error code of a failed call, or `interrupted` if the process ended during the call. */
  readonly error?: string | undefined;
}

/** The state of a file that a node has changed, according to the trace. */
interface ChangedFile {
  /** Whether the file has changes that no sync has followed. */
  isUnsynced: boolean;
  /** Whether data that the anomaly is about was written since the file was last synced. */
  isRelevant: boolean;
  /** Whether the file has not been read since its last `open` call. */
  isUnread: boolean;
  /** A lower bound on the file's size in bytes, derived from the node's writes. */
  size: number;
  /**
   * Whether the power was cut while the file had unsynced changes, and it has not been written
   * since.
   */
  isAtRisk: boolean;
}

const unchangedFile = { isUnsynced: false, isRelevant: false, isUnread: false, size: 0, isAtRisk: false };

/** The importance of a row (a line of the explanation), from 1 (essential) to 6 (routine). */
const priorities = { dataLoss: 1, relevant: 2, suspectNode: 3, other: 5 } as const;

/**
 * Describes the nodes' file operations for the explanation in the report. Files that a node only
 * reads, such as those of its program, are omitted.
 */
export class FileCallExplainer {
  /** The changed files, keyed by node and path. */
  readonly #files = new Map<string, ChangedFile>();
  readonly #isRelevant: (text: string) => boolean;
  readonly #suspectNodes: readonly string[];

  /**
   * `isRelevant` tells whether a text mentions the subject of the anomaly. `suspectNodes` are the
   * nodes that may have caused the anomaly, so that all their file operations are of interest.
   */
  constructor(isRelevant: (text: string) => boolean, suspectNodes: readonly string[]) {
    this.#isRelevant = isRelevant;
    this.#suspectNodes = suspectNodes;
  }

  addPowerLoss(node: string): void {
    for (const [key, file] of this.#files) {
      if (key.startsWith(`${node} `)) {
        file.isAtRisk = file.isUnsynced;
      }
    }
  }

  /**
   * Describes a file system call as a row of the anomaly's explanation, or returns null to omit
   * it. Calls must be passed in chronological order.
   */
  explain(timeNs: number, traced: TracedFileCall): DiagramRow | null {
    const file = this.#files.get(`${traced.node} ${traced.path}`);
    if (traced.call === 'open' || traced.call === 'read') {
      return file === undefined ? null : this.#explainRead(timeNs, traced, file);
    }
    return this.#explainChange(timeNs, traced, file ?? { ...unchangedFile });
  }

  #explainRead(timeNs: number, traced: TracedFileCall, file: ChangedFile): DiagramRow | null {
    const { node, call, text = '' } = traced;
    const loss = describeLoss(traced, file);
    const isRoutine = isRoutineRead(traced, file);
    file.isUnread = call === 'open';
    if (isRoutine) {
      return null;
    }

    const row = { timeNs, kind: 'event', nodes: [node], text: describeCall(traced, file, loss) } as const;
    const hasRelevantData = this.#isRelevant(text);
    const lacksRelevantData = file.isRelevant && !hasRelevantData;
    if (loss !== null && (this.#suspectNodes.includes(node) || lacksRelevantData)) {
      return { ...row, priority: priorities.dataLoss, isViolation: true, isDataLoss: true };
    }
    const isRelevant = file.isRelevant || hasRelevantData;
    return { ...row, priority: this.#priorityOf(traced, isRelevant), groupKey: groupKeyOf(traced) };
  }

  #explainChange(timeNs: number, traced: TracedFileCall, file: ChangedFile): DiagramRow {
    const { node, call, path, bytes = 0, text: data = '', error } = traced;
    const isRelevant = file.isRelevant || this.#isRelevant(data);
    // Describe the call first, because its text depends on the file's state before it.
    const text = describeCall(traced, file, null);
    if (error === undefined || error === 'interrupted') {
      this.#applyChange(traced, file);
      file.isRelevant = isRelevant && file.isUnsynced;
    }

    const priority = this.#priorityOf(traced, isRelevant);
    const write = call === 'write' ? { path, bytes } : undefined;
    return { timeNs, kind: 'event', nodes: [node], text, write, priority, groupKey: groupKeyOf(traced) };
  }

  #priorityOf({ node, error }: TracedFileCall, isRelevant: boolean): DiagramRow['priority'] {
    if (isRelevant || error === 'interrupted') {
      return priorities.relevant;
    }
    return this.#suspectNodes.includes(node) ? priorities.suspectNode : priorities.other;
  }

  /** Updates what is known of a file after a call that has changed it, or may have. */
  #applyChange(traced: TracedFileCall, file: ChangedFile): void {
    const { node, call, path, to, error } = traced;
    if (call === 'empty' || call === 'write' || call === 'truncate') {
      file.isUnsynced = true;
    }
    if (error === undefined) {
      file.size = sizeAfter(traced, file.size);
    }
    file.isAtRisk = false;
    if (call === 'sync' && error === undefined) {
      file.isUnsynced = false;
    }

    // The state moves to the new path. The old one stays known, as a file without data.
    if (call === 'rename') {
      this.#files.set(`${node} ${path}`, { ...file, isUnsynced: false, isRelevant: false, size: 0 });
    }
    this.#files.set(`${node} ${to ?? path}`, file);
  }
}

function groupKeyOf({ node, call, path }: TracedFileCall): string {
  return `${node} ${call} ${path}`;
}

/**
 * Whether a call is not worth showing: a successful `open`, or an empty read at the end of a file.
 * An empty first read is shown, because it means that the file is empty.
 */
function isRoutineRead({ call, bytes, error }: TracedFileCall, file: ChangedFile): boolean {
  return error === undefined && (call === 'open' || (bytes === 0 && !file.isUnread));
}

function sizeAfter({ call, bytes = 0, end }: TracedFileCall, size: number): number {
  if (call.startsWith('write')) {
    return Math.max(size, end ?? size + bytes);
  }
  return ['empty', 'truncate', 'remove'].includes(call) ? bytes : size;
}

/**
 * If the call proves that a power cut has shortened the file, returns a clause that describes the
 * loss. Otherwise returns null.
 */
function describeLoss({ bytes, end, error }: TracedFileCall, { isAtRisk, isUnread, size }: ChangedFile): string | null {
  const isEmpty = error === 'ENOENT' || (isUnread && bytes === 0);
  const left = end ?? (isEmpty ? 0 : size);
  if (!isAtRisk || left >= size) {
    return null;
  }
  return `the power cut left ${left} of its ${plural(size, 'byte')}, because they were written without fsync`;
}

function describeCall(
  { node, call, path, to, bytes = 0, text = '', error }: TracedFileCall,
  file: ChangedFile,
  loss: string | null,
): string {
  const size = plural(bytes, 'byte');
  const actions: Readonly<Partial<Record<TracedFileCall['call'], string>>> = {
    open: `opens ${path}`,
    empty: `opens ${path} as an empty file`,
    read: error === undefined ? `reads ${size} from ${path}` : `reads ${path}`,
    write: `writes ${size} to ${path}`,
    'write-sync': `writes and syncs ${size} to ${path}`,
    truncate: `truncates ${path} to ${size}`,
    sync: `syncs ${path}`,
    rename: `renames ${path} to ${to}`,
    link: `links ${path} to ${to}`,
    remove: `removes ${path}`,
    makeDirectory: `creates the directory ${path}`,
    removeDirectory: `removes the directory ${path}`,
  };
  const predicate = actions[call] ?? `${call} ${path}`;
  const action = `${node} ${predicate}`;

  if (error === 'interrupted') {
    return `${action} (interrupted by process exit)`;
  }
  if (loss !== null) {
    return error === undefined ? `${action}: ${loss}` : `${action} (${error}): ${loss}`;
  }
  if (error !== undefined) {
    return `${action}, which fails: ${error}`;
  }

  const warnings: typeof actions = {
    rename: ' without having synced its contents',
    read: ', whose last changes were never synced',
  };
  const warning = file.isUnsynced ? (warnings[call] ?? '') : '';
  const preview = text === '' ? '' : `: ${text}`;
  return `${action}${warning}${preview}`;
}
