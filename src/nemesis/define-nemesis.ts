// User-defined nemeses: the public `defineNemesis`, and the adapter that lets the harness inject,
// record and replay one like a built-in nemesis.

import * as v from 'valibot';
import { messageOf, UsageError } from '../base/errors.ts';
import { deadlineAfter } from '../base/ports/clock.ts';
import { aFunction, anyObject, aString, findProblems, objectOf, stringMatching } from '../base/schemas.ts';
import { ownValue } from '../base/value-checks.ts';
import { awaitResponse } from '../cluster/await-response.ts';
import type { Cluster, Link } from '../cluster/cluster.ts';
import { type FaultEffect, nodesWith } from '../history/fault-events.ts';
import type { ClusterInfo } from '../system/cluster-info.ts';
import type { SystemOption } from '../system/definition.ts';
import { TestedNode } from '../system/tested-node.ts';
import { type BreakpointWait, waitForBreakpoint } from './breakpoint-wait.ts';
import type { Evidence, Fault, FaultTarget, NemesisKind, TargetOf } from './nemesis.ts';
import { defineKind, parseTarget } from './nemesis.ts';
import { hitting, nodeChooser, onNodes, targetOption } from './targets.ts';
import { timingOptions } from './timing.ts';

/**
 * A user-defined nemesis. `inject` starts a fault and `heal` ends it. `observe` inspects the nodes
 * independently, to detect faults that had no effect. `Observation` is the type of one node's
 * observation, and must be JSON-serializable.
 */
export interface NemesisDefinition<Observation = unknown> {
  /** The name shown in reports. Lower-case letters, digits and hyphens, such as `fill-memory`. */
  readonly name: string;
  readonly summary: string;
  /**
   * Additional options, beyond the standard `target`, `nodes`, `every`, `for` and `at`.
   */
  readonly options?: Readonly<Record<string, SystemOption>>;
  /**
   * Must be true to use `cluster.waitFor`. In Docker, the harness then intercepts the nodes' system
   * calls.
   */
  readonly usesBreakpoints?: boolean;
  /**
   * Starts the fault. If this method rejects, `heal` is still called, and the fault counts as
   * effective only if the observation just before healing shows an effect.
   */
  readonly inject: (fault: InjectionContext) => Promise<unknown>;
  /**
   * Ends the fault. Pauses, kills and link cuts performed through `fault.cluster` are undone
   * automatically. If this method rejects, the fault is considered still active.
   */
  readonly heal?: (fault: InjectionContext) => Promise<unknown>;
  /** Observes one node. Called before the fault, after it has started, and just before it ends. */
  readonly observe: (node: TestedNode, plan: ClusterInfo) => Promise<Observation>;
  /**
   * Determines from the observations whether a node was affected. `during` is null if the node did
   * not respond within one second.
   */
  hasEffect(before: Observation, during: Observation | null): boolean;
}

export interface InjectionContext {
  /** The nodes that the nemesis should target. */
  readonly nodes: readonly TestedNode[];
  readonly options: Readonly<Record<string, string>>;
  readonly plan: ClusterInfo;
  /** Harness functions that kill, pause and disconnect nodes. They accept any node's name. */
  readonly cluster: Pick<Cluster, 'kill' | 'restart' | 'pause' | 'resume'> & {
    readonly cut: (links: readonly Link[]) => Promise<void>;
    /**
     * Waits up to 5 seconds for a node to reach a *breakpoint*: a given file operation or log line.
     * It then runs `breakpoint.onReached`, and resolves to a description of the event, such as
     * `rename /data/db`. Resolves to null if the node does not reach the breakpoint.
     */
    readonly waitFor: (node: string, breakpoint: BreakpointWait) => Promise<string | null>;
  };
}

const nemesisSchema = objectOf<NemesisDefinition>({
  name: stringMatching(/^[a-z][a-z0-9-]*$/, 'lower-case letters, digits and hyphens'),
  summary: v.optional(aString),
  options: v.optional(anyObject()),
  usesBreakpoints: v.optional(v.boolean('true or false')),
  inject: aFunction,
  heal: v.optional(aFunction),
  observe: aFunction,
  hasEffect: aFunction,
});

const optionsField = { options: v.optional(v.record(v.string(), v.string()), {}) };
const targetSchema = (cluster: Cluster) => onNodes(cluster, optionsField);

const observeTimeoutMs = 1000;
const breakpointTimeoutMs = 5000;
const userCallTimeoutMs = 10_000;

/**
 * Defines a nemesis for `raft-chaos run --nemesis FILE`. Throws a UsageError if a required part is
 * missing.
 */
export function defineNemesis<Observation>(definition: NemesisDefinition<Observation>): NemesisDefinition<Observation> {
  const problems = findProblems(nemesisSchema, definition);
  if (problems.length === 0) {
    return definition;
  }
  throw new UsageError('bad-nemesis', `defineNemesis: ${problems.join('; ')}`, {
    remedy:
      'A nemesis needs a name (lower-case letters, digits, hyphens) and the functions inject, observe and hasEffect.',
  });
}

/**
 * Adapts a user-defined nemesis to the interface used by the built-in nemeses. Throws a UsageError
 * if the name of an option is taken.
 */
export function toNemesisKind(definition: NemesisDefinition): NemesisKind {
  const { name, summary, options: userOptions = {} } = definition;
  const reserved = Object.keys(userOptions).find((option) => Object.hasOwn(timingOptions, option));
  if (reserved !== undefined) {
    const remedy = 'Rename your option.';
    throw new UsageError('bad-nemesis', `nemesis ${name}: the option name ${reserved} is reserved`, { remedy });
  }

  const summaries = Object.entries(userOptions).map(([option, declared]) => [
    option,
    `${declared.summary} (${declared.default})`,
  ]);

  return defineKind({
    name,
    summary,
    options: { ...targetOption, ...Object.fromEntries(summaries) },
    userOptions,
    usesBreakpoints: () => definition.usesBreakpoints === true,
    isInjectable: ({ breakpoints }) => breakpoints !== null || !definition.usesBreakpoints,
    target: targetSchema,
    create: (options, context) => {
      const choose = nodeChooser(options, name, context);
      const chosen = Object.entries(userOptions).map(([option, declared]) => {
        const value = ownValue(options, option) ?? declared.default;
        validateUserOption(name, option, declared, value);
        return [option, value];
      });
      return async (cluster, first) => ({ ...(await choose(cluster, first)), options: Object.fromEntries(chosen) });
    },
    createFault: (target, cluster) => createFault(definition, target, cluster),
  });
}

/** Throws a UsageError if an option of a user-defined nemesis does not allow the value. */
export function validateUserOption(nemesis: string, option: string, { values }: SystemOption, value: string): void {
  if (values?.includes(value) === false) {
    const remedy = `Valid values: ${values.join(', ')}.`;
    throw new UsageError('bad-nemesis', `nemesis ${nemesis}: invalid ${option}=${value}`, { remedy });
  }
}

/** The options in the target of a user-defined fault, which may come from a stored run. */
export function optionsOfTarget(target: FaultTarget): InjectionContext['options'] {
  return parseTarget(v.object(optionsField), target).options;
}

/** Creates a fault that calls the user's `inject` and `heal`, and observes its nodes in between. */
function createFault(definition: NemesisDefinition, target: TargetOf<typeof targetSchema>, cluster: Cluster): Fault {
  const { nodes: hitNodes, options: chosen } = target;
  const options = Object.fromEntries(
    Object.entries(definition.options ?? {}).map(([name, declared]) => [name, chosen[name] ?? declared.default]),
  );
  /** The effects of the user's calls of `fault.cluster`, which healing undoes. */
  const effects: FaultEffect[] = [];
  /** How many of `effects` come from `inject`. The rest come from `heal`. */
  let injectedCount = 0;
  const createContext = (faultName: string): InjectionContext => ({
    nodes: hitNodes.map((node) => new TestedNode(node, cluster, userCallTimeoutMs)),
    options,
    plan: cluster.plan,
    cluster: clusterControls(cluster, faultName, effects),
  });

  const { takeBaselines, collectEvidence } = observerOf(definition, cluster, hitNodes);

  return {
    description: hitNodes.join(' '),
    effects: [{ kind: 'custom', nodes: hitNodes }],
    ...hitting(cluster, hitNodes),
    inject: async (faultName) => {
      const baselines = await takeBaselines();
      const error = await captureError(cluster, () => definition.inject(createContext(faultName)));
      const during = await collectEvidence('during the fault');
      const failed = error === null ? [] : [`inject failed: ${error}`];
      injectedCount = effects.length;
      return {
        evidence: [...baselines, ...failed, ...during.evidence],
        effective: during.effective && error === null,
        effects: [...effects],
        observed: during.observed,
      };
    },

    heal: async (faultName) => {
      const during = await collectEvidence('before healing');
      const error = await captureError(cluster, async () => definition.heal?.(createContext(faultName)));
      await cluster.partitions.heal(faultName);
      for (const node of nodesWith({ effects }, 'down', 'paused')) {
        await cluster.resume(node);
        await cluster.restart(node);
      }
      const healed = { ...during, effects: effects.slice(injectedCount) };
      if (error === null) {
        return healed;
      }
      return { ...healed, evidence: [...during.evidence, `heal failed: ${error}`], stillActive: true };
    },
  };
}

/** Compares the user's observations of `hitNodes` with those from before the fault. */
function observerOf(definition: NemesisDefinition, cluster: Cluster, hitNodes: readonly string[]) {
  // A node that did not respond before the fault has no baseline, and so cannot show an effect.
  const before = new Map<string, unknown>();
  const takeBaselines = async (): Promise<string[]> => {
    for (const node of hitNodes) {
      const observation = await observeNode(definition, cluster, node);
      if (observation !== null) {
        before.set(node, observation);
      }
    }
    return hitNodes.map((node) => `${node}: before the fault, ${formatObservation(before.get(node))}`);
  };

  const collectEvidence = async (phase: string): Promise<Evidence> => {
    const observations = await Promise.all(hitNodes.map((node) => observeNode(definition, cluster, node)));
    const effective = hitNodes.some((node, index) => {
      const baseline = before.get(node);
      return baseline !== undefined && definition.hasEffect(baseline, observations[index] ?? null);
    });
    const evidence = hitNodes.map((node, index) => `${node}: ${phase}, ${formatObservation(observations[index])}`);
    return { evidence, effective, observed: { [phase]: observations } };
  };

  return { takeBaselines, collectEvidence };
}

/** The functions of `fault.cluster`. They add what they do to `effects`. */
function clusterControls(cluster: Cluster, faultName: string, effects: FaultEffect[]): InjectionContext['cluster'] {
  return {
    kill: (node) => {
      effects.push({ kind: 'down', nodes: [node], by: 'kill' });
      return cluster.kill(node);
    },
    restart: (node) => cluster.restart(node),
    pause: (node, method) => {
      effects.push({ kind: 'paused', nodes: [node] });
      return cluster.pause(node, method);
    },
    resume: (node) => cluster.resume(node),
    cut: (links) => {
      effects.push({ kind: 'cut', links });
      return cluster.partitions.cut(faultName, links);
    },
    waitFor: async (node, breakpoint) => {
      if (cluster.breakpoints === null) {
        throw new Error('cluster.waitFor needs usesBreakpoints: true in the nemesis');
      }
      if (!['before', 'after'].includes(breakpoint.when) || !breakpoint.event) {
        throw new Error("cluster.waitFor needs a breakpoint such as { when: 'before', event: 'rename *' }");
      }
      if (!v.is(v.optional(v.array(v.string())), breakpoint.except)) {
        throw new Error("cluster.waitFor needs a list of patterns for except, such as ['write *.log']");
      }
      const deadline = deadlineAfter(cluster.clock, breakpointTimeoutMs);
      return waitForBreakpoint(cluster, node, breakpoint, () => deadline.isExpired());
    },
  };
}

/**
 * Observes one node using the user's `observe` function. Resolves to null if the node does not
 * respond in time.
 */
async function observeNode({ observe }: NemesisDefinition, cluster: Cluster, node: string): Promise<unknown> {
  try {
    const response = observe(new TestedNode(node, cluster, observeTimeoutMs), cluster.plan);
    return await awaitResponse(cluster, observeTimeoutMs, response);
  } catch {
    return null;
  }
}

/**
 * Calls a user-supplied function. Resolves to an error message if it fails or times out, or to null
 * if it succeeds.
 */
async function captureError(cluster: Cluster, call: () => Promise<unknown>): Promise<string | null> {
  try {
    await awaitResponse(cluster, userCallTimeoutMs, call());
    return null;
  } catch (thrown) {
    return messageOf(thrown);
  }
}

function formatObservation(observation: unknown): string {
  return observation == null ? 'no response' : JSON.stringify(observation);
}
