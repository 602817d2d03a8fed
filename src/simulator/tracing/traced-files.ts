import type { FileStatus, FileSyscalls, FileSystem, OpenFlags } from '../../base/ports/file-system.ts';
import { redact } from '../../base/secrets/secrets.ts';
import type { ProgramMachine } from '../nodejs/sim-process.ts';
import type { TracedFileCall } from './file-explainer.ts';

/** The maximum length of a file's contents in a trace, in characters. */
const maxPreviewChars = 100;

interface FileCall {
  readonly name: keyof FileSyscalls;
  readonly args: readonly unknown[];
}

interface OpenFile {
  readonly path: string;
  readonly flags: OpenFlags;
  offset: number;
  /** The file's size in bytes, if the program has asked for it. */
  size?: number;
}

/** Calls that do not read or change file data. */
const untracedCalls = new Set<keyof FileSyscalls>(['close', 'status', 'setStatus', 'list']);

/**
 * Wraps a simulated machine's file system so that its calls are added to the node's trace and
 * appear in reports.
 */
export function traceFileSystem(machine: Pick<ProgramMachine, 'node' | 'files' | 'trace' | 'eventLoop'>): FileSystem {
  const { node, files, trace } = machine;
  if (trace === undefined || trace === null) {
    return files;
  }

  const describer = new CallDescriber();
  const record = (call: FileCall, result: unknown, error?: string): void => {
    const description = describer.describe(call, result, error);
    if (description !== null) {
      const entry: TracedFileCall = { time: trace.nowNs(), what: 'file', node, ...description };
      trace.append(`${JSON.stringify(entry)}\n`);
    }
  };

  // A call that is pending when the process exits may still take effect, so it must be traced.
  const pendingCalls = new Set<FileCall>();
  machine.eventLoop.onEnd(() => {
    for (const call of pendingCalls) {
      record(call, undefined, 'interrupted');
    }
    pendingCalls.clear();
  });

  return {
    provide: files.provide,
    ownContent: files.ownContent,
    callSync: (name, ...args) => {
      const call = { name, args };
      pendingCalls.add(call);
      try {
        const result = files.callSync(name, ...args);
        record(call, result);
        return result;
      } catch (error) {
        // If the process died during the call, it has been recorded as interrupted already.
        if (pendingCalls.has(call)) {
          record(call, undefined, (error as NodeJS.ErrnoException).code ?? 'EIO');
        }
        throw error;
      } finally {
        pendingCalls.delete(call);
      }
    },
    callAsync: (name, args, done) => {
      const call = { name, args };
      pendingCalls.add(call);
      files.callAsync(name, args, (outcome) => {
        pendingCalls.delete(call);
        if (outcome.ok) {
          record(call, outcome.value);
        } else {
          record(call, undefined, outcome.error.code);
        }
        done(outcome);
      });
    },
  };
}

/**
 * Describes calls for the trace. Most calls name only a descriptor, so this class tracks the open
 * files to know their paths.
 */
class CallDescriber {
  readonly #openFiles = new Map<unknown, OpenFile>();

  /** Returns null for a call that is not traced. */
  describe(call: FileCall, result: unknown, error?: string): Omit<TracedFileCall, 'time' | 'what' | 'node'> | null {
    const { name, args } = call;
    const file = this.#fileOf(call);
    if (file !== undefined && error === undefined) {
      if (name === 'open') {
        this.#openFiles.set(result, file);
      } else if (name === 'status') {
        file.size = (result as FileStatus).bytes;
      }
    }
    if (untracedCalls.has(name)) {
      return null;
    }

    const subject = { path: file?.path ?? String(args[0]), call: tracedName(name, file) };
    if (name === 'rename' || name === 'link') {
      return { ...subject, to: String(args[1]), error };
    }
    if (name === 'truncate') {
      return { ...subject, bytes: Number(args[1]), error };
    }

    // The data is the last argument of `write(fd, position, bytes)`, and the result of `read`.
    const data = name === 'write' ? args[2] : result;
    if (data instanceof Uint8Array) {
      const end = file && advance(file, call, data.length);
      return { ...subject, bytes: data.length, text: previewText(data), end, error };
    }
    return { ...subject, error };
  }

  #fileOf({ name, args }: FileCall): OpenFile | undefined {
    if (name !== 'open') {
      return this.#openFiles.get(args[0]);
    }
    const [path, flags] = args as Parameters<FileSyscalls['open']>;
    return { path, flags, offset: 0 };
  }
}

/**
 * Returns a call's name in the trace. An `open` that discards the file's contents is called
 * `empty`, and a write that is durable at once is called `write-sync`.
 */
function tracedName(name: FileCall['name'], file: OpenFile | undefined): TracedFileCall['call'] {
  if (name === 'open' && file?.flags.truncate === true) {
    return 'empty';
  }
  return name === 'write' && file?.flags.sync === true ? 'write-sync' : name;
}

/**
 * Updates the file's offset after a read or write. For a write, returns the offset at which it
 * ended. For a read, returns the size of the file. Returns undefined if that number is not known,
 * as for a write in append mode.
 */
function advance(file: OpenFile, { name, args: [, position, length] }: FileCall, bytes: number): number | undefined {
  const end = Number(position ?? file.offset) + bytes;
  if (position === null) {
    file.offset = end;
  }
  if (name === 'write') {
    return file.flags.append ? undefined : end;
  }
  const hasReachedEnd = bytes < Number(length) && !file.flags.append;
  return file.size ?? (hasReachedEnd ? end : undefined);
}

const maxRedactedBytes = 4096;

/**
 * Returns the end of the data on one line, or an empty string if it is binary. New data is usually
 * at the end, whether a program appends to a file or replaces it.
 */
function previewText(data: Uint8Array): string {
  // Redact a much longer tail than is shown, because `redact` would miss a secret whose beginning
  // has been cut off.
  const tail = new TextDecoder().decode(data.subarray(-maxRedactedBytes));
  const text = redact(tail)
    .slice(-4 * maxPreviewChars)
    .replaceAll(/\s+/g, ' ')
    .trim();
  // A control character (Cc) is taken as a sign of binary data.
  if (/\p{Cc}/u.test(text)) {
    return '';
  }
  return text.length > maxPreviewChars ? `...${text.slice(-maxPreviewChars)}` : text;
}
