import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  globSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import vm from 'node:vm';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freeAddresses } from '../examples/library/addresses.ts';
import { withDirectory } from './cli/command-line.ts';
import { relativeLinksIn } from './support/pages.ts';
import { userProject } from './support/user-project.ts';

const root = join(import.meta.dirname, '..');

/** The standalone packages, each with one of its exports and the packages that it installs. */
const parts = [
  { part: 'raft', member: 'Raft', installs: ['@raft-chaos/raft', 'pure-rand'] },
  { part: 'checker', member: 'checkCounter', installs: ['@raft-chaos/checker', 'valibot'] },
];

const subpaths = [
  ...parts,
  { part: 'raft/core', member: 'step' },
  { part: 'model', member: 'plainModel' },
  { part: 'simulator', member: 'memoryWorld' },
];

const entries = {
  'raft-chaos': 'runChaos',
  ...Object.fromEntries(subpaths.map(({ part, member }) => [`raft-chaos/${part}`, member])),
};

it.each(Object.entries(entries))(
  'CommonJS can require %s, and gets the same exports as an import',
  async (name, member) => {
    const required = createRequire(join(root, 'main.cjs'))(name) as Record<string, unknown>;
    // Node.js must resolve the name, because vitest would give the sources.
    const imported = (await import(import.meta.resolve(name))) as Record<string, unknown>;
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

it('a released page links to the tagged repository for what its package omits', async () => {
  const { withPackageLinks } = await import(join(root, 'scripts/packages/links.mjs'));
  const packed = new Map(['README.md', 'docs/raft/library.md'].map((name) => [join(root, name), name]));
  const manifest = { version: '1.2.3', repository: { url: 'git+https://github.com/owner/name.git' } };
  const readme = withPackageLinks(join(root, 'README.md'), packed, manifest);
  expect(readme).toContain('](docs/raft/library.md)');
  expect(readme).toContain('](https://github.com/owner/name/blob/v1.2.3/docs/evidence.md)');
  expect(readme).toContain('](https://github.com/owner/name/raw/v1.2.3/docs/report.png)');
});

/** Unpacks a tarball beside itself, and returns the targets of links that it lacks. */
function deadLinksIn(tarball: string): string[] {
  const unpacked = mkdtempSync(join(dirname(tarball), 'links-'));
  execFileSync('tar', ['-xf', tarball, '-C', unpacked]);
  const targets = globSync(join(unpacked, 'package/{,.github/}**/*.md')).flatMap((page) =>
    relativeLinksIn(readFileSync(page, 'utf8')).map((link) => join(dirname(page), link.replace(/#.*/, ''))),
  );
  expect(targets, tarball).not.toHaveLength(0);
  return targets.filter((path) => !existsSync(path));
}

it('the tarball of `npm pack` links to no file that it lacks', { tags: 'integration' }, async () => {
  await withDirectory(async (project) => {
    const name = execFileSync('npm', ['pack', '--silent', root], { cwd: project, encoding: 'utf8' }).trim();
    expect(deadLinksIn(join(project, name))).toEqual([]);
  });
});

const tool = (path: string) => join(root, 'node_modules', path);

describe('the installed packages', { tags: 'slow' }, () => {
  let folder: string;
  let tarballs: readonly string[];
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'raft-chaos-packages-'));
    expect(runNode(root, 'scripts/pack.mjs', folder).trim().split('\n')).toHaveLength(parts.length + 1);
    tarballs = readdirSync(folder).map((name) => join(folder, name));
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  it('pass publint and arethetypeswrong', () => {
    for (const tarball of tarballs) {
      expect(runNode(root, tool('publint/src/cli.js'), 'run', '--strict', tarball)).toContain('All good!');
      expect(runNode(root, tool('@arethetypeswrong/cli/dist/index.js'), tarball)).toContain('No problems found');
    }
  });

  it('link to no file that they lack', () => {
    for (const tarball of tarballs) {
      expect(deadLinksIn(tarball), tarball).toEqual([]);
    }
  });

  it.each(parts)('the docs of $part do not refer to repository paths or scripts', ({ part }) => {
    const unpacked = mkdtempSync(join(folder, 'pages-'));
    execFileSync('tar', ['-xf', tarballOf(part), '-C', unpacked]);
    const pages = readdirSync(unpacked, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.md'));
    expect(pages).toContain('package/README.md');
    for (const page of pages) {
      const text = readFileSync(join(unpacked, page), 'utf8');
      const source = page.replace('package/', page === 'package/README.md' ? `scripts/packages/${part}/` : '');
      expect(codeIn(text), page).toEqual(codeIn(readFileSync(join(root, source), 'utf8')));
      const withoutLinks = text.replaceAll(/\[[^\]]*\]\([^)]*\)/g, 'a link');
      expect(
        withoutLinks.match(/.*(npm run|npx vitest|\b(src|dist|test|bench|examples)\/|\w\.md\b).*/g),
        page,
      ).toBeNull();
    }
  });

  it.each(parts)(
    '$part installs only its dependencies, and the examples of its README work',
    async ({ part, installs }) => {
      const project = mkdtempSync(join(folder, `${part}-`));
      writeFileSync(join(project, 'package.json'), '{}');
      install(project, part);
      const { packages } = JSON.parse(readFileSync(join(project, 'package-lock.json'), 'utf8'));
      expect(Object.keys(packages)).toEqual(['', ...installs.map((name) => `node_modules/${name}`)]);

      const readme = readFileSync(join(project, 'node_modules/@raft-chaos', part, 'README.md'), 'utf8');
      const examples = [...readme.matchAll(/```ts\n(.*?)```/gs)].map(([, code = '']) => code);
      expect(examples).not.toHaveLength(0);
      for (const example of examples) {
        for (const [, other = ''] of example.matchAll(/'@raft-chaos\/(\w+)'/g)) {
          if (!existsSync(join(project, 'node_modules/@raft-chaos', other))) {
            install(project, other);
          }
        }
        const printed = [...example.matchAll(/^ *console\.log\(.*\/\/ (.*)$/gm)].map(([, output]) => output);
        // Compile as an ES module, then as CommonJS, which has no top-level `await`.
        for (const type of ['m', 'c']) {
          rmSync(join(project, 'data'), { recursive: true, force: true });
          writeFileSync(join(project, `example.${type}ts`), wrapInFunction(await withFreePorts(example)));
          expect(runNode(project, tool('typescript-native/bin/tsc'), ...tscFlags, `example.${type}ts`)).toBe('');
          expect(runNode(project, `example.${type}js`).trimEnd().split('\n')).toEqual(printed);
        }
      }
    },
  );

  it('the Raft package has the command raft-admin', () => {
    const project = mkdtempSync(join(folder, 'admin-'));
    writeFileSync(join(project, 'package.json'), '{}');
    install(project, 'raft');
    const help = execFileSync(join(project, 'node_modules/.bin/raft-admin'), ['--help'], { encoding: 'utf8' });
    expect(help).toContain('raft-admin backup');
  });

  it('`instanceof ChaosError` works across packages', () => {
    const project = mkdtempSync(join(folder, 'errors-'));
    writeFileSync(join(project, 'package.json'), '{}');
    install(project, 'raft');
    symlinkSync(root, join(project, 'node_modules/raft-chaos'));
    writeFileSync(join(project, 'full-disk.mjs'), fullDisk);
    expect(runNode(project, 'full-disk.mjs')).toBe('true ENOSPC\n');
  });

  it('the example of the pure core needs only the Raft package', () => {
    const project = mkdtempSync(join(folder, 'core-'));
    writeFileSync(join(project, 'package.json'), '{}');
    install(project, 'raft');
    const example = readFileSync(join(root, 'examples/library/core/main.ts'), 'utf8');
    writeFileSync(join(project, 'core.mts'), example.replaceAll("'raft-chaos/raft", "'@raft-chaos/raft"));
    expect(runNode(project, tool('typescript-native/bin/tsc'), ...tscFlags, 'core.mts')).toBe('');
    const page = readFileSync(join(project, 'node_modules/@raft-chaos/raft/docs/raft/core.md'), 'utf8');
    expect(runNode(project, 'core.mjs')).toBe(/```text\n(.*?)```/s.exec(page)?.[1]);
  });

  it('raft-chaos has the files that it reads and links to, and no sources, results or pictures', () => {
    const tarball = tarballs.find((path) => /raft-chaos-[\d.]+\.tgz$/.test(path))!;
    const files = execFileSync('tar', ['-tf', tarball], { encoding: 'utf8' })
      .replaceAll(/^package\//gm, '')
      .split('\n');
    expect(files).toEqual(
      expect.arrayContaining([
        '.github/SECURITY.md',
        'docs/guides/kubernetes.md',
        'examples/kubernetes/role.yaml',
        'examples/kubernetes/runner.Dockerfile',
        'examples/rafts/hashicorp-raft/go.sum',
        'examples/rafts/openraft/src/main.rs',
        'examples/rafts/pysyncobj/server.py',
        'examples/rafts/sofajraft/Server.java',
        'examples/rafts/textbook/package.json',
        'dist/simulator/redis.wasm',
      ]),
    );
    const needless =
      /^(src|test|bench|dist\/\.|docs\/(api|index|evidence|found|node_modules|package|\.vitepress))|\.(png|webp|tgz)$|^(?!dist\/bundle).*\.map$/;
    expect(files.filter((path) => needless.test(path))).toEqual([]);
  });

  it('the examples of raft-chaos/simulator compile, and print the documented output', () => {
    const project = userProject(mkdtempSync(join(folder, 'simulator-')), []);
    const page = readFileSync(join(root, 'docs/guides/simulator-library.md'), 'utf8');
    const examples = [...page.matchAll(/```ts\n(.*?)```/gs)].map(([, code = '']) => code);
    expect(examples).not.toHaveLength(0);
    for (const example of examples) {
      writeFileSync(join(project, 'example.mts'), example);
      expect(runNode(project, tool('typescript-native/bin/tsc'), ...tscFlags, 'example.mts')).toBe('');
      expect(runNode(project, 'example.mjs').trimEnd()).toBe(/^console\.log\(.*\/\/ (.*)$/m.exec(example)?.[1]);
    }
  });

  function tarballOf(part: string): string {
    return tarballs.find((path) => path.includes(`raft-chaos-${part}-`)) ?? part;
  }

  /** Needs no registry: the packages that a part depends on are packed from `node_modules`. */
  function install(project: string, part: string): void {
    const tarball = tarballOf(part);
    const manifest = execFileSync('tar', ['-xOf', tarball, 'package/package.json'], { encoding: 'utf8' });
    const needed = Object.keys(JSON.parse(manifest).dependencies).map((name) => {
      const packed = join(folder, `${name}.tgz`);
      execFileSync('tar', ['-czf', packed, '-C', tool(''), name]);
      return packed;
    });
    execFileSync('npm', ['install', '--offline', '--no-audit', tarball, ...needed], { cwd: project });
  }
});

/** The code blocks of a page, with standalone package names normalized. */
function codeIn(page: string): string[] {
  return [...page.matchAll(/```.*?```/gs)].map(([code]) => code.replaceAll('@raft-chaos/', 'raft-chaos/'));
}

/** The disk of `raft-chaos/simulator` is full under a node of `@raft-chaos/raft`. */
const fullDisk = `
import { ChaosError, Raft } from '@raft-chaos/raft';
import { memoryWorld, toPromise } from 'raft-chaos/simulator';

const world = memoryWorld(42);
const host = world.host('n1');
const failed = toPromise(world.clock, async (done) => {
  const raft = new Raft({ peers: { n1: 'n1:7000' }, self: 'n1', path: '/data', onFailure: (value) => done({ ok: true, value }) }, host.start());
  await raft.start();
  host.disk.impair('full', { kind: 'full' });
  await raft.broadcast(new Uint8Array(1)).catch(() => {});
});
const error = await world.clock.drive(failed);
console.log(error instanceof ChaosError, error.code);
`;

/** Compiler flags that omit Node's types and check the package's own declarations. */
const tscFlags = ['--strict', '--module', 'nodenext', '--target', 'es2023', '--types', '', '--skipLibCheck', 'false'];

function wrapInFunction(example: string): string {
  const [, imports = '', code = ''] = /^((?:import [^\n]*\n)+)(.*)$/s.exec(example) ?? [];
  return `${imports}void (async () => {\n${code}})();\n`;
}

async function withFreePorts(example: string): Promise<string> {
  const addresses = [...example.matchAll(/127\.0\.0\.1:\d+/g)].map(([address]) => address);
  const free = await freeAddresses(addresses.length);
  return addresses.reduce((text, address, index) => text.replace(address, free[index] ?? ''), example);
}

describe('a node:test test in TypeScript', { tags: 'slow' }, () => {
  let folder: string;
  let project: string;
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
    project = userProject(folder, []);
    writeFileSync(join(project, 'chaos.test.ts'), chaosTest);
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  /**
   * Many server projects use `node10` resolution. It ignores `exports`, and TypeScript 7 has
   * removed it.
   */
  const nestJsFlags = ['--module', 'commonjs', '--moduleResolution', 'node10', '--ignoreDeprecations', '6.0'];

  it.each([
    ['CommonJS', 'commonjs', 'typescript-native/bin/tsc', '--module', 'node16'],
    ['CommonJS as in NestJS', 'commonjs', 'typescript/bin/tsc', '--skipLibCheck', ...nestJsFlags],
    ['ES modules', 'module', 'typescript-native/bin/tsc', '--module', 'node16'],
  ])('has the types of all parts if it is compiled to %s, and runs', (_, type, compiler, ...options) => {
    writeFileSync(join(project, 'package.json'), JSON.stringify({ type }));
    expect(runNode(project, tool(compiler), '--strict', '--types', 'node', ...options, 'chaos.test.ts')).toBe('');
    expect(runNode(project, '--test', 'chaos.test.js')).toMatch(/pass 1\n/);
  });
});

/**
 * The test of docs/tutorials/your-own-system.md, adapted to simulate the built-in node. It also
 * uses the other parts of the package.
 */
const page = readFileSync(join(root, 'docs/tutorials/your-own-system.md'), 'utf8');
const [, example = ''] = /```ts\n(import \{ test \} from 'node:test';.*?)```/s.exec(page) ?? [];
const chaosTest = `
${example.replace("system: './system.ts'", "backend: 'sim', nodes: 3").replace('20s', '1s')}
${subpaths.map(({ part, member }) => `import { ${member} } from 'raft-chaos/${part}';`).join('\n')}
for (const part of [${subpaths.map(({ member }) => member)}]) if (typeof part !== 'function') throw new Error('a part is missing');
`;

/** Runs Node.js, and returns its standard output and standard error. */
function runNode(cwd: string, ...args: string[]): string {
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd, encoding: 'utf8' });
  return stdout + stderr;
}
