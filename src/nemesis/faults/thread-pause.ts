// `pause:method=thread` stops one thread of a node at a system call, while its other threads run.
// That widens a race from microseconds to seconds: when the thread resumes, it acts on state that
// it read before the pause.
//
// At a random instant, nearly every thread is idle. But programs log when their state changes, so
// the thread is stopped at one of the node's next log lines. A node that logs too little is stopped
// at its next intercepted system call of any kind, which is usually a file operation.

import { shortenError } from '../../base/error-text.ts';
import { UsageError } from '../../base/errors.ts';
import { deadlineAfter, pollUntil } from '../../base/ports/clock.ts';
import type { Watch } from '../../cluster/breakpoints.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { counted, type Evidence, type Fault, type FaultTarget } from '../nemesis.ts';
import { parseNumberOption } from '../options.ts';
import { targetedNodes } from '../targets.ts';

/**
 * The thread stops at the n-th log line after the fault begins. This is the largest n, and about
 * the number of lines that an election prints.
 */
export const maxLine = 8;
const lineTimeoutMs = 3000;
const pollIntervalMs = 50;

export function pausesThread({ name, options }: { name: string; options: Readonly<Record<string, string>> }): boolean {
  return name === 'pause' && options['method'] === 'thread';
}

export function createThreadPause(target: FaultTarget, cluster: Cluster): Fault {
  const { breakpoints, clock } = cluster;
  const nodes = targetedNodes(target, cluster);
  const nth = parseNumberOption('pause', 'line', String(target['line']), 1, maxLine);
  const holdThread = breakpoints?.holdThread;
  if (!holdThread) {
    throw new UsageError('bad-plan', 'this cluster cannot pause single threads', {
      remedy: 'Use --backend docker with --nemesis pause:method=thread.',
    });
  }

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
    let watch = await holdThread(node, { event: 'log *', nth });
    const deadline = deadlineAfter(clock, lineTimeoutMs);
    if ((await pollUntil(clock, pollIntervalMs, deadline, () => poll(node, watch))) === null) {
      await watch.end();
      watch = await holdThread(node, { event: '*' });
    }
    watches.set(node, watch);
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
