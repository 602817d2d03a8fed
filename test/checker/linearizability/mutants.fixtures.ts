import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { defaultSemantics } from '../../../src/checker/linearizability/model.ts';
import { linearizableByPlainSearch } from './brute-force.ts';
import { compareWithOracle, type Subject } from './differential.ts';
import type { Size } from './random-histories.ts';

/** A bug injected into the text of a compiled file, and the kind of history that exposes it. */
export interface Mutant {
  readonly fault: string;
  readonly file: string;
  readonly from: string;
  readonly to: string;
  readonly kind: string;
  /** The size of the histories. */
  readonly size?: Size;
}

export const fastPathMutants: readonly Mutant[] = [
  {
    fault: 'overlapping zones are ignored',
    file: 'unique/register.js',
    from: 'this.#lastBegin[previous] > this.#firstEnd[next]',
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

export function setUp(): void {
  afterAll(() => rmSync(root, { recursive: true }));
}

/** Loads the mutated checker from a copy of its modules. */
export async function subjectWith({ file, from, to }: Mutant, name: string): Promise<Subject> {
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
  const text = readFileSync(join(folder, file), 'utf8');
  expect(text.split(from)).toHaveLength(2);
  writeFileSync(join(folder, file), text.replace(from, to));
  const parts = ['calls', 'search/search', 'decide', 'check'].map((part) => import(join(folder, `${part}.js`)));
  return Object.assign({}, ...(await Promise.all(parts))) as Subject;
}

export const small: Size = { operations: 10, clients: 4 };

export function testFastPathMutants(cases: typeof fastPathMutants): void {
  it.each(cases.map((mutant) => ({ ...mutant, number: fastPathMutants.indexOf(mutant) })))(
    '$fault',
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
