import type { FileCalls, FileSystem, OpenHow } from '../../base/ports/file-system.ts';
import type { ProgramMachine } from '../nodejs/hosted-process.ts';
import type { TracedFileCall } from './file-story.ts';

/** The maximum length of a file's contents in a trace, in characters. */
const longestText = 100;

interface Call {
  readonly name: keyof FileCalls;
  readonly given: readonly unknown[];
}

/** Calls that say nothing about the data in files. */
const untraced = new Set<keyof FileCalls>(['close', 'status', 'setStatus', 'list']);

/** Wraps a simulated machine's file system so that its calls are added to the node's trace and appear in reports. */
export function tracedFiles(machine: Pick<ProgramMachine, 'node' | 'files' | 'trace' | 'eventLoop'>): FileSystem {
  const { node, files, trace } = machine;
  if (trace === undefined || trace === null) return files;
  const opened = new Map<unknown, { readonly path: string; readonly how: OpenHow }>();
  const record = ({ name, given }: Call, result: unknown, error?: string): void => {
    if (untraced.has(name)) return;
    const [first, second, third] = given;
    const file = name === 'open' ? { path: String(first), how: second as OpenHow } : opened.get(first);
    if (name === 'open' && file !== undefined && error === undefined) opened.set(result, file);
    const isEmptied = name === 'open' && file?.how.empties === true;
    const data = name === 'write' ? third : result;
    const entry: TracedFileCall = {
      ...{ time: trace.nowNs(), what: 'file', node, path: file?.path ?? String(first) },
      call: isEmptied ? 'empty' : name === 'write' && file?.how.syncs === true ? 'write-sync' : name,
      ...((name === 'rename' || name === 'link') && { to: String(second) }),
      ...(name === 'truncate' && { bytes: Number(second) }),
      ...(data instanceof Uint8Array && { bytes: data.length, text: textOf(data) }),
      ...(error !== undefined && { error }),
    };
    trace.append(`${JSON.stringify(entry)}\n`);
  };
  // A call that is under way when the process ends may still take effect, so the trace must have it.
  const underWay = new Set<Call>();
  machine.eventLoop.onEnd(() => {
    for (const call of underWay) record(call, undefined, 'interrupted');
    underWay.clear();
  });
  return {
    provide: files.provide,
    now: (name, ...given) => {
      const call = { name, given };
      underWay.add(call);
      try {
        const result = files.now(name, ...given);
        record(call, result);
        return result;
      } catch (error) {
        if (underWay.has(call)) record(call, undefined, (error as NodeJS.ErrnoException).code ?? 'EIO');
        throw error;
      } finally {
        underWay.delete(call);
      }
    },
    later: (name, given, done) => {
      const call = { name, given };
      underWay.add(call);
      files.later(name, given, (outcome) => {
        underWay.delete(call);
        if (outcome.ok) record(call, outcome.value);
        else record(call, undefined, outcome.error.code);
        done(outcome);
      });
    },
  };
}

/**
 * Returns the end of the data on one line, or an empty string if it is binary. New data is usually at the end, whether a program appends to a file or
 * replaces it.
 */
function textOf(data: Uint8Array): string {
  const text = new TextDecoder()
    .decode(data.subarray(-4 * longestText))
    .replaceAll(/\s+/g, ' ')
    .trim();
  if (/\p{Cc}/u.test(text)) return '';
  return text.length > longestText ? `...${text.slice(-longestText)}` : text;
}
