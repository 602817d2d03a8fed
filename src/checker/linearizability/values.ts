/**
 * Returns a value's canonical string form. Equal values produce equal strings, regardless of key
 * order in objects, Maps and Sets. Integers above 2^53 keep their full precision.
 */
export function stringify(value: unknown): string {
  if (typeof value === 'string') {
    return JSON.stringify(value);
  }
  if (typeof value === 'bigint') {
    return value.toString();
  }

  if (Array.isArray(value)) {
    return `[${value.map(stringify).join(',')}]`;
  }
  if (value instanceof Map) {
    return `Map{${joinSorted(value, ([key, item]) => `${stringify(key)}:${stringify(item)}`)}}`;
  }
  if (value instanceof Set) {
    return `Set{${joinSorted(value, stringify)}}`;
  }
  if (ArrayBuffer.isView(value)) {
    return `${value.constructor.name}[${new Uint8Array(value.buffer, value.byteOffset, value.byteLength)}]`;
  }

  if (typeof value === 'object' && value !== null) {
    // Honor `toJSON`, as `JSON.stringify` does. A Date, for example, has no fields that hold its
    // value.
    if ('toJSON' in value && typeof value.toJSON === 'function') {
      return stringify(value.toJSON());
    }
    const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
    return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${stringify(field)}`).join(',')}}`;
  }
  return value === undefined ? 'null' : String(value);
}

function joinSorted<Item>(items: Iterable<Item>, text: (item: Item) => string): string {
  return Array.from(items, text).sort().join(',');
}

/**
 * Returns the same value with the other type: "5" for 5, and 5 for "5". Clients often confuse
 * numbers with numeric strings. Returns undefined for any other value.
 */
export function swapNumericType(value: unknown): string | number | undefined {
  if (typeof value === 'number') {
    return `${value}`;
  }
  return typeof value === 'string' && `${Number(value)}` === value ? Number(value) : undefined;
}

/** Shortens a long string for use in a message by eliding its middle. */
export function truncateMiddle(text: string, maxLength = 60): string {
  if (text.length <= maxLength) {
    return text;
  }
  const half = Math.floor((maxLength - 3) / 2);
  return `${text.slice(0, half)}...${text.slice(text.length - half)}`;
}
