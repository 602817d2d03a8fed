type Constructor = new (...given: never[]) => object;

/**
 * During a legacy constructor call such as `net.Socket.call(this)`, holds the caller's `this` object. The base class constructor takes it from here
 * and initializes it instead of creating a new object. Null at all other times.
 */
let adopted: object | null = null;

/**
 * Wraps a class so that it can also be called without `new`, like Node's own classes. Older packages rely on this for inheritance, as in
 * `net.Socket.call(this)`. For that to work, the class must extend a base class wrapped with {@link adoptingClass}.
 *
 * `others` is a second class, such as the real `net.Socket`, whose instances also count as instances of the wrapper.
 */
export function callableClass<Made extends Constructor>(made: Made, others: Constructor = made): Made {
  const isInstance = (thing: unknown): boolean => thing instanceof made || thing instanceof others;
  const callable: Made = new Proxy(made, {
    apply: (target, self, given) => {
      adopted = self instanceof target ? self : null;
      return Reflect.construct(target, given);
    },
    // Pass the real class as `new.target`, not this proxy. With a proxy, V8 creates a new hidden class for every instance, which makes property
    // access slow.
    construct: (target, given, called) => Reflect.construct(target, given, called === callable ? target : called),
    get: (target, key) => (key === Symbol.hasInstance ? isInstance : Reflect.get(target, key)),
  });
  return callable;
}

/**
 * Wraps a base class to support legacy calls such as `Subclass.call(this)`. During such a call, `super()` initializes the caller's `this` instead of
 * creating a new object. `base` must be callable without `new`, like Node's `EventEmitter`.
 */
export function adoptingClass<Base extends Constructor>(base: Base): Base {
  return new Proxy(base, {
    construct: (target, given, called) => {
      const self = adopted;
      adopted = null;
      if (self === null) return Reflect.construct(target, given, called);
      return (Reflect.apply(target as never, self, given) as object | undefined) ?? self;
    },
  });
}
