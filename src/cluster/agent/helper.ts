// Starts the agent's helper programs, and talks to them.
//
// One helper injects disk, power and clock faults. For these, the node's program starts under the
// launcher.
//
// For a user's Docker Compose service, that helper runs in an extra container, because it must live
// as long as the service does, whereas agents come and go. In this file, *sidecar* means that extra
// container, and not the agent.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { ChaosError } from '../../base/errors.ts';
import { harnessFiles } from '../../base/harness-files.ts';
import type { DelayDistribution } from '../../base/ports/conditions.ts';
import { loadScaledDeadline } from '../../base/real/load-scaling.ts';

const maxStderrChars = 1000;

/**
 * A Perl program that does things the agent cannot do from Node.js. It replies to each request with
 * a single line.
 */
export interface HelperProcess {
  /** Sends a request. If the helper has exited, rejects with the tail of its stderr. */
  request(line: string): Promise<string>;
}

interface HelperOptions {
  /** The error code, message and remedy to report if the helper exits. */
  readonly code: string;
  readonly message: string;
  readonly remedy: string;
  /** Called if the helper exits after it was ready. */
  readonly onExit: () => void;
}

/**
 * Starts a helper from the agent's image. Resolves once the helper prints its first line, which
 * signals that it is ready.
 */
export async function startHelper(
  program: string,
  args: readonly string[],
  { code, message, remedy, onExit }: HelperOptions,
): Promise<HelperProcess> {
  const child = spawn('perl', [`/app/${program}`, ...args]);
  let stderrTail = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderrTail = (stderrTail + text).slice(-maxStderrChars);
  });
  child.on('error', (error) => {
    stderrTail = error.message;
  });
  child.stdin.on('error', () => undefined);
  const closed = new Promise((resolve) => child.on('close', resolve));

  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const readLine = async (): Promise<string> => {
    const { value, done } = await lines.next();
    if (done !== true) {
      return value;
    }
    await closed;
    // If the helper was killed or could not be spawned, do not report the caller's error, which
    // would blame a missing kernel feature.
    if (child.signalCode !== null || child.pid === undefined) {
      throw new ChaosError('helper-failed', `the helper ${program} failed: ${child.signalCode ?? stderrTail}`);
    }
    throw new ChaosError(code, `${message}: ${stderrTail.trim() || 'the helper process exited'}`, { remedy });
  };

  await readLine();
  void closed.then(onExit);
  return {
    request: (line) => {
      child.stdin.write(`${line}\n`);
      return readLine();
    },
  };
}

/**
 * The helper process that handles the node's intercepted system calls. The first request starts it,
 * and must come before the node starts.
 */
export interface LauncherHelper extends HelperProcess {
  readonly isStarted: boolean;
}

export function launcherHelper(): LauncherHelper {
  let helper: Promise<HelperProcess> | null = null;
  return {
    get isStarted() {
      return helper !== null;
    },
    request: async (line) => {
      helper ??= startHelper('disk-faults.pl', [harnessFiles.source], {
        code: 'no-launcher',
        message: "cannot intercept the node's system calls",
        remedy:
          'Disk, power and clock faults need a Docker host with Linux 5.6 or later, and no other seccomp listener (on WSL 2, set networkingMode=nat in .wslconfig).',
        // Without the helper, the node's calls would fail. Take down the pod instead, so that the
        // run does not blame the system under test.
        onExit: () => process.exit(1),
      });
      return (await helper).request(line);
    },
  };
}

/**
 * The Unix socket on which a Compose service's sidecar (`sidecar.ts`) listens, as a path in the
 * sidecar's container.
 */
export const sidecarSocket = '/tmp/sidecar';
const sidecarStartTimeoutMs = 5000;

/**
 * Connects to the launcher's helper in the sidecar, which may still be starting. Without a sidecar,
 * requests have no effect and get empty responses.
 */
export async function connectToSidecar(): Promise<HelperProcess> {
  if (process.env['RAFT_CHAOS_SIDECAR'] !== 'yes') {
    return { request: async () => '' };
  }
  for (const deadline = loadScaledDeadline(sidecarStartTimeoutMs); ; await sleep(50)) {
    // The agent shares the sidecar's PID namespace, so it sees the sidecar's files through PID 1.
    const socket = connect(`/proc/1/root${sidecarSocket}`);
    try {
      await once(socket, 'connect');
    } catch (thrown) {
      if (deadline.isExpired()) {
        throw thrown;
      }
      continue;
    }

    const lines = createInterface({ input: socket })[Symbol.asyncIterator]();
    return {
      request: async (line) => {
        socket.write(`${line}\n`);
        const { value, done } = await lines.next();
        if (done === true) {
          throw new ChaosError('helper-failed', 'the sidecar closed its connection');
        }
        return value;
      },
    };
  }
}

/** Formats a delay for the helpers: its kind, followed by its parameters in seconds. */
export function formatDelay(delay: DelayDistribution): string {
  const { kind, ...numbers } = delay;
  const { ns, minNs, meanNs, maxNs } = numbers as Readonly<Record<string, number | undefined>>;
  const parameters = [ns, minNs, meanNs, maxNs].filter((number) => number !== undefined);
  return [kind, ...parameters.map((number) => number / 1e9)].join(':');
}
