type Constructor = new (...given: never[]) => object;

/**
 * The `this` value of a legacy constructor call such as `net.Socket.call(this)`. The base class constructor initializes this object instead of
 * creating a new one. Null if the class was called with `new`.
 */
let adopted: object | null = null;

/**
 * Wraps a class so that it can also be called without `new`, like Node's own classes. Older packages rely on this for inheritance, as in
 * `net.Socket.call(this)`. For that to work, the class must extend the result of `adoptingClass`. Instances of `others` also pass `instanceof` checks
 * against the wrapper.
 */
export function callableClass<Made extends Constructor>(made: Made, others: Constructor = made): Made {
  const isInstance = (thing: unknown): boolean => thing instanceof made || thing instanceof others;
  const callable: Made = new Proxy(made, {
    apply: (target, self, given) => {
      adopted = self instanceof target ? self : null;
      return Reflect.construct(target, given);
    },
    // If `new.target` is a proxy, V8 creates a new hidden class for every instance, which makes property access slow.
    construct: (target, given, called) => Reflect.construct(target, given, called === callable ? target : called),
    get: (target, key) => (key === Symbol.hasInstance ? isInstance : Reflect.get(target, key)),
  });
  return callable;
}

/** Returns a base class whose constructor can initialize an existing object as an instance. `base` must be one of Node's function-style classes. */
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
