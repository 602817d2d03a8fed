// Bundles all entry points into one set of chunks, dist/bundle/. Node.js needs half a millisecond
// for each module that it loads, and a run uses a thousand.
//
// The entry points are the package's exports, the command line, and every module that `ownModule`
// names for a thread or a subprocess. They share their chunks, so a user's module that imports the
// package gets the harness's own instance.

import { cpSync, readdirSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import { build, type ChunkingContext, type Plugin, RolldownMagicString } from 'rolldown';
import manifest from '../package.json' with { type: 'json' };
import { moduleOf } from './packages/entries.ts';

const folder = 'dist/bundle';

/** The small dependencies that most commands load. All others stay packages of their own. */
const inlined = ['commander', 'csv-parse', 'pure-rand', 'valibot'];
const packages = Object.keys(manifest.dependencies).filter((name) => !inlined.includes(name));

/** Writes dist/bundle/ from src/, in the current folder. */
export async function bundle(): Promise<void> {
  const entries = Object.values(manifest.exports).filter((entry) => typeof entry === 'object');
  const exported = entries.map((entry) => [basename(entry.import.default, '.js'), `src/${moduleOf(entry)}.ts`]);
  await build({
    input: { ...Object.fromEntries(exported), cli: 'src/cli/start.ts' },
    platform: 'node',
    preserveEntrySignatures: 'allow-extension',
    external: (id) => isBuiltin(id) || packages.includes(id),
    checks: { ineffectiveDynamicImport: false },
    // Its target would have `using` translated for older versions of Node.js.
    tsconfig: false,
    plugins: [ownUrls(), builtInModules()],
    output: {
      dir: folder,
      cleanDir: true,
      chunkFileNames: '[name].js',
      keepNames: true,
      comments: false,
      codeSplitting: { groups: [{ debugName: 'uses', name: chunkNamer(), includeDependenciesRecursively: false }] },
      sourcemap: true,
      sourcemapExcludeSources: true,
    },
  });

  for (const name of inlined) {
    const license = readdirSync(`node_modules/${name}`).find((file) => file.startsWith('LICENSE'));
    cpSync(`node_modules/${name}/${license}`, `${folder}/LICENSE-${name}.txt`);
  }
}

/**
 * The common uses of the package, each with the modules that it begins with. Modules that the same
 * uses need share a chunk. Left to itself, the bundler would treat each dynamic import as a use,
 * and write hundreds of chunks.
 */
const uses = {
  core: ['raft/core'],
  raft: ['raft/index'],
  api: ['index', 'cli/start', 'base/subprocess/subprocess-main', 'base/subprocess/watchdog-thread'],
  check: [
    'checker/index',
    'cli/execute',
    'cli/commands/check',
    'cli/commands/export',
    'api/check/check',
    'api/check/isolated',
    'api/worker',
  ],
  run: ['cli/commands/run', 'runner/pool-worker', 'controller/simulation'],
};

/** Returns a function that names the chunk of a module, or leaves the choice to the bundler. */
function chunkNamer(): (file: string, graph: ChunkingContext) => string | null {
  const reached = new Map<string, ReadonlySet<string>>();
  return (file, graph) => {
    // A program, such as a thread's, does its work as soon as it is loaded.
    const module = graph.getModuleInfo(file);
    if (module?.isEntry && module.importers.length === 0) {
      return null;
    }
    const names = Object.entries(uses)
      .filter(([name, roots]) => reached.getOrInsertComputed(name, () => importedBy(roots, graph)).has(file))
      .map(([name]) => name);
    return names.length === 0 ? null : `for-${names.join('-')}`;
  };
}

/** The files of `roots`, and all that they import statically. */
function importedBy(roots: readonly string[], graph: ChunkingContext): ReadonlySet<string> {
  const files = new Set(roots.map((root) => resolve('src', `${root}.ts`)));
  for (const file of files) {
    for (const imported of graph.getModuleInfo(file)?.importedIds ?? []) {
      files.add(imported);
    }
  }
  return files;
}

const urlUse = /ownModule\('([^']+)', import\.meta\.url\)|import\.meta\.url/g;

/**
 * Makes the module of each `ownModule` call an entry point, and the call its URL. Elsewhere,
 * `import.meta.url` stays that of the compiled module, from which it finds the package's files.
 */
function ownUrls(): Plugin {
  return {
    name: 'own-urls',
    transform: {
      filter: { code: 'import.meta.url' },
      handler(code, file) {
        const compiled = join('..', relative('src', file)).replaceAll(sep, '/').replace(/\.ts$/, '.js');
        const edited = new RolldownMagicString(code);
        for (const { 0: text, 1: path, index } of code.matchAll(urlUse)) {
          const entry = path && this.emitFile({ type: 'chunk', id: join(dirname(file), path) });
          const url = entry
            ? `new URL(import.meta.ROLLUP_FILE_URL_${entry})`
            : `new URL('${compiled}', import.meta.url).href`;
          edited.overwrite(index, index + text.length, url);
        }
        return { code: edited.toString(), map: edited.generateMap({ hires: 'boundary' }).toString() };
      },
    },
  };
}

const builtInImport = /^import (?:([\w$]+)(?:, )?)?(\{[^}]*\})? from ("node:[^"]+");$/gm;

/**
 * Gets Node's own modules without `import`, which reads every export, and so loads all that they
 * would load lazily. Each statement keeps its line, so the source map stays right.
 */
function builtInModules(): Plugin {
  const declare = (_: string, whole: string | undefined, names: string | undefined, id: string): string =>
    [whole, names?.replaceAll(' as ', ': ')]
      .flatMap((binding) =>
        binding === undefined ? [] : `const ${binding} = globalThis.process.getBuiltinModule(${id});`,
      )
      .join(' ');
  return {
    name: 'built-in-modules',
    renderChunk: (code) => ({ code: code.replace(builtInImport, declare), map: null }),
  };
}
