import * as v from 'valibot';
import { UsageError } from '../../base/errors.ts';
import type { Cluster, NodeObservation, PauseMethod } from '../../cluster/cluster.ts';
import { defineKind, type Evidence, type Fault } from '../nemesis.ts';
import { allowedChoices, caseOption, ShuffledCycle } from '../options.ts';
import { hitting, nodeChooser, nodeList, randomTargetOption, targetOption } from '../targets.ts';
import { isProbed } from './outage.ts';
import { createThreadPause, maxLine, validateThreadPause } from './thread-pause.ts';

const methods = ['freezer', 'signal'] as const satisfies readonly PauseMethod[];

/**
 * The nemesis that suspends processes and resumes them later. They keep their memory and
 * connections, and do not notice that time has passed.
 */
export const pause = defineKind({
  name: 'pause',
  summary: 'suspends nodes, like a long garbage collection, and resumes them',
  options: {
    ...targetOption,
    method:
      'freezer (the cgroup freezer) or signal (SIGSTOP), which alternate by default; thread (Docker only): one thread waits at a log line or a file operation, while the others run',
    ...caseOption,
  },
  participle: 'paused',
  traits: ({ method }) => ({
    stopsBy: 'suspension',
    holdsThread: method === 'thread',
    needsOwnContainer: method === 'thread' || method === 'freezer',
  }),
  validate: validateThreadPause,
  target: (cluster) =>
    v.variant('method', [
      v.object({ method: v.picklist(methods), nodes: nodeList(cluster) }),
      v.object({
        method: v.literal('thread'),
        nodes: nodeList(cluster),
        line: v.optional(v.pipe(v.number(), v.minValue(1))),
      }),
    ]),
  create: (options, context) => {
    const choose = nodeChooser(options, 'pause', context);
    const cycle = new ShuffledCycle(
      allowedChoices(options, 'method', [...methods, 'thread'] as const, methods),
      context.random,
    );
    // With the method `thread`, `line` says at which of the node's next lines of output the thread
    // is held: 1 for the next line, 2 for the one after it, and so on.
    const lines = new ShuffledCycle(
      Array.from({ length: maxLine }, (_, index) => index + 1),
      context.random,
    );
    // Chooses the next fault. `first`, if given, is the node to prefer as its target.
    return async (cluster, first) => {
      const preferred = cycle.next();
      if (preferred === 'thread') {
        return { ...(await choose(cluster, first)), method: preferred, line: lines.next() };
      }
      const method = cluster.pauseMethods.includes(preferred) ? preferred : cluster.pauseMethods[0];
      // This cannot be checked earlier: the supported methods are known once the cluster runs.
      if (method !== preferred && options['method'] === preferred) {
        throw new UsageError('bad-option', `pause:method=${preferred} does not work on this engine`, {
          remedy: `Omit the method, or use method=${method}. See \`raft-chaos doctor\`.`,
        });
      }
      const { target, ...chosen } = await choose(cluster, first);
      return { target, method, ...chosen };
    };
  },
  // The machine should have the cgroup freezer. Its absence is an error only for Docker Compose
  // services, which cannot be paused by a signal. Other nodes fall back to SIGSTOP.
  features: () => ['freezer'],
  usesBreakpoints: ({ method }) => method === 'thread',
  isInjectable: ({ pauseMethods, breakpoints }, { method }) =>
    method === 'thread' ? Boolean(breakpoints?.holdThread) : method !== 'signal' || pauseMethods.includes(method),
  createFault: (target, cluster) =>
    target.method === 'thread' ? createThreadPause(target, cluster) : createFault(target.nodes, target.method, cluster),
  randomOptions: randomTargetOption,
});

function createFault(nodes: readonly string[], method: PauseMethod, cluster: Cluster): Fault {
  let isProven = false;
  return {
    description: `${nodes.join(' ')} (${method === 'freezer' ? 'like docker pause' : 'with SIGSTOP'})`,
    verb: 'pause',
    effects: [{ kind: 'paused', nodes }],
    ...hitting(cluster, nodes),
    inject: async () => {
      const injected = await inject(cluster, nodes, method);
      isProven = injected.effective;
      return injected;
    },
    heal: () => heal(cluster, nodes, isProven),
  };
}

interface PauseObservation extends Pick<NodeObservation, 'state' | 'detail'> {
  /** Whether the node responds to a status request. Null if none was sent. */
  readonly responds: boolean | null;
}

async function inject(cluster: Cluster, nodes: readonly string[], method: PauseMethod): Promise<Evidence> {
  await Promise.all(nodes.map((node) => cluster.pause(node, method)));
  const observations = await observeAll(cluster, nodes);
  // The pause is effective if at least one target is paused and no target responds. Not every
  // target has to be paused, because another fault may have killed some of them.
  const observed = Object.values(observations);
  const effective =
    observed.some(({ state }) => state === 'paused') && observed.every(({ responds }) => responds !== true);
  return { evidence: formatEvidence(observations), effective, observed: observations };
}

async function heal(cluster: Cluster, nodes: readonly string[], isProven: boolean): Promise<Evidence> {
  // A request to a paused node prolongs the pause by its timeout, so the proof is not repeated.
  const before = await observeAll(cluster, nodes, { sendsRequest: !isProven });
  await Promise.all(nodes.map((node) => cluster.resume(node)));
  const observations = await observeAll(cluster, nodes);
  const effective = Object.values(before).some(({ state, responds }) => state === 'paused' && responds !== true);
  return { evidence: formatEvidence(observations), effective, observed: { before, after: observations } };
}

async function observeAll(
  cluster: Cluster,
  nodes: readonly string[],
  { sendsRequest = true } = {},
): Promise<Record<string, PauseObservation>> {
  const observations = await Promise.all(
    nodes.map(async (node): Promise<[string, PauseObservation]> => {
      // `isProbed` is false in a simulation, which knows each process's state without a request,
      // and for a dependency, which has no status to request.
      const hasStatus = sendsRequest && cluster.groups.whole.hasStatus && isProbed(cluster, node);
      const [{ state, detail }, status] = await Promise.all([
        cluster.observe(node),
        hasStatus ? cluster.groups.whole.status(node, 'brief') : null,
      ]);
      return [node, { state, detail, responds: hasStatus ? status !== null : null }];
    }),
  );
  return Object.fromEntries(observations);
}

function formatEvidence(observations: Readonly<Record<string, PauseObservation>>): string[] {
  return Object.entries(observations).map(([node, { detail, responds }]) => {
    if (responds === null) {
      return `${node}: process ${detail}`;
    }
    return `${node}: process ${detail}, ${responds ? 'responding' : 'not responding'}`;
  });
}
