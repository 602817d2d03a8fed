// The forms of stack traces, for each runtime: where one begins and ends, and what it says.
// `stack-traces.ts` finds them in a log, and identifies them.

export interface Frame {
  /** The class, package or file that has the function. */
  readonly owner: string;
  /** Absent if the function is anonymous. */
  readonly function?: string | undefined;
  /** The file and the line, such as `Peer.java:12`. */
  readonly source: string;
}

/** An error with its stack. Of a chain of errors, it is the one that says what went wrong. */
export interface ThrownError {
  /** The index of the line that names the error, among the lines of the trace. */
  readonly lineIndex: number;
  /** That line, from the error's type on. */
  readonly text: string;
  readonly type: string;
  /** The innermost first, without those of the runtime. */
  readonly frames: readonly Frame[];
  /** Whether the language reserves this error for mistakes in the program. */
  readonly isProgrammingError: boolean;
}

export interface StackFormat {
  /** Matches the first line by which a trace is recognized. */
  readonly start: RegExp;
  /** Matches the line that names the error, if that comes before `start`. */
  readonly heading?: RegExp;
  /** Whether `line` belongs to the trace that has `lines` so far. */
  readonly continues: (line: string, lines: readonly string[]) => boolean;
  readonly parse: (lines: readonly string[]) => ThrownError | undefined;
  /** How many frames identify an error. */
  readonly topFrames: number;
}

/** The message of an error may have this many lines. */
export const maxMessageLines = 20;
/** Matches a line that is no part of a message: another log entry, or a thread in a dump. */
export const otherEntry = /\b(TRACE|DEBUG|INFO|WARN|WARNING|ERROR|FATAL)\b|^".*" .*\bprio=/;

/** Some loggers print the error at the end of their own line. */
const jvmError =
  /(?:^(?:Exception in thread ".*?" |Caused by: )?|\s(?=\S+(?:Exception|Error)(?::|$)))((?:[a-z_][\w$]*\.)+([A-Z][\w$]*)(?::.*)?)$/;
/** A frame may begin with a class loader and a module, as in `at java.base/java.util.List.get`. */
const jvmFrame = /^\s+at (?:\S*\/)?([\w$.]+)\.([^\s.(]+)\(([^\s()]+|Native Method|Unknown Source)\)/;
const jvmRuntime = /^(java|javax|jdk|sun|com\.sun|scala|kotlin)\./;
const omittedFrames = /^\s+\.\.\. (\d+) (more|common frames omitted)/;

/**
 * The errors that the JVM or a failed assertion throws. IllegalStateException and
 * IllegalArgumentException are left out, because servers also refuse requests with them.
 */
const jvmMistakes = new Set([
  'ArithmeticException',
  'ArrayIndexOutOfBoundsException',
  'ArrayStoreException',
  'AssertionError',
  'ClassCastException',
  'ConcurrentModificationException',
  'IllegalMonitorStateException',
  'IndexOutOfBoundsException',
  'KotlinNullPointerException',
  'MatchError',
  'NegativeArraySizeException',
  'NullPointerException',
  'StackOverflowError',
  'StringIndexOutOfBoundsException',
  'UninitializedPropertyAccessException',
]);

const jvm: StackFormat = {
  start: jvmFrame,
  heading: jvmError,
  continues: (line, lines) => {
    const last = lines.slice(-maxMessageLines).findLast((each) => /^(Caused by: |\s+(at|\.\.\.) )/.test(each));
    const isInMessage = last?.startsWith('Caused by: ') === true && !otherEntry.test(line) && !jvmError.test(line);
    return isInMessage || /^(Caused by: |\s+(at |\.\.\. \d|Suppressed: |Caused by: ))/.test(line);
  },
  parse: parseJvm,
  topFrames: 3,
};

/**
 * Returns the root cause, unless a failed assertion wraps it. A cause omits the frames that it
 * shares with the error before it.
 */
function parseJvm(lines: readonly string[]): ThrownError | undefined {
  let lineIndex = 0;
  let enclosing: RegExpExecArray[] = [];
  let calls: RegExpExecArray[] = [];
  let isSuppressed = false;
  for (const [index, line] of lines.entries()) {
    const call = jvmFrame.exec(line);
    const omitted = omittedFrames.exec(line);
    if (index > 0 && line.startsWith('Caused by: ')) {
      if (jvmError.exec(lines[lineIndex]!)?.[2] === 'AssertionError') {
        break;
      }
      [lineIndex, enclosing, calls, isSuppressed] = [index, calls, [], false];
    } else if (isSuppressed || /^\s+Suppressed: /.test(line)) {
      isSuppressed = true;
    } else if (call !== null) {
      calls.push(call);
    } else if (omitted !== null) {
      calls.push(...enclosing.slice(-Number(omitted[1])));
    }
  }

  const [, text, type] = jvmError.exec(lines[lineIndex]!) ?? [];
  if (text === undefined || type === undefined) {
    return undefined;
  }
  // The compiler numbers lambdas and anonymous classes, and renumbers them after an edit.
  const unnumbered = (name: string): string => name.replaceAll(/\$\d+/g, '');
  const frames = calls
    .filter(([, owner = '']) => !jvmRuntime.test(owner))
    .map(([, owner = '', method = '', source = '']) => {
      return { owner: unnumbered(owner.split('.').at(-1)!), function: unnumbered(method), source };
    });
  // A collection throws this one for a missing element, but a pool also does after a timeout.
  const isMissingElement = type === 'NoSuchElementException' && jvmRuntime.test(calls[0]?.[1] ?? '');
  return { lineIndex, text, type, frames, isProgrammingError: jvmMistakes.has(type) || isMissingElement };
}

const pythonStart = /Traceback \(most recent call last\):$/;
const pythonFrame = /^ {2}File "(.*)", line (\d+), in (.*)$/;
const pythonRuntime = /\/lib\/python[\d.]+\/(?!(site|dist)-packages\/)|^<frozen /;
/** Matches the sentence that Python prints between two chained exceptions. */
export const pythonLink = /^(The above exception was|During handling of the above)/;

const pythonMistakes = new Set([
  'AssertionError',
  'AttributeError',
  'IndexError',
  'KeyError',
  'NameError',
  'RecursionError',
  'TypeError',
  'UnboundLocalError',
  'ZeroDivisionError',
]);

const python: StackFormat = {
  start: pythonStart,
  continues: (line, lines) => {
    const last = lines.findLast((each) => /^\S/.test(each)) ?? '';
    const isUnfinished = pythonStart.test(last) || pythonLink.test(last);
    return isUnfinished || line === '' || pythonLink.test(line);
  },
  parse: parsePython,
  topFrames: 3,
};

/**
 * Returns the last error of a chain. The earlier ones were handled, as when a KeyError is caught
 * and becomes a response that says "not found".
 */
function parsePython(lines: readonly string[]): ThrownError | undefined {
  const start = lines.findLastIndex((line) => pythonStart.test(line));
  const lineIndex = lines.findIndex((line, index) => index > start && /^\S/.test(line));
  const [text, type] = /^(?:[\w<>]+\.)*(\w+)(?::.*)?$/.exec(lines[lineIndex] ?? '') ?? [];
  if (text === undefined || type === undefined) {
    return undefined;
  }
  const frames = lines.slice(start, lineIndex).flatMap((line) => {
    const [, file, number, name = ''] = pythonFrame.exec(line) ?? [];
    if (file === undefined || pythonRuntime.test(file)) {
      return [];
    }
    return { owner: stemOf(file), function: name.startsWith('<') ? undefined : name, source: `${file}:${number}` };
  });
  return { lineIndex, text, type, frames: frames.reverse(), isProgrammingError: pythonMistakes.has(type) };
}

/** `console.error` may print other arguments before the error, even `Error:`. */
const nodeError = /(?<![\w.])(?!\w+: \w*Error\b)(\w*(?:Error|Exception)(?: \[\w+\])?)(?:: .*)?$/;
/** A word such as `new` may precede the function or the location. */
const nodeFrame = /^ +at (?:\w+ (?!\())?(?:([^(/]*?)(?: \[as .*?\])? \()?(?:file:\/\/)?(.+?:\d+):\d+\)?(?: \{|,)?$/;

/**
 * Libraries throw a TypeError or RangeError for bad input, and `fetch` even for a refused
 * connection. So those count only with the messages of V8, or with the codes of Node.js.
 */
const nodeMistakes = [
  /^(ReferenceError|AssertionError)\b|^\w+ \[ERR_(INVALID_ARG_TYPE|OUT_OF_RANGE|BUFFER_OUT_OF_BOUNDS)\]/,
  /^TypeError: (Cannot ((read|set|destructure) propert|convert undefined or null|use 'in')|Assignment to constant)/,
  /^TypeError: .* is not (a function|a constructor|(\w+ )?iterable)\b/,
  /^RangeError: (Maximum call stack size|Invalid (typed )?array length|Offset is outside the bounds|Division by zero)/,
];

const node: StackFormat = {
  start: /^ {2,}at .*(:\d+:\d+|<anonymous>)\)?( \{)?$/,
  heading: nodeError,
  continues: (line) => /^(\s|}$)/.test(line),
  parse: parseNode,
  // The callers depend on which calls have waited for an event, and so on timing.
  topFrames: 1,
};

/**
 * Returns the root cause. Its frames are those of the program or, if it has none, of packages. The
 * errors that it has caused follow, because an error of a socket or a file has neither.
 */
function parseNode(lines: readonly string[]): ThrownError | undefined {
  const isCause = (line: string): boolean => /^\s+\[?cause\]?: /.test(line) && nodeError.test(line);
  const lineIndex = Math.max(0, lines.findLastIndex(isCause));
  const [text = '', type = ''] = nodeError.exec(lines[lineIndex]!) ?? [];
  const all = [...lines.slice(lineIndex), ...lines.slice(0, lineIndex)].flatMap((line) => {
    const [, callee = '', source] = nodeFrame.exec(line) ?? [];
    if (source === undefined || source.startsWith('node:')) {
      return [];
    }
    // V8 names the callback of a timer after the property that holds it.
    const name = /(?:^|\.)(?!_onTimeout$|_onImmediate$)([\w$#]+)$/.exec(callee)?.[1];
    return { owner: stemOf(source.replace(/:\d+$/, '')), function: name, source };
  });
  const own = all.filter(({ source }) => !/[/\\]node_modules[/\\]/.test(source));
  const isProgrammingError = nodeMistakes.some((pattern) => pattern.test(text));
  return { lineIndex, text, type, frames: own.length > 0 ? own : all, isProgrammingError };
}

/** Only the goroutine that panics is `running`, and its stack comes first. */
const go: StackFormat = {
  start: /^goroutine \d+ .*\[running.*\]:$/,
  heading: /^panic: /,
  continues: (line) => /^(\t|\S+\(.*\)$)/.test(line),
  parse: parseGo,
  topFrames: 3,
};

/** A frame has two lines: `example.org/raft.(*log).commit(0xc0)`, and `\t/src/log.go:12 +0x1d`. */
function parseGo(lines: readonly string[]): ThrownError {
  const text = lines[0]!;
  const frames = lines.flatMap((line, index) => {
    const source = /^\t(\S+\.go:\d+)/.exec(lines[index + 1] ?? '')?.[1];
    const callee = line.replace(/\([^()]*\)$/, '');
    if (source === undefined || /^runtime[./]/.test(callee)) {
      return [];
    }
    const name = callee
      .replace(/\/v\d+\./, '.')
      .replace(/^.*\//, '')
      .replaceAll(/[(*)]|\[\.\.\.\]|(\.(func|gowrap)?\d+)+$/g, '');
    const dot = name.lastIndexOf('.');
    return { owner: name.slice(0, Math.max(0, dot)), function: name.slice(dot + 1), source };
  });
  const type = /^panic: runtime error: ([a-z ]*[a-z])/.exec(text)?.[1] ?? 'panic';
  // A panic ends the process, so it is a crash and never merely a logged error.
  return { lineIndex: 0, text, type, frames, isProgrammingError: false };
}

/** The folder and the extension differ between a source file and its build in a container. */
function stemOf(path: string): string {
  return path.replace(/^.*[/\\]/, '').replace(/\.\w+$/, '');
}

export const stackFormats: readonly StackFormat[] = [jvm, python, node, go];
