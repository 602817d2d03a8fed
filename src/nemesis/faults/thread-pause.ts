// `pause:method=thread` stops one thread of a node at a system call, while its other threads run.
// That widens a race from microseconds to seconds: when the thread resumes, it acts on state that
// it read before the pause.
//
// At a random instant, nearly every thread is idle. But programs log when their state changes, so
// the thread is stopped at one of the node's next log lines. A node that logs too little is stopped
// at its next intercepted system call of any kind, which is usually a file operation. A target
// without `line` stops that at once, and so takes over the thread that waits at a breakpoint.

import { shortenError } from '../../base/error-text.ts';
import { UsageError } from '../../base/errors.ts';
import { deadlineAfter, pollUntil } from '../../base/ports/clock.ts';
import type { Watch } from '../../cluster/breakpoints.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { counted, type Evidence, type Fault, type NemesisSpec, type RunOutline, requirePort } from '../nemesis.ts';

/**
 * The thread stops at the n-th log line after the fault begins. This is the largest n, and about
 * the number of lines that an election prints.
 */
export const maxLine = 8;
const lineTimeoutMs = 3000;
const pollIntervalMs = 50;

export function validateThreadPause({ options: { method } }: NemesisSpec, run: RunOutline): void {
  if (method === 'thread' && !run.runsProcesses) {
    const remedy = 'Use that backend, or omit method=thread. Simulated nodes have no threads.';
    throw new UsageError('wrong-backend', '--nemesis pause:method=thread requires --backend docker', { remedy });
  }
  // The thread is held in a system call, and meanwhile the kernel cannot suspend its process.
  const rival = run.nemeses.find((other) => other.mayPause || (other.stopsBy === 'suspension' && !other.holdsThread));
  if (method === 'thread' && rival !== undefined) {
    const message = `--nemesis pause:method=thread cannot run with ${rival.name}, which suspends whole processes`;
    throw new UsageError('bad-option', message, { remedy: 'Give each a run of its own with --nemesis.' });
  }
}

export function createThreadPause(
  target: { nodes: readonly string[]; line?: number | undefined },
  cluster: Cluster,
): Fault {
  const { breakpoints, clock } = cluster;
  const { nodes, line: nth } = target;
  const holdThread = requirePort(breakpoints?.holdThread, 'pause single threads', 'docker');

  // For each node, its breakpoint, and the system call at which a thread has stopped.
  const watches = new Map<string, Watch>();
  const heldAt = new Map<string, string>();
  const poll = async (node: string, watch: Watch): Promise<string | null> => {
    for (const event of await watch.take()) {
      heldAt.set(node, event);
    }
    return heldAt.get(node) ?? null;
  };
  const hold = async (node: string): Promise<void> => {
    if (nth !== undefined) {
      const watch = await holdThread(node, { event: 'log *', nth });
      const deadline = deadlineAfter(clock, lineTimeoutMs);
      if ((await pollUntil(clock, pollIntervalMs, deadline, () => poll(node, watch))) !== null) {
        return void watches.set(node, watch);
      }
      await watch.end();
    }
    watches.set(node, await holdThread(node, { event: '*' }));
  };
  const release = async ([node, watch]: [string, Watch]): Promise<void> => {
    await poll(node, watch);
    await watch.end();
  };

  return {
    description: `${nodes.join(' ')} (one thread)`,
    verb: 'pause a thread of',
    effects: [{ kind: 'paused', nodes }],
    // The cluster need not make progress during this fault: a leader with one stuck thread may
    // still send heartbeats, which prevent an election.
    leavesQuorum: false,
    hit: nodes,
    inject: async () => {
      await Promise.all(nodes.map(hold));
      return { evidence: [], effective: heldAt.size > 0, observed: {} };
    },
    heal: async () => {
      await Promise.all([...watches].map(release));
      return evidenceOf(nodes, heldAt);
    },
  };
}

function evidenceOf(nodes: readonly string[], heldAt: ReadonlyMap<string, string>): Evidence {
  const evidence = nodes.map((node) => {
    const event = heldAt.get(node);
    return event === undefined
      ? `${node}: no thread logged or changed a file, so none was paused`
      : `${node}: a thread waited before ${shortenError(event)}`;
  });
  return { evidence, ...counted(heldAt.size), observed: { paused: [...heldAt.keys()] } };
}
