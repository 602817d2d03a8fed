import { stripVTControlCharacters, styleText } from 'node:util';
import { Help } from 'commander';
import { shortenError } from '../base/error-text.ts';
import { disarmCommands, escapeControl, escapeControlLines, escapeForLog, escapeQuotedWords } from '../base/escape.ts';
import { Interrupt, terminationSignals } from '../base/interrupt.ts';
import type { LoopbackServer } from '../base/real/loopback-server.ts';
import { withPasteableCommands } from '../base/real/pasteable-commands.ts';
import { type CheckOutcome, checkMarks, type Validity } from '../checker/verdict.ts';
import { bigintReplacer } from '../history/formats/json.ts';

const eraseLineSequence = '\r\u001b[2K';

/** The interval in milliseconds between status lines when the output goes to a log, as in CI. */
const logIntervalMs = 10_000;

export const defaultWidth = 100;

export interface Row {
  /** Printed as it is, so it must be escaped already. */
  readonly label: string;
  readonly text: string;
  readonly isVerbatim?: true;
  /** A verdict never shortens this row to fit its limit of lines. */
  readonly isUncut?: true;
}

/**
 * Prints results to standard output and everything else to standard error. Control characters are
 * escaped, because the text may come from an untrusted file. Only verdicts are coloured.
 */
export class Terminal {
  static #hasPrintedJson = false;
  readonly #isTty = process.stderr.isTTY === true;
  /** The status line that is on the screen. Empty if there is none. */
  #status = '';
  #lastLogMs = performance.now();

  /**
   * Resets the flag that limits a command to printing one JSON document. Called at the start of
   * each command, because tests run several commands in the same process.
   */
  static reset(): void {
    Terminal.#hasPrintedJson = false;
  }

  /** Prints a line without wrapping, so that a command or a path can be copied. */
  print(line: string): void {
    this.#writeLine(process.stdout, escapeLine(line));
  }

  /** Prints wrapped text after a label. Further lines are indented as far as the first. */
  printText(label: string, text: string): void {
    this.#writeLine(process.stdout, wrapAfterLabel(escapeControl(label), text));
  }

  /**
   * Prints the verdict and its reason. `valid` is null if the harness failed before it reached a
   * verdict.
   */
  printVerdict(valid: Validity | null, summary: string): void {
    this.printRows([verdictRow(valid, summary)]);
  }

  printCheck(outcome: CheckOutcome, name: string, reason: string): void {
    this.printRows([checkRow(outcome, name, reason)]);
  }

  printRows(rows: readonly Row[]): void {
    for (const { label, text, isVerbatim } of rows) {
      this.#writeLine(
        process.stdout,
        isVerbatim ? escapeLine(label + escapeQuotedWords(text)) : wrapAfterLabel(label, text),
      );
    }
  }

  /**
   * Prints a run in one line, with a verdict column. Only the first line of `summary` is shown,
   * truncated to fit the terminal. `valid` is null if the run was not checked.
   */
  printRow(valid: Validity | null, name: string, summary: string): void {
    const label = rowLabel(valid, name);
    const firstLine = escapeControl(summary.replace(/\r?\n.*/s, ''));
    this.#writeLine(process.stdout, label + shortenError(firstLine, terminalWidth() - widthOf(label)));
  }

  /**
   * Prints the `--json` document. Only the first call in a command prints anything, so that
   * standard output stays valid JSON. An error that occurs afterwards appears only on standard
   * error.
   */
  printJson(document: unknown): void {
    if (Terminal.#hasPrintedJson) {
      return;
    }
    Terminal.#hasPrintedJson = true;
    this.#erase();
    process.stdout.write(`${escapeForLog(JSON.stringify(document, bigintReplacer, 2))}\n`);
  }

  /** Prints a progress message. */
  log(line: string): void {
    this.#writeLine(process.stderr, escapeLine(line));
  }

  /** Prints a progress message that is prose, and so may be wrapped. */
  logText(text: string): void {
    const lines = wrap(escapeControlLines(withPasteableCommands(text)), terminalWidth(process.stderr) - 2);
    this.#writeLine(process.stderr, lines.join('\n  '));
  }

  /**
   * Prints a progress message after a label, and wraps it at semicolons where possible. If the
   * output is not a terminal, this postpones the next periodic status line, whose only purpose is
   * to show that the program is alive.
   */
  logClauses(label: string, text: string): void {
    const width = terminalWidth(process.stderr) - label.length;
    const lines: string[] = [];
    for (const clause of escapeControl(text).split(/(?<=;) /)) {
      const fits = lines.length > 0 && lines.at(-1)!.length + 1 + clause.length <= width;
      lines.push(...(fits ? [`${lines.pop()} ${clause}`] : wrap(clause, width)));
    }
    for (const [row, line] of lines.entries()) {
      this.log(`${row === 0 ? label : ' '.repeat(label.length)}${line}`);
    }
    this.#lastLogMs = performance.now();
  }

  /**
   * Replaces the status line at the bottom of the terminal. If the output goes to a log, prints the
   * status every ten seconds instead.
   */
  setStatus(line: string): void {
    if (!this.#isTty) {
      const nowMs = performance.now();
      if (line === '' || nowMs - this.#lastLogMs < logIntervalMs) {
        return;
      }
      this.#lastLogMs = nowMs;
      this.log(line);
      return;
    }
    this.#erase();
    this.#status = escapeControl(line).slice(0, Math.max(20, terminalWidth(process.stderr) - 1));
    this.#redraw();
  }

  /** Prints an error and its remedy. */
  printError(error: { readonly message: string; readonly remedy?: string | undefined }): void {
    this.setStatus('');
    this.log(`raft-chaos: ${error.message}`);
    if (error.remedy !== undefined) {
      this.log(`  ${error.remedy}`);
    }
  }

  #writeLine(stream: NodeJS.WriteStream, line: string): void {
    this.#erase();
    // Wrapping may have moved a command to the start of a line.
    stream.write(`${disarmCommands(line)}\n`);
    this.#redraw();
  }

  #erase(): void {
    if (this.#status !== '') {
      process.stderr.write(eraseLineSequence);
    }
  }

  #redraw(): void {
    if (this.#status !== '') {
      process.stderr.write(this.#status);
    }
  }
}

/**
 * Escapes control characters and indents every line after the first. Untrusted text that contains a
 * newline therefore cannot pass for a line of this program's own output.
 */
function escapeLine(text: string): string {
  return escapeControlLines(withPasteableCommands(text)).replaceAll('\n', '\n    ');
}

export function terminalWidth(stream: NodeJS.WriteStream = process.stdout): number {
  return Number(process.env['COLUMNS']) || stream.columns || defaultWidth;
}

/** The least room that text gets, however narrow the terminal and however long its label. */
const minTextWidth = 20;

/**
 * Breaks text at spaces. A path, a command in backticks, and a number with its unit stay whole even
 * if they are too long.
 */
export function wrap(text: string, width: number): string[] {
  const columns = Math.max(width, minTextWidth);
  return text.split('\n').flatMap((line) => (line.length <= columns ? line.trimEnd() : breakLine(line, columns)));
}

/** Matches an indent, a command in backticks, or a number with its unit, such as `5 ms`. */
const unbreakablePattern = /^ +|`[^`]*`|\d (?:m?s|%)(?!\w)/g;

/** Stands in for a space at which no line may break. It is a private-use character. */
const glue = '\ue000';

/** Text is wrapped as commander wraps the help. */
const wrapper = Object.assign(new Help(), { minWidthToWrap: 0 });

function breakLine(line: string, columns: number): string[] {
  const glued = line.replace(unbreakablePattern, (phrase) => phrase.replaceAll(' ', glue));
  return wrapper.boxWrap(glued, columns).replaceAll(glue, ' ').split('\n');
}

export function verdictRow(valid: Validity | null, text: string): Row {
  return { label: `${valid === null ? 'FAILED' : styled(valid, 'word')}  `, text };
}

export function checkRow(outcome: CheckOutcome, name: string, text: string): Row {
  return { label: `  ${styled(outcome, 'mark')} ${name && `${escapeControl(name)}  `}`, text };
}

export function rowLabel(valid: Validity | null, name: string): string {
  const word = valid === null ? '-' : styled(valid, 'word');
  const padding = ' '.repeat('INVALID'.length - widthOf(word));
  return `  ${word}${padding}  ${escapeControl(name)}  `;
}

const widthOf = (text: string): number => stripVTControlCharacters(text).length;

/** Wraps text after a label, with a hanging indent. */
function wrapAfterLabel(label: string, text: string): string {
  return label + wrapBeside(label, text, terminalWidth()).join(`\n${' '.repeat(widthOf(label))}`);
}

/** Returns the lines of a text as they are printed to the right of a label. */
export function wrapBeside(label: string, text: string, width: number): string[] {
  return wrap(escapeControlLines(withPasteableCommands(text)), width - widthOf(label));
}

const verdictStyles = {
  true: { word: 'VALID', color: 'green' },
  false: { word: 'INVALID', color: 'red' },
  unknown: { word: 'UNKNOWN', color: 'yellow' },
  untested: { word: 'UNTESTED', color: 'gray' },
} as const;

function styled(outcome: CheckOutcome, form: 'word' | 'mark'): string {
  const { word, color } = verdictStyles[`${outcome}`];
  const text = form === 'word' ? word : checkMarks[`${outcome}`];
  return styleText(['bold', color], text);
}

/** Runs `work`. The first Ctrl-C requests a graceful stop. The second forces an immediate stop. */
export async function withInterrupt<T>(terminal: Terminal, work: (interrupt: Interrupt) => Promise<T>): Promise<T> {
  const interrupt = new Interrupt();
  const onSignal = (): void => {
    if (interrupt.requested) {
      terminal.log('stopping immediately');
      interrupt.force();
      return;
    }
    terminal.log('stopping gracefully; interrupt again to stop immediately');
    interrupt.request();
  };
  for (const signal of terminationSignals) {
    process.on(signal, onSignal);
  }
  try {
    return await work(interrupt);
  } finally {
    for (const signal of terminationSignals) {
      process.off(signal, onSignal);
    }
  }
}

/** The port on which `raft-chaos serve` listens by default. */
export const defaultServePort = 7240;

/** Prints the server's URL and waits for a signal. */
export async function serveUntilInterrupted(server: LoopbackServer): Promise<void> {
  const terminal = new Terminal();
  terminal.print(server.url);
  terminal.log('open this URL in a browser; press Ctrl-C to stop');
  await new Promise<void>((resolve) => {
    for (const signal of terminationSignals) {
      process.once(signal, () => resolve());
    }
  });
  await server.close();
}
