import { stripVTControlCharacters, styleText } from 'node:util';
import { exitStatus } from '../api/status.ts';
import { escapeControl, escapeControlLines } from '../base/escape.ts';
import { Interrupt, terminationSignals } from '../base/interrupt.ts';
import type { LoopbackServer } from '../base/real/loopback-server.ts';
import type { Validity } from '../checker/verdict.ts';
import { bigintReplacer } from '../history/formats/json.ts';

/** The interval in milliseconds between status lines when the output goes to a log, as in CI. */
const logEveryMs = 10_000;

/**
 * Prints results to standard output and everything else to standard error. Control characters are escaped, because the text may come from an
 * untrusted file. Only verdicts are coloured.
 */
export class Terminal {
  static #hasPrintedJson = false;
  readonly #live = process.stderr.isTTY === true;
  #status = '';
  #loggedMs = performance.now();

  /**
   * Resets the flag that limits a command to printing one JSON document. Called at the start of each command, because tests run several commands in
   * the same process.
   */
  static begin(): void {
    Terminal.#hasPrintedJson = false;
  }

  print(line: string): void {
    this.#erase();
    process.stdout.write(`${shownLine(line)}\n`);
    this.#redraw();
  }

  /** Prints the verdict and its reason. `valid` is null if the harness failed before it could judge. */
  printVerdict(valid: Validity | null, sentence: string): void {
    this.#erase();
    process.stdout.write(`${valid === null ? 'FAILED' : verdictWord(valid)}  ${shownLine(sentence)}\n`);
    this.#redraw();
  }

  /** Prints a run as a list row with a verdict column. `valid` is null if the run was not judged. */
  printListed(valid: Validity | null, line: string): void {
    const word = valid === null ? '-' : verdictWord(valid);
    const blanks = ' '.repeat('INVALID'.length - stripVTControlCharacters(word).length);
    this.#erase();
    process.stdout.write(`  ${word}${blanks}  ${shownLine(line)}\n`);
    this.#redraw();
  }

  /**
   * Prints the `--json` document. Only the first call in a command prints anything, so that standard output stays valid JSON. An error that occurs
   * afterwards appears only on standard error.
   */
  printJson(document: unknown): void {
    if (Terminal.#hasPrintedJson) return;
    Terminal.#hasPrintedJson = true;
    this.#erase();
    process.stdout.write(`${escapeControlLines(JSON.stringify(document, bigintReplacer, 2))}\n`);
  }

  /** Prints a progress message. */
  say(line: string): void {
    this.#erase();
    process.stderr.write(`${shownLine(line)}\n`);
    this.#redraw();
  }

  /** Replaces the status line at the bottom of the terminal. If the output goes to a log, prints the status every ten seconds instead. */
  status(line: string): void {
    if (!this.#live) {
      const nowMs = performance.now();
      if (line === '' || nowMs - this.#loggedMs < logEveryMs) return;
      this.#loggedMs = nowMs;
      this.say(line);
      return;
    }
    this.#erase();
    this.#status = escapeControl(line).slice(0, Math.max(20, (process.stderr.columns ?? 80) - 1));
    this.#redraw();
  }

  /** Prints an error and its remedy. */
  fail(error: { readonly message: string; readonly remedy?: string | undefined }): void {
    this.status('');
    this.say(`raft-chaos: ${error.message}`);
    if (error.remedy !== undefined) this.say(`  ${error.remedy}`);
  }

  #erase(): void {
    if (this.#status !== '') process.stderr.write('\r\u001b[2K');
  }

  #redraw(): void {
    if (this.#status !== '') process.stderr.write(this.#status);
  }
}

/**
 * Escapes control characters and indents every line after the first. Untrusted text that contains a newline therefore cannot pass for a line of this
 * program's own output.
 */
function shownLine(text: string): string {
  return escapeControlLines(text).replaceAll('\n', '\n    ');
}

function verdictWord(valid: Validity): string {
  const [word, colour] =
    valid === 'unknown'
      ? (['UNKNOWN', 'yellow'] as const)
      : valid
        ? (['VALID', 'green'] as const)
        : (['INVALID', 'red'] as const);
  return coloured() ? styleText(['bold', colour], word) : word;
}

/** Whether to use colour. Node 20's `styleText` gets this wrong: it ignores NO_COLOR and does not check for a TTY. */
function coloured(): boolean {
  const { NO_COLOR, FORCE_COLOR } = process.env;
  if (NO_COLOR !== undefined && NO_COLOR !== '') return false;
  if (FORCE_COLOR !== undefined) return FORCE_COLOR !== '0';
  return process.stdout.isTTY === true;
}

/** Runs `work`. The first Ctrl-C requests a graceful stop. The second forces an immediate stop. */
export async function interruptibly<T>(terminal: Terminal, work: (interrupt: Interrupt) => Promise<T>): Promise<T> {
  const interrupt = new Interrupt();
  const onSignal = (): void => {
    if (interrupt.requested) {
      terminal.say('stopping at once');
      interrupt.force();
      return;
    }
    terminal.say('stopping gracefully; interrupt again to stop at once');
    interrupt.request();
  };
  for (const signal of terminationSignals) process.on(signal, onSignal);
  try {
    return await work(interrupt);
  } finally {
    for (const signal of terminationSignals) process.off(signal, onSignal);
  }
}

/** The port on which `raft-chaos serve` listens by default. */
export const servePort = 7240;

/** Prints the server's URL and waits for a signal. */
export async function untilInterrupted(terminal: Terminal, server: LoopbackServer): Promise<number> {
  terminal.print(server.url);
  terminal.say('open it in a browser; Ctrl-C ends it');
  await new Promise<void>((resolve) => {
    for (const signal of terminationSignals) process.once(signal, () => resolve());
  });
  await server.close();
  return exitStatus.valid;
}
