// Finds the code that singles out a fault, by its name or by one of its options. It goes by syntax
// alone, so it also finds a word that only looks like such a name.

import { createRequire } from 'node:module';
import type { Node } from 'typescript';

const ts = createRequire(import.meta.url)('typescript') as typeof import('typescript');

interface Words {
  readonly names: readonly string[];
  readonly options: readonly string[];
}

/** The functions that compare their argument with something. */
const comparers =
  /\b(includes|has|indexOf|startsWith|endsWith|is|match|RegExp|split|[sS]urvives?|maySurvive|allows|lendsFaults|targetNodes|getNemesisKind)$/;

/** Returns each name that the text tests for, and each option that it reads, such as `at=`. */
export function faultTests(text: string, { names, options }: Words): string[] {
  const found: string[] = [];
  const visit = (node: Node): void => {
    found.push(...testedWords(node).filter((word) => names.includes(word)));
    found.push(...readOptions(node).flatMap((key) => (options.includes(key) ? `${key}=` : [])));
    // A table with an entry for several faults.
    const entries = ts.isObjectLiteralExpression(node) ? node.properties.filter(ts.isPropertyAssignment) : [];
    const keys = entries.map(({ name }) => keyOf(name));
    const isTable = keys.length > 1 && keys.every((key) => names.includes(key));
    found.push(...(isTable ? keys : []));
    node.forEachChild(visit);
  };
  visit(ts.createSourceFile('source.ts', text, ts.ScriptTarget.Latest, true));
  return [...new Set(found)];
}

function testedWords(node: Node): readonly string[] {
  if (ts.isRegularExpressionLiteral(node)) {
    return node.text.split(/\\[bw]|[^\w-]/).map(withoutPhase);
  }
  if (!ts.isStringLiteralLike(node)) {
    // The definition of a kind, as in `name === kill.name`.
    const isImport = ts.isImportSpecifier(node) && node.parent.parent.parent.getText().includes('nemesis/faults/');
    return isImport ? [keyOf(node.propertyName ?? node.name).replace(/[A-Z]/g, (it) => `-${it.toLowerCase()}`)] : [];
  }
  const { parent, text } = node;
  if (ts.isPropertyAccessExpression(parent) && parent.name.text === 'split') {
    return text.split(/[ ,]/);
  }
  const isTested =
    (ts.isBinaryExpression(parent) && /^[=!]==?$/.test(parent.operatorToken.getText())) ||
    ts.isCaseClause(parent) ||
    ts.isArrayLiteralExpression(parent) ||
    ts.isVariableDeclaration(parent) ||
    ((ts.isCallExpression(parent) || ts.isNewExpression(parent)) && comparers.test(parent.expression.getText()));
  return isTested ? text.split('|').map((word) => withoutPhase(word.split(':')[0]!)) : [];
}

/** A history has the operations `start-kill` and `stop-kill`. */
function withoutPhase(word: string): string {
  return word.replace(/^(start|stop)?-/, '');
}

function readOptions(node: Node): readonly string[] {
  const isOptions = (owner: Node | undefined) => /\boptions$/.test(owner?.getText() ?? '');
  if (ts.isElementAccessExpression(node) && isOptions(node.expression)) {
    return ts.isStringLiteral(node.argumentExpression) ? [node.argumentExpression.text] : [];
  }
  if (ts.isBinaryExpression(node) && node.operatorToken.kind === ts.SyntaxKind.InKeyword && isOptions(node.right)) {
    return ts.isStringLiteral(node.left) ? [node.left.text] : [];
  }
  if (!ts.isObjectBindingPattern(node)) {
    return [];
  }
  // Many things have options, so this counts only if they come with a name, or from a nemesis.
  const { parent } = node;
  const isOfNemesis = ts.isBindingElement(parent)
    ? isOptions(parent.propertyName) && parent.parent.elements.some((sibling) => sibling.getText() === 'name')
    : ts.isVariableDeclaration(parent) && /\b(nemesis|fault|spec)\.options$/.test(parent.initializer?.getText() ?? '');
  return isOfNemesis ? node.elements.map(({ propertyName, name }) => keyOf(propertyName ?? name)) : [];
}

function keyOf(name: Node | undefined): string {
  return name?.getText().replaceAll("'", '') ?? '';
}
