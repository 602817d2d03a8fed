/** A module's exports, as seen by programs. */
export type ModuleExports = Record<string, unknown>;

/**
 * Copies a built-in Node module, overriding some exports with those in `overrides`. The copy is a
 * plain object, because packages copy and enumerate modules. The remaining exports are read lazily,
 * since accessing some of them prints a warning.
 */
export function overrideModule(module: object, overrides: ModuleExports): ModuleExports {
  const copy: ModuleExports = {};
  for (const name of Object.getOwnPropertyNames(module)) {
    if (Object.hasOwn(overrides, name)) {
      continue;
    }
    Object.defineProperty(copy, name, {
      enumerable: Object.prototype.propertyIsEnumerable.call(module, name),
      configurable: true,
      get: () => (module as ModuleExports)[name],
      set: (value: unknown) => defineValue(copy, name, value),
    });
  }
  for (const [name, value] of Object.entries(overrides)) {
    defineValue(copy, name, value);
  }
  return copy;
}

export function defineValue(target: object, name: string | symbol, value: unknown): void {
  Object.defineProperty(target, name, { value, writable: true, enumerable: true, configurable: true });
}
