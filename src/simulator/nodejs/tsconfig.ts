// Finds the compiler options with which the simulator compiles a user's TypeScript files.

import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import type TypeScript from 'typescript';
import { UsageError } from '../../base/errors.ts';
import { ancestorFolders, isInPackage } from '../../system/program.ts';

/** Loads the compiler. That takes half a second, so avoid it if a cached result will do. */
export function loadTypeScript(): typeof TypeScript {
  return createRequire(import.meta.url)('typescript');
}

/**
 * Returns the nearest tsconfig.json above a file. Files in installed packages get none, because
 * their configurations often extend a file that is not installed.
 */
export function findTsconfig(file: string): string | undefined {
  if (isInPackage(file)) {
    return undefined;
  }
  return ancestorFolders(dirname(file))
    .map((folder) => join(folder, 'tsconfig.json'))
    .find((path) => existsSync(path));
}

/**
 * Returns the options with which a project compiles `file`. If its tsconfig.json leaves the file to
 * one of its `references`, as in Nx, the referenced project's options are returned. Throws a
 * UsageError if a configuration is malformed, or extends a missing one.
 */
export function projectOptions(file: string, system: TypeScript.System): TypeScript.CompilerOptions {
  const path = findTsconfig(file);
  if (path === undefined) {
    return { experimentalDecorators: true, emitDecoratorMetadata: true };
  }

  const ts = loadTypeScript();
  const nearest = parseTsconfig(path, system);
  const references = nearest.fileNames.includes(file) ? [] : (nearest.projectReferences ?? []);
  const referenced = references.map((reference) => parseTsconfig(ts.resolveProjectReferencePath(reference), system));
  const { options } = referenced.find(({ fileNames }) => fileNames.includes(file)) ?? nearest;
  return installedMajorVersion(path, system) < 6 ? withTypeScript5Defaults(options) : options;
}

/**
 * The codes of the diagnostics for a missing or circular `extends`. Other semantic errors, such as
 * an option from another TypeScript version, are ignored.
 */
const extendsErrorCodes = [5083, 6053, 18000];
/** Diagnostics with lower codes are syntax errors. */
const minSemanticErrorCode = 2000;

function parseTsconfig(path: string, system: TypeScript.System): TypeScript.ParsedCommandLine {
  const ts = loadTypeScript();
  const { config, error: syntaxError } = ts.readConfigFile(path, system.readFile);
  const parsed = ts.parseJsonConfigFileContent(config, system, dirname(path), undefined, path);
  const error =
    syntaxError ?? parsed.errors.find(({ code }) => code < minSemanticErrorCode || extendsErrorCodes.includes(code));
  if (error === undefined) {
    return parsed;
  }
  const message = ts.flattenDiagnosticMessageText(error.messageText, ' ');
  throw new UsageError('bad-system', `${error.file?.fileName ?? path}: ${message}`, {
    remedy: 'Fix the file, or run `npm install` if it extends a package.',
  });
}

/** The major version of the project's own TypeScript, or NaN if it has none. */
function installedMajorVersion(tsconfig: string, system: TypeScript.System): number {
  const manifest = ancestorFolders(dirname(tsconfig))
    .map((folder) => system.readFile(join(folder, 'node_modules/typescript/package.json')))
    .find((text) => text !== undefined);
  return Number.parseInt(JSON.parse(manifest ?? '{}').version, 10);
}

/**
 * Restores the defaults that TypeScript 6 has changed. Each affects the output: `strict`, for
 * example, changes the decorator metadata of `string | null`.
 */
function withTypeScript5Defaults(options: TypeScript.CompilerOptions): TypeScript.CompilerOptions {
  const { ModuleKind, ScriptTarget } = loadTypeScript();
  if ((options.module ?? 0) >= ModuleKind.Node16) {
    return { strict: false, ...options };
  }
  return { strict: false, esModuleInterop: false, target: ScriptTarget.ES2015, ...options };
}
