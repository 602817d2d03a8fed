import { ChaosError } from '../../base/errors.ts';
import { patientDeadline } from '../../base/real/patience.ts';
import { enumeration } from '../../checker/verdict.ts';
import { defaultReadyTimeoutMs } from '../../system/define-system.ts';
import type { ClusterPlan, SystemDefinition } from '../../system/definition.ts';
import type { TestedNode } from '../../system/tested-node.ts';
import { awaitStarts, ExitAtStart } from '../startup.ts';
import { lastWords } from './collect.ts';
import { launcherFailure } from './launcher.ts';
import type { Pod } from './make-pods.ts';

export interface ReadinessRequest {
  readonly system: SystemDefinition;
  readonly plan: ClusterPlan;
  /** The nodes, each with the handle that is passed to the system's functions. */
  readonly nodes: readonly { readonly pod: Pod; readonly tested: TestedNode }[];
  /** Called before each attempt. Throws if the cluster has been stopped. */
  readonly throwIfStopped: () => void;
  /** Receives a message every 10 seconds describing what is not ready yet. */
  readonly say: (line: string) => void;
}

const pollMs = 50;
const sayEveryMs = 10_000;
const afterTimeout = 'Read the output of the nodes, and see the conditions and time limits in `ready` of the system.';

/**
 * Waits for every node to be ready, and then for the cluster as a whole. If a node exits or the wait times out, rejects with `node-not-up` or
 * `cluster-not-ready`. The error includes the nodes' last output.
 */
export async function untilReady({ system, plan, nodes, throwIfStopped, say }: ReadinessRequest): Promise<void> {
  const { ready = {} } = system;
  const { node: nodeReady } = ready;
  await awaitStarts(
    nodes.map(({ pod, tested }) =>
      patiently({
        attempt: () => (nodeReady === undefined ? takesConnections(pod, system.port) : nodeReady(tested, plan)),
        timeoutMs: ready.nodeTimeoutMs ?? defaultReadyTimeoutMs,
        throwIfStopped,
        waiting: (reason) => say(`waiting for ${pod.node}: ${reason}`),
        ended: () => endOf(pod, system),
        failed: (reason) => notReady('node-not-up', `${pod.node} is not ready, ${reason}`, [pod], system),
      }),
    ),
  );
  const { cluster: clusterReady } = ready;
  if (clusterReady === undefined) return;
  const pods = nodes.map(({ pod }) => pod);
  await patiently({
    attempt: () =>
      clusterReady(
        nodes.map(({ tested }) => tested),
        plan,
      ),
    timeoutMs: ready.clusterTimeoutMs ?? defaultReadyTimeoutMs,
    throwIfStopped,
    waiting: (reason) => say(`all nodes are ready; waiting for the cluster: ${reason}`),
    ended: () => pods.map((pod) => endOf(pod, system)).find((end) => end !== null) ?? null,
    failed: (reason) =>
      notReady('cluster-not-ready', `all nodes are ready, but the cluster is not, ${reason}`, pods, system),
  });
}

interface Wait {
  readonly attempt: () => Promise<unknown>;
  readonly timeoutMs: number;
  readonly throwIfStopped: () => void;
  readonly waiting: (reason: string) => void;
  /** Describes a node that has exited, or returns null if none has. */
  readonly ended: () => string | null;
  readonly failed: (reason: string) => Promise<ChaosError>;
}

/**
 * Retries `attempt` until it succeeds or times out. The timeout applies even if an attempt hangs, as database drivers sometimes do. It is extended on
 * an overloaded machine. There is no extension if the node is listening on the wrong port, because waiting longer would not help.
 */
async function patiently({ attempt, timeoutMs, throwIfStopped, waiting, ended, failed }: Wait): Promise<void> {
  const deadline = patientDeadline(timeoutMs);
  let problem = 'no answer yet';
  let isWrongPort = false;
  const beginMs = performance.now();
  let sayAtMs = sayEveryMs;
  let settled: 'ready' | 'pending' | 'failed' = 'failed';
  for (;;) {
    throwIfStopped();
    if (settled === 'failed') {
      settled = 'pending';
      Promise.resolve()
        .then(attempt)
        .then(
          () => {
            settled = 'ready';
          },
          (thrown: unknown) => {
            problem = thrown instanceof Error ? thrown.message : String(thrown);
            isWrongPort = thrown instanceof WrongPort;
            settled = 'failed';
          },
        );
    }
    await new Promise((resolve) => setTimeout(resolve, pollMs));
    if ((settled as string) === 'ready') return;
    const end = ended();
    if (end !== null) throw await failed(end);
    const waitedMs = performance.now() - beginMs;
    if (waitedMs > sayAtMs) {
      waiting(`${problem} (at most ${timeoutMs / 1000} s, or longer on a busy machine)`);
      sayAtMs += sayEveryMs;
    }
    const isLate = isWrongPort && waitedMs > timeoutMs;
    if (deadline.isOver() || isLate) throw await failed(`after ${waitInWords(timeoutMs, waitedMs)}: ${problem}`);
  }
}

/** States a wait's time limit, and by how much it has been exceeded if that is more than a second. */
function waitInWords(timeoutMs: number, waitedMs: number): string {
  const moreS = Math.floor((waitedMs - timeoutMs) / 1000);
  return `${timeoutMs / 1000} s${moreS > 0 ? ` and ${moreS} s more on this busy machine` : ''}`;
}

/** Describes how a node exited. Returns null if it is running, or if a supervisor may still restart it. */
function endOf({ node, life }: Pod, { restart }: SystemDefinition): string | null {
  const isOver = life.starts > 0 && !life.alive && (restart === undefined || life.isLeftDead);
  return isOver ? `${node} has ended with status ${life.exitCode}` : null;
}

async function notReady(
  code: string,
  what: string,
  pods: readonly Pod[],
  system: SystemDefinition,
): Promise<ChaosError> {
  const hasExited = pods.some((pod) => endOf(pod, system) !== null);
  await Promise.all(pods.map(({ life }) => life.exitClassified));
  const printed = await Promise.all(
    pods.map(async ({ node, process: { container } }) => {
      const words = await lastWords(container);
      const failure = words === '' ? await launcherFailure(container) : null;
      return failure === null ? `${node} printed: ${words || 'nothing'}` : `${node}: ${failure}`;
    }),
  );
  const message = `${what}\n${printed.join('\n')}`;
  return hasExited && code === 'node-not-up'
    ? new ExitAtStart(message)
    : new ChaosError(code, message, { remedy: afterTimeout });
}

/** Thrown when a node is listening, but not on the address or port that its clients expect. */
class WrongPort extends Error {}

/**
 * Rejects unless the node accepts connections on its client port. The test connection is made from inside the pod, because a forwarded port on the
 * host accepts connections even before the node is listening.
 */
async function takesConnections({ process, link }: Pod, port: number): Promise<void> {
  const { connection } = await process.observe();
  if (connection === 'accepted') return;
  const listening = await link.request('listening', {});
  const ports = [...new Set(listening.map((address) => address.port))];
  const hosts = listening.filter((address) => address.port === port).map(({ host }) => host);
  // The program may have begun to listen since the connection was tried, or be too busy to accept it.
  if (hosts.some((host) => !host.startsWith('127.'))) throw new Error(`port ${port} takes no connections yet`);
  if (hosts.length > 0) {
    throw new WrongPort(`port ${port} is only open to the container itself: let the program listen on 0.0.0.0`);
  }
  if (ports.length === 0) throw new Error(`nothing listens on port ${port} yet`);
  const found = `nothing listens on port ${port}, but on ${enumeration(ports.map(String))}`;
  throw new WrongPort(
    `${found}: unless the program is still starting, correct \`port\`, or name the node in \`dependencies\` if no client uses it`,
  );
}
