import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parseAst } from 'vitest/node';

interface Replacement {
  readonly file: string;
  readonly from: string;
  readonly to: string;
  readonly occurrences?: number;
}

const root = join(import.meta.dirname, '..');
const { mistakes } = (await import(join(root, 'scripts/mutants/planted.mjs'))) as {
  readonly mistakes: readonly (Replacement & { readonly name: string; readonly also?: Replacement })[];
};

// The benchmark that plants these mistakes takes an hour, so nothing else would notice that the
// library's text has changed.
it.each(mistakes)('the mistake $name can be planted in the compiled library', (mistake) => {
  for (const { file, from, to, occurrences = 1 } of [mistake, mistake.also ?? mistake]) {
    const parts = readFileSync(join(root, 'dist/raft', `${file}.js`), 'utf8').split(from);
    expect(parts).toHaveLength(occurrences + 1);
    // A syntax error would crash every run, which would look like a detected mistake.
    expect(() => parseAst(parts.join(to))).not.toThrow();
  }
});
