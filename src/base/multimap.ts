/** Returns the value for `key`. If the key is missing, inserts the result of `create` first. */
export function getOrCreate<Key, Value>(
  entries: { get(key: Key): Value | undefined; set(key: Key, value: Value): unknown },
  key: Key,
  create: () => Value,
): Value {
  const existing = entries.get(key);
  if (existing !== undefined) {
    return existing;
  }
  const created = create();
  entries.set(key, created);
  return created;
}

/** Appends `value` to the list stored under `key`, creating the list if needed. */
export function addToList<Key, Value>(lists: Map<Key, Value[]>, key: Key, value: Value): void {
  getOrCreate(lists, key, () => []).push(value);
}

/** Adds `value` to the set stored under `key`, creating the set if needed. */
export function addToSet<Key, Value>(sets: Map<Key, Set<Value>>, key: Key, value: Value): void {
  getOrCreate(sets, key, () => new Set<Value>()).add(value);
}

/** Groups items by a key, like `Map.groupBy`, which Node.js 20 lacks. */
export function groupBy<Key, Item>(items: Iterable<Item>, keyOf: (item: Item) => Key): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>();
  for (const item of items) {
    addToList(groups, keyOf(item), item);
  }
  return groups;
}

/** Keeps the first item with each key. */
export function distinctBy<Item>(items: Iterable<Item>, keyOf: (item: Item) => unknown): Item[] {
  return [...groupBy(items, keyOf).values()].map((group) => group[0]!);
}
