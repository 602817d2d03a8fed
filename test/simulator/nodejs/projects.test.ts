// @module-tag integration

import { execFileSync } from 'node:child_process';
import { mkdirSync, realpathSync, symlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loadModule } from '../../../src/controller/spec/load-module.ts';
import { parseNodeOptions } from '../../../src/simulator/nodejs/node-options.ts';
import { TypeScriptCompiler } from '../../../src/simulator/nodejs/typescript-compiler.ts';
import { writeFiles } from '../../cli/command-line.ts';
import { runSimulated, withProgramFiles } from '../../support/sim-programs.ts';

type Files = Readonly<Record<string, string>>;

async function simulate(folder: string, program: string, environment: Files = {}): Promise<string[]> {
  const lines = await runSimulated({ n1: join(folder, program) }, { environment });
  return lines.map((line) => line.replace(/^\S+ n1: /, ''));
}

function runOnNode(cwd: string, program: string, env: Files = {}): string[] {
  return execFileSync(process.execPath, [program], { cwd, env, encoding: 'utf8' }).trimEnd().split('\n');
}
const tsconfig = (compilerOptions: object, rest = {}): string => JSON.stringify({ compilerOptions, ...rest });

const outputOf = (program: string, files: Files) => withProgramFiles(files, (folder) => simulate(folder, program));

describe('TypeScript', () => {
  it('follows references, paths and baseUrl, and names the lines of the source', async () => {
    const output = await outputOf('api/main.ts', {
      'package.json': '{}',
      'base.json': tsconfig({ baseUrl: '.', paths: { '@lib/*': ['missing/*', 'libs/*'] } }),
      'api/tsconfig.json': tsconfig({}, { files: [], references: [{ path: './tsconfig.app.json' }] }),
      'api/tsconfig.app.json': tsconfig({ module: 'commonjs' }, { extends: '../base.json' }),
      'libs/a/index.ts': 'export const a: number = 1;',
      'libs/b.js': 'exports.b = 2;',
      'api/main.ts': `import { a } from '@lib/a';
interface Unused {
}

import('libs/b').then(({ b }) => console.log(new Error(String(a + b)).stack));`,
    });
    expect(output.slice(0, 2)).toEqual(['Error: 3', expect.stringContaining('api/main.ts:5:')]);
  });

  it('has the defaults of TypeScript 5 if the project uses that', async () => {
    const output = await outputOf('main.ts', {
      'node_modules/typescript/package.json': '{ "version": "5.9.3" }',
      'node_modules/parser/index.js': "module.exports = () => 'called';",
      'tsconfig.json': tsconfig({ module: 'commonjs' }),
      'main.ts': "import * as parser from 'parser';\nconsole.log(parser(), new (class A { a?: number })());",
    });
    expect(output).toEqual(['called A {}']);
  });

  it('prefers a source to JSON or stale JavaScript of the same name, and inlines the const enums of packages', async () => {
    const output = await outputOf('main.ts', {
      'tsconfig.json': tsconfig({ module: 'commonjs' }),
      'a.ts': 'export const a = 1;',
      'a.json': '{}',
      'b.ts': 'export const b = 2;',
      'b.js': "exports.b = 'stale';",
      'node_modules/c/index.d.ts': 'export declare const enum C { Max = 3 }',
      'node_modules/c/index.js': '',
      'main.ts':
        "import { a } from './a'; import { b } from './b.js'; import { C } from 'c'; console.log(a, b, C.Max);",
    });
    expect(output).toEqual(['1 2 3']);
  });

  it('is compiled again after a generator has created the folder of an alias', () => {
    const files = { 'tsconfig.json': tsconfig({ paths: { '@db': ['./generated/db'] } }), 'main.ts': "import '@db';" };
    return withProgramFiles(files, async (folder) => {
      const compile = () => new TypeScriptCompiler().compile(realpathSync(join(folder, 'main.ts')));
      expect(compile()).toContain('@db');
      writeFiles(folder, { 'generated/db.ts': '' });
      expect(compile()).toContain('./generated/db.ts');
    });
  });

  it('has standard decorators without experimentalDecorators', async () => {
    const main = 'class A { @((_: unknown, { kind }: DecoratorContext) => console.log(kind)) a = 1 }';
    expect(await outputOf('main.ts', { 'tsconfig.json': '{}', 'main.ts': main })).toEqual(['field']);
  });

  it.each([
    [{ 'tsconfig.json': '{ "extends": "./missing.json" }' }, /tsconfig\.json: .*missing\.json/],
    [{ 'tsconfig.json': '{ "compilerOptions": ' }, /tsconfig\.json: /],
    [{ 'tsconfig.json': '{}', 'main.ts': '\nconst = ;' }, /main\.ts:2:7/],
  ])('names the mistake in %j', async (files, message) => {
    expect((await outputOf('main.ts', { 'main.ts': '', ...files })).at(-1)).toMatch(message);
  });

  it('is compiled again after an import or an extended configuration has changed', () => {
    const files = {
      'base.json': '{}',
      'tsconfig.json': '{ "extends": "./base.json" }',
      'limit.ts': 'export const enum Limit { Max = 111 }',
      'main.ts': "import { Limit } from './limit';\nconsole.log(Limit.Max); // remark",
    };
    return withProgramFiles(files, async (folder) => {
      const compile = () => new TypeScriptCompiler().compile(realpathSync(join(folder, 'main.ts')));
      expect(compile()).toMatch(/111.*remark/);
      writeFiles(folder, { 'limit.ts': 'export const enum Limit { Max = 222 }' });
      expect(compile()).toMatch(/222.*remark/);
      writeFiles(folder, { 'base.json': tsconfig({ removeComments: true }) });
      expect(compile()).not.toContain('remark');
    });
  });

  const sources = {
    'src/types.ts': `export enum Status { Paid = 'paid' }
export const enum Limit { Max = 3 }
export type Id = number;
export interface Shape { id: Id }
export class Service {}`,
    'src/index.ts': "export { Status, Limit, Id, Shape, Service } from './types.js';",
    'src/main.ts': `import { Status, Limit, Id, Shape, Service } from './index.js';
Object.assign(Reflect, { metadata: (key: string, type: any) => () => console.log(key, [type].flat().map((each) => each?.name)) });
const Field = (): any => () => {};
@Field() class Order {
  @Field() status!: Status;
  @Field() id: Id = Limit.Max;
  @Field() shape?: Shape;
  @Field() note!: string | null;
  @Field() date!: Date;
  constructor(@Field() readonly service?: Service) {}
}
console.log(JSON.stringify(Object.entries(new Order())));`,
  };

  it.each([
    ['commonjs', { module: 'commonjs', target: 'es2021', strict: false }],
    ['commonjs', { module: 'nodenext', target: 'es2023' }],
    ['module', { module: 'nodenext', target: 'es2023', useDefineForClassFields: false }],
  ])('behaves as after tsc, in a %s package with %j', { tags: 'slow' }, (type, options) => {
    const files = {
      'package.json': JSON.stringify({ type }),
      'base.json': `// A comment\n${tsconfig({ experimentalDecorators: true, emitDecoratorMetadata: true })}`,
      'tsconfig.json': tsconfig({ ...options, outDir: 'dist', rootDir: 'src', noCheck: true }, { extends: './base' }),
    };
    return withProgramFiles({ ...sources, ...files }, async (folder) => {
      const simulated = await simulate(folder, 'src/main.ts');
      execFileSync(process.execPath, [createRequire(import.meta.url).resolve('typescript/bin/tsc'), '-p', folder]);
      expect(simulated).toEqual(runOnNode(folder, 'dist/main.js'));
      expect(simulated[0]).toBe("design:type [ 'String' ]");
    });
  });
});

describe('as on Node.js', () => {
  const dual = {
    'node_modules/dual/package.json': '{ "exports": { "import": "./index.mjs", "require": "./index.cjs" } }',
    'node_modules/dual/index.mjs': "export default 'esm'; export * from './index.cjs';",
    'node_modules/dual/index.cjs': "exports.__esModule = true; exports.default = 'cjs'; exports.named = 1;",
    'uses.mjs': `import build, { named } from 'dual';
import whole from './node_modules/dual/index.cjs';
const { url } = import.meta;
console.log(build, named, typeof whole, url);`,
  };
  it.each<[string, Files, Files?]>([
    ['import gets the ES module build', { ...dual, 'main.js': "import('./uses.mjs');" }],
    ['a required ES module gets it too', { ...dual, 'main.js': "require('./uses.mjs');" }],
    [
      'an ES module chooses what require returns',
      { 'a.mjs': "const a = 7; export { a as 'module.exports' };", 'main.js': "console.log(require('./a.mjs'));" },
    ],
    [
      'concurrent imports enter a cycle one after the other',
      {
        'main.js': "Promise.all([import('./a.mjs'), import('./b.mjs')]).then(([{ a }]) => console.log(a));",
        'a.mjs': "import 'fs'; import 'os'; import { b } from './b.mjs'; export const a = b + 1;",
        'b.mjs': "import './a.mjs'; export const b = 1;",
      },
    ],
    ['a missing import has its code', { 'main.js': "import('missing').catch(({ code }) => console.log(code));" }],
    [
      'only the entry module is the main one',
      {
        'main.js': "console.log(require.main === module, !module.parent); require('./other.js');",
        'other.js': 'console.log(require.main === module, !module.parent);',
      },
    ],
    [
      'preloads run in order, and may add aliases',
      {
        'main.js': "console.log(require.main === module, require('@alias'));",
        'target.js': 'module.exports = 7;',
        'a b.mjs': "await new Promise((resolve) => setTimeout(resolve, 5)); console.log('imported');",
        'node_modules/alias/index.js': `const Module = require('module'), real = Module._resolveFilename;
Module._resolveFilename = (id, ...rest) => real(id === '@alias' ? './target.js' : id, ...rest);
console.log('required', require.main);`,
      },
      { NODE_OPTIONS: '--enable-source-maps --import="./a b.mjs" -r alias' },
    ],
  ])('%s', (_, files, environment = {}) =>
    withProgramFiles(files, async (folder) => {
      expect(await simulate(folder, 'main.js', environment)).toEqual(runOnNode(folder, 'main.js', environment));
    }),
  );

  it('an installed command runs in its project, and reads the files of the monorepo', () => {
    const files = {
      'package.json': '{ "workspaces": ["api"] }',
      '.env': 'root',
      'api/package.json': '{}',
      'node_modules/other/data': 'neighbour',
      'node_modules/app/package.json': '{}',
      'node_modules/app/cli': `#!/usr/bin/env node
const read = (path) => require('fs').readFileSync(path, 'utf8');
console.log(process.cwd(), read('../.env'), read(__dirname + '/../other/data'));`,
    };
    return withProgramFiles(files, async (root) => {
      const folder = join(root, 'api');
      const program = 'node_modules/.bin/app';
      mkdirSync(join(folder, 'node_modules/.bin'), { recursive: true });
      symlinkSync('../../../node_modules/app/cli', join(folder, program));
      expect(await simulate(folder, program)).toEqual(runOnNode(folder, program));
    });
  });
});

it('loads a JavaScript module beside a tsconfig.json that it does not need', () =>
  withProgramFiles(
    { 'tsconfig.json': '{ "extends": "missing" }', 'system.mjs': 'export default 7;' },
    async (folder) => {
      expect(await loadModule('--system', join(folder, 'system.mjs'))).toBe(7);
    },
  ));

it('skips the TypeScript loaders in NODE_OPTIONS, and lists what it cannot honour', () => {
  expect(parseNodeOptions('--import tsx -r ts-node/register --jitless --loader ./hooks.js --require')).toEqual({
    requires: [],
    imports: [],
    unsupported: ['--jitless', '--loader', './hooks.js', '--require'],
  });
});
