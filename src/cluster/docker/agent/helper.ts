import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { ChaosError } from '../../../base/errors.ts';
import type { Delays } from '../../../base/ports/conditions.ts';
import { patientDeadline } from '../../../base/real/patience.ts';

/** A Perl program that does things the agent cannot do from Node.js. It replies to each request with a single line. */
export interface Helper {
  /** Sends a request. If the helper has exited, rejects with the tail of its stderr. */
  ask(request: string): Promise<string>;
}

interface HelperOptions {
  /** The error code, message and remedy to report if the helper exits. */
  readonly problem: readonly [code: string, message: string];
  readonly remedy: string;
  /** Called if the helper exits after it was ready. */
  readonly ended: () => void;
}

/** Starts a helper from the agent's image. Resolves once the helper prints its first line, which signals that it is ready. */
export async function startHelper(
  program: string,
  words: readonly string[],
  { problem: [code, message], remedy, ended }: HelperOptions,
): Promise<Helper> {
  const child = spawn('perl', [`/app/${program}`, ...words]);
  let complaint = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    complaint = (complaint + text).slice(-1000);
  });
  child.on('error', (error) => {
    complaint = error.message;
  });
  child.stdin.on('error', () => undefined);
  const closed = new Promise((resolve) => child.on('close', resolve));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const next = async (): Promise<string> => {
    const { value, done } = await lines.next();
    if (done !== true) return value;
    await closed;
    throw new ChaosError(code, `${message}: ${complaint.trim() || 'the program ended'}`, { remedy });
  };
  await next();
  void closed.then(ended);
  return {
    ask: (request) => {
      child.stdin.write(`${request}\n`);
      return next();
    },
  };
}

/** The helper that answers the system calls which the launcher hands over. The first request starts it, and must come before the node starts. */
export interface LauncherHelper extends Helper {
  readonly isStarted: boolean;
}

export function launcherHelper(): LauncherHelper {
  let helper: Promise<Helper> | null = null;
  return {
    get isStarted() {
      return helper !== null;
    },
    ask: async (request) => {
      helper ??= startHelper('disk-faults.pl', [], {
        problem: ['no-launcher', "the node's system calls cannot be intercepted"],
        remedy: 'the kernel of the engine needs seccomp user notifications and pidfd_getfd (Linux 5.6 or later)',
        // Without the helper, the node's calls would fail. Take down the pod instead, so that the run does not blame the system under test.
        ended: () => process.exit(1),
      });
      return (await helper).ask(request);
    },
  };
}

/** The socket of a keeper (`keeper.ts`), in its own container. */
export const keeperSocket = '/tmp/keeper';
const keeperStartMs = 5000;

/**
 * Returns the helper for the disk of a container that the harness did not create. It is that of the keeper which owns this PID namespace, and which
 * may have been started only a moment ago. Without a keeper, requests have no effect and get empty answers.
 */
export async function guestHelper(): Promise<Helper> {
  if (process.env['RAFT_CHAOS_KEEPER'] !== 'yes') return { ask: async () => '' };
  for (const deadline = patientDeadline(keeperStartMs); ; await sleep(50)) {
    const socket = connect(`/proc/1/root${keeperSocket}`);
    try {
      await once(socket, 'connect');
    } catch (thrown) {
      if (deadline.isOver()) throw thrown;
      continue;
    }
    const lines = createInterface({ input: socket })[Symbol.asyncIterator]();
    return {
      ask: async (request) => {
        socket.write(`${request}\n`);
        return (await lines.next()).value;
      },
    };
  }
}

/** Formats a delay for the helpers: its kind, followed by its parameters in seconds. */
export function delayInWords(delay: Delays): string {
  const { kind, ...numbers } = delay;
  const { ns, minNs, meanNs, maxNs } = numbers as Readonly<Record<string, number | undefined>>;
  const given = [ns, minNs, meanNs, maxNs].filter((number) => number !== undefined);
  return [kind, ...given.map((number) => number / 1e9)].join(':');
}
