import type { FileStatus, FileSyscalls, FileSystem, OpenFlags } from '../../base/ports/file-system.ts';
import type { ProgramMachine } from '../nodejs/sim-process.ts';
import type { TracedFileCall } from './file-explainer.ts';

/** The maximum length of a file's contents in a trace, in characters. */
const maxPreviewChars = 100;

interface Call {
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
  const openFiles = new Map<unknown, OpenFile>();
  const record = ({ name, args }: Call, result: unknown, error?: string): void => {
    const [first, second, third] = args;
    const file: OpenFile | undefined =
      name === 'open' ? { path: String(first), flags: second as OpenFlags, offset: 0 } : openFiles.get(first);
    if (name === 'status' && file !== undefined && error === undefined) {
      file.size = (result as FileStatus).bytes;
    }
    if (untracedCalls.has(name)) {
      return;
    }
    if (name === 'open' && file !== undefined && error === undefined) {
      openFiles.set(result, file);
    }
    const isTruncating = name === 'open' && file?.flags.truncate === true;
    const data = name === 'write' ? third : result;
    const entry: TracedFileCall = {
      time: trace.nowNs(),
      what: 'file',
      node,
      path: file?.path ?? String(first),
      call: isTruncating ? 'empty' : name === 'write' && file?.flags.sync === true ? 'write-sync' : name,
      ...((name === 'rename' || name === 'link') && { to: String(second) }),
      ...(name === 'truncate' && { bytes: Number(second) }),
      ...(data instanceof Uint8Array && { bytes: data.length, text: previewText(data) }),
      ...(data instanceof Uint8Array && file !== undefined && advance(file, { name, args }, data.length)),
      ...(error !== undefined && { error }),
    };
    trace.append(`${JSON.stringify(entry)}\n`);
  };
  // A call that is pending when the process exits may still take effect, so it must be traced.
  const pendingCalls = new Set<Call>();
  machine.eventLoop.onEnd(() => {
    for (const call of pendingCalls) {
      record(call, undefined, 'interrupted');
    }
    pendingCalls.clear();
  });
  return {
    provide: files.provide,
    callSync: (name, ...args) => {
      const call = { name, args };
      pendingCalls.add(call);
      try {
        const result = files.callSync(name, ...args);
        record(call, result);
        return result;
      } catch (error) {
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

/** Follows the offset of a read or write, and returns what the call shows of the file's size. */
function advance(file: OpenFile, { name, args: [, position, length] }: Call, bytes: number): { end?: number } {
  const end = Number(position ?? file.offset) + bytes;
  if (position === null) {
    file.offset = end;
  }
  if (name === 'write') {
    return file.flags.append ? {} : { end };
  }
  const size = file.size ?? (bytes < Number(length) && !file.flags.append ? end : undefined);
  return size === undefined ? {} : { end: size };
}

/**
 * Returns the end of the data on one line, or an empty string if it is binary. New data is usually
 * at the end, whether a program appends to a file or replaces it.
 */
function previewText(data: Uint8Array): string {
  const text = new TextDecoder()
    .decode(data.subarray(-4 * maxPreviewChars))
    .replaceAll(/\s+/g, ' ')
    .trim();
  if (/\p{Cc}/u.test(text)) {
    return '';
  }
  return text.length > maxPreviewChars ? `...${text.slice(-maxPreviewChars)}` : text;
}
