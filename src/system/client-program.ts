import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { shortenError } from '../base/error-text.ts';
import { tryParseJson } from '../base/value-checks.ts';
import { notSentCode } from '../history/operation-traits.ts';
import type { ClusterInfo } from './cluster-info.ts';
import type { ClientFactory } from './definition.ts';
import { clientExitedCode, NotLeader, Refused, startingClients, type TestedNode } from './tested-node.ts';

/**
 * The client factories that `clientProgram` has created. They start real processes, so they cannot
 * be used in a simulation.
 */
export const clientPrograms = new WeakSet<ClientFactory<object>>();

/**
 * Adapts a client written in any language. The client is a program that reads operations from stdin
 * and writes responses to stdout, one JSON line each (docs/guides/client-programs.md). `command`
 * returns the program and its arguments. Each client runs in its own process.
 */
export function clientProgram<Client extends object>(
  command: (node: TestedNode, cluster: ClusterInfo) => readonly string[],
): ClientFactory<Client> {
  const open: ClientFactory<Client> = async (node, cluster) => {
    const program = new ClientProcess(command(node, cluster));
    // While the node is in this set, timeouts are not blamed on the system under test.
    startingClients.add(node);
    const operations = await program.operations().finally(() => startingClients.delete(node));
    const methods = operations.map((name) => [name, (...args: readonly unknown[]) => program.call(name, args)]);
    // The compiler cannot check that the program implements `Client`. The cast is acceptable
    // because the workload validates every result at run time.
    return { ...Object.fromEntries(methods), close: () => program.close() } as Client;
  };
  clientPrograms.add(open);
  return open;
}

interface PendingRead {
  readonly resolve: (line: string) => void;
  readonly reject: (error: Error) => void;
}

/** How many trailing characters of stderr are shown if the program exits. */
const maxStderrChars = 500;
/**
 * The time limit for a program to print its first line, in milliseconds. An interpreter can take
 * seconds to start on a busy machine.
 */
const startTimeoutMs = 30_000;
/**
 * How long a program may keep running after its stdin is closed, in milliseconds. After that it is
 * killed, because it may be blocked on a dead node and never notice the EOF.
 */
const exitTimeoutMs = 1000;

/**
 * The process of one client. It handles one operation at a time, and fails for good once it exits.
 */
class ClientProcess {
  readonly #name: string;
  readonly #process: ChildProcessByStdio<Writable, Readable, Readable>;
  #pendingRead: PendingRead | null = null;
  #stderr = '';
  #failure: Error | null = null;

  constructor([file = '', ...args]: readonly string[]) {
    this.#name = [file, ...args].join(' ');
    // `detached` starts the program in its own session. Linux can divide CPU time by session, so
    // the program would otherwise have to share the harness's portion on a busy machine.
    this.#process = spawn(file, args, { stdio: ['pipe', 'pipe', 'pipe'], detached: true });
    this.#process.on('error', (error) => this.#fail(`failed to start: ${error.message}`, notSentCode));
    this.#process.on('close', (status, signal) => this.#fail(`exited with ${signal ?? `status ${status}`}`));
    // Ignore a broken pipe, because the program's exit status says more about the cause.
    this.#process.stdin.on('error', () => undefined);

    this.#process.stderr.setEncoding('utf8').on('data', (chunk: string) => {
      this.#stderr = (this.#stderr + chunk).slice(-maxStderrChars);
    });
    createInterface({ input: this.#process.stdout }).on('line', (line) => {
      this.#pendingRead?.resolve(line);
      this.#pendingRead = null;
    });
  }

  /** Resolves to the operation names, which the program prints as its first line. */
  async operations(): Promise<readonly string[]> {
    const timer = setTimeout(
      () => this.#fail(`printed nothing within ${startTimeoutMs / 1000} s`, notSentCode),
      startTimeoutMs,
    );
    const { operations } = await this.#readResponse().finally(() => clearTimeout(timer));
    if (Array.isArray(operations) && operations.every((name) => typeof name === 'string')) {
      return operations;
    }
    this.close();
    throw new Error(`the first line of ${this.#name} has no "operations" array`);
  }

  async call(operation: string, args: readonly unknown[]): Promise<unknown> {
    const response = this.#readResponse();
    this.#process.stdin.write(`${JSON.stringify({ operation, arguments: args })}\n`);

    const { value, notLeader, refused, error, code } = await response;
    const errorCode = typeof code === 'string' ? code : undefined;
    if (notLeader !== undefined && notLeader !== false) {
      throw new NotLeader(typeof notLeader === 'string' ? notLeader : null);
    }
    if (refused !== undefined) {
      throw new Refused(String(refused), errorCode);
    }
    if (error !== undefined) {
      throw Object.assign(new Error(String(error)), { code: errorCode });
    }
    return value;
  }

  close(): void {
    this.#process.stdin.end();
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) {
      return;
    }
    const timer = setTimeout(() => this.#process.kill('SIGKILL'), exitTimeoutMs);
    this.#process.once('close', () => clearTimeout(timer));
  }

  async #readResponse(): Promise<Readonly<Record<string, unknown>>> {
    const line = await new Promise<string>((resolve, reject) => {
      if (this.#failure !== null) {
        throw this.#failure;
      }
      if (this.#pendingRead !== null) {
        throw new Error(`${this.#name} is still busy with an operation`);
      }
      this.#pendingRead = { resolve, reject };
    });

    const response = tryParseJson(line);
    if (typeof response === 'object' && response !== null) {
      return response as Readonly<Record<string, unknown>>;
    }
    throw new Error(`${this.#name} printed a line that is not a JSON object: ${shortenError(line)}`);
  }

  #fail(reason: string, code = clientExitedCode): void {
    const message = [`${this.#name} ${reason}`, this.#stderr.trim()].filter(Boolean).join(': ');
    this.#failure ??= Object.assign(new Error(message), { code });
    this.#pendingRead?.reject(this.#failure);
    this.#pendingRead = null;
    this.close();
  }
}
