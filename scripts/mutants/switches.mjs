// Makes one copy of the build in which every mutant can be switched on and off at run time.
//
// A mutant is `{ name, what, edits }`, and an edit is `{ file, start, end, text }` in a file of
// dist/raft. Comparing the syntax trees before and after an edit gives its site: the smallest
// expression or list of statements that differs. The site becomes `isMutantOn(7) ? after : before`.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAst } from 'rolldown/parseAst';
import { copyBuild } from './planted.mjs';

export function readLibraryFile(root, file) {
  return readFileSync(join(root, 'dist/raft', `${file}.js`), 'utf8');
}

/** Converts an entry of planted.mjs to a mutant. Throws if its text no longer applies. */
export function mutantOf(root, { name, what, like = undefined, also = undefined, ...change }) {
  const edits = [change, also ?? []].flat().flatMap(({ file, from, to, occurrences = 1 }) => {
    const parts = readLibraryFile(root, file).split(from);
    if (parts.length !== occurrences + 1) {
      throw new Error(`${name}: ${file}.js has its text ${parts.length - 1} times: ${from}`);
    }
    return Array.from({ length: occurrences }, (_, index) => {
      const start = parts.slice(0, index + 1).join(from).length;
      return { file, start, end: start + from.length, text: to };
    });
  });
  return { name, what, like, edits };
}

/** Writes the build to `copy`. Returns the mutants, each with its switch's `id` and its `sites`. */
export function buildWithSwitches(root, mutants, copy) {
  const switchable = mutants.map((mutant, id) => ({ ...mutant, id, sites: sitesOf(root, mutant, id) }));
  const sites = switchable.flatMap((mutant) => mutant.sites);
  const dist = copyBuild(root, copy);
  for (const file of new Set(sites.map((site) => site.file))) {
    const sitesInFile = sites.filter((site) => site.file === file);
    writeFileSync(join(dist, 'raft', `${file}.js`), withSwitches(readLibraryFile(root, file), sitesInFile));
  }
  return switchable;
}

export function sitesOf(root, { name, edits }, id) {
  const sites = edits.map(({ file, start, end, text }) => {
    const before = readLibraryFile(root, file);
    const site = findSite(before, before.slice(0, start) + text + before.slice(end));
    if (site === null) {
      throw new Error(`${name} cannot be switched in ${file}.js. Change only expressions or the bodies of functions.`);
    }
    return { ...site, file, id };
  });
  if (sites.some((site, index) => overlap([site], sites.slice(0, index)))) {
    throw new Error(`the replacements of ${name} depend on each other. Write them as one.`);
  }
  return sites;
}

/** Of two overlapping sites, the outer one hides the inner one while it is switched on. */
export function overlap(sites, others) {
  return sites.some((a) => others.some((b) => a.file === b.file && a.start <= b.end && b.start <= a.end));
}

/** Returns `{ start, end, text, isExpression }`, or null if no switch can make the difference. */
export function findSite(before, after) {
  const isSame = (a, b) => before.slice(a.start, a.end) === after.slice(b.start, b.end);

  function inNode(a, b, isValue) {
    const inner = a.type === b.type ? inChildren(a, b) : null;
    if (inner !== null) {
      return inner;
    }
    const isExpression = isValue && [a, b].every(({ type }) => /Expression$|Literal$|^Identifier$/.test(type));
    const isStatement = [a, b].every(({ type }) => type.endsWith('Statement'));
    const site = { start: a.start, end: a.end, text: after.slice(b.start, b.end), isExpression };
    return isExpression || isStatement ? site : null;
  }

  /** Descends if all of the difference lies in one child. */
  function inChildren(a, b) {
    const others = childrenOf(b);
    for (const [index, { key, node }] of childrenOf(a).entries()) {
      const other = others[index];
      const holdsDifference =
        other?.key === key &&
        isSame({ start: a.start, end: node.start }, { start: b.start, end: other.node.start }) &&
        isSame({ start: node.end, end: a.end }, { start: other.node.end, end: b.end });
      if (holdsDifference) {
        return inNode(node, other.node, isValuePosition(a, key));
      }
    }
    if (a.type === 'SwitchCase' && b.consequent.length === 0) {
      return inStatements(a.consequent, []);
    }
    return a.type === 'BlockStatement' ? inStatements(a.body, b.body) : null;
  }

  function inStatements(original, changed) {
    const [a, b] = [[...original], [...changed]];
    // One original statement remains, so that an insertion has a place.
    const canTrim = (index) => a.length > 1 && b.length > 0 && isSame(a.at(index), b.at(index));
    while (canTrim(0)) {
      a.shift();
      b.shift();
    }
    while (canTrim(-1)) {
      a.pop();
      b.pop();
    }
    // The braces of a switch would hide a declaration from the rest of the block.
    if (a.length === 0 || [...a, ...b].some(({ type }) => type.endsWith('Declaration'))) {
      return null;
    }
    const text = b.length === 0 ? '' : after.slice(b[0].start, b.at(-1).end);
    return { start: a[0].start, end: a.at(-1).end, text, isExpression: false };
  }

  const options = { preserveParens: true };
  return inNode(parseAst(before, options), parseAst(after, options), false);
}

function childrenOf(parent) {
  return Object.entries(parent)
    .flatMap(([key, value]) => [value].flat().map((node) => ({ key, node })))
    .filter(({ node }) => node?.type !== undefined);
}

/**
 * Whether a conditional expression can stand for a child. It cannot be a name or be assigned to,
 * and it would lose the `this` of a call or end an optional chain.
 */
function isValuePosition(parent, key) {
  if (key === 'left') {
    return ['BinaryExpression', 'LogicalExpression'].includes(parent.type);
  }
  if (key === 'key' || key === 'property') {
    return parent.computed;
  }
  const needsReference = /^(Chain|Update)Expression$|^(ArrayPattern|RestElement)$|^Import|Specifier$/.test(parent.type);
  const isName = ['callee', 'object', 'tag', 'id', 'params', 'param', 'label'].includes(key);
  return !(needsReference || isName || parent.shorthand || parent.operator === 'delete');
}

export function withSwitches(source, sites) {
  const outerFirst = sites.toSorted((a, b) => a.start - b.start || b.end - a.end);

  function render(from, to) {
    let output = '';
    let position = from;
    while (outerFirst.length > 0 && outerFirst[0].start < to) {
      const { id, file, start, end, text, isExpression } = outerFirst.shift();
      if (end > to) {
        throw new Error(`two mutants of ${file}.js overlap only in part. Extend one of them: ${text}`);
      }
      const original = render(start, end);
      output += source.slice(position, start);
      output += isExpression
        ? `(isMutantOn(${id}) ? (${text}) : (${original}))`
        : `{ if (isMutantOn(${id})) { ${text} } else { ${original} } }`;
      position = end;
    }
    return output + source.slice(position, to);
  }

  return render(0, source.length);
}
