import { namedCheckers } from '../../src/controller/check/named-checkers.ts';

/** The options that select `name`, for tables that have checkers and models in one column. */
export function selectionOf(name: string | undefined): { checker?: string; model?: string } {
  if (name === undefined) {
    return {};
  }
  const isChecker = namedCheckers.some((checker) => checker.name === name || checker.aliases?.includes(name));
  return isChecker ? { checker: name } : { model: name };
}
