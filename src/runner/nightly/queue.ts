// Orders the runs of a nightly test in containers, where there is time for only a few dozen. A
// variant is a pair of a workload and a scenario. The test's queue lists every variant, the least
// tested first. In the first round, each scenario has one turn, and `random` two. After that, three
// runs of `random` follow each of the others, because its episodes search the widest. Sweeps lie
// between them, for as much time as all of them are expected to take.
//
// Consecutive seeds cycle through the scenarios, and `scenarioPeriodOf` returns the length of that
// cycle. Seed 1 selects the *standard* scenario, the default one.

import { episodeNemeses } from '../../controller/scenarios/random.ts';
import { sweepScenario } from '../../controller/scenarios/sweep.ts';
import { scenarioContext, scenarioPeriodOf } from '../../controller/spec/resolve.ts';
import type { RunRequest } from '../../controller/spec/run-request.ts';
import { expectedLoadMs, maxLoadMs, type RunSpec } from '../../controller/spec/run-spec.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { allowsAbsence } from '../../nemesis/player/fault-steps.ts';
import type { VariantName } from '../many/summary.ts';
import type { Variant } from '../many/test-case.ts';
import { scenarioSpecs } from '../many/test-case.ts';
import { clusterOverheadMs } from './scheduler.ts';

const episodeRunsPerVariant = 3;

/** Returns the variants in the order of their runs. Those of episodes occur many times. */
export function buildQueue(
  request: RunRequest,
  workloads: readonly string[],
  recentRuns: (variant: VariantName) => number,
): readonly Variant[] {
  const all = scenarioSpecs(request);
  const isSweep = ({ scenario }: RunSpec) => scenario === sweepScenario.name;
  const sweeps = orderVariants(request, all.filter(isSweep), workloads, recentRuns);
  const others = orderScenarios(
    request,
    all.filter((spec) => !isSweep(spec)),
    workloads,
    recentRuns,
  );
  if (sweeps.length === 0 || others.length === 0) {
    return [...sweeps, ...others];
  }

  const queue: Variant[] = [];
  let owedMs = 0;
  let turn = 0;
  for (const variant of others) {
    queue.push(variant);
    for (owedMs += variant.durationMs + clusterOverheadMs; owedMs > 0; turn++) {
      const sweep = sweeps[turn % sweeps.length]!;
      queue.push(sweep);
      owedMs -= sweep.durationMs + clusterOverheadMs;
    }
  }
  return queue;
}

function orderScenarios(
  request: RunRequest,
  specs: readonly RunSpec[],
  workloads: readonly string[],
  recentRuns: (variant: VariantName) => number,
): readonly Variant[] {
  const variantsOf = (hasEpisodes: boolean) =>
    orderVariants(
      request,
      specs.filter(({ source }) => (source === 'random') === hasEpisodes),
      workloads,
      recentRuns,
    );
  const [episodes, others] = [variantsOf(true), variantsOf(false)];
  if (episodes.length === 0 || others.length === 0) {
    return [...episodes, ...others];
  }
  let turn = 0;
  const nextEpisodes = () => episodes[turn++ % episodes.length]!;
  // `orderVariants` puts one variant of each scenario first.
  const scenarioCount = new Set(others.map(({ scenario }) => scenario)).size;
  const [first, ...rest] = others.slice(0, scenarioCount);
  const firstRound = [first!, nextEpisodes(), ...rest, nextEpisodes()];
  const later = [...others.slice(scenarioCount), ...others.slice(0, scenarioCount)];
  return [
    ...firstRound,
    ...later.flatMap((variant) => [...Array.from({ length: episodeRunsPerVariant }, nextEpisodes), variant]),
  ];
}

/**
 * Orders all variants greedily. The next variant is the one that covers the most kinds of faults,
 * scenarios and workloads that the queue still lacks, so that even a short nightly run tests
 * broadly. Ties go to the variant with the fewest runs in recent nights, so that coverage adds up
 * over a week.
 *
 * Remaining ties go to the variant whose workload and scenario have had the fewest runs, then to
 * the standard scenario, and then to the other scenarios in the reverse of the order in which they
 * are defined, because the last ones differ most from the standard one.
 */
function orderVariants(
  request: RunRequest,
  specs: readonly RunSpec[],
  workloads: readonly string[],
  recentRuns: (variant: VariantName) => number,
): readonly Variant[] {
  const step = scenarioPeriodOf(request);
  const candidates = [...specs.slice(0, 1), ...specs.slice(1).reverse()].flatMap((spec) =>
    workloads.map((workload) => {
      const variant = { ...variantOf(spec, workload, step), ...omissibleFaults(request, spec) };
      const faults = new Set(spec.nemeses.map(({ name }) => `fault ${name}`));
      const covers = [...faults, `scenario ${spec.scenario}`, `workload ${workload}`];
      return { variant, covers, runs: recentRuns(variant) };
    }),
  );

  const queue: typeof candidates = [];
  while (queue.length < candidates.length) {
    const covered = new Set(queue.flatMap(({ covers }) => covers));
    const waiting = candidates.filter((candidate) => !queue.includes(candidate));
    const ranked = waiting.map((candidate) => {
      const { workload, scenario } = candidate.variant;
      const related = candidates.filter(
        ({ variant }) => variant.workload === workload || variant.scenario === scenario,
      );
      // Some workloads reuse the client of another workload, and so send the same requests. Once
      // such a workload is in the queue, its other variants get a lower priority.
      const isRedundant = !(workload in request.system.definition.clients) && covered.has(`workload ${workload}`);
      return {
        candidate,
        added: candidate.covers.filter((item) => !covered.has(item)).length,
        runs: candidate.runs + Number(isRedundant),
        relatedRuns: related.reduce((sum, { runs }) => sum + runs, 0),
      };
    });
    const { candidate } = ranked.sort(
      (a, b) => b.added - a.added || a.runs - b.runs || a.relatedRuns - b.relatedRuns,
    )[0]!;
    candidate.runs++;
    queue.push(candidate);
  }
  return queue.map(({ variant }) => variant);
}

function variantOf(spec: RunSpec, workload: string, step: number): Variant {
  const { scenario, seed, quietTimeMs = 0 } = spec;
  const timeLimitMs = expectedLoadMs(spec);
  const times = { timeLimitMs, durationMs: timeLimitMs + quietTimeMs, maxExtensionMs: maxLoadMs(spec) - timeLimitMs };
  return { workload, scenario, seeds: { first: seed, step }, ...times };
}

/** Only `random` can do without some of its faults, and only if the user has not chosen them. */
function omissibleFaults(request: RunRequest, { source }: RunSpec): Pick<Variant, 'faults'> {
  const context = scenarioContext(request);
  if (source !== 'random' || context.given.nemeses !== undefined || context.bug !== undefined) {
    return {};
  }
  const all = episodeNemeses(context);
  const namesOf = (specs: readonly NemesisSpec[]) => [...new Set(specs.map(({ name }) => name))];
  return {
    faults: { all: namesOf(all), absences: namesOf(all.filter((spec) => allowsAbsence(spec, context.system))) },
  };
}
