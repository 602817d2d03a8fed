// Save the original functions, because programs may replace the global ones.
const { defineProperty, deleteProperty, get, getOwnPropertyDescriptor, getPrototypeOf, set } = Reflect;
const { create, hasOwn } = Object;

/**
 * A property that simulated processes add to a built-in object, such as `BigInt.prototype.toJSON`.
 * All processes share that object, but each must see only its own value.
 *
 * Processes run one at a time, in turns. Adding and deleting the property in each turn would slow
 * runs down severalfold, because it makes V8 discard optimized code. So an accessor stays in place
 * instead, and reads or writes the running process's value. Between turns, the object has either
 * that accessor or no such property.
 */
export class AddedProperty<Process> {
  /** The built-in object, such as `BigInt.prototype`. */
  readonly owner: object;
  readonly key: PropertyKey;
  /**
   * Each process's *holder*: an object with the same prototype as `owner`, which stores that
   * process's version of the property.
   */
  readonly #holders = new Map<Process | null, object>();
  readonly #accessor: PropertyDescriptor;
  #hasAccessor = false;

  /** `running` returns the process whose code is running, or null while the harness is running. */
  constructor(owner: object, key: PropertyKey, running: () => Process | null) {
    this.owner = owner;
    this.key = key;
    const empty: object = create(getPrototypeOf(owner));
    const holder = (): object => this.#holders.get(running()) ?? empty;
    const assign = (value: unknown): boolean => set(this.retain(running()), key, value);
    this.#accessor = {
      configurable: true,
      get() {
        return get(holder(), key, this);
      },
      set(value: unknown) {
        if (this === owner) {
          assign(value);
        } else {
          // The assignment is to an object that inherits from `owner`, and must not change the
          // holder.
          set(holder(), key, value, this);
        }
      },
    };
  }

  /** Registers a process as a user of the property until `release`, and returns its holder. */
  retain(process: Process | null): object {
    const holder: object = this.#holders.get(process) ?? create(getPrototypeOf(this.owner));
    this.#holders.set(process, holder);
    return holder;
  }

  /** Unregisters a process. If it was the last user, removes the property and returns true. */
  release(process: Process): boolean {
    this.#holders.delete(process);
    if (this.#holders.size > 0) {
      return false;
    }
    this.hide();
    return true;
  }

  isDefinedBy(process: Process): boolean {
    const holder = this.#holders.get(process);
    return holder !== undefined && hasOwn(holder, this.key);
  }

  /** Installs the accessor on the built-in object. `hide` removes it. */
  showAccessor(): void {
    this.#hasAccessor ||= defineProperty(this.owner, this.key, this.#accessor);
  }

  hide(): void {
    if (this.#hasAccessor) {
      this.#hasAccessor = false;
      deleteProperty(this.owner, this.key);
    }
  }

  /**
   * Replaces the accessor with the property exactly as the process defined it, until `save` is
   * called. The caller does this before it compares the object's properties to find the process's
   * changes.
   */
  showOriginal(process: Process): void {
    this.hide();
    if (this.isDefinedBy(process)) {
      defineProperty(this.owner, this.key, getOwnPropertyDescriptor(this.retain(process), this.key)!);
    }
  }

  /**
   * Records in the process's holder any change that bypassed the accessor, such as `delete` or
   * `Object.defineProperty`. It is called at the end of a turn.
   */
  save(process: Process): void {
    const { owner, key } = this;
    if (!hasOwn(owner, key)) {
      this.#hasAccessor = false;
      if (this.isDefinedBy(process)) {
        deleteProperty(this.retain(process), key);
      }
    } else if (!this.#hasAccessor) {
      defineProperty(this.retain(process), key, getOwnPropertyDescriptor(owner, key)!);
      deleteProperty(owner, key);
    }
  }
}
