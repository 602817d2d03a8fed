import { readdirSync, readFileSync } from 'node:fs';
import { dirname, resolve, sep } from 'node:path';
import { describe, expect, it } from 'vitest';
import { nemesisKinds } from '../src/nemesis/spec.ts';
import { timingOptions } from '../src/nemesis/timing.ts';
import { countBranches } from './support/branches.ts';
import { faultTests } from './support/fault-rules.ts';
import { importedFiles, sourceOf } from './support/modules.ts';
import { pageAt } from './support/pages.ts';

const source = resolve(import.meta.dirname, '../src');

/** From the lowest up: a file may import from its own layer and from those before it. */
const layers = [
  'base',
  'history',
  'checker',
  'raft',
  'system',
  'simulator',
  'raft-rules',
  'node',
  'model',
  'cluster',
  'nemesis',
  'workload',
  'controller',
  'report',
  'runner',
  'api',
  'cli',
];

/** Folders with pure code: no I/O, clocks or randomness. */
const pure = [
  'raft/protocol',
  'checker',
  'controller/services/checks',
  'raft-rules',
  'node/monitors',
  'model',
  'base/*',
  'base/ports',
  'history',
];
/** Threads, HTTP servers and asynchronous contexts count as side effects. */
const impure = [
  'base/bind-context.ts',
  'history/source.ts',
  'history/file-sink.ts',
  'model/parallel/',
  'model/explorer/',
];

const files = readdirSync(source, { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts'))
  .map((name) => name.split(sep).join('/'));

/** Like `files`, these are relative to `src`. */
const systemFiles = readdirSync(resolve(source, '../systems'), { recursive: true, encoding: 'utf8' })
  .filter((name) => /\.(ts|mjs)$/.test(name))
  .map((name) => `../systems/${name.split(sep).join('/')}`);

const testFiles = readdirSync(import.meta.dirname, { recursive: true, encoding: 'utf8' }).filter((name) =>
  name.endsWith('.test.ts'),
);

function isPure(file: string): boolean {
  if (impure.some((name) => file === name || (name.endsWith('/') && file.startsWith(name)))) {
    return false;
  }
  return pure.some((folder) =>
    folder.endsWith('/*') ? dirname(file) === folder.slice(0, -2) : file.startsWith(`${folder}/`),
  );
}

/**
 * Test files share helper modules, so a hook in a helper would be registered for the first file
 * only.
 */
const testHelpers = readdirSync(import.meta.dirname, { recursive: true, encoding: 'utf8' }).filter(
  (name) => name.endsWith('.ts') && !name.endsWith('.test.ts'),
);

it('test helpers register no hooks', () => {
  const hook = /^(before|after)(Each|All)\(/m;
  // Vitest runs a setup file again for each test file.
  const imported = testHelpers.filter((name) => !name.endsWith('-setup.ts'));
  expect(imported.filter((name) => hook.test(readFileSync(resolve(import.meta.dirname, name), 'utf8')))).toEqual([]);
});

it('only test files assign tiers, because vitest.config.ts looks for tags nowhere else', () => {
  expect(testHelpers.filter((name) => /tags: \[?'(slow|integration)'/.test(pageAt(`test/${name}`)))).toEqual([]);
});

it('exactly the test files that need Docker say so in their names', () => {
  const needingDocker = testFiles.filter((name) => /needsDocker\(\)/.test(pageAt(`test/${name}`)));
  expect(testFiles.filter((name) => name.includes('.docker.'))).toEqual(needingDocker);
});

it('no test is retried, because a retry would hide a race condition', () => {
  expect(pageAt('vitest.config.ts')).not.toMatch(/\bretry\b/);
  expect(testFiles.filter((name) => /[{,]\s+retry: (\d|\{)/.test(pageAt(`test/${name}`)))).toEqual([]);
});

describe('layers', () => {
  it('has files in known layers only', () => {
    const unknownFiles = files.filter((file) => file.includes('/') && !layers.includes(file.split('/')[0] ?? ''));
    expect(unknownFiles).toEqual([]);
  });

  it('imports downwards only', () => {
    const upwards: string[] = [];
    for (const file of files.filter((name) => name.includes('/'))) {
      const from = layers.indexOf(file.split('/')[0] ?? '');
      for (const imported of importedFiles(file)) {
        if (layers.indexOf(imported.split('/')[0] ?? '') > from) {
          upwards.push(`${file} imports ${imported}`);
        }
      }
    }
    expect(upwards).toEqual([]);
  });

  it('has the layers that ARCHITECTURE.md names', () => {
    expect(pageAt('ARCHITECTURE.md').match(/(?<=^src\/)[\w-]+/gm)).toEqual(layers.toReversed());
  });

  it('gives only the simulator and its backend access to simulated hosts', () => {
    const importers = files.filter((file) => importedFiles(file).some((name) => name.startsWith('simulator/world/')));
    expect(importers.filter((file) => !/^(simulator\/(index\.ts|world\/)|cluster\/sim\/)/.test(file))).toEqual([]);
    expect(importers).toContain('cluster/sim/sim-cluster.ts');
  });

  it('imports the built-in node only through its system definition, and its reader for the traces of other Raft systems', () => {
    const harness = /^(system|simulator|cluster|nemesis|workload|controller|report|runner|api|cli)\//;
    // These commands are about the Raft library itself.
    const ofLibrary = /^cli\/model-/;
    const imports = files
      .filter((file) => harness.test(file) && !ofLibrary.test(file))
      .flatMap((file) => importedFiles(file).map((imported) => [file, imported]));
    expect(imports.filter(([, imported = '']) => /^(node|raft|raft-rules)\//.test(imported))).toEqual([
      ['controller/spec/definitions.ts', 'node/raft.ts'],
      ['controller/spec/definitions.ts', 'raft-rules/raft-traces.ts'],
    ]);
  });

  it("calls a system's `status` only through the cluster's reports", () => {
    // Unlike the other functions of that name, it takes a node and the cluster's plan.
    const callsStatus = /[sS]ystem\.status(\?\.|!)?\(|\bstatus(\?\.|!)?\([^:\n]*, [\w.#]*plan\)/;
    // The layers up to the simulator only wrap `status`, to build another system's definition.
    const harness = files.filter((file) => layers.indexOf(file.split('/')[0] ?? '') > layers.indexOf('simulator'));
    expect(harness.filter((file) => callsStatus.test(sourceOf(file)))).toEqual(['cluster/reports.ts']);
    expect(harness.filter((file) => /const \w*statusTimeout/i.test(sourceOf(file)))).toEqual(['cluster/reports.ts']);
  });

  it('has nothing that imports the command line', () => {
    const others = files.filter((file) => !file.startsWith('cli/'));
    expect(others.filter((file) => importedFiles(file).some((name) => name.startsWith('cli/')))).toEqual([]);
  });

  it('limits what the container of the built-in node imports', () => {
    const program = files.filter((file) => /^node\/(program|probe)\//.test(file) && file !== 'node/probe/preload.ts');
    const others = program.flatMap((file) => importedFiles(file)).filter((file) => !/^(base|raft|node)\//.test(file));
    // The tracer takes only types from there.
    expect(others).toEqual(['raft-rules/trace.ts']);
  });

  it('has no cycles between files', () => {
    const done = new Set<string>();
    const visit = (file: string, path: string[]): void => {
      if (path.includes(file)) {
        throw new Error(`cycle: ${[...path.slice(path.indexOf(file)), file].join(' -> ')}`);
      }
      if (done.has(file)) {
        return;
      }
      for (const next of importedFiles(file)) {
        visit(next, [...path, file]);
      }
      done.add(file);
    };
    for (const file of [...files, ...systemFiles]) {
      visit(file, []);
    }
  });
});

describe('services', () => {
  const outside = files.filter((file) => !file.startsWith('controller/services/'));

  it('are imported in one place, as one object', () => {
    const imports = outside.flatMap((file) =>
      importedFiles(file)
        .filter((name) => name.startsWith('controller/services/'))
        .map((name) => [file, name]),
    );
    expect(imports).toEqual([['controller/kinds.ts', 'controller/services/services.ts']]);
  });

  it('are recognized by their kind only where kinds are defined', () => {
    expect(outside.filter((file) => /([=!]==|case) 'service'/.test(sourceOf(file)))).toEqual(['system/kind.ts']);
  });

  it('keep their subjects out of the code that plans, executes and reports runs', () => {
    const generic = outside.filter((file) => /^(controller|report|runner|api|cli)\//.test(file));
    const subject = /cron|stub|5xx|http-?errors|late-?writes|onShutdown|handlesSigterm/i;
    expect(generic.filter((file) => subject.test(sourceOf(file)))).toEqual([]);
  });
});

describe('faults', () => {
  const words = {
    names: nemesisKinds.map(({ name }) => name),
    options: [timingOptions, ...nemesisKinds.map(({ options }) => options)].flatMap(Object.keys),
  };
  /** Where faults may be named. All other code asks for traits and effects. */
  const namers = [
    'nemesis/',
    // Scenarios choose faults, and so do the presets of planted bugs.
    'controller/scenarios/',
    'controller/services/scenarios/',
    'node/scenarios.ts',
    'node/program/bugs.ts',
    'node/program/protocol-bugs.ts',
    // These have the default `survives` of a dependency, from which scenarios choose.
    'system/dependencies.ts',
    'simulator/databases/postgres.ts',
    'simulator/databases/redis.ts',
    // These concern old or foreign data, which declares no traits, and never has a new fault.
    'controller/store/migrations/',
    'runner/nightly/migrations/',
    'checker/health/jepsen-faults.ts',
  ];
  /** The words that mean something else in some files. */
  const homonyms: readonly [meaning: string, files: RegExp, words: string[]][] = [
    ['the kinds of step', /^history\/episode\.ts/, ['kill', 'pause', 'transfer', 'action', 'partition']],
    ['the cause of the effect `down`', /^history\/fault-events|\/explanation-builder/, ['kill', 'power']],
    ["a bank's operation, or an input of Raft", /^checker\/(meanings|vocabulary|invariants)|^model/, ['transfer']],
    ['a condition of liveness', /^checker\/health\/liveness/, ['action']],
    ['a phase, a policy, a role or a button', /\/(nodes-serve|pod-set|versioned-model|explorer\/main)/, ['restart']],
    ["an engine's resource or event, or an agent", /^cluster\/(docker|kubernetes)\//, ['network']],
    ['an event of Docker', /\/docker\/node-watch/, ['kill']],
    ["an agent's operations", /\/attach-pods/, ['disk', 'power']],
    ['the settings of a simulation or a model', /\/(sim-cluster|model-scope)/, ['network', 'disk']],
    ['an application of the built-in node', /^node\/(random-options|program\/settings)/, ['disk']],
    ['the ports of the Raft library', /^raft\//, ['clock', 'disk', 'network']],
    ['a method of `process`', /\/isolate-process/, ['disconnect']],
    ['an event of HTTP', /\/modules\/http/, ['upgrade']],
  ];

  it('are singled out, by name or by option, only where they are defined or chosen', () => {
    const found = files
      .filter((file) => !namers.some((path) => file.startsWith(path)))
      .flatMap((file) =>
        faultTests(pageAt(`src/${file}`), words)
          .filter((word) => !homonyms.some(([, where, others]) => where.test(file) && others.includes(word)))
          .map((word) => `${file}: ${word}`),
      );
    expect(found).toEqual([]);
  });

  it.each([
    ["name === 'pause'", 'pause'],
    ["'kill' !== fault.nemesis", 'kill'],
    ["['kill', 'power'].includes(name)", 'kill power'],
    ['names.includes(`clock`)', 'clock'],
    ["switch (name) { case 'disk': }", 'disk'],
    ["const slow = new Set(['network', 'late-writes'])", 'network late-writes'],
    ['/^(pause|delete-pod)$/.test(name)', 'pause delete-pod'],
    ['/\\bkill\\b/.test(name)', 'kill'],
    ["new RegExp('kill|pause')", 'kill pause'],
    ["const wanted = 'pause'", 'pause'],
    ["'kill pause'.split(' ')", 'kill pause'],
    ["f === 'start-partition'", 'partition'],
    ["text.startsWith('kill:target')", 'kill'],
    ["const verbs = { kill: 'killed', 'delete-pod': 'deleted' }", 'kill delete-pod'],
    ["import { lateWrites as late } from '../nemesis/faults/late-writes.ts'", 'late-writes'],
    ["spec.options['signal']", 'signal='],
    ["'at' in options", 'at='],
    ['({ name, options: { method } }) => method', 'method='],
    ['const { shape } = nemesis.options', 'shape='],
    ["cluster.kill(node); random.fork('disk'); options['seed']; // name === 'kill'", ''],
  ])('finds %s', (text, expected) => {
    expect(faultTests(text, words).join(' ')).toBe(expected);
  });
});

describe('dependencies', () => {
  it('are used only through their entry points', () => {
    const packages = Object.keys(JSON.parse(pageAt('package.json')).dependencies);
    // If a package lists its `exports`, Node.js itself refuses all other paths.
    const unguarded = packages.filter((name) => !JSON.parse(pageAt(`node_modules/${name}/package.json`)).exports);
    expect(unguarded).toEqual(expect.arrayContaining(['testcontainers', 'undici']));

    const innerPath = new RegExp(`['"\`](${unguarded.join('|')})/(?!package\\.json)`);
    expect([...files, ...systemFiles].filter((file) => innerPath.test(sourceOf(file)))).toEqual([]);
  });

  it('have the protected members of a Testcontainers container read in one file', () => {
    const declarations = pageAt('node_modules/testcontainers/build/generic-container/generic-container.d.ts');
    const members = declarations.match(/(?<=(private|protected) (readonly )?)\w+/g) ?? [];
    // The compiler allows such access only in brackets.
    const readers = files.filter((file) => {
      const text = sourceOf(file);
      return members.some((member) => text.includes(`['${member}']`)) && /container/i.test(text);
    });
    expect(readers).toEqual(['cluster/docker/testcontainer.ts']);
  });
});

describe('language', () => {
  it('uses `#` for private members, except constructors', () => {
    const isPrivate = /^\s+private (?!constructor)/m;
    expect(files.filter((file) => isPrivate.test(sourceOf(file)))).toEqual([]);
  });

  it('uses camelCase for constants', () => {
    const upperCase = /^(?:export )?const [A-Z][A-Z\d_]+\b/m;
    expect(files.filter((file) => upperCase.test(sourceOf(file)))).toEqual([]);
  });

  it('wraps comments at 100 columns', () => {
    // A directive for the linter must stay on one line, and a placeholder marks generated code.
    const comment = /^\s*(\/[/*]|\* )(?! biome-ignore|.*\$\{)/;
    const isTooLong = (line: string) => line.length > 100 && comment.test(line);
    const locations = files.flatMap((file) =>
      pageAt(`src/${file}`)
        .split('\n')
        .flatMap((line, index) => (isTooLong(line) ? [`${file}:${index + 1}`] : [])),
    );
    expect(locations).toEqual([]);
  });

  it('has no list that was reflowed into a paragraph', () => {
    const itemAfterSentence = /^\s*(\/\/|\/?\*+) .*[.:;] (\d\.|-)( [A-Za-z`]|$)/;
    const lines = [...files, ...systemFiles].flatMap((file) => pageAt(`src/${file}`).split('\n'));
    expect(lines.filter((line) => itemAfterSentence.test(line))).toEqual([]);
  });

  it('has at most 20 branches in a function', () => {
    const locations = files.flatMap((file) =>
      countBranches(pageAt(`src/${file}`))
        .filter(({ branches }) => branches > 20)
        .map(({ line, branches }) => `${file}:${line} has ${branches}`),
    );
    expect(locations).toEqual([]);
  });

  it('counts the branches of closures, but not the cases of a switch', () => {
    const sample = 'function f(a) { switch (a) { case 1: if (a && a.b) { return () => a ?? 1; } } }';
    expect(countBranches(sample).map(({ branches }) => branches)).toEqual([1, 3]);
  });
});

describe('purity', () => {
  const bans: readonly [what: string, pattern: RegExp][] = [
    ['a node: import', /from 'node:/],
    ['the clock', /\bDate\b|\bperformance\.|process\.hrtime/],
    ['a timer', /\bset(Timeout|Interval|Immediate)\b|queueMicrotask/],
    ['unseeded randomness', /Math\.random|crypto\./],
  ];
  const promises: [string, RegExp] = ['a promise', /\bPromise\b|\basync\b|\bawait\b/];

  it.each(files.filter(isPure))('%s', (file) => {
    const text = sourceOf(file);
    const banned = file.startsWith('base/') ? bans : [...bans, promises];
    expect(banned.filter(([, pattern]) => pattern.test(text)).map(([name]) => name)).toEqual([]);
  });

  it('detects each kind of violation', () => {
    const samples = ["import x from 'node:fs'", 'Date.now()', 'setTimeout(f)', 'Math.random()', 'await x'];
    for (const sample of samples) {
      expect([...bans, promises].filter(([, pattern]) => pattern.test(sample))).toHaveLength(1);
    }
  });
});
