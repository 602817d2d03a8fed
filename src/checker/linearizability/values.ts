/**
 * Returns a value's canonical string form. Equal values produce equal strings, regardless of key order in objects, Maps and Sets. Integers above 2^53
 * keep their full precision.
 */
export function textOf(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value);
  if (typeof value === 'bigint') return value.toString();
  if (Array.isArray(value)) return `[${value.map(textOf).join(',')}]`;
  if (value instanceof Map) return `Map{${sortedTexts(value, ([key, held]) => `${textOf(key)}:${textOf(held)}`)}}`;
  if (value instanceof Set) return `Set{${sortedTexts(value, textOf)}}`;
  if (ArrayBuffer.isView(value))
    return `${value.constructor.name}[${new Uint8Array(value.buffer, value.byteOffset, value.byteLength)}]`;
  if (typeof value === 'object' && value !== null) {
    // Honor `toJSON`, as `JSON.stringify` does. A Date, for example, has no fields that hold its value.
    if ('toJSON' in value && typeof value.toJSON === 'function') return textOf(value.toJSON());
    const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
    return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${textOf(field)}`).join(',')}}`;
  }
  return value === undefined ? 'null' : String(value);
}

function sortedTexts<Item>(items: Iterable<Item>, text: (item: Item) => string): string {
  return Array.from(items, text).sort().join(',');
}

/**
 * Returns the same value with the other type: "5" for 5, and 5 for "5". Clients often confuse numbers with numeric strings. Returns undefined for any
 * other value.
 */
export function otherKindOf(value: unknown): string | number | undefined {
  if (typeof value === 'number') return `${value}`;
  return typeof value === 'string' && `${Number(value)}` === value ? Number(value) : undefined;
}

/** Shortens a long string for use in a message by eliding its middle. */
export function cutInTheMiddle(text: string, most = 60): string {
  if (text.length <= most) return text;
  const half = Math.floor((most - 3) / 2);
  return `${text.slice(0, half)}...${text.slice(text.length - half)}`;
}

/** Compares two values in string form. Numbers sort first, in numeric order. */
export function compareTexts(a: string, b: string): number {
  const [one, other] = [Number(a), Number(b)];
  if (Number.isNaN(one) || Number.isNaN(other)) {
    if (Number.isNaN(one) !== Number.isNaN(other)) return Number.isNaN(one) ? 1 : -1;
    return a < b ? -1 : a > b ? 1 : 0;
  }
  if (one !== other) return one - other;
  // Use BigInt to compare integers above 2^53 exactly.
  if (/^-?\d+$/.test(a) && /^-?\d+$/.test(b)) return Number(BigInt(a) - BigInt(b));
  return a < b ? -1 : a > b ? 1 : 0;
}
