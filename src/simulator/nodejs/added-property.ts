// Programs may replace the global functions.
const { defineProperty, deleteProperty, get, getOwnPropertyDescriptor, getPrototypeOf, set } = Reflect;
const { create, hasOwn } = Object;

/**
 * A property that simulated processes add to a built-in object, each with its own value.
 *
 * Adding or deleting it makes V8 discard optimized code, so doing that in each turn would slow runs
 * down severalfold. Instead an accessor stays in place, which acts for the running process. Between
 * turns the object has either that accessor or no such property.
 */
export class AddedProperty<Process> {
  readonly owner: object;
  readonly key: PropertyKey;
  /** For each process, a sibling of `owner` with the process's version, if it has one. */
  readonly #holders = new Map<Process | null, object>();
  readonly #accessor: PropertyDescriptor;
  #hasAccessor = false;

  /** `running` returns null for the harness. */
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
          set(holder(), key, value, this);
        }
      },
    };
  }

  /** Keeps the property in use until `release`, and returns the holder of the process. */
  retain(process: Process | null): object {
    const holder: object = this.#holders.get(process) ?? create(getPrototypeOf(this.owner));
    this.#holders.set(process, holder);
    return holder;
  }

  /** Returns whether the property is gone, because no other process uses it. */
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

  showAccessor(): void {
    this.#hasAccessor ||= defineProperty(this.owner, this.key, this.#accessor);
  }

  hide(): void {
    if (this.#hasAccessor) {
      this.#hasAccessor = false;
      deleteProperty(this.owner, this.key);
    }
  }

  /** Shows the property exactly as the process has defined it, until `save`. */
  showOriginal(process: Process): void {
    this.hide();
    if (this.isDefinedBy(process)) {
      defineProperty(this.owner, this.key, getOwnPropertyDescriptor(this.retain(process), this.key)!);
    }
  }

  /** Takes over what the process has done to the property without going through the accessor. */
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
