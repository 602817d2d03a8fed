import { posix } from 'node:path';

/** An entry of `exports` in package.json. */
interface Entry {
  readonly import: { readonly default: string };
  readonly require: { readonly types: string };
}

/** The entry's module in src/, without its extension, such as `raft/index`. */
export function moduleOf(entry: Entry): string {
  return entry.require.types.replace(/^\.\/dist\/types\/(.*)\.d\.ts$/, '$1');
}

/** The code of the entry's file in dist/commonjs/, which loads the ES module. */
export function commonJsEntry(entry: Entry): string {
  return `module.exports = require('./load.cjs')('${posix.relative('dist/commonjs', entry.import.default)}');\n`;
}
