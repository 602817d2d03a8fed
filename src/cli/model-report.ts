// The output of `raft-chaos model check`, as text and as JSON.
//
// A search has one *finding* per property, with the path to its example or counterexample if one
// was discovered. A property's outcome is `open` if an incomplete search found no such path.

import { unreachable } from '../base/assert.ts';
import type { Model } from '../model/model.ts';
import { fingerprintsOf, type Path, statesAlong } from '../model/path.ts';
import { outcomeOf, type PropertyResult, type SearchResult } from '../model/search.ts';
import type { SearchSettings } from './model-options.ts';

export interface CheckReport {
  readonly model: Model<unknown, unknown>;
  readonly result: SearchResult<unknown, unknown>;
  readonly settings: SearchSettings;
  readonly seconds: number;
}

export function reportLines(report: CheckReport): string[] {
  const { model, result, seconds } = report;
  const lines = [
    `Done. states=${result.states}, unique=${result.unique}, depth=${result.depth}, sec=${seconds.toFixed(1)}`,
    describeCoverage(report),
  ];
  for (const finding of result.findings) {
    lines.push(...findingLines(model, result, finding));
  }
  return lines;
}

/**
 * Returns a warning for each `sometimes` property that held in none of the visited states. Such a
 * property describes a situation that should be reachable, so never reaching it suggests that the
 * search was too small to be meaningful.
 */
export function vacuityWarnings({ result, settings }: CheckReport): string[] {
  const unreached = unreachedProperties(result);
  const warnings = unreached.map(
    (name) => `no example of ${name} up to this depth: the check may be vacuous; try a greater --depth`,
  );

  // raft-lite, another model-checked Raft, finds an example of Log Liveness at its default depth of
  // 10. Our model needs depth 14, because each disk sync is a step of its own. Tell users who
  // compare the two.
  const isTooShallow = unreached.includes('Log Liveness') && (settings.depth ?? Number.POSITIVE_INFINITY) < 14;
  const hint = 'Log Liveness needs --depth 14 by default, as disk syncs are steps; or use --compat raft-lite';
  return isTooShallow ? [...warnings, hint] : warnings;
}

/** Returns the report as JSON. Each step includes its action and diagram data. */
export function reportJson({ model, result, settings, seconds }: CheckReport): unknown {
  const { findings, ...counts } = result;
  return {
    model: model.name,
    ...counts,
    seconds,
    depthLimit: settings.depth,
    workers: settings.workers,
    withoutExample: unreachedProperties(result),
    properties: findings.map((finding) => {
      const { property, path } = finding;
      const outcome = outcomeOf(result, finding);
      return {
        name: property.name,
        expectation: property.expectation,
        outcome,
        path: path === null ? null : pathJson(model, path),
      };
    }),
  };
}

function pathJson(model: Model<unknown, unknown>, path: Path<unknown, unknown>): unknown {
  const states = statesAlong(path);
  return {
    fingerprints: fingerprintsOf(model, path),
    steps: path.steps.map(({ action }, index) => ({
      description: model.describeAction(action),
      ...model.diagramStep?.(states[index], action),
    })),
    end: model.describeState(states.at(-1)),
  };
}

/**
 * Returns the names of the properties that should hold in some state but held in none of the
 * visited ones. Empty if the search found a violation. Also empty if it was exhaustive, because a
 * missing example is then a failure rather than a warning.
 */
function unreachedProperties(result: SearchResult<unknown, unknown>): string[] {
  const outcomes = result.findings.map((finding) => outcomeOf(result, finding));
  if (outcomes.includes('violated')) {
    return [];
  }
  return result.findings
    .filter(({ property }, index) => property.expectation === 'sometimes' && outcomes[index] === 'open')
    .map(({ property }) => property.name);
}

/**
 * Describes the search's coverage. If the search stopped early, the description starts with the
 * reason.
 */
function describeCoverage({ result }: CheckReport): string {
  const { stopReason, completeDepth } = result;
  const coverageNote = `All states up to depth ${completeDepth} were visited`;
  switch (stopReason) {
    case null:
      return 'All states within the bounds were visited.';
    case 'depth':
      return `${coverageNote}; longer paths were not.`;
    case 'time':
    case 'memory':
      return `Stopped at the ${stopReason} limit. ${coverageNote}.`;
    case 'interrupt':
      return `Interrupted. ${coverageNote}.`;
    case 'too-large':
      return `Stopped: the model has too many distinct local states and messages. ${coverageNote}.`;
    case 'found':
      return `Stopped at the first discovery. ${coverageNote}.`;
    default:
      return unreachable(stopReason);
  }
}

function findingLines(
  model: Model<unknown, unknown>,
  result: SearchResult<unknown, unknown>,
  finding: PropertyResult<unknown, unknown>,
): string[] {
  const { property, path } = finding;
  if (path === null) {
    return [`${property.name}: ${describeOutcome(result, finding)}`];
  }
  const kind = property.expectation === 'sometimes' ? 'example' : 'counterexample';
  return [
    `Discovered "${property.name}" ${kind} Path[${path.steps.length}]:`,
    ...path.steps.map(({ action }) => `- ${model.describeAction(action)}`),
    ...(kind === 'counterexample' ? [`Fingerprint path: ${fingerprintsOf(model, path).join('/')}`] : []),
  ];
}

function describeOutcome(result: SearchResult<unknown, unknown>, finding: PropertyResult<unknown, unknown>): string {
  switch (outcomeOf(result, finding)) {
    case 'holds':
      return 'holds';
    case 'never':
      return 'no example: it never holds within the bounds';
    case 'open':
      return finding.property.expectation === 'sometimes' ? 'no example so far' : 'no counterexample so far';
    case 'violated':
      return 'violated';
  }
}
