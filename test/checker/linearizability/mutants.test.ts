import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { defaultSemantics } from '../../../src/checker/linearizability/model.ts';
import { isLong } from '../../support/long.ts';
import { linearizableByPlainSearch } from './brute-force.ts';
import { compared, type Subject } from './differential.ts';
import type { Size } from './random-histories.ts';

/** A rule of the search made wrong, in the text of its compiled file, and histories that show it. */
interface Mutant {
  readonly fault: string;
  readonly file: string;
  readonly from: string;
  readonly to: string;
  readonly kind: string;
  /** Of the histories. */
  readonly size?: Size;
}

const mutants: readonly Mutant[] = [
  {
    fault: 'an unread write counts as happened just before a cas',
    file: 'search/configuration.js',
    from: 'if (this.overwrites[call] === 1)',
    to: 'if (this.observes[call] === 0)',
    kind: 'cas-register',
  },
  {
    fault: 'of configurations, one that allows less stands for one that allows more',
    file: 'search/memo.js',
    from: '(may[word] & ~chunk[sets + word]) === 0',
    to: '(chunk[sets + word] & ~may[word]) === 0',
    kind: 'cas-register',
    size: { operations: 24, clients: 5 },
  },
  {
    fault: 'the call that completes next can wait',
    file: 'search/candidates.js',
    from: '&& call !== first && !(overwrites && firstIsDue)',
    to: '&& !(overwrites && firstIsDue)',
    kind: 'cas-register',
  },
  {
    fault: 'a call that overwrites can wait though one must be overwritten now',
    file: 'search/candidates.js',
    from: 'call !== first && !(overwrites && firstIsDue)',
    to: 'call !== first',
    kind: 'cas-register',
  },
  {
    fault: 'after an overwrite that nobody saw, not even calls that do not overwrite come',
    file: 'search/candidates.js',
    from: 'if (overwrites && here.invoked(call) < unseenSince)',
    to: 'if (here.invoked(call) < unseenSince)',
    kind: 'cas-register',
  },
  {
    fault: 'an overwrite that was seen counts as unseen',
    file: 'search/search.js',
    from: 'const unseen = here.overwrites[call] === 1 && !observed;',
    to: 'const unseen = here.overwrites[call] === 1;',
    kind: 'cas-register',
  },
  {
    fault: 'a state is given up though another call can bring it back',
    file: 'search/needs.js',
    from: 'if (this.#given[state] !== 0)',
    to: 'if (false)',
    kind: 'cas-register',
  },
  {
    fault: 'no call that brings about a state is let go',
    file: 'search/needs.js',
    from: 'return to === none || to === state || this.#needed[to] === 0 || this.#given[to] > 1;',
    to: 'return to === none || to === state;',
    kind: 'cas-register',
  },
  {
    fault: 'only calls that ask for one state see it',
    file: 'search/candidates.js',
    from: 'if (transitions.step(state, action[call]) !== none)',
    to: 'if (asks === null)',
    kind: 'cas-register',
  },
  {
    fault: 'what nobody looks for is dropped though a failed cas may need it',
    file: 'models/register.js',
    from: 'for (let settled = anyDiffers || !anyMayHave; !settled;)',
    to: 'for (let settled = !anyMayHave; !settled;)',
    kind: 'cas-register',
  },
  {
    fault: 'a string only grows, whatever a cas does',
    file: 'search/outlook.js',
    from: 'overwrites[call] === 1 || (observes[call] === 0 && isBlind[call] === 0)',
    to: 'overwrites[call] === 1',
    kind: 'kv-append, cas',
  },
  {
    fault: 'what had completed before another began may come after it',
    file: 'search/timeline.js',
    from: 'calls[next].invoked < time; next++',
    to: 'calls[next].invoked < time + 2; next++',
    kind: 'register',
  },
  {
    fault: 'calls of a stretch come in any order',
    file: 'search/stretches.js',
    from: '|| (all > 1 && !mayComeNext(trying.calls, number, way.done, from, end))',
    to: '',
    kind: 'cas-register',
  },
  {
    fault: 'ways to one state count as the same whatever has happened',
    file: 'search/stretches.js',
    from: 'other.done === done && ',
    to: '',
    kind: 'cas-register',
  },
  {
    fault: 'a stretch ends though a call before the last is open',
    file: 'search/stretches.js',
    from: 'if (completed > latest)',
    to: 'if (true)',
    kind: 'cas-register',
  },
];

const quickWays: readonly Mutant[] = [
  {
    fault: 'zones that overlap are passed over',
    file: 'unique/register.js',
    from: 'this.#begin[former] > this.#end[next]',
    to: 'former === next',
    kind: 'register',
  },
  {
    fault: 'a backward zone within a forward one is passed over',
    file: 'unique/register.js',
    from: 'if (zoneEnd > end)',
    to: 'if (zoneEnd > end + 4)',
    kind: 'register',
  },
  {
    fault: 'every queue is out of order',
    file: 'unique/queue.js',
    from: 'firstOut[incoming] > lastOut[outgoing]',
    to: 'firstOut[incoming] > 4',
    kind: 'fifo-queue, unique',
  },
];

/** Compiled once: twenty copies of the sources would each be compiled again. */
const source = resolve(import.meta.dirname, '../../../dist');
const work = resolve(import.meta.dirname, '../../../node_modules/.mutants');
mkdirSync(work, { recursive: true });
const root = mkdtempSync(join(work, 'of-'));
afterAll(() => rmSync(root, { recursive: true }));

/** The checker with the fault, loaded from a copy of its modules. */
async function subjectWith({ file, from, to }: Mutant, name: string): Promise<Subject> {
  const checker = join(root, name, 'checker');
  const folder = join(checker, 'linearizability');
  cpSync(join(source, 'checker/linearizability'), folder, { recursive: true });
  // All else is as it is.
  for (const other of ['base', 'history']) symlinkSync(join(source, other), join(root, name, other));
  for (const other of readdirSync(join(source, 'checker'))) {
    if (other !== 'linearizability') symlinkSync(join(source, 'checker', other), join(checker, other));
  }
  const text = readFileSync(join(folder, file), 'utf8');
  expect(text.split(from)).toHaveLength(2);
  writeFileSync(join(folder, file), text.replace(from, to));
  const parts = ['calls', 'search/search', 'decide', 'check'].map((part) => import(join(folder, `${part}.js`)));
  return Object.assign({}, ...(await Promise.all(parts))) as Subject;
}

const small: Size = { operations: 10, clients: 4 };
const most = 12_000;

describe.runIf(isLong)('random histories reveal a wrong rule in the search', () => {
  it.each(mutants.map((mutant, number) => ({ ...mutant, number })))('$fault', async ({ number, ...mutant }) => {
    const subject = await subjectWith(mutant, `wrong-${number}`);
    const judge = () =>
      compared(
        mutant.kind,
        defaultSemantics,
        mutant.size ?? small,
        { first: 1, count: most },
        linearizableByPlainSearch,
        subject,
      );
    expect(judge).toThrow();
  });
});

describe('errors of a quick way do not change the verdict', () => {
  it.each(quickWays.slice(isLong ? 0 : -1).map((mutant, number) => ({ ...mutant, number })))(
    '$fault',
    async ({ number, ...mutant }) => {
      const subject = await subjectWith(mutant, `quick-${number}`);
      for (let seed = 1; seed <= 200; seed++) {
        const count = 1;
        const outcome = verdictOf(() =>
          compared(mutant.kind, defaultSemantics, small, { first: seed, count }, linearizableByPlainSearch, subject),
        );
        expect(outcome).not.toMatch(/should be/);
      }
    },
  );
});

function verdictOf(judge: () => unknown): string {
  try {
    judge();
    return '';
  } catch (thrown) {
    return String(thrown);
  }
}
