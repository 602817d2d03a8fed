// Writes the API reference to docs/api: one Markdown page for each entry point of package.json.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Comment, Converter, ReflectionKind } from 'typedoc';
import { load as markdown } from 'typedoc-plugin-markdown';

const root = join(import.meta.dirname, '../..');
const read = (path) => readFileSync(join(root, path), 'utf8');
const manifest = JSON.parse(read('package.json'));
const entries = Object.entries(manifest.exports)
  .filter(([, target]) => target.import !== undefined)
  .map(([path, target]) => ({
    name: manifest.name + path.slice(1),
    source: target.import.default.replace(/^\.\/dist\/(.*)\.js$/, 'src/$1.ts'),
  }));

/** Names each module as users import it, and introduces it with the first comment of its source. */
function nameModules(app) {
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const module of project.children) {
      const { name, source } = entries.find(
        (entry) => entry.source.replace(/^src\/|(\/index)?\.ts$/g, '') === module.name,
      );
      const [, comment] = /^\/\*\*(.*?)\*\//s.exec(read(source));
      module.name = name;
      module.comment = new Comment([{ kind: 'text', text: comment.replaceAll(/^ \* ?/gm, '').trim() }]);
    }
  });
}

/**
 * Shows the types of parameters and properties as the source writes them. TypeDoc would expand `ChaosOptions` to a whole table of options, and
 * call a destructured parameter `__namedParameters`.
 */
function showWrittenTypes(app) {
  const convert = (context, reflection, node) => {
    if (node?.type) {
      reflection.type = app.converter.convertType(context, node.type);
    }
  };
  app.converter.on(Converter.EVENT_CREATE_SIGNATURE, (context, { parameters = [] }, declaration) => {
    for (const [index, parameter] of parameters.entries()) {
      if (parameter.name === '__namedParameters') {
        parameter.name = 'options';
      }
      if (isOptionTable(parameter.type)) {
        convert(context, parameter, declaration?.parameters?.[index]);
      }
    }
  });
  app.converter.on(Converter.EVENT_CREATE_DECLARATION, (context, reflection) => {
    if (reflection.kindOf(ReflectionKind.Property) && isOptionTable(reflection.type)) {
      convert(context, reflection, context.getSymbolFromReflection(reflection)?.valueDeclaration);
    }
    if (reflection.kindOf(ReflectionKind.TypeAlias) && isOptionTable(reflection.type)) {
      reflection.comment ??= new Comment();
      reflection.comment.summary.push({
        kind: 'text',
        text: '\n\nThe fields are the [options of the command](../reference/command-line.md), in camel case.',
      });
    }
  });
}

const isOptionTable = (type) => /\bInputOf</.test(String(type));

export default {
  extends: [join(root, 'docs/typedoc.json')],
  entryPoints: entries.map(({ source }) => join(root, source)),
  validation: { notExported: false, invalidLink: true },
  plugin: [markdown, nameModules, showWrittenTypes],
  out: join(root, 'docs/api'),
  router: 'module',
  flattenOutputFiles: true,
  entryFileName: 'index',
  groupOrder: ['Functions', 'Classes', 'Variables', 'Interfaces', 'Type Aliases', '*'],
  hidePageHeader: true,
  hideBreadcrumbs: true,
  // Names that differ only in case get numbered anchors, which no heading has.
  useHTMLAnchors: true,
  useCodeBlocks: true,
  expandParameters: true,
  expandObjects: true,
  sanitizeComments: true,
  parametersFormat: 'table',
  interfacePropertiesFormat: 'table',
  classPropertiesFormat: 'table',
  typeAliasPropertiesFormat: 'table',
  typeDeclarationFormat: 'table',
  tableColumnSettings: { hideModifiers: true, hideInherited: true, hideOverrides: true, hideSources: true },
};
