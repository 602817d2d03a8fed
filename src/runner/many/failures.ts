// Decides the state of every failure, as a pure function of the ledger before tonight, tonight's
// runs and the accepted signatures. So the states are the same whether they are computed during the
// night, after resuming it, or after merging the results of several machines.
//
//   new -> ongoing -> fixed -> regressed -> ongoing
//
// The ledger is the file that tracks failures from night to night. It identifies a failure by its
// system and its signature, a description that is the same in all runs that fail in that way. A
// failure is fixed once its retests (reruns of the seeds that showed it) and enough similar runs
// (other seeds with the same workload and kinds of faults) have passed. Its `proof` counts those
// similar runs. Another release of raft-chaos may draw another run from a seed, so it replaces the
// evidence of the retests by twice as many similar runs, counted from zero.
//
// An unfixed failure that the `accept` option lists has the state `accepted`, and does not fail the
// CI job. A regression always fails the job, because its entry in `accept` may be left over from
// before the fix.

import { createHash } from 'node:crypto';
import { formatCount, plural } from '../../base/format.ts';
import { ownValue } from '../../base/value-checks.ts';
import {
  bySeverity,
  distinctSignatures,
  groupBySignature,
  mergeAlike,
  oftenOccursWith,
  type Signature,
} from '../../controller/signature.ts';
import { optionsOfCommand } from '../../controller/spec/command.ts';
import { isFormerId, isRenamed, unnamedRelease } from './former-signatures.ts';
import type { RunRecord } from './record.ts';
import { hasLogged, noVerdictCodes } from './record.ts';
import type { Ledger } from './summary.ts';
import {
  type Acceptance,
  type Failure,
  type FailureState,
  failureStates,
  type LedgerEntry,
  type NightlyRef,
  type PastNightly,
  type Proof,
  type StoredOptions,
  type Summary,
} from './summary.ts';
import { byUsefulness, mapGroup, type RunGroup } from './tally.ts';
import type { TestCase } from './test-case.ts';
import { systemOf, systemOptionsOf } from './test-case.ts';
import { sizeOf, type TestRuns } from './verdict.ts';

interface Night {
  readonly ref: NightlyRef;
  readonly release: string;
  readonly parts: readonly TestRuns[];
  readonly groups: readonly RunGroup[];
  /** Without a ledger, no later night repeats the failed runs. */
  readonly hasLedger: boolean;
  /** Whether all runs have reported. If not, they do not count towards a fix. */
  readonly isComplete: boolean;
  /** Set if the ledger's failures already include earlier results of this night. */
  readonly recorded: PastNightly | undefined;
  readonly seenEarlier: readonly LedgerEntry[];
}

type Identity = Pick<LedgerEntry, 'system' | 'signature'>;

/** A failure, with tonight's runs that showed it. */
interface Sighting extends Identity {
  readonly groups: readonly RunGroup[];
  /** Some of the runs, the best first. */
  readonly examples: readonly RunRecord[];
}

const maxRetests = 2;
const minRunsNeeded = 10;

/** Returns all failures after a night, in the order in which every report lists them. */
export function nextFailures(before: Ledger, night: Night, accept: readonly Acceptance[]): readonly Failure[] {
  const tests = night.parts.map(({ test }) => test);
  const systems = new Map(tests.map((test) => [test.name, systemOf(test)]));
  const isAccepted = ({ test }: RunRecord, signature: Signature): boolean =>
    accept.some((each) => accepts(each, { system: systems.get(test) ?? '', signature, state: 'ongoing' }));

  // If one failure of a run probably caused others, those are listed only in its `subsumed`. If
  // that failure is accepted, count the others separately, so that the acceptance cannot hide them.
  // A logged error is a failure of a nightly run, even if its own run is valid.
  const runs = night.groups.flatMap((group) => {
    const listed = mapGroup(group, (run) => {
      const own = run.valid === false ? run.signatures : [];
      const subsumed = own.flatMap((each) => (isAccepted(run, each) && each.subsumed) || []);
      const logged = (night.hasLedger && run.loggedErrors) || [];
      return { ...run, signatures: distinctSignatures([...own, ...subsumed, ...logged]) };
    });
    return listed.signatures.length === 0 ? [] : listed;
  });
  const acceptedRuns = runs.filter(
    (run) => run.valid === false && run.signatures.every((each) => isAccepted(run, each)),
  );
  const sightings = sightingsOf(runs, tests);
  const seen = sightings.map((sighting) => {
    // Several entries match if some have a former signature.
    const matches = before.failures.filter((entry) => isSameFailure(entry, sighting));
    const known = matches.find(({ state }) => state !== 'fixed') ?? matches[0];
    return { known, failure: whenSeen(sighting, known, before, night) };
  });
  const notSeenEarlier = before.failures.filter(
    (entry) => !night.seenEarlier.some((each) => isSameFailure(entry, each)),
  );
  const absent = [...notSeenEarlier, ...night.seenEarlier]
    .filter((known) => !sightings.some((sighting) => isSameFailure(known, sighting)))
    .map((known) => ({ known, failure: replaceStuckRetests(whenAbsent(known, night), night, acceptedRuns) }));

  return [...seen, ...absent]
    .map(({ known, failure }): Failure => {
      const reason = accept.find((each) => failure.state !== 'regressed' && accepts(each, failure))?.reason ?? null;
      const state = reason === null ? failure.state : 'accepted';
      return { ...failure, state, reason, since: known?.state === state ? known.since : night.ref };
    })
    .sort(
      (a, b) =>
        rankOf(a) - rankOf(b) ||
        bySeverity(a.signature, b.signature) ||
        failureStates.indexOf(a.state) - failureStates.indexOf(b.state),
    );
}

/** Ranks new and regressed failures first, and last those that did not occur tonight. */
function rankOf({ state, failedRuns }: Failure): number {
  return failureStates.indexOf(state === 'regressed' ? 'new' : state) + (failedRuns === 0 ? failureStates.length : 0);
}

/**
 * Groups runs by system and signature. The best example is a run that was shrunk. But a logged
 * error is best shown, and retested, by a run that has no other failure.
 */
export function sightingsOf(runs: readonly RunGroup[], tests: readonly TestCase[]): readonly Sighting[] {
  const systems = new Map(tests.map((test) => [test.name, systemOf(test)]));
  return [...Map.groupBy(runs.toSorted(byUsefulness), ({ test }) => systems.get(test)!)].flatMap(([system, own]) =>
    groupBySignature(own).map(({ signature: { id }, runs: groups }) => {
      const isBest = (run: RunRecord) => Boolean(run.shrunk?.[id]) || run.valid === true;
      const examples = groups
        .flatMap((group) => group.examples)
        .sort((a, b) => Number(isBest(b)) - Number(isBest(a)) || byUsefulness(a, b));
      const alike = examples.flatMap(({ signatures }) => signatures.filter((each) => each.id === id));
      return { system, signature: mergeAlike(alike), groups, examples };
    }),
  );
}

/** Updates or creates the entry of a failure that occurred tonight. */
function whenSeen(sighting: Sighting, known: LedgerEntry | undefined, { nights }: Ledger, night: Night): Failure {
  const { system, signature, groups: runs, examples } = sighting;
  const { swept: _, ...example } = examples[0]!;
  // Find the last night on which one of the failing workloads passed without this failure. A night
  // on which they only failed in other ways is the second choice, because those may have hidden it.
  const lastNightWith = (workloads: 'passedWorkloads' | 'failedWorkloads') =>
    nights.findLast(
      (past) =>
        ownValue(past[workloads], system)?.some((workload) => runs.some((run) => run.workload === workload)) &&
        !past.failures.some(({ key, state }) => key === keyOf(sighting) && state !== 'fixed'),
    );
  const lastPass = lastNightWith('passedWorkloads');
  const lastGood = lastPass ?? lastNightWith('failedWorkloads');
  const state = onsetOf(known, night) ?? stateWhenSeen(known?.state);
  const onset = known && state === 'ongoing' ? known : { lastGood: lastGood ? refOf(lastGood) : null, commits: [] };
  const mayBeOlder = onset.lastGood !== null && lastGood !== lastPass;
  const doubt = mayBeOlder ? '; other failures may have hidden it before, so its cause may be older' : '';
  return {
    ...onset,
    system,
    signature,
    state,
    since: night.ref,
    firstSeen: known?.firstSeen ?? night.ref,
    lastSeen: known !== undefined && isLater(known.lastSeen, night.ref) ? known.lastSeen : night.ref,
    ...(night.hasLedger
      ? chooseRetests(examples, known, night)
      : { retests: [], configured: [], release: night.release }),
    proof: proofFor(sighting, known, night),
    reason: null,
    status: `${plural(sizeOf(runs), 'run')} ${hasLogged(example, signature) ? 'logged it' : 'failed in this way'}${doubt}`,
    failedRuns: sizeOf(runs),
    tests: [...new Set(runs.map(({ test }) => test))],
    oftenOccursWith: oftenOccursWith(signature.id, runs),
    example,
  };
}

/**
 * Returns the state that a failure got when this same night was recorded before, if it began then.
 */
function onsetOf(known: LedgerEntry | undefined, { ref, recorded }: Night): FailureState | undefined {
  if (known === undefined || known.state === 'fixed') {
    return undefined;
  }
  if (known.firstSeen.id === ref.id) {
    return 'new';
  }
  const hasRegressed =
    (known.state === 'regressed' && known.since.id === ref.id) ||
    recorded?.failures.some(({ key, state }) => key === keyOf(known) && state === 'regressed');
  return hasRegressed ? 'regressed' : undefined;
}

/**
 * Chooses the failed runs that later nights repeat. They include one run for each backend on which
 * the failure has occurred, tonight or earlier, up to `maxRetests`. `configured` names the system
 * options that the user had set, for which retests use the current values.
 */
function chooseRetests(runs: readonly RunRecord[], known: LedgerEntry | undefined, { parts, release }: Night) {
  const tonight = [...new Map(runs.map((run) => [run.command, run.test]))].map(([command, name]) => {
    const test = parts.find((each) => each.test.name === name)?.test;
    const configured = test?.configured ?? Object.keys(systemOptionsOf(test?.options.option));
    return { options: optionsOfCommand(command), configured };
  });
  const all = [...tonight, ...(known?.retests.map((options) => ({ options, configured: known.configured })) ?? [])];
  const backends = all.map(({ options }) => options['backend']);
  const firsts = all.filter((_, index) => backends.indexOf(backends[index]) === index);
  const chosen = [...new Set([...firsts, ...tonight])].slice(0, maxRetests);
  return {
    retests: chosen.map(({ options }) => options),
    release: known === undefined || chosen.every((each) => tonight.includes(each)) ? release : known.release,
    configured: chosen[0]!.configured.filter((name) => chosen.every(({ configured }) => configured.includes(name))),
  };
}

/**
 * Replaces retests that may never pass, because their seed now hits an accepted failure or has no
 * verdict. Once enough similar runs have passed, such a retest moves on to the next seed, which
 * must pass on a later night.
 */
function replaceStuckRetests(failure: Failure, { groups }: Night, acceptedRuns: readonly RunRecord[]): Failure {
  if (failure.state === 'fixed' || failure.proof.passed < failure.proof.needed) {
    return failure;
  }
  const { undecided, noEffect } = noVerdictCodes;
  const unknown = groups.filter(({ noVerdict }) => noVerdict?.code === undecided || noVerdict?.code === noEffect);
  const stuck = new Set([...acceptedRuns, ...unknown].map(({ test }) => test));
  const retests = failure.retests.map((options) =>
    stuck.has(retestName(failure, options))
      ? { ...options, seed: `${(Number(options['seed']) + 1) % 2 ** 32}` }
      : options,
  );
  return { ...failure, retests };
}

export function stateWhenSeen(previous: FailureState | undefined): FailureState {
  if (previous === undefined) {
    return 'new';
  }
  return previous === 'fixed' ? 'regressed' : 'ongoing';
}

/**
 * Determines how many similar runs must pass before a failure counts as fixed: enough that an
 * unfixed failure would recur with 99 % probability, at the lowest rate seen so far. For example, a
 * failure in 10 % of the runs needs 44 passes, because 0.9 ** 44 < 0.01.
 */
function proofFor({ groups, examples }: Sighting, known: LedgerEntry | undefined, night: Night): Proof {
  const { workload, test: firstTest } = examples[0]!;
  const alike = groups.filter((run) => run.workload === workload);
  const faults = alike[0]!.commonFaults.filter((fault) => alike.every((run) => run.commonFaults.includes(fault)));

  // Measure the failure rate in a test without a fixed seed, because repeating a seed that is known
  // to fail says nothing about the rate.
  const hasManySeeds = (name: string) => night.parts.some(({ test }) => test.name === name && test.seed === undefined);
  const test = examples.find((run) => run.workload === workload && hasManySeeds(run.test))?.test;
  const neededBefore = known === undefined ? minRunsNeeded : known.proof.needed / (known.proof.hasStaleSeeds ? 2 : 1);
  if (test === undefined) {
    return { test: known?.proof.test ?? firstTest, workload, faults, passed: 0, needed: Math.ceil(neededBefore) };
  }
  const failed = sizeOf(alike.filter((run) => run.test === test));
  // Adding 1 keeps the rate below 100 %, so that the logarithm below is finite.
  const rate = failed / (failed + countPassed(night, [test], { workload, faults: [] }) + 1);
  const earlier = known?.state === 'fixed' ? 0 : neededBefore;
  const needed = Math.ceil(Math.max(minRunsNeeded, earlier, Math.log(0.01) / Math.log(1 - rate)));
  return { test, workload, faults, passed: 0, needed };
}

/** Updates a known failure that did not occur tonight, and decides whether it is now fixed. */
function whenAbsent(entry: LedgerEntry, night: Night): Failure {
  const unseen = { ...entry, reason: null, failedRuns: 0, tests: [], oftenOccursWith: [], example: null };
  if (entry.state === 'fixed') {
    return { ...unseen, status: 'not seen this time' };
  }
  // The night may have been merged again without the run that failed, or may overlap a later one.
  if (entry.lastSeen.id === night.ref.id || isLater(entry.lastSeen, night.ref)) {
    const state = onsetOf(entry, night) ?? 'ongoing';
    return { ...unseen, state, status: 'not among these runs, but the ledger has a run that failed since they began' };
  }

  const proof = nextProof(entry, night);
  const { passed, needed, hasStaleSeeds } = proof;
  const retests = entry.retests.map((options) =>
    night.groups.find(({ test }) => test === retestIn(night, entry, options)),
  );
  const obstacle = [
    retests.some((run) => run?.valid === false) && 'a seed that showed it now fails in another way, which may hide it',
    retests.includes(undefined) && 'a seed that showed it was not run again',
    retests.some((run) => run?.valid === 'unknown') && 'a seed that showed it now has no verdict',
    !night.isComplete && 'the nightly run is incomplete',
    passed < needed && `${formatCount(passed)} of ${plural(needed, 'run')} needed to call it fixed have passed`,
  ].find(Boolean);
  const similar = plural(passed, 'similar run');
  const evidence = hasStaleSeeds ? `${similar} have passed` : `the seeds that showed it now pass, as did ${similar}`;
  const caveat = hasStaleSeeds ? `; its seeds come from ${entry.release}, and cannot be replayed exactly` : '';
  const status = (obstacle ? `not seen this time; ${obstacle}` : evidence) + caveat;
  return { ...unseen, proof, state: obstacle ? 'ongoing' : 'fixed', status };
}

/** Migrating a ledger may change the options of a retest, and so the name that an old night has. */
function retestIn({ release, parts }: Night, entry: LedgerEntry, options: StoredOptions): string | undefined {
  const name = retestName(entry, options);
  const hasSeed = ({ test }: TestRuns) => systemOf(test) === entry.system && `${test.seed}` === options['seed'];
  const isRenamed = release === unnamedRelease && !parts.some(({ test }) => test.name === name);
  return isRenamed ? parts.find(hasSeed)?.test.name : name;
}

/** Returns the proof with which the release `release` goes on. */
export function proofIn(release: string, { proof, ...entry }: LedgerEntry): Proof {
  return release === entry.release || proof.hasStaleSeeds
    ? proof
    : { ...proof, passed: 0, needed: 2 * proof.needed, hasStaleSeeds: true };
}

/** Adds the passes of a complete night, unless they were added before. */
function nextProof(entry: LedgerEntry, night: Night): Proof {
  const proof = proofIn(night.release, entry);
  const counts = night.isComplete && !night.recorded?.isComplete;
  const added = counts ? countPassed(night, [proof.test, furtherSeedsName(entry)], proof) : 0;
  return { ...proof, passed: proof.passed + added };
}

function countPassed({ parts }: Night, tests: readonly string[], wanted: Pick<Proof, 'workload' | 'faults'>): number {
  return parts.reduce((sum, { test, tally }) => sum + (tests.includes(test.name) ? tally.countPassed(wanted) : 0), 0);
}

/** Whether `stored`, which an earlier release may have written, is the failure `current`. */
export function isSameFailure(stored: LedgerEntry, { system, signature }: Identity): boolean {
  const { id } = stored.signature;
  const isSame =
    id === signature.id ||
    isRenamed(id, signature.id) ||
    (stored.release === unnamedRelease && isFormerId(id, signature));
  return isSame && stored.system === system;
}

/** Identifies a failure. Two systems with the same signature have separate failures. */
export function keyOf({ system, signature }: Identity): string {
  return `${system}: ${signature.id}`;
}

/** Names a retest after its run, so that all failures of that run share it. */
export function retestName({ system, configured }: LedgerEntry, options: StoredOptions): string {
  const hash = createHash('sha256').update(JSON.stringify([options, configured]));
  return `retest of ${system}, seed ${options['seed']} (${hash.digest('hex').slice(0, 8)})`;
}

/** Names the extra test that tries new seeds, to collect the similar runs that prove a fix. */
export function furtherSeedsName(entry: LedgerEntry): string {
  return `further seeds of ${keyOf(entry)}`;
}

export function accepts(
  { signature, system }: Acceptance,
  entry: Pick<LedgerEntry, 'system' | 'signature' | 'state'>,
): boolean {
  const matches =
    [entry.signature.id, entry.signature.symptom].includes(signature) ||
    isRenamed(signature, entry.signature.id) ||
    isFormerId(signature, entry.signature);
  return entry.state !== 'fixed' && matches && (system ?? entry.system) === entry.system;
}

export function failsJob({ state }: LedgerEntry): boolean {
  return state !== 'accepted' && state !== 'fixed';
}

/** Leaves out the failures that were fixed before this nightly run. */
export function currentFailures({ id, failures }: Pick<Summary, 'id' | 'failures'>): readonly Failure[] {
  return failures.filter(({ state, since }) => state !== 'fixed' || since.id === id);
}

/** Counts failures by state, as in `1 new failure, 2 ongoing failures`. */
export function formatStates(states: readonly FailureState[]): string {
  const counts = failureStates.flatMap((state) => {
    const count = states.filter((each) => each === state).length;
    return count === 0 ? [] : plural(count, `${state} failure`);
  });
  return counts.join(', ');
}

function isLater(a: NightlyRef, b: NightlyRef): boolean {
  return Date.parse(a.startedAt) > Date.parse(b.startedAt);
}

export function refOf({ id, startedAt, commit }: NightlyRef): NightlyRef {
  return { id, startedAt, commit };
}
