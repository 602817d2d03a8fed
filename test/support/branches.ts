import { createRequire } from 'node:module';
import type { Node } from 'typescript';

// `import` would first scan the whole compiler for its exports.
const ts = createRequire(import.meta.url)('typescript') as typeof import('typescript');

/** The cases of a switch are not among these, because a flat switch reads like a table. */
const branchKinds = new Set([
  ts.SyntaxKind.IfStatement,
  ts.SyntaxKind.ConditionalExpression,
  ts.SyntaxKind.ForStatement,
  ts.SyntaxKind.ForOfStatement,
  ts.SyntaxKind.ForInStatement,
  ts.SyntaxKind.WhileStatement,
  ts.SyntaxKind.DoStatement,
  ts.SyntaxKind.CatchClause,
  ts.SyntaxKind.AmpersandAmpersandToken,
  ts.SyntaxKind.BarBarToken,
  ts.SyntaxKind.QuestionQuestionToken,
]);

interface BranchCount {
  readonly line: number;
  readonly branches: number;
}

/** Counts the branches of each function in a source text, including those of its closures. */
export function countBranches(text: string): BranchCount[] {
  const file = ts.createSourceFile('source.ts', text, ts.ScriptTarget.Latest);
  const counts: BranchCount[] = [];

  const visit = (node: Node): number => {
    let branches = branchKinds.has(node.kind) ? 1 : 0;
    node.forEachChild((child) => {
      branches += visit(child);
    });
    if (ts.isFunctionLike(node)) {
      counts.push({ line: file.getLineAndCharacterOfPosition(node.getStart(file)).line + 1, branches });
    }
    return branches;
  };

  visit(file);
  return counts;
}
