// Bundles the compiled modules that a process of a `SimulationPool` loads into dist/bundle/, because a few files load much faster than hundreds.
// Run it again after any change to those modules.
//
//   node packages/bundle-worker.mjs [DIST]
import { existsSync, mkdirSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { rolldown } from 'rolldown';

const dist = realpathSync(process.argv[2] ?? join(import.meta.dirname, '../dist'));
const target = join(dist, 'bundle');

/** The modules that are imported by their computed URLs. Any other would load a second copy of the harness, and so disable the bundle. */
const tasks = [
  'controller/simulation-worker.js',
  'controller/swarm/worker.js',
  'controller/shrink/trial.js',
  'controller/shrink/record-script.js',
  'api/repeat-run.js',
];
const packageEntries = ['', '/checker', '/model', '/raft', '/simulator'];

const quote = JSON.stringify;
const urlOf = (file) => `new URL(${quote(relative(target, file))}, import.meta.url).href`;
const loaderOf = (key, file) => `[${key}]: () => import(${quote(join(dist, file))})`;
const loaders = [
  ...tasks.map((file) => loaderOf(urlOf(join(dist, file)), file)),
  ...packageEntries.map((part) => loaderOf(quote(`raft-chaos${part}`), `${part}/index.js`)),
];
const importerId = '\0import-bundled';
const importer = `const loaders = { ${loaders.join()} };
export const importBundled = (id) => (Object.hasOwn(loaders, id) ? loaders[id]() : import(id));`;

/** Returns the edit that keeps the meaning of a syntax node in the bundle, if it needs one. */
function editOf(node, file, code) {
  const { type, start, end } = node;
  if (type === 'ImportExpression' && node.source.type !== 'Literal')
    return { start, end: start + 'import'.length, text: 'importBundled' };
  if (type === 'MemberExpression' && node.object.meta?.name === 'import') {
    const text = {
      url: urlOf(file),
      filename: `bundledPath(${urlOf(file)})`,
      dirname: `bundledPath(${urlOf(dirname(file))}).replace(/[\\\\/]$/, '')`,
    }[node.property.name];
    return text && { start, end, text };
  }
  const [, required] = (type === 'CallExpression' && ownRequire.exec(code.slice(start, end))) || [];
  return required && { start, end, text: 'bundledModule', head: `import * as bundledModule from ${required};` };
}

const ownRequire = /^createRequire\(import\.meta\.url\)\(('\.[^']*\.js')\)$/;

const keepLocations = {
  name: 'keep-locations',
  resolveId: { filter: { id: /import-bundled$/ }, handler: () => importerId },
  load: { filter: { id: /import-bundled$/ }, handler: () => importer },
  transform: {
    filter: { code: /import\.meta|import\(/, id: /\.js$/ },
    handler(code, file) {
      const edits = [];
      const visit = (node) => {
        const edit = editOf(node, file, code);
        if (edit) edits.push(edit);
        else for (const child of Object.values(node)) if (child instanceof Object) visit(child);
      };
      visit(this.parse(code));
      return [
        "import { fileURLToPath as bundledPath } from 'node:url';",
        "import { importBundled } from 'import-bundled';",
        ...edits.map(({ head = '' }) => head),
        edits
          .toSorted((a, b) => b.start - a.start)
          .reduce((edited, { start, end, text }) => edited.slice(0, start) + text + edited.slice(end), code),
      ].join('\n');
    },
  },
};

const bundle = await rolldown({
  input: join(dist, 'base/subprocess/subprocess-main.js'),
  platform: 'node',
  // Helpers that the bundler adds are not among the dependencies.
  external: /^(?!import-bundled$|@oxc-project\/runtime)[@a-z]/,
  treeshake: false,
  plugins: [keepLocations],
});
// Simulated programs can see the names of classes. The extension keeps these files out of the build's digest.
const { output } = await bundle.generate({
  keepNames: true,
  comments: false,
  entryFileNames: '[name].mjs',
  chunkFileNames: '[name].mjs',
});
mkdirSync(target, { recursive: true });
for (const { fileName, code } of output) {
  const path = join(target, fileName);
  // Unchanged files stay untouched, because tests may be loading them.
  if (!existsSync(path) || readFileSync(path, 'utf8') !== code) writeFileSync(path, code);
}
for (const name of readdirSync(target))
  if (!output.some(({ fileName }) => fileName === name)) rmSync(join(target, name));
