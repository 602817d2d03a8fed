// Turns what the user asked for, such as `snapshot-isolation`, into what the checker must do: which
// anomalies are forbidden, and which searches can find them.

import { type Budget, unlimited } from '../budget.ts';
import type { ExcerptOptions } from '../partial.ts';
import {
  allowsPhantoms,
  resolveAnomaly,
  sessionAnomalies,
  snapshotAnomalies,
  withImplying,
  withPredicates,
} from './anomalies.ts';
import { type Scope, scopes } from './cycles/cycle-classes.ts';
import { anomaliesRuledOutBy, confirmingModel, resolveConsistencyModel } from './models.ts';

/**
 * The models or anomalies to check. The default is strict serializability, which is named
 * `strong-serializable` here.
 */
export interface TransactionOptions extends ExcerptOptions {
  /** Names from `consistencyModelNames`. */
  readonly consistencyModels?: readonly string[];
  /** Names from `anomalyNames`. */
  readonly anomalies?: readonly string[];
  /**
   * Resource limits for the searches. If a search is cut short before it has an answer, the verdict
   * is unknown.
   */
  readonly budget?: Budget;
}

/**
 * A requested model or anomaly (`name`) that the checker cannot confirm directly. It passes if the
 * stronger model `impliedBy` holds.
 */
export interface IndirectCheck {
  readonly name: string;
  readonly impliedBy: string;
}

/** The options with all defaults and aliases resolved. */
export interface ResolvedOptions {
  /** The names of the consistency models and anomalies that the user asked to check. */
  readonly names: readonly string[];
  /** A human-readable description of the consistency models and anomalies to check. */
  readonly description: string;
  /** Anomalies that make the history invalid. */
  readonly forbidden: ReadonlySet<string>;
  /**
   * The anomalies to search for. These are the forbidden ones, plus those needed to confirm a model
   * indirectly. For example, PRAM is confirmed by showing that `causal` holds, so requesting it
   * adds all anomalies that `causal` forbids.
   */
  readonly targets: ReadonlySet<string>;
  /**
   * The kinds of cycle search to run, in this order: data dependencies only (`data`), plus process
   * order (`process`), plus real-time order (`realtime`). The `realtime` search also follows
   * process order, so a separate `process` search runs only if a session model or a `-process`
   * anomaly is requested.
   */
  readonly scopes: readonly Scope[];
  /**
   * Whether the user requested a consistency model rather than only individual anomalies. A model
   * also requires that no acknowledged write is lost.
   */
  readonly hasModel: boolean;
  /** Whether to check the guarantees within one process (session), such as read-your-writes. */
  readonly checksSessions: boolean;
  readonly indirectChecks: readonly IndirectCheck[];
  readonly budget: Budget;
  readonly isExcerpt: boolean;
}

/**
 * Applies defaults to a request and resolves its aliases. Throws a UsageError for an unknown name.
 */
export function resolveOptions({
  consistencyModels,
  anomalies,
  budget = unlimited,
  partial = false,
}: TransactionOptions): ResolvedOptions {
  const isDefault = consistencyModels === undefined && anomalies === undefined;
  const requestedModels = isDefault ? ['strong-serializable'] : (consistencyModels ?? []);
  const models = requestedModels.map(resolveConsistencyModel);
  const names = (anomalies ?? []).map(resolveAnomaly);

  const indirectChecks = [
    ...models.flatMap((name) => indirectCheck(name, confirmingModel(name))),
    ...names.flatMap((name) => indirectCheck(name, snapshotAnomalies.includes(name) ? 'snapshot-isolation' : null)),
  ];
  const confirmingModels = indirectChecks.map((check) => check.impliedBy);

  // Forbidding an anomaly also forbids every anomaly that implies it.
  const widened = names.map((name) => (allowsPhantoms(name) ? name : withPredicates(name)));
  const forbidden = new Set([...anomaliesRuledOutBy(models), ...withImplying(widened)]);
  const neededScopes = new Set<Scope>([
    'data',
    ...[...models, ...confirmingModels].map(scopeOfModel),
    ...names.map(scopeOfAnomaly),
  ]);
  return {
    budget,
    isExcerpt: partial,
    names: [...models, ...names],
    description: [...models, ...names].join(', '),
    forbidden,
    targets: new Set([...forbidden, ...anomaliesRuledOutBy(confirmingModels)]),
    scopes: scopes.filter((scope) => neededScopes.has(scope)),
    hasModel: models.length > 0,
    checksSessions: models.some(needsSessionChecks) || names.some((name) => sessionAnomalies.includes(name)),
    indirectChecks,
  };
}

function indirectCheck(name: string, stronger: string | null): IndirectCheck[] {
  return stronger === null ? [] : [{ name, impliedBy: stronger }];
}

/**
 * Whether a model needs the explicit checks of session guarantees, such as read-your-writes. It
 * does not if it includes no such guarantee, or if it is strong enough that every violation already
 * shows up as a forbidden cycle.
 */
function needsSessionChecks(name: string): boolean {
  const forbidden = anomaliesRuledOutBy([name]);
  return !forbidden.has('G-single-process') && sessionAnomalies.some((anomaly) => forbidden.has(anomaly));
}

/**
 * Returns the time order that a model respects: real-time order, process order, or none (`data`). A
 * model respects an order if it forbids the write cycles (G0) that use that order.
 */
function scopeOfModel(name: string): Scope {
  const forbidden = anomaliesRuledOutBy([name]);
  if (forbidden.has('G0-realtime')) {
    return 'realtime';
  }
  return forbidden.has('G0-process') ? 'process' : 'data';
}

function scopeOfAnomaly(name: string): Scope {
  return scopes.find((scope) => name.endsWith(`-${scope}`)) ?? 'data';
}
