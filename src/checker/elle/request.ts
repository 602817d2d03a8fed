import { type Budget, unlimited } from '../budget.ts';
import { anomalyNamed, sessionAnomalies, snapshotAnomalies, withImplying } from './anomalies.ts';
import { type Scope, scopes } from './cycle-classes.ts';
import { anomaliesRuledOutBy, consistencyModelNamed, shownBy } from './models.ts';

/** The models or anomalies to check. Strict serializability is the default. */
export interface TransactionOptions {
  /** Names from `consistencyModelNames`. */
  readonly consistencyModels?: readonly string[];
  /** Names from `anomalyNames`. */
  readonly anomalies?: readonly string[];
  /** Resource limits for the searches. If a search is cut short before it has an answer, the verdict is unknown. */
  readonly budget?: Budget;
}

/** A model or anomaly that a history cannot fully decide (`name`), and the stronger model that proves it (`shownBy`). */
export interface PartlyDecided {
  readonly name: string;
  readonly shownBy: string;
}

/** The options with all defaults and aliases resolved. */
export interface ResolvedOptions {
  /** The requested models and anomalies. */
  readonly names: readonly string[];
  /** A human-readable description of the request. */
  readonly asked: string;
  /** Anomalies that make the history invalid. */
  readonly forbidden: ReadonlySet<string>;
  /** The anomalies to search for: all forbidden ones, plus any that rule out the stronger model of a `PartlyDecided` entry. */
  readonly sought: ReadonlySet<string>;
  /**
   * The scopes to search for cycles, narrowest first. Real-time order subsumes process order, so process order is searched separately only if a
   * session model or a `-process` anomaly is requested.
   */
  readonly scopes: readonly Scope[];
  /**
   * Whether the user requested a consistency model rather than only individual anomalies. A model also requires that no acknowledged write is lost.
   */
  readonly asksForModel: boolean;
  /** Whether to check for session anomalies. */
  readonly seeksSessions: boolean;
  /** The requested models and anomalies that depend on session anomalies. */
  readonly ofSessions: readonly string[];
  readonly partlyDecided: readonly PartlyDecided[];
  readonly budget: Budget;
}

/** Applies defaults to a request and resolves its aliases. Throws a UsageError for an unknown name. */
export function resolveRequest({
  consistencyModels,
  anomalies,
  budget = unlimited,
}: TransactionOptions): ResolvedOptions {
  const isDefault = consistencyModels === undefined && anomalies === undefined;
  const models = (isDefault ? ['strong-serializable'] : (consistencyModels ?? [])).map(consistencyModelNamed);
  const names = (anomalies ?? []).map(anomalyNamed);
  const partlyDecided = [
    ...models.flatMap((name) => partOf(name, shownBy(name))),
    ...names.flatMap((name) => partOf(name, snapshotAnomalies.includes(name) ? 'snapshot-isolation' : null)),
  ];
  const stronger = partlyDecided.map((part) => part.shownBy);
  const forbidden = new Set([...anomaliesRuledOutBy(models), ...withImplying(names)]);
  const asked = new Set<Scope>(['data', ...[...models, ...stronger].map(scopeOfModel), ...names.map(scopeOfAnomaly)]);
  const ofSessions = [...models.filter(isOfSessions), ...names.filter((name) => sessionAnomalies.includes(name))];
  return {
    budget,
    names: [...models, ...names],
    asked: [...models, ...names].join(', '),
    forbidden,
    sought: new Set([...forbidden, ...anomaliesRuledOutBy(stronger)]),
    scopes: scopes.filter((scope) => asked.has(scope)),
    asksForModel: models.length > 0,
    seeksSessions: models.some(isOfSessions) || ofSessions.length > 0,
    ofSessions,
    partlyDecided,
  };
}

function partOf(name: string, stronger: string | null): PartlyDecided[] {
  return stronger === null ? [] : [{ name, shownBy: stronger }];
}

/** Whether a model consists of session guarantees. All other models are decided by cycles. */
function isOfSessions(name: string): boolean {
  const forbidden = anomaliesRuledOutBy([name]);
  return !forbidden.has('G-single-process') && sessionAnomalies.some((anomaly) => forbidden.has(anomaly));
}

function scopeOfModel(name: string): Scope {
  const forbidden = anomaliesRuledOutBy([name]);
  if (forbidden.has('G0-realtime')) return 'realtime';
  return forbidden.has('G0-process') ? 'process' : 'data';
}

function scopeOfAnomaly(name: string): Scope {
  return scopes.find((scope) => name.endsWith(`-${scope}`)) ?? 'data';
}
