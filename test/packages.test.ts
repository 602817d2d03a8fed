import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import vm from 'node:vm';
import { expect, it } from 'vitest';
import { root, subpaths } from './packages.fixtures.ts';

const entries = {
  'raft-chaos': 'runChaos',
  ...Object.fromEntries(subpaths.map(({ part, member }) => [`raft-chaos/${part}`, member])),
};

it.each(Object.entries(entries))(
  'CommonJS can require %s, and gets the same exports as an import',
  async (name, member) => {
    const required = createRequire(join(root, 'main.cjs'))(name) as Record<string, unknown>;
    const imported = (await import(name)) as Record<string, unknown>;
    expect(required[member]).toBeTypeOf('function');
    expect(required[member]).toBe(imported[member]);
  },
);

it('Jest can require the package, although its `require` does not support ES modules', () => {
  /**
   * Loads a module as Jest does: in a separate VM context, with replacements for `require` and
   * `process`.
   */
  const requireInJest = (path: string): unknown => {
    const wrapper = `(function (module, require, __filename) {${readFileSync(path, 'utf8')}\n})`;
    const module = { exports: {} };
    const require = (name: string) => {
      if (name === 'node:vm') {
        return vm;
      }
      if (name.endsWith('.cjs')) {
        return requireInJest(join(dirname(path), name));
      }
      throw new Error(`must use import to load ${name}`);
    };
    vm.runInNewContext(wrapper, { process: {} })(module, require, path);
    return module.exports;
  };
  expect(requireInJest(join(root, 'dist/commonjs/index.cjs'))).toHaveProperty('runChaos');
});
