import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { buffer } from 'node:stream/consumers';
import { ChaosError, errorCode, UsageError } from '../../base/errors.ts';
import { withLoadScaledTimeout } from '../../base/real/load-scaling.ts';

interface CallOptions {
  /** The standard input of kubectl. */
  readonly input?: string;
  /** Defaults to 30 s. It is extended on an overloaded machine. */
  readonly timeoutMs?: number;
}

/**
 * Calls `kubectl`, which knows every way to log in to a cluster. Each call names the context,
 * because the current one may be production.
 */
export class Kubectl {
  readonly context: string;
  readonly namespace: string;

  /**
   * Throws a UsageError unless `target` is `CONTEXT/NAMESPACE`. The context may contain slashes, as
   * those of EKS do.
   */
  constructor(target: string) {
    const [, context, namespace] = /^(\S.*)\/([a-z\d][a-z\d-]*)$/.exec(target) ?? [];
    if (context === undefined || namespace === undefined) {
      throw new UsageError('bad-option', `--kubernetes: expected CONTEXT/NAMESPACE, found ${JSON.stringify(target)}`, {
        remedy: 'Name both, as in staging/shop. `kubectl config get-contexts` lists the contexts.',
      });
    }
    this.context = context;
    this.namespace = namespace;
  }

  /**
   * Resolves to the output of a call. Rejects with `no-kubectl`, `kubectl-failed` or
   * `kubectl-timeout`.
   */
  run(args: readonly string[], options?: CallOptions): Promise<string> {
    return this.read(args, async (output) => (await buffer(output)).toString(), options);
  }

  /** Like `run`, but parses the output as JSON. */
  async json<T>(args: readonly string[], options?: CallOptions): Promise<T> {
    return JSON.parse(await this.run([...args, '--output=json'], options)) as T;
  }

  /** Like `run`, but passes the output to `consume` as it arrives. */
  async read<T>(
    args: readonly string[],
    consume: (output: AsyncIterable<Buffer>) => Promise<T>,
    { input = '', timeoutMs = 30_000 }: CallOptions = {},
  ): Promise<T> {
    const child = this.spawn(args);
    const call = `kubectl ${args.slice(0, 2).join(' ')} in ${this.context}/${this.namespace}`;
    const remedy = `Check the cluster with \`raft-chaos doctor --kubernetes ${this.context}/${this.namespace}\`.`;

    let stderr = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      stderr = (stderr + text).slice(-2000);
    });
    const exited = new Promise<void>((resolve, reject) => {
      child.on('error', (error) => reject(errorCode(error) === 'ENOENT' ? notInstalledError() : error));
      child.on('close', (status) => {
        if (status === 0) {
          resolve();
        } else {
          reject(new ChaosError('kubectl-failed', `${call}: ${withoutLogLines(stderr)}`, { remedy }));
        }
      });
    });

    child.stdin.end(input);
    // Drain any output that `consume` leaves unread, such as the padding of an archive. kubectl
    // would fail if it could not write it.
    const consumed = consume(child.stdout.iterator({ destroyOnReturn: false })).finally(() => child.stdout.resume());
    const timeoutError = () => new ChaosError('kubectl-timeout', `${call} timed out`, { remedy });
    try {
      const [result] = await withLoadScaledTimeout(timeoutMs, Promise.all([consumed, exited]), timeoutError);
      return result;
    } finally {
      endCall(child);
    }
  }

  /** Starts a call without a timeout. The caller must limit its own waits, and use `endCall`. */
  spawn(args: readonly string[]): ChildProcessWithoutNullStreams {
    const child = spawn('kubectl', [`--context=${this.context}`, `--namespace=${this.namespace}`, ...args], {
      // Use the older SPDY protocol. After one slow write, kubectl's WebSocket stops sending but
      // stays open.
      env: { ...process.env, KUBECTL_REMOTE_COMMAND_WEBSOCKETS: 'false' },
      // Ctrl-C must not reach kubectl: an interrupted run still heals its faults.
      detached: true,
    });
    child.on('error', () => undefined).stdin.on('error', () => undefined);
    return child;
  }
}

/** Kills kubectl and closes its pipes, which a credential plugin may have inherited. */
export function endCall(child: ChildProcessWithoutNullStreams): void {
  child.kill('SIGKILL');
  for (const stream of child.stdio) {
    stream?.destroy();
  }
}

/**
 * Removes the lines that kubectl logs for each retry, such as `E1227 08:00:00.000000 ...`, unless
 * there are no others.
 */
function withoutLogLines(stderr: string): string {
  return stderr.replace(/^.*\b\w+\.go:\d+\].*$/gm, '').trim() || stderr.trim();
}

function notInstalledError(): ChaosError {
  return new ChaosError('no-kubectl', 'kubectl is not on the PATH', {
    remedy: 'Install it: https://kubernetes.io/docs/tasks/tools/',
  });
}
