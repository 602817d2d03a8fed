// Writes the `group` events of a history: each group's members and quorum, and which of the keys in
// use it holds. A key's holders are recorded just before an operation on it, if they have changed.
// So a key costs one event, and one more pair whenever it is used after a move.

import type { Group, Groups } from '../../cluster/groups.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import type { GroupValue } from '../../history/event-values.ts';
import { recordEvent } from '../../history/events.ts';
import { GroupTable } from '../../history/group-table.ts';
import type { RecordOperation } from '../../history/operation.ts';

export class GroupRecorder {
  readonly #groups: Pick<Groups, 'all' | 'get'>;
  readonly #record: RecordOperation;
  readonly #table = new GroupTable();
  /** Each group that was ever recorded, as of the last `update`. */
  readonly #known = new Map<string, Group>();
  /** The keys that were looked up since then. */
  readonly #currentKeys = new Set<string>();

  constructor(groups: Pick<Groups, 'all' | 'get'>, record: RecordOperation) {
    this.#groups = groups;
    this.#record = record;
  }

  /** Records each shard or coordinator that has changed. Call it after each poll. */
  update(): void {
    this.#currentKeys.clear();
    const reported = new Map(this.#groups.all.map((group) => [group.name, group]));
    reported.delete(wholeCluster);
    for (const name of new Set([...this.#known.keys(), ...reported.keys()])) {
      const group = reported.get(name) ?? this.#groups.get(name);
      const previous = this.#known.get(name);
      this.#known.set(name, group);
      if (previous === undefined || JSON.stringify(toValue(previous)) !== JSON.stringify(toValue(group))) {
        this.#write(toValue(group));
      }
    }
  }

  /** Call it before an operation on these keys is recorded. */
  use(keys: readonly string[]): void {
    if (this.#known.size === 0) {
      return;
    }
    const due = [...new Set(keys).difference(this.#currentKeys)];
    for (const key of due) {
      this.#currentKeys.add(key);
    }
    for (const group of this.#known.values()) {
      const held = (key: string) => this.#table.holdersOf(key).includes(group.name);
      const changed = due.filter((key) => (group.holds?.(key) ?? false) !== held(key));
      if (changed.length > 0) {
        this.#write({ ...toValue(group), ...Object.groupBy(changed, (key) => (held(key) ? 'lost' : 'gained')) });
      }
    }
  }

  #write(value: GroupValue): void {
    this.#table.apply(value);
    recordEvent(this.#record, 'group', value, { name: value.name });
  }
}

function toValue({ name, members, quorum, isCoordinator, holds }: Group): GroupValue {
  return { name, members, quorum, ...(isCoordinator && { isCoordinator }), ...(holds && { claimsKeys: true }) };
}
