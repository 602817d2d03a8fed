import { describe, expect, it } from 'vitest';
import { defaultSemantics } from '../../../src/checker/linearizability/model.ts';
import { linearizableByPlainSearch } from './brute-force.ts';
import { compareWithOracle } from './differential.ts';
import { fastPathMutants, type Mutant, setUp, small, subjectWith, testFastPathMutants } from './mutants.fixtures.ts';

const mutants: readonly Mutant[] = [
  {
    fault: 'an unread write counts as happened just before a cas',
    file: 'search/configuration.js',
    from: 'if (this.overwrites[call] === 1)',
    to: 'if (this.observes[call] === 0)',
    kind: 'cas-register',
  },
  {
    fault: 'a configuration with fewer optional calls covers one with more',
    file: 'search/memo.js',
    from: '(optional[word] & ~chunk[setOffset + word]) === 0',
    to: '(chunk[setOffset + word] & ~optional[word]) === 0',
    kind: 'cas-register',
    size: { operations: 24, clients: 5 },
  },
  {
    fault: 'the call that completes next can wait',
    file: 'search/candidates.js',
    from: '&& call !== completing && !(overwrites && completingNeedsHiding)',
    to: '&& !(overwrites && completingNeedsHiding)',
    kind: 'cas-register',
  },
  {
    fault: 'an overwrite is deferred although it must hide the next write to complete',
    file: 'search/candidates.js',
    from: 'call !== completing && !(overwrites && completingNeedsHiding)',
    to: 'call !== completing',
    kind: 'cas-register',
  },
  {
    fault: 'after an unobserved overwrite, calls that do not overwrite are skipped too',
    file: 'search/candidates.js',
    from: 'if (overwrites && config.invoked(call) < unseenSince)',
    to: 'if (config.invoked(call) < unseenSince)',
    kind: 'cas-register',
  },
  {
    fault: 'an observed overwrite counts as unobserved',
    file: 'search/search.js',
    from: 'const unseen = config.overwrites[call] === 1 && !observed;',
    to: 'const unseen = config.overwrites[call] === 1;',
    kind: 'cas-register',
  },
  {
    fault: 'leaving a state is a dead end although another call can restore it',
    file: 'search/state-demand.js',
    from: 'if (this.#producers[state] !== 0)',
    to: 'if (false)',
    kind: 'cas-register',
  },
  {
    fault: 'a call that produces a state is never skipped',
    file: 'search/state-demand.js',
    from: 'return to === none || to === state || this.#consumers[to] === 0 || this.#producers[to] > 1;',
    to: 'return to === none || to === state;',
    kind: 'cas-register',
  },
  {
    fault: 'only calls that need one specific state can observe it',
    file: 'search/candidates.js',
    from: 'if (transitions.step(state, action[call]) !== none)',
    to: 'if (this.#config.calls[call].action.f !== "differs" && transitions.step(state, action[call]) !== none)',
    kind: 'cas-register',
  },
  {
    fault: 'an unobserved write is dropped although a failed cas may need it',
    file: 'models/register.js',
    from: 'while (!hasFailedCas && ',
    to: 'while (',
    kind: 'cas-register',
  },
  {
    fault: 'lookahead ignores that a cas can shrink a string',
    file: 'search/lookahead.js',
    from: 'overwrites[call] === 1 || (observes[call] === 0 && isBlind[call] === 0)',
    to: 'overwrites[call] === 1',
    kind: 'kv-append, cas',
  },
  {
    fault: 'a call may be ordered after one that was invoked after it completed',
    file: 'search/timeline.js',
    from: 'calls[next].invoked < time; next++',
    to: 'calls[next].invoked < time + 2; next++',
    kind: 'register',
  },
  {
    fault: 'the calls of a segment ignore real-time order',
    file: 'search/segments.js',
    from: '|| (fullMask > 1 && !mayComeNext(context.calls, id, prefix.applied, from, end))',
    to: '',
    kind: 'cas-register',
  },
  {
    fault: 'candidates with the same state are merged although they applied different calls',
    file: 'search/segments.js',
    from: 'other.applied === applied && ',
    to: '',
    kind: 'cas-register',
  },
  {
    fault: 'a segment ends although an earlier call is still open',
    file: 'search/segments.js',
    from: 'if (completed > latest)',
    to: 'if (true)',
    kind: 'cas-register',
  },
];

setUp();

const maxHistories = 12_000;

describe('random histories kill each mutant of the search', () => {
  it.each(mutants.map((mutant, number) => ({ ...mutant, number })))('$fault', async ({ number, ...mutant }) => {
    const subject = await subjectWith(mutant, `wrong-${number}`);
    const run = () =>
      compareWithOracle(
        mutant.kind,
        defaultSemantics,
        mutant.size ?? small,
        { first: 1, count: maxHistories },
        linearizableByPlainSearch,
        subject,
      );
    // A mutant that crashes, for example on a name that no longer exists, would prove nothing.
    expect(run).toThrow(/should be|^expected /);
  });
});

describe('a bug in a fast path does not change the verdict', () => {
  testFastPathMutants(fastPathMutants.slice(0, -1));
});
