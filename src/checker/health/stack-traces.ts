// Finds the stack traces in a program's output, and identifies each. As in ClusterFuzz and syzbot,
// an error is identified by its type and its top frames, because its message often has data:
//
//   java.lang.RuntimeException: cannot start
//       at org.example.Peer.start(Peer.java:40)
//       at org.example.Main.main(Main.java:7)
//   Caused by: java.io.EOFException: epoch b       =>  EOFException at Peer.load, Peer.start,
//       at java.io.DataInputStream.readInt(…)          Main.main
//       at org.example.Peer.load(Peer.java:12)
//       ... 2 more

import { shortenError } from '../../base/error-text.ts';
import { mask } from '../mask.ts';
import {
  type Frame,
  maxMessageLines,
  otherEntry,
  type StackFormat,
  stackFormats,
  type ThrownError,
} from './stack-formats.ts';

export interface StackTrace extends Pick<ThrownError, 'type' | 'text' | 'isProgrammingError'> {
  /** The one-based number of the line that names the error. */
  readonly line: number;
  /** The number of its last line. */
  readonly lastLine: number;
  /** The line before the trace, in which a program usually says why it prints it. */
  readonly introduction: string;
  /** The type and the top frames. Absent if no frame says where the bug is. */
  readonly stack: string | undefined;
  /** The file and line of the top frame. */
  readonly source: string | undefined;
}

/** A trace with more lines is cut off, because a log may not fit into memory. */
const maxTraceLines = 5000;
/** A longer line is cut off, because the time to match it may grow faster than its length. */
const maxLineChars = 20_000;

/** Matches colours, and the margin of the errors in an exception group of Python. */
const decoration = /\p{Cc}\[[\d;]*m|^ +\| /gu;

/** Matches a JSON string that has a stack trace, as structured loggers print it. */
const quotedTrace = /\\n(\\t| +)(at |File \\")/;
/** The last string of a line that was cut off has no closing quote. */
const jsonString = /"((?:[^"\\]|\\.)*)"?/g;

/** Reads a log line by line. */
export class StackTraceReader {
  readonly #onTrace: (trace: StackTrace) => void;
  #lineCount = 0;
  /** The last lines before `#open`, among which is the heading of the next trace. */
  #recent: string[] = [];
  #open: { format: StackFormat; firstLine: number; introduction: string; lines: string[] } | undefined;

  constructor(onTrace: (trace: StackTrace) => void) {
    this.#onTrace = onTrace;
  }

  read(rawLine: string): void {
    const line = rawLine.slice(0, maxLineChars).replace(decoration, '').trimEnd();
    this.#lineCount++;
    const open = this.#open;
    if (open !== undefined && open.lines.length < maxTraceLines && open.format.continues(line, open.lines)) {
      open.lines.push(line);
      return;
    }
    this.end();

    const format = stackFormats.find(({ start }) => start.test(line));
    if (format !== undefined) {
      this.#begin(format, line);
      return;
    }
    for (const text of quotedTrace.test(line) ? stringsIn(line) : []) {
      for (const trace of readStackTraces(text.split('\n'))) {
        this.#onTrace({ ...trace, line: this.#lineCount, lastLine: this.#lineCount, introduction: line });
      }
    }
    this.#recent.push(line);
    if (this.#recent.length > maxMessageLines) {
      this.#recent.shift();
    }
  }

  /** Reports the trace that is being read, if any. Call it after the last line. */
  end(): void {
    const open = this.#open;
    this.#open = undefined;
    const error = open?.format.parse(open.lines);
    if (open === undefined || error === undefined) {
      return;
    }
    const { type, text, isProgrammingError, lineIndex } = error;
    const frames = topFramesOf(error).slice(0, open.format.topFrames);
    this.#onTrace({
      type,
      text,
      isProgrammingError,
      line: open.firstLine + lineIndex,
      lastLine: open.firstLine + open.lines.length - 1,
      introduction: open.introduction,
      stack: identify(error, frames),
      source: frames[0]?.source,
    });
  }

  #begin(format: StackFormat, line: string): void {
    const { heading } = format;
    const recent = this.#recent.splice(0);
    const start = heading === undefined ? recent.length : recent.findLastIndex((each) => heading.test(each));
    // Frames without an error of their own are a dump of threads.
    if (start >= 0 && !recent.slice(start + 1).some((each) => otherEntry.test(each))) {
      const lines = [...recent.slice(start), line];
      const firstLine = this.#lineCount - lines.length + 1;
      this.#open = { format, firstLine, introduction: recent[start - 1] ?? '', lines };
    }
  }
}

export function readStackTraces(lines: Iterable<string>): StackTrace[] {
  const traces: StackTrace[] = [];
  const reader = new StackTraceReader((trace) => traces.push(trace));
  for (const line of lines) {
    reader.read(line);
  }
  reader.end();
  return traces;
}

function stringsIn(line: string): string[] {
  return [...line.matchAll(jsonString)].flatMap(([, content]) => {
    try {
      return JSON.parse(`"${content}"`) as string;
    } catch {
      return [];
    }
  });
}

/** Matches a function, class or file that only throws for its caller, such as `logger.Panicf`. */
const thrower = /^_?(d?panic(f|ln|w)?|fatal(f|ln|w)?|assert(ions?|True|False|That|Equals?|NotNull)?|preconditions)$/i;

/** Returns the frames that say where the bug is, the most telling first. */
function topFramesOf({ type, text, frames }: ThrownError): readonly Frame[] {
  // Any code may be the one that finds the heap full.
  if (/^(OutOf)?MemoryError$/.test(type)) {
    return [];
  }
  // A recursion may overflow the stack in any function of its cycle.
  if (/^(StackOverflowError|RecursionError)$/.test(type) || text.startsWith('RangeError: Maximum call stack')) {
    const cycle = Map.groupBy(frames, nameOf);
    return [...cycle.keys()].sort().flatMap((name) => cycle.get(name)!.slice(1, 2));
  }
  const isThrower = ({ owner, function: name = '' }: Frame): boolean => thrower.test(owner) || thrower.test(name);
  return frames.slice(frames.findLastIndex(isThrower) + 1);
}

function identify({ type, text }: ThrownError, frames: readonly Frame[]): string | undefined {
  const [top] = frames;
  if (top === undefined) {
    return undefined;
  }
  // A file has many anonymous functions, which only the message tells apart.
  const error = top.function === undefined ? mask(shortenError(text)).replaceAll(/'[^']*'/g, "'#'") : type;
  return `${error} at ${[...new Set(frames.map(nameOf))].join(', ')}`;
}

function nameOf({ owner, function: name }: Frame): string {
  return [owner, name].filter(Boolean).join('.');
}
