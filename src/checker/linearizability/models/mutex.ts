import { stringify } from '../../../base/stringify.ts';
import type { Pair } from '../../../history/operation.ts';
import { booleanResult } from '../../boolean-results.ts';
import { parseRevision } from '../../revision.ts';
import { InvalidOpError, type Semantics, type SequentialModel } from '../model.ts';

type MutexState = 'free' | 'held' | 'free or held';

/**
 * An operation on a lock. `refused` is an attempt to acquire the lock while another client held it.
 */
type MutexAction = 'acquire' | 'release' | 'refused';

/** A lock with at most one holder at a time. Any client may release it. */
export const mutex: SequentialModel<MutexState, MutexAction> = {
  name: 'mutex',
  summary: 'a lock per key: acquire (refused if held), release; initially free',
  functions: ['acquire', 'release'],
  preprocess: (pairs) => withTokensAsVersions(classifyRefusals(pairs)),
  initial: () => 'free',
  action: mutexAction,
  step: (state, action) => {
    const { from, to } = transition(action);
    return state === from || state === 'free or held' ? [to ?? from] : [];
  },
  stateKey: (state) => state,
  actionKey: (action) => action,
  // A refused acquire changes nothing, but is classified as an update so that the report of a
  // violation does not call it a stale read.
  effect: () => 'update',
  withoutResult: (action) => (action === 'refused' ? null : action),
  // The version that an acquire returns is checked as a fencing token.
  versionRole: (action) => (action === 'acquire' ? 'grant' : undefined),
  transition,
  anyState: 'free or held',
  describeState: (state) => state,
  describe: (action) => {
    if (action === 'refused') {
      return { name: 'acquire', outcome: 'found it held', brief: 'refused acquire' };
    }
    return { name: action, outcome: 'succeeded', brief: action };
  },
};

/**
 * Decides which acquires were refused, and which refusals prove that the lock was held. Two
 * behaviors of correct lock services must be allowed for:
 * - Some clients return null for a refused acquire. Null counts as a refusal only if the history
 *   shows that successful acquires return a status, such as `OK`. A result that only repeats the
 *   acquire's argument is not a status.
 * - A refusal that overlaps another acquire does not prove that the lock was held, so it gets the
 *   code `contended`, which the model ignores. Two clients waiting in a queue may each see the
 *   other ahead of it and give up. An acquire with an unknown outcome overlaps everything after it,
 *   because it may still be waiting or may hold the lock until its lease expires.
 */
function classifyRefusals(pairs: readonly Pair[]): readonly Pair[] {
  const nilMeansRefused = pairs.some(returnsStatus);
  const contended = findContendedAcquires(pairs);

  return pairs.map((pair) => {
    const { invocation, completion } = pair;
    if (invocation.f !== 'acquire' || completion === null) {
      return pair;
    }
    const isRefused = foundLockHeld(pair) || (nilMeansRefused && completion.type === 'ok' && completion.value === null);
    if (!isRefused) {
      return pair;
    }
    const code = contended.has(pair) ? 'contended' : 'held';
    return { invocation, completion: { ...completion, type: 'fail', error: { code, message: code } } };
  });
}

/**
 * Treats the numbers that acquires return as fencing tokens, and copies them to `version`. Does
 * nothing if the history already has versions, or if the number is always 1, which is a status code
 * as in Redis's SETNX.
 */
function withTokensAsVersions(pairs: readonly Pair[]): readonly Pair[] {
  const tokens = pairs.map(returnedNumber);
  const hasVersions = pairs.some(({ completion }) => completion?.version !== undefined);
  if (hasVersions || tokens.every((token) => token === undefined || token === '1')) {
    return pairs;
  }
  return pairs.map((pair, index) => {
    const version = tokens[index];
    return version === undefined ? pair : { ...pair, completion: { ...pair.completion!, version } };
  });
}

function returnedNumber(pair: Pair): string | undefined {
  return returnsStatus(pair) ? parseRevision(pair.completion?.value)?.text : undefined;
}

/** Returns the acquires that overlap another acquire of the same key. */
function findContendedAcquires(pairs: readonly Pair[]): Set<Pair> {
  const acquires = pairs.filter(({ invocation }) => invocation.f === 'acquire');

  const contended = new Set<Pair>();
  for (const keyAcquires of Map.groupBy(acquires, ({ invocation }) => invocation.key).values()) {
    let lastEnd = -1;
    for (const [index, pair] of keyAcquires.entries()) {
      const { invocation, completion } = pair;
      const end = completion === null || completion.type === 'info' ? Number.POSITIVE_INFINITY : completion.index;
      const nextStart = keyAcquires[index + 1]?.invocation.index ?? Number.POSITIVE_INFINITY;
      if (lastEnd > invocation.index || nextStart < end) {
        contended.add(pair);
      }
      lastEnd = Math.max(lastEnd, end);
    }
  }
  return contended;
}

function returnsStatus({ invocation, completion }: Pair): boolean {
  return (
    invocation.f === 'acquire' &&
    completion?.type === 'ok' &&
    Boolean(completion.value) &&
    stringify(completion.value) !== stringify(invocation.value)
  );
}

/** Whether a call returned `false` or 0. An acquire may also return a token, which is positive. */
function wasRejected(pair: Pair): boolean {
  const token = pair.invocation.f === 'acquire' ? parseRevision(pair.completion?.value) : null;
  return (token === null || token.integer === 0n) && booleanResult(pair) === false;
}

/** Whether an acquire returned `false` or 0, or failed with the code `held`. */
function foundLockHeld(pair: Pair): boolean {
  return wasRejected(pair) || (pair.completion?.type === 'fail' && pair.completion.error?.code === 'held');
}

/**
 * Returns a call's action, or null if the call is to be ignored. A refused acquire is treated like
 * a failed compare-and-set: it proves that the lock was held unless `failedCas` is
 * `never-happened`.
 */
function mutexAction(pair: Pair, { failedCas }: Semantics): MutexAction | null {
  if (pair.invocation.f === 'release' && pair.completion?.version !== undefined) {
    throw new InvalidOpError('it has a version, but only an acquire returns a fencing token');
  }
  if (pair.invocation.f === 'acquire' && foundLockHeld(pair)) {
    return failedCas === 'never-happened' ? null : 'refused';
  }
  if (pair.completion?.type === 'fail' || wasRejected(pair)) {
    return null;
  }
  return pair.invocation.f === 'acquire' ? 'acquire' : 'release';
}

/** Returns the state that an action requires, and the new state, which is null if unchanged. */
function transition(action: MutexAction): { readonly from: MutexState; readonly to: MutexState | null } {
  if (action === 'refused') {
    return { from: 'held', to: null };
  }
  return action === 'acquire' ? { from: 'free', to: 'held' } : { from: 'held', to: 'free' };
}
