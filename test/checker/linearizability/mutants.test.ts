import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, describe, expect, it, type TestOptions } from 'vitest';
import { defaultSemantics } from '../../../src/checker/linearizability/model.ts';
import { linearizableByPlainSearch } from './brute-force.ts';
import { compareWithOracle, type Subject } from './differential.ts';
import type { Size } from './random-histories.ts';

/** A bug injected into the text of a compiled file, and the kind of history that exposes it. */
interface Mutant {
  readonly fault: string;
  readonly file: string;
  readonly from: string;
  readonly to: string;
  readonly kind: string;
  /** The size of the histories. */
  readonly size?: Size;
}

const searchMutants: readonly Mutant[] = [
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
    from: 'set[word] & ~chunk[offset + word]',
    to: 'chunk[offset + word] & ~set[word]',
    kind: 'cas-register',
    size: { operations: 24, clients: 5 },
  },
  {
    fault: 'the call that completes next can wait',
    file: 'search/candidates.js',
    from: 'isDue = call === completing || (overwrites && completingNeedsHiding)',
    to: 'isDue = overwrites && completingNeedsHiding',
    kind: 'cas-register',
  },
  {
    fault: 'an overwrite is deferred although it must hide the next write to complete',
    file: 'search/candidates.js',
    from: 'isDue = call === completing || (overwrites && completingNeedsHiding)',
    to: 'isDue = call === completing',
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
    from: '|| (hasSeveralCalls && !mayComeNext(context.calls, id, prefix.applied, from, end))',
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
    from: 'if (completed > latestCompletion)',
    to: 'if (true)',
    kind: 'cas-register',
  },
];

const fastPathMutants: readonly Mutant[] = [
  {
    fault: 'overlapping zones are ignored',
    file: 'unique/register.js',
    from: 'this.#lastBeginTime[previous] > this.#firstEndTime[next]',
    to: 'previous === next',
    kind: 'register',
  },
  {
    fault: 'a backward zone inside a forward zone is ignored',
    file: 'unique/register.js',
    from: 'if (zoneEnd > end)',
    to: 'if (zoneEnd > end + 4)',
    kind: 'register',
  },
  {
    fault: 'every queue is out of order',
    file: 'unique/queue.js',
    from: 'minRemove[incoming] > maxRemove[outgoing]',
    to: 'minRemove[incoming] > 4',
    kind: 'fifo-queue, unique',
  },
];

/** Compiled once: twenty copies of the sources would each be compiled again. */
const source = resolve(import.meta.dirname, '../../../dist');
const work = resolve(import.meta.dirname, '../../../node_modules/.mutants');
mkdirSync(work, { recursive: true });
const root = mkdtempSync(join(work, 'of-'));

function readCompiled(file: Mutant['file']): string {
  return readFileSync(join(source, 'checker/linearizability', file), 'utf8');
}

/** Loads the mutated checker from a copy of its modules. */
async function subjectWith({ file, from, to }: Mutant, name: string): Promise<Subject> {
  const checker = join(root, name, 'checker');
  const folder = join(checker, 'linearizability');
  cpSync(join(source, 'checker/linearizability'), folder, { recursive: true });
  // The other modules are unchanged.
  for (const other of ['base', 'history']) {
    symlinkSync(join(source, other), join(root, name, other));
  }
  for (const other of readdirSync(join(source, 'checker'))) {
    if (other !== 'linearizability') {
      symlinkSync(join(source, 'checker', other), join(checker, other));
    }
  }
  const text = readCompiled(file);
  expect(text.split(from)).toHaveLength(2);
  writeFileSync(join(folder, file), text.replace(from, to));
  const parts = ['calls', 'search/search', 'decide', 'check'].map((part) => import(join(folder, `${part}.js`)));
  return Object.assign({}, ...(await Promise.all(parts))) as Subject;
}

const small: Size = { operations: 10, clients: 4 };

function testFastPathMutants(cases: typeof fastPathMutants, options: TestOptions = {}): void {
  it.each(cases.map((mutant) => ({ ...mutant, number: fastPathMutants.indexOf(mutant) })))(
    '$fault',
    options,
    async ({ number, ...mutant }) => {
      const subject = await subjectWith(mutant, `quick-${number}`);
      for (let seed = 1; seed <= 200; seed++) {
        const count = 1;
        const outcome = verdictOf(() =>
          compareWithOracle(
            mutant.kind,
            defaultSemantics,
            small,
            { first: seed, count },
            linearizableByPlainSearch,
            subject,
          ),
        );
        expect(outcome).not.toMatch(/should be|ReferenceError|TypeError/);
      }
    },
  );
}

function verdictOf(run: () => unknown): string {
  try {
    run();
    return '';
  } catch (error) {
    return String(error);
  }
}

afterAll(() => rmSync(root, { recursive: true }));

describe('a bug in a fast path does not change the verdict', () => {
  testFastPathMutants(fastPathMutants.slice(-1));
  testFastPathMutants(fastPathMutants.slice(0, -1), { tags: 'slow' });
});

// Most mutants run only in the slow tier. This notices sooner that a refactoring has broken one.
describe('the text that a mutant replaces occurs exactly once', () => {
  it.each([...searchMutants, ...fastPathMutants])('$fault', ({ file, from }) => {
    const occurrences = readCompiled(file).split(from).length - 1;
    expect(occurrences, `"${from}" in ${file}`).toBe(1);
  });
});

const maxHistories = 12_000;

describe('random histories kill each mutant of the search', { tags: 'slow' }, () => {
  it.each(searchMutants.map((mutant, number) => ({ ...mutant, number })))('$fault', async ({ number, ...mutant }) => {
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
