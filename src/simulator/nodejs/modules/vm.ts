import vm from 'node:vm';
import { patchRealm } from '../current.ts';
import { type ModuleExports, overrideModule } from '../override-module.ts';

type Options = (vm.RunningCodeInNewContextOptions & vm.CreateContextOptions) | string | undefined;

/**
 * Removes the option `importModuleDynamically`, so that `import()` in the evaluated code rejects.
 * Node's own module loader would give that code the real built-in modules.
 */
function withoutLoader(options: Options): vm.BaseOptions & { importModuleDynamically?: undefined } {
  return typeof options === 'string' ? { filename: options } : { ...options, importModuleDynamically: undefined };
}

function createContext(sandbox: vm.Context = {}, options?: Options): vm.Context {
  if (typeof sandbox === 'object' && vm.isContext(sandbox)) {
    return sandbox;
  }
  const context = vm.createContext(sandbox, withoutLoader(options));
  patchRealm(vm.runInContext('this', context));
  return context;
}

class Script extends vm.Script {
  constructor(code: string, options?: Options) {
    super(code, withoutLoader(options));
  }

  override runInNewContext(sandbox?: vm.Context, options?: vm.RunningScriptInNewContextOptions): unknown {
    return this.runInContext(createContext(sandbox), options);
  }
}

/** Creates `node:vm`, whose contexts have the program's clock, randomness and locale. */
export function createVmModule(): ModuleExports {
  return overrideModule(vm, {
    Script,
    createContext,
    createScript: (code: string, options?: Options) => new Script(code, options),
    compileFunction: (code: string, names?: string[], options?: Options) =>
      vm.compileFunction(code, names, withoutLoader(options)),
    runInContext: (code: string, context: vm.Context, options?: Options) =>
      vm.runInContext(code, context, withoutLoader(options)),
    runInNewContext: (code: string, sandbox?: vm.Context, options?: Options) =>
      vm.runInNewContext(code, createContext(sandbox), withoutLoader(options)),
    runInThisContext: (code: string, options?: Options) => vm.runInThisContext(code, withoutLoader(options)),
  });
}
