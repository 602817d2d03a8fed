// Writes the `group` events of a history: each group's members and quorum, and which of the keys in
// use it holds. A key's holders are recorded just before an operation on it, if they have changed.
// So a key costs one event, and one more pair whenever it is used after a move.

import { UsageError } from '../../base/errors.ts';
import type { Group, Groups } from '../../cluster/groups.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import type { GroupValue } from '../../history/event-values.ts';
import { recordEvent } from '../../history/events.ts';
import { GroupTable } from '../../history/group-table.ts';
import type { RecordOperation } from '../../history/operation.ts';
import { clientBugCode } from '../../workload/client-bugs.ts';

export class GroupRecorder {
  readonly #groups: Pick<Groups, 'all' | 'get'>;
  readonly #record: RecordOperation;
  readonly #onBug: (error: UsageError) => void;
  readonly #table = new GroupTable();
  /** Each group that was ever recorded, as of the last `update`. */
  readonly #known = new Map<string, Group>();
  /** The keys that were looked up since then. */
  readonly #currentKeys = new Set<string>();

  /** `onBug` is called if a `holds` throws, or returns no boolean. */
  constructor(groups: Pick<Groups, 'all' | 'get'>, record: RecordOperation, onBug: (error: UsageError) => void) {
    this.#groups = groups;
    this.#record = record;
    this.#onBug = onBug;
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
      const changed = due.filter((key) => this.#holds(group, key) !== held(key));
      if (changed.length > 0) {
        this.#write({ ...toValue(group), ...Object.groupBy(changed, (key) => (held(key) ? 'lost' : 'gained')) });
      }
    }
  }

  #holds({ name, holds }: Group, key: string): boolean {
    let problem: string;
    try {
      const result: unknown = holds === undefined ? false : holds(key);
      if (typeof result === 'boolean') {
        return result;
      }
      // An async function may reject as well, which must not end the process.
      Promise.resolve(result).catch(() => {});
      problem = `it returned ${result instanceof Promise ? 'a promise' : String(result)} instead of true or false`;
    } catch (thrown) {
      problem = String(thrown);
    }
    const message = `bug in \`holds\` of the group ${name}, for the key ${key}: ${problem}`;
    this.#onBug(new UsageError(clientBugCode, message, { remedy: "Fix `status` in the system's module." }));
    return false;
  }

  #write(value: GroupValue): void {
    this.#table.apply(value);
    recordEvent(this.#record, 'group', value, { name: value.name });
  }
}

function toValue({ name, members, quorum, isCoordinator, holds }: Group): GroupValue {
  return { name, members, quorum, ...(isCoordinator && { isCoordinator }), ...(holds && { claimsKeys: true }) };
}
