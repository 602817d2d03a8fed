import { UsageError } from '../base/errors.ts';
import type { Cluster, Link } from '../cluster/cluster.ts';
import { awaitResponse } from '../cluster/status.ts';
import type { ClusterPlan, SystemOption } from '../system/definition.ts';
import { TestedNode } from '../system/tested-node.ts';
import type { Evidence, Fault, NemesisKind } from './nemesis.ts';
import { scheduleOptions } from './schedule.ts';
import { leavesQuorum, NodeTargets, nodesOf, targetOption } from './targets.ts';

/**
 * A user-defined nemesis. `inject` starts a fault and `heal` ends it. `observe` inspects the nodes independently, to detect faults that had no
 * effect. `Seen` is the type of one node's observation, and must be JSON-serializable.
 */
export interface NemesisDefinition<Seen = unknown> {
  /** The name shown in reports. Lower-case letters, digits and hyphens, such as `fill-memory`. */
  readonly name: string;
  readonly summary: string;
  /** Additional options, beyond the standard `target`, `nodes`, `every`, `for`, `times` and `at`. */
  readonly options?: Readonly<Record<string, SystemOption>>;
  /** Starts the fault. If this method rejects, the fault is considered ineffective, but `heal` is still called. */
  readonly inject: (fault: OwnFault) => Promise<unknown>;
  /**
   * Ends the fault. Pauses, kills and link cuts performed through `fault.cluster` are undone automatically. If this method rejects, the fault is
   * considered still active.
   */
  readonly heal?: (fault: OwnFault) => Promise<unknown>;
  /** Observes one node. Called before the fault, after it has started, and just before it ends. */
  readonly observe: (node: TestedNode, plan: ClusterPlan) => Promise<Seen>;
  /** Determines from the observations whether a node was affected. `during` is null if the node did not respond within one second. */
  hasEffect(before: Seen, during: Seen | null): boolean;
}

export interface OwnFault {
  /** The nodes that the nemesis should target. */
  readonly nodes: readonly TestedNode[];
  readonly options: Readonly<Record<string, string>>;
  readonly plan: ClusterPlan;
  /** Harness functions that kill, pause and disconnect nodes. They accept any node's name. */
  readonly cluster: Pick<Cluster, 'kill' | 'restart' | 'pause' | 'resume'> & {
    readonly cut: (links: readonly Link[]) => Promise<void>;
  };
}

const observeTimeoutMs = 1000;
const orderTimeoutMs = 10_000;

/** Defines a nemesis for `raft-chaos run --nemesis FILE`. Throws a UsageError if a required part is missing. */
export function defineNemesis<Seen>(definition: NemesisDefinition<Seen>): NemesisDefinition<Seen> {
  const lacks = (['inject', 'observe', 'hasEffect'] as const).filter(
    (name) => typeof definition?.[name] !== 'function',
  );
  if (/^[a-z][a-z0-9-]*$/.test(definition?.name ?? '') && lacks.length === 0) return definition;
  const what = lacks.length === 0 ? `with the name ${JSON.stringify(definition.name)}` : `without ${lacks.join(', ')}`;
  throw new UsageError('bad-nemesis', `defineNemesis: a nemesis ${what}`, {
    remedy: 'Give a name of small letters, digits and hyphens, and the functions inject, observe and hasEffect.',
  });
}

/** Adapts a user-defined nemesis to the interface used by the built-in nemeses. Throws a UsageError if the name of an option is taken. */
export function nemesisKindOf<Seen>(definition: NemesisDefinition<Seen>): NemesisKind {
  const { name, summary, options: own = {} } = definition;
  const taken = Object.keys(own).find((option) => Object.hasOwn(scheduleOptions, option));
  if (taken !== undefined) {
    const remedy = 'Give your option another name.';
    throw new UsageError('bad-nemesis', `nemesis ${name}: every nemesis has the option ${taken} already`, { remedy });
  }
  const summaries = Object.entries(own).map(([option, about]) => [option, `${about.summary} (${about.default})`]);
  return {
    name,
    summary,
    options: { ...targetOption, ...Object.fromEntries(summaries) },
    create: (options, context) => {
      const targets = new NodeTargets(options, name, context);
      const chosen = Object.entries(own).map(([option, about]) => {
        const value = options.get(option) ?? about.default;
        if (about.values === undefined || about.values.includes(value)) return [option, value];
        throw new UsageError('bad-nemesis', `nemesis ${name}: ${option}=${value}`, {
          remedy: `It is one of ${about.values.join(', ')}.`,
        });
      });
      return async (cluster, first) => ({
        ...(await targets.choose(cluster, first)),
        options: Object.fromEntries(chosen),
      });
    },
    aim: (target, cluster) => {
      const options = (target['options'] ?? {}) as OwnFault['options'];
      return faultOf(definition, nodesOf(target, cluster), options, cluster);
    },
  };
}

function faultOf<Seen>(
  definition: NemesisDefinition<Seen>,
  names: readonly string[],
  options: OwnFault['options'],
  cluster: Cluster,
): Fault {
  /** The nodes that this fault has paused or killed. They are resumed or restarted when the fault heals. */
  const stopped = new Set<string>();
  const ownFault = (fault: string): OwnFault => ({
    nodes: names.map((node) => new TestedNode(node, cluster, orderTimeoutMs)),
    options,
    plan: cluster.plan,
    cluster: {
      kill: (node) => {
        stopped.add(node);
        return cluster.kill(node);
      },
      restart: (node) => cluster.restart(node),
      pause: (node, how) => {
        stopped.add(node);
        return cluster.pause(node, how);
      },
      resume: (node) => cluster.resume(node),
      cut: (links) => cluster.partitions.cut(fault, links),
    },
  });
  const before = new Map<string, Seen>();
  const look = async (when: string): Promise<Evidence> => {
    const seen = await Promise.all(names.map((node) => observed(definition, cluster, node)));
    const effective = names.some((node, place) => {
      const then = before.get(node);
      return then !== undefined && definition.hasEffect(then, seen[place] ?? null);
    });
    const evidence = names.map((node, place) => `${node}: ${when}, ${inWords(seen[place])}`);
    return { evidence, effective, observed: { [when]: seen } };
  };
  return {
    description: names.join(' '),
    leavesQuorum: leavesQuorum(cluster, names),
    hit: names,
    inject: async (fault) => {
      for (const node of names) {
        const seen = await observed(definition, cluster, node);
        if (seen !== null) before.set(node, seen);
      }
      const error = await failureOf(cluster, () => definition.inject(ownFault(fault)));
      const during = await look('under the fault');
      const first = names.map((node) => `${node}: before, ${inWords(before.get(node))}`);
      const failed = error === null ? [] : [`inject failed: ${error}`];
      return {
        ...during,
        evidence: [...first, ...failed, ...during.evidence],
        effective: during.effective && error === null,
      };
    },
    heal: async (fault) => {
      const during = await look('before its end');
      const error = await failureOf(cluster, async () => definition.heal?.(ownFault(fault)));
      await cluster.partitions.heal(fault);
      for (const node of stopped) {
        await cluster.resume(node);
        await cluster.restart(node);
      }
      if (error === null) return during;
      return { ...during, evidence: [...during.evidence, `heal failed: ${error}`], stillInForce: true };
    },
  };
}

/** Observes one node using the user's `observe` function. Resolves to null if the node does not respond in time. */
async function observed<Seen>(
  { observe }: NemesisDefinition<Seen>,
  cluster: Cluster,
  node: string,
): Promise<Seen | null> {
  try {
    const answer = observe(new TestedNode(node, cluster, observeTimeoutMs), cluster.plan);
    return await awaitResponse(cluster, observeTimeoutMs, answer);
  } catch {
    return null;
  }
}

/** Calls a user-supplied function. Resolves to an error message if it fails or times out, or to null if it succeeds. */
async function failureOf(cluster: Cluster, call: () => Promise<unknown>): Promise<string | null> {
  try {
    await awaitResponse(cluster, orderTimeoutMs, call());
    return null;
  } catch (thrown) {
    return thrown instanceof Error ? thrown.message : String(thrown);
  }
}

function inWords(seen: unknown): string {
  return seen == null ? 'it does not answer' : JSON.stringify(seen);
}
