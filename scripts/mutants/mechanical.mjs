// Mutants that nobody chose: a sample of those that Stryker makes of the compiled Raft library.
// Stryker only lists them, because its own switches allow one mutant at a time.

import { createHash } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Instrumenter } from '@stryker-mutator/instrumenter';
import { readLibraryFile } from './switches.mjs';

/** A simulation has no TLS, and brings its own clock, disk and network. */
const notSimulated = ['certificates', 'environment'];

/**
 * Returns `size` of the `total` mutants. They are ranked by a hash of the seed and their text, so
 * a small change to the library leaves most of a sample as it was.
 */
export async function sampleMutants(root, seed, size) {
  const files = readdirSync(join(root, 'dist/raft'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.js'))
    .map((path) => path.slice(0, -'.js'.length).replaceAll('\\', '/'))
    .filter((file) => !notSimulated.includes(file));
  const all = (await Promise.all(files.map((file) => listMutants(file, readLibraryFile(root, file))))).flat();

  const ranked = all.map((mutant) => ({ mutant, rank: hashOf([seed, mutant.name]) }));
  ranked.sort((a, b) => (a.rank < b.rank ? -1 : 1));
  return { total: all.length, mutants: ranked.slice(0, size).map(({ mutant }) => mutant) };
}

async function listMutants(file, content) {
  /** @type {ConstructorParameters<typeof Instrumenter>[0]} */
  const silentLogger = new Proxy(Object.create(null), { get: () => () => false });
  const options = {
    plugins: null,
    legacyDecorators: false,
    excludedMutations: [],
    ignorers: [{ shouldIgnore: () => 'only listed' }],
  };
  const input = { name: `${file}.js`, content, mutate: true };
  const { mutants } = await new Instrumenter(silentLogger).instrument([input], options);

  const lineStarts = [0, ...Array.from(content.matchAll(/\n/g), ({ index }) => index + 1)];
  const repeats = new Map();
  return mutants.flatMap(({ location, mutatorName, replacement }) => {
    const [start, end] = [location.start, location.end].map(({ line, column }) => lineStarts[line] + column);
    const original = content.slice(start, end);
    if (mutatorName === 'StringLiteral' && isMessage(original)) {
      return [];
    }

    const change = `\`${excerpt(original)}\` → \`${excerpt(replacement)}\``;
    repeats.set(change, (repeats.get(change) ?? 0) + 1);
    const changesPrecedence = mutatorName === 'LogicalOperator' || mutatorName === 'BooleanLiteral';
    return {
      name: `${file}@${hashOf([change, repeats.get(change)]).slice(0, 8)}`,
      what: `line ${location.start.line + 1}: ${change}`,
      edits: [{ file, start, end, text: changesPrecedence ? `(${replacement})` : replacement }],
    };
  });
}

/** A string with a word next to a space is meant for people. */
function isMessage(literal) {
  return /[a-z]{2} | [a-z]{2}/i.test(literal.replace(/\$\{[^}]*\}/g, '_'));
}

function excerpt(code) {
  const line = code.replace(/\s+/g, ' ').replaceAll('`', "'");
  return line.length > 90 ? `${line.slice(0, 90)}…` : line;
}

function hashOf(value) {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex');
}
