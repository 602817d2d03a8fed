// @module-tag integration

import fs, { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { DiskFault } from '../../../src/base/ports/conditions.ts';
import { needsLinux } from '../../support/needs.ts';
import { scaled, testSeed } from '../../support/scale.ts';
import { createSimProgram, runSimulated, withProgramFiles } from '../../support/sim-programs.ts';

type FileOperation = readonly [form: string, name: string, ...given: unknown[]];
const runnerFile = join(import.meta.dirname, 'random-file-operations.cjs');
const runFileOperations = createRequire(import.meta.url)(runnerFile) as (
  files: typeof fs,
  base: string,
  operations: readonly FileOperation[],
) => Promise<unknown[]>;

const path = fc.constantFrom('@/a', '@/b', '@/d', '@/d/a', '@/d/b', '@/d/e', '@/d/e/a', '@/a/x/y', '@');
const text = fc.constantFrom('', 'x', 'hello', 'y'.repeat(5000));
const flag = fc.constantFrom('r', 'r+', 'w', 'w+', 'wx', 'a', 'a+', 'ax', 'as', 'nonsense');
const fd = fc.record({ fd: fc.nat(3) });
const size = fc.nat(20);
const recursive = fc.record({ recursive: fc.boolean() });
const position = fc.option(size);

/** Random arguments of each operation. */
const operations: readonly (readonly [name: string, ...given: fc.Arbitrary<unknown>[]])[] = [
  ['writeFile', path, text],
  ['writeFile', path, text, fc.record({ flag: fc.constantFrom('w', 'wx', 'a', 'r+') })],
  ['appendFile', path, text],
  ['readFile', path, fc.constantFrom<unknown>('utf8', 'hex', null, { encoding: null })],
  ['mkdir', path, recursive],
  ['mkdir', path, recursive],
  ['readdir', path, fc.record({ withFileTypes: fc.boolean(), recursive: fc.boolean() })],
  ['rmdir', path],
  ['rm', path, fc.record({ recursive: fc.boolean(), force: fc.boolean() })],
  ['unlink', path],
  ['rename', path, path],
  ['rename', path, path],
  ['link', path, path],
  ['copyFile', path, path, fc.constantFrom(0, fs.constants.COPYFILE_EXCL)],
  ['truncate', path, size],
  ['stat', path],
  ['lstat', path],
  ['access', path],
  ['exists', path],
  ['realpath', path],
  ['readlink', path],
  // The owner keeps all rights, so that the real disk treats any user as it treats root.
  ['chmod', path, fc.constantFrom(0o700, '755')],
  ['open', path, flag],
  ['open', path, flag],
  ['read', fd, fc.constant({ buffer: '..........' }), fc.constant(1), fc.nat(9), position],
  ['write', fd, text, position],
  ['write', fd, fc.constant({ buffer: 'bytes' }), fc.nat(5), fc.constant(0), position],
  ['ftruncate', fd, size],
  ['fstat', fd],
  ['fsync', fd],
  ['close', fd],
];
const operation = fc.oneof(
  // Only these functions take descriptors.
  fc.tuple(fc.constant('sync'), fc.constant('writeFile'), fd, text),
  fc.tuple(fc.constant('sync'), fc.constant('readFile'), fd, fc.constant('utf8')),
  ...operations.map(([name, ...args]) =>
    fc.tuple(fc.constantFrom('sync', 'callback', 'promise'), fc.constant(name), ...args),
  ),
) as fc.Arbitrary<FileOperation>;

it.runIf(needsLinux("Linux's error codes"))('matches a real disk on random file operations', async () => {
  const seed = testSeed();
  const numRuns = scaled(60);
  const cases = await fc.sample(fc.array(operation, { minLength: 5, maxLength: 25 }), { seed, numRuns });
  const main = `
    const run = require('./run.cjs');
    (async () => {
      for (const [number, operations] of require('./cases.json').entries()) {
        require('fs').mkdirSync('/data/' + number);
        console.log(JSON.stringify(await run(require('fs'), '/data/' + number, operations)));
      }
    })();`;
  const base = mkdtempSync(join(fs.realpathSync(tmpdir()), 'real-files-'));
  try {
    await withProgramFiles({ 'main.js': main, 'cases.json': JSON.stringify(cases) }, async (folder) => {
      copyFileSync(runnerFile, join(folder, 'run.cjs'));
      const lines = await runSimulated({ n1: join(folder, 'main.js') });
      for (const [number, operations] of cases.entries()) {
        const index = join(base, String(number));
        mkdirSync(index);
        const simulated = JSON.parse(lines[number]?.replace(/^\S+ n1: /, '') ?? 'null');
        const real = JSON.parse(JSON.stringify(await runFileOperations(fs, index, operations)));
        expect(simulated, `seed ${seed}, case ${number}: ${JSON.stringify(operations)}`).toEqual(real);
      }
    });
  } finally {
    rmSync(base, { recursive: true });
  }
});

describe('no function reaches the real disk', () => {
  /** The functions of an object, and one that a newer version of Node might have. */
  const functionsOf = (real: object): string[] =>
    Object.getOwnPropertyNames(real).filter((name) => typeof Reflect.get(real, name) === 'function');
  const pureFunctions = ['Stats', 'Dirent', 'Dir', '_toUnixTimestamp'];

  it.each([
    ['fs', fs, (files: typeof fs) => files],
    ['fs.promises', fs.promises, (files: typeof fs) => files.promises],
  ])('each function of %s is simulated or throws', async (prefix, real, simulatedModule) => {
    Object.defineProperty(real, 'newInNode', { value: () => 'reached', configurable: true, enumerable: true });
    try {
      await withProgramFiles({ 'package.json': '{}', 'main.js': '' }, async (folder) => {
        const program = createSimProgram({ file: join(folder, 'main.js') });
        const simulated = simulatedModule(program.builtin('fs') as typeof fs) as object;
        const names = functionsOf(real);
        expect(names.length).toBeGreaterThan(30);
        const same = names.filter((name) => Reflect.get(simulated, name) === Reflect.get(real, name));
        expect(same.filter((name) => !pureFunctions.includes(name))).toEqual([]);
        expect(() => (Reflect.get(simulated, 'newInNode') as () => unknown)()).toThrow(
          `${prefix}.newInNode is not simulated`,
        );
      });
    } finally {
      Reflect.deleteProperty(real, 'newInNode');
    }
  });

  it('no fs function modifies a real folder', async () => {
    // Each function gets paths of the program's own folder in all forms that it may take.
    const main = `
      const fs = require('fs');
      const [file, folder, other] = ['/victim.txt', '/sub', '/new'].map((name) => __dirname + name);
      const refused = [];
      process.on('uncaughtException', () => {}); // Streams report their errors so.
      const note = (name) => (error) => { if (error?.code === 'ERR_NOT_SIMULATED') refused.push(name); };
      const attempts = [[file], [folder], [file, other], [folder, { recursive: true, force: true }], [file, 'text'], [other, 'text'], [other]];
      for (const [prefix, module] of [['fs.', fs], ['fs.promises.', fs.promises]]) {
        for (const name of Object.keys(module)) {
          if (typeof module[name] !== 'function' || ['Stats', 'Dirent', 'Dir'].includes(name)) continue;
          for (const given of attempts) {
            const done = /Sync$/.test(name) || prefix !== 'fs.' ? [] : [(error) => note(prefix + name)(error)];
            try { module[name](...given, ...done)?.catch?.(note(prefix + name)); } catch (error) { note(prefix + name)(error); }
            try { const made = new module[name](...given); made.on?.('error', () => {}); made.end?.('text'); made.catch?.(() => {}); } catch {}
          }
        }
      }
      setTimeout(() => console.log('refused: ' + [...new Set(refused)].join(' ')), 1000);`;
    await withProgramFiles({ 'package.json': '{}', 'victim.txt': 'precious', 'main.js': main }, async (folder) => {
      mkdirSync(join(folder, 'sub'));
      writeFileSync(join(folder, 'sub', 'more.txt'), 'precious');
      const tree = (): unknown[] =>
        fs
          .readdirSync(folder, { recursive: true, encoding: 'utf8' })
          .sort()
          .map((name) => {
            const { mode, size, mtimeMs } = fs.statSync(join(folder, name));
            return [name, mode, size, mtimeMs];
          });
      const before = tree();
      const lines = await runSimulated({ n1: join(folder, 'main.js') });
      expect(tree()).toEqual(before);
      const refused = lines.find((line) => line.includes('refused: '))?.split(' ') ?? [];
      expect(refused).toEqual(expect.arrayContaining(['fs.watch', 'fs.symlinkSync', 'fs.promises.symlink']));
      expect(refused).not.toContain('fs.writeFile');
    });
  });
});

it.each([
  ["process.getBuiltinModule('fs').existsSync('/etc/passwd')", 'false'],
  ["new Function('return process')().getBuiltinModule('fs').existsSync('/etc/passwd')", 'false'],
  ["require('module')._load('fs').existsSync('/etc/passwd')", 'false'],
  ["require('module').prototype.require.call(module, 'fs').existsSync('/etc/passwd')", 'false'],
  ["process.chdir('/data') ?? require('fs').writeFileSync('x', '') ?? require('fs').readdirSync('/data')", "[ 'x' ]"],
  ["process.chdir('/data') ?? require('path').resolve('x')", '/data/x'],
  ["(process.cwd = () => '/data') && require('fs').existsSync('main.js')", 'true'],
  ["require('node:missing')", 'No such built-in module: node:missing'],
  ["process.loadEnvFile('/etc/passwd')", 'ENOENT'],
  ["process.binding('fs')", 'process.binding is not simulated'],
  ["process.report.writeReport('report')", 'process.report.writeReport is not simulated'],
  ["require('v8').writeHeapSnapshot('snapshot')", 'v8.writeHeapSnapshot is not simulated'],
])('blocks other routes to the real disk: %s', async (code, outcome) => {
  const folderBefore = process.cwd();
  await withProgramFiles({ 'package.json': '{}', 'main.js': `console.log(${code});` }, async (folder) => {
    expect((await runSimulated({ n1: join(folder, 'main.js') })).join('\n')).toContain(outcome);
  });
  expect(process.cwd()).toBe(folderBefore);
});

it('loads the modules that a program has written, on its machine only', async () => {
  const writer = `const fs = require('fs');
    fs.writeFileSync('/data/settings.js', 'module.exports = require("./port") + 1;');
    fs.writeFileSync('/data/port.json', '79');
    fs.writeFileSync('/data/plugin.mjs', 'import port from "./settings.js"; export default await port;');
    fs.renameSync('template.js', 'moved.js');
    const before = require('./shipped');
    fs.writeFileSync('shipped.js', 'module.exports = "new";');
    delete require.cache[require.resolve('./shipped')];
    const loaded = [require('/data/settings'), require('./moved'), before, require('./shipped')];
    import('file:///data/plugin.mjs').then((plugin) => console.log(...loaded, plugin.default));`;
  const files = {
    'package.json': '{}',
    'shipped.js': 'module.exports = "old";',
    'template.js': 'module.exports = "template";',
    'writer.js': writer,
    'other.js': "try { require('/data/settings'); } catch ({ code }) { console.log(code, require('./shipped')); }",
  };
  await withProgramFiles(files, async (folder) => {
    const output = (await runSimulated({ n1: join(folder, 'writer.js'), n2: join(folder, 'other.js') })).join('\n');
    expect(output).toContain('80 template old new 80');
    expect(output).toContain('MODULE_NOT_FOUND old');
  });
});

it("keeps a program's working directory if a package replaces process.cwd between two runs", async () => {
  const main = "process.chdir('/data'); console.log(require('path').resolve('x'));";
  await withProgramFiles({ 'package.json': '{}', 'main.js': main }, async (folder) => {
    await runSimulated({ n1: join(folder, 'main.js') });

    // graceful-fs does this when it is loaded.
    const { cwd } = process;
    const cached = cwd();
    process.cwd = () => cached;
    onTestFinished(() => {
      process.cwd = cwd;
    });

    expect(await runSimulated({ n1: join(folder, 'main.js') })).toEqual([expect.stringContaining('n1: /data/x')]);
  });
});

it('pending file operations keep a program alive', async () => {
  const main = `require('fs').writeFile('/data/x', 'text', () => require('fs').promises.readFile('/data/x', 'utf8').then(console.log));`;
  await withProgramFiles({ 'package.json': '{}', 'main.js': main }, async (folder) => {
    const lines = await runSimulated({ n1: join(folder, 'main.js') }, { exitsWhenIdle: true });
    expect(lines.map((line) => line.replace(/^.*n1: /, ''))).toEqual(['text', expect.stringContaining('status 0')]);
  });
});

describe('files on a simulated disk', () => {
  /** Writes a file, restarts the machine, and returns what survived. */
  const outcomesOf = async (write: string, end: 'crash' | 'powerLoss'): Promise<string[]> => {
    const main = `
      const fs = require('fs');
      setInterval(() => {}, 1000); // Otherwise the program would end before it is killed.
      if (fs.existsSync('/data/old')) {
        const read = (name) => (fs.existsSync(name) ? fs.readFileSync(name, 'utf8').slice(0, 3) : 'none');
        console.log('left ' + read('/data/file'));
      } else {
        fs.writeFileSync('/data/old', 'old');
        const sync = (path) => { const fd = fs.openSync(path, 'r'); fs.fsyncSync(fd); fs.closeSync(fd); };
        sync('/data/old'); sync('/data');
        ${write}
        console.log('written');
      }`;
    return withProgramFiles({ 'package.json': '{}', 'main.js': main }, async (folder) => {
      const left = new Set<string>();
      for (let seed = 1; seed <= 20; seed++) {
        const lines = await runSimulated(
          { n1: join(folder, 'main.js') },
          { seed, timeMs: 1000, endsMs: { n1: [500, end] } },
        );
        expect(lines[0]).toContain('written');
        left.add(lines.at(-1)?.split('left ')[1] ?? 'nothing printed');
      }
      return [...left].sort();
    });
  };
  const write = `fs.writeFileSync('/data/file', 'new');`;

  it('survive a kill', async () => {
    expect(await outcomesOf(write, 'crash')).toEqual(['new']);
  });

  it('may be lost or empty after a power cut', async () => {
    expect(await outcomesOf(write, 'powerLoss')).toEqual(['', 'new', 'none']);
  });

  it('may lose their directory entry if only the file was synced', async () => {
    expect(await outcomesOf(`${write} sync('/data/file');`, 'powerLoss')).toEqual(['new', 'none']);
  });

  it('survive if the file and its directory were synced', async () => {
    expect(await outcomesOf(`${write} sync('/data/file'); sync('/data');`, 'powerLoss')).toEqual(['new']);
  });

  it('cannot be written when the disk is full, and wait for a slow disk', async () => {
    const main = `
      const fs = require('fs');
      setInterval(() => {
        const before = performance.now();
        let code = 'written';
        try { const fd = fs.openSync('/data/' + before, 'w'); fs.fsyncSync(fd); fs.closeSync(fd); } catch (error) { code = error.code; }
        fs.promises.writeFile('/data/other' + before, 'x').catch((error) => error.code).then((other = 'written') =>
          console.log(code, other, performance.now() - before > 500 ? 'slowly' : 'fast'));
      }, 1000);`;
    await withProgramFiles({ 'package.json': '{}', 'main.js': main }, async (folder) => {
      const operations = ['fdatasync'] as const;
      const impairments: readonly DiskFault[] = [
        { kind: 'full' },
        { kind: 'error', code: 'EIO', ratio: 1, operations },
        { kind: 'slow', extra: { kind: 'constant', ns: 600e6 }, operations },
      ];
      const outcomes = [];
      for (const impairment of impairments) {
        const lines = await runSimulated(
          { n1: join(folder, 'main.js') },
          { timeMs: 1900, impairments: { n1: impairment } },
        );
        outcomes.push(lines.map((line) => line.replace(/^.*n1: /, '')));
      }
      expect(outcomes).toEqual([['ENOSPC ENOSPC fast'], ['EIO written fast'], ['written written slowly']]);
    });
  });

  it('are replaced atomically if a synced file is renamed onto them', async () => {
    const replace = `${write} sync('/data/file'); sync('/data'); fs.writeFileSync('/data/next', 'two'); sync('/data/next'); fs.renameSync('/data/next', '/data/file');`;
    expect(await outcomesOf(replace, 'powerLoss')).toEqual(['new', 'two']);
  });
});
