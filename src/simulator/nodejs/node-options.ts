/**
 * The modules that a process loads before its program, as specifiers relative to its working
 * directory.
 */
export interface Preloads {
  readonly requires: readonly string[];
  readonly imports: readonly string[];
}

/**
 * These preloads and flags are accepted and skipped, because the simulator already provides their
 * effect, such as running TypeScript.
 */
const builtInLoader =
  /^(tsx(\/esm|\/cjs)?|ts-node\/(register|esm).*|@swc-node\/register.*|(jiti|source-map-support)\/register|esbuild-register)$/;
const builtInFlag = /^--(enable-source-maps|no-deprecation|experimental-(strip-types|transform-types|require-module))$/;

/** Parses `NODE_OPTIONS`. `unsupported` lists the arguments that a simulation cannot honour. */
export function parseNodeOptions(text = ''): Preloads & { readonly unsupported: readonly string[] } {
  // Split at spaces, except between double quotes.
  const words = (text.match(/(?:[^\s"]|"[^"]*")+/g) ?? []).map((word) => word.replaceAll('"', ''));
  const requires: string[] = [];
  const imports: string[] = [];
  const unsupported: string[] = [];

  while (words.length > 0) {
    const word = words.shift()!;
    if (builtInFlag.test(word)) {
      continue;
    }

    // A module follows its flag as `--require=x`, or as `--require x`.
    const [, flag, inlineValue] = /^(-r|--require|--import|--loader)(?:=(.+))?$/.exec(word) ?? [];
    const specifier = flag && (inlineValue ?? words.shift());
    if (specifier !== undefined && builtInLoader.test(specifier)) {
      continue;
    }
    if (specifier === undefined) {
      unsupported.push(word);
    } else if (flag === '--loader') {
      unsupported.push(flag, specifier);
    } else if (flag === '--import') {
      imports.push(specifier);
    } else {
      requires.push(specifier);
    }
  }
  return { requires, imports, unsupported };
}
