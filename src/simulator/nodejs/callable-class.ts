type Constructor = new (...args: never[]) => object;

/**
 * During a legacy constructor call such as `net.Socket.call(this)`, holds the caller's `this`
 * object. The base class constructor takes it from here and initializes it instead of creating a
 * new object. Null at all other times.
 */
let pendingThis: object | null = null;

/**
 * Wraps a class so that it can also be called without `new`, like Node's own classes. Older
 * packages rely on this for inheritance, as in `net.Socket.call(this)`. For that to work, the class
 * must extend a base class wrapped with `legacyBaseClass`.
 *
 * `alias` is a second class, such as the real `net.Socket`, whose instances also count as instances
 * of the wrapper.
 */
export function makeCallable<Class extends Constructor>(wrapped: Class, alias: Constructor = wrapped): Class {
  const isInstance = (value: unknown): boolean => value instanceof wrapped || value instanceof alias;
  const callable: Class = new Proxy(wrapped, {
    apply: (target, self, args) => {
      pendingThis = self instanceof target ? self : null;
      return Reflect.construct(target, args);
    },
    // Pass the real class as `new.target`, not this proxy. With a proxy, V8 creates a new hidden
    // class for every instance, which makes property access slow.
    construct: (target, args, newTarget) =>
      Reflect.construct(target, args, newTarget === callable ? target : newTarget),
    get: (target, key) => (key === Symbol.hasInstance ? isInstance : Reflect.get(target, key)),
  });
  return callable;
}

/**
 * Wraps a base class to support legacy calls such as `Subclass.call(this)`. During such a call,
 * `super()` initializes the caller's `this` instead of creating a new object. `base` must be
 * callable without `new`, like Node's `EventEmitter`.
 */
export function legacyBaseClass<Base extends Constructor>(base: Base): Base {
  return new Proxy(base, {
    construct: (target, args, newTarget) => {
      const self = pendingThis;
      pendingThis = null;
      if (self === null) {
        return Reflect.construct(target, args, newTarget);
      }
      return (Reflect.apply(target as never, self, args) as object | undefined) ?? self;
    },
  });
}
