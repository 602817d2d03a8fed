/**
 * Numbered groups of integers, in two flat arrays instead of one array per group. Group `g` is the
 * range [`starts[g]`, `starts[g + 1]`) of `members`.
 *
 * For example, the groups [7, 9], [] and [8] have `starts` [0, 2, 2, 3] and `members` [7, 9, 8].
 */
export interface IntGroups {
  readonly starts: Int32Array;
  readonly members: Int32Array;
}

/**
 * Puts each `values[i]` into group `groups[i]`. This is a counting sort: it takes linear time, and
 * keeps the order within a group.
 */
export function groupInts(groupCount: number, groups: Int32Array, values: Int32Array): IntGroups {
  // Count the members of each group, then turn the counts into offsets.
  const starts = new Int32Array(groupCount + 1);
  for (const group of groups) {
    starts[group + 1]! += 1;
  }
  for (let group = 0; group < groupCount; group++) {
    starts[group + 1]! += starts[group]!;
  }

  const nextFree = starts.slice();
  const members = new Int32Array(values.length);
  for (let i = 0; i < values.length; i++) {
    const group = groups[i]!;
    const position = nextFree[group]!;
    members[position] = values[i]!;
    nextFree[group] = position + 1;
  }
  return { starts, members };
}
