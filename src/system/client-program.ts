import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { notSentCode } from '../checker/health/unsent.ts';
import type { ClusterPlan, OpenClient } from './definition.ts';
import { programEnded, Refused, startingPrograms, type TestedNode } from './tested-node.ts';

/**
 * Adapts a client written in any language. The client is a program that reads operations from stdin and writes responses to stdout, one JSON line
 * each (docs/client-programs.md). `command` returns the program and its arguments. Each client runs in its own process.
 */
export function clientProgram<Typed extends object>(
  command: (node: TestedNode, cluster: ClusterPlan) => readonly string[],
): OpenClient<Typed> {
  return async (node, cluster) => {
    const program = new ClientProcess(command(node, cluster));
    startingPrograms.add(node);
    const operations = await program.operations().finally(() => startingPrograms.delete(node));
    const calls = operations.map((name) => [name, (...values: readonly unknown[]) => program.call(name, values)]);
    // The compiler cannot check that the program implements `Typed`. The cast is acceptable because the workload validates every result at run time.
    return { ...Object.fromEntries(calls), close: () => program.close() } as Typed;
  };
}

interface Waiting {
  readonly resolve: (line: string) => void;
  readonly reject: (error: Error) => void;
}

/** How many trailing characters of stderr are shown if the program exits. */
const shownErrorLength = 500;
/** The time limit for a program to print its first line, in milliseconds. An interpreter can take seconds to start on a busy machine. */
const startMs = 30_000;
/**
 * How long a program may keep running after its stdin is closed, in milliseconds. After that it is killed, because it may be blocked on a dead node
 * and never notice the EOF.
 */
const endMs = 1000;

class ClientProcess {
  readonly #name: string;
  readonly #process: ChildProcessByStdio<Writable, Readable, Readable>;
  #waiting: Waiting | null = null;
  #errorOutput = '';
  #failure: Error | null = null;

  constructor([file = '', ...words]: readonly string[]) {
    this.#name = [file, ...words].join(' ');
    // `detached` starts the program in its own session. Linux can divide CPU time by session, so the program would otherwise have to share the
    // harness's portion on a busy machine.
    this.#process = spawn(file, words, { stdio: ['pipe', 'pipe', 'pipe'], detached: true });
    this.#process.on('error', (error) => this.#end(`cannot be started: ${error.message}`, notSentCode));
    this.#process.on('close', (status, signal) => this.#end(`ended with ${signal ?? `status ${status}`}`));
    // Ignore a broken pipe, because the program's exit status says more about the cause.
    this.#process.stdin.on('error', () => undefined);
    this.#process.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#errorOutput = (this.#errorOutput + text).slice(-shownErrorLength);
    });
    createInterface({ input: this.#process.stdout }).on('line', (line) => {
      this.#waiting?.resolve(line);
      this.#waiting = null;
    });
  }

  /** Resolves to the operation names, which the program prints as its first line. */
  async operations(): Promise<readonly string[]> {
    const timer = setTimeout(() => this.#end(`printed nothing within ${startMs / 1000} s`, notSentCode), startMs);
    const { operations } = await this.#nextAnswer().finally(() => clearTimeout(timer));
    if (Array.isArray(operations) && operations.every((name) => typeof name === 'string')) return operations;
    this.close();
    throw new Error(`the first line of ${this.#name} has no list "operations"`);
  }

  async call(operation: string, values: readonly unknown[]): Promise<unknown> {
    const answer = this.#nextAnswer();
    this.#process.stdin.write(`${JSON.stringify({ operation, arguments: values })}\n`);
    const { value, refused, error, code } = await answer;
    const stable = typeof code === 'string' ? code : undefined;
    if (refused !== undefined) throw new Refused(String(refused), stable);
    if (error !== undefined) throw Object.assign(new Error(String(error)), { code: stable });
    return value;
  }

  close(): void {
    this.#process.stdin.end();
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    const timer = setTimeout(() => this.#process.kill('SIGKILL'), endMs);
    this.#process.once('close', () => clearTimeout(timer));
  }

  async #nextAnswer(): Promise<Readonly<Record<string, unknown>>> {
    const line = await new Promise<string>((resolve, reject) => {
      if (this.#failure !== null) throw this.#failure;
      if (this.#waiting !== null) throw new Error(`${this.#name} is still busy with an operation`);
      this.#waiting = { resolve, reject };
    });
    const answer = parsed(line);
    if (typeof answer === 'object' && answer !== null) return answer as Readonly<Record<string, unknown>>;
    throw new Error(`${this.#name} printed a line that is no JSON object: ${line.slice(0, shownErrorLength)}`);
  }

  #end(how: string, code = programEnded): void {
    const message = [`${this.#name} ${how}`, this.#errorOutput.trim()].filter(Boolean).join(': ');
    this.#failure ??= Object.assign(new Error(message), { code });
    this.#waiting?.reject(this.#failure);
    this.#waiting = null;
    this.close();
  }
}

function parsed(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return null;
  }
}
