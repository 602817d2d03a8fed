/** Returns the value for `key`. If the key is missing, inserts the result of `make` first. */
export function entryOf<Key, Value>(
  entries: { get(key: Key): Value | undefined; set(key: Key, value: Value): unknown },
  key: Key,
  make: () => Value,
): Value {
  const known = entries.get(key);
  if (known !== undefined) return known;
  const made = make();
  entries.set(key, made);
  return made;
}

/** Appends `value` to the list stored under `key`, creating the list if needed. */
export function addToList<Key, Value>(lists: Map<Key, Value[]>, key: Key, value: Value): void {
  entryOf(lists, key, () => []).push(value);
}

/** Adds `value` to the set stored under `key`, creating the set if needed. */
export function addToSet<Key, Value>(sets: Map<Key, Set<Value>>, key: Key, value: Value): void {
  entryOf(sets, key, () => new Set<Value>()).add(value);
}
