import { spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { ChaosError } from '../../base/errors.ts';
import { withLoadScaledTimeout } from '../../base/real/load-scaling.ts';
import { builtFolder } from '../../base/real/package-folder.ts';

/**
 * The controller's connection to its cleanup watchdog, a child process that removes the cluster if
 * this process exits without calling `dismiss`. The watchdog notices the exit when its stdin
 * closes.
 */
export interface Watchdog {
  /** Stops the watchdog. Must be called after everything has been removed. */
  dismiss(): Promise<void>;
}

/** The cluster that a watchdog guards. Passed to the watchdog as a JSON argument. */
export interface GuardedCluster {
  readonly clusterId: string;
  /** The run ID, included so that the watchdog can be identified in `ps` output. */
  readonly runId: string;
  /**
   * `services` are the ids of containers that the harness did not create, which the watchdog leaves
   * running. `target` is the kubectl context and the namespace, as `CONTEXT/NAMESPACE`.
   */
  readonly platform:
    | { readonly kind: 'docker'; readonly services: readonly string[] }
    | { readonly kind: 'kubernetes'; readonly target: string };
}

const program = 'cluster/watchdog.js';
const startTimeoutMs = 20_000;
const exitTimeoutMs = 2_000;

/** Starts the watchdog and waits until it is ready. Rejects with `no-watchdog`. */
export async function armWatchdog(cluster: GuardedCluster): Promise<Watchdog> {
  const path = join(builtFolder, program);
  // Spawn the watchdog detached, so that it does not receive Ctrl-C or other signals sent to the
  // controller's process group.
  const child = spawn(process.execPath, [path, JSON.stringify(cluster)], {
    detached: true,
    stdio: ['pipe', 'pipe', 'pipe'],
  });
  const exited = new Promise<void>((resolve) => {
    child.once('exit', () => resolve());
    child.once('error', () => resolve());
  });
  // Ignore write errors, because the watchdog may already have exited.
  child.stdin.on('error', () => undefined);

  let stderrTail = '';
  child.stderr.on('data', (text: Buffer) => {
    stderrTail = (stderrTail + text.toString('utf8')).slice(-1000);
  });
  const ready = new Promise((resolve, reject) => {
    child.stdout.once('data', resolve);
    child.once('error', reject);
    child.once('exit', (code) => reject(new Error(stderrTail.trim() || `the process exited with code ${code}`)));
  });
  const timeoutError = () => new Error('timed out waiting for the process to become ready');
  await withLoadScaledTimeout(startTimeoutMs, ready, timeoutError).catch(({ message }: Error) => {
    child.kill('SIGKILL');
    throw new ChaosError('no-watchdog', `failed to start the cleanup watchdog: ${message}`, {
      remedy: 'make sure that this machine can start one more Node.js process',
    });
  });

  // Do not let the watchdog keep this process alive.
  child.unref();
  for (const stream of [child.stdin, child.stdout, child.stderr]) {
    (stream as Socket).unref();
  }

  return {
    dismiss: async () => {
      child.stdin.end('done\n');
      const timeout = setTimeout(() => child.kill('SIGKILL'), exitTimeoutMs);
      child.ref();
      await exited;
      clearTimeout(timeout);
    },
  };
}
