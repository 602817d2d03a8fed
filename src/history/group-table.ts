import { distinct } from '../base/multimap.ts';
import type { GroupValue } from './event-values.ts';

/** What the `group` events of a history have said so far. */
export class GroupTable {
  readonly #groups = new Map<string, GroupValue>();
  readonly #holders = new Map<string, readonly string[]>();

  /** The groups that have members. */
  get all(): GroupValue[] {
    return [...this.#groups.values()];
  }

  /** The groups that have claimed a key with `holds`. Groups without `holds` may need it too. */
  holdersOf(key: string): readonly string[] {
    return this.#holders.get(key) ?? [];
  }

  /**
   * The groups that hold these keys. Empty if that is unknown for any of them, or there are none,
   * so that the operation may need any group.
   */
  holdersOfAll(keys: readonly string[]): readonly string[] {
    const isKnown = keys.every((key) => this.holdersOf(key).length > 0);
    return isKnown ? distinct(keys.flatMap((key) => this.holdersOf(key))) : [];
  }

  /** Returns whether anything has changed besides the group's keys. */
  apply({ gained = [], lost = [], ...group }: GroupValue): boolean {
    const { name } = group;
    for (const key of [...lost, ...gained]) {
      const others = this.holdersOf(key).filter((holder) => holder !== name);
      this.#holders.set(key, gained.includes(key) ? [...others, name] : others);
    }
    const hasChanged = JSON.stringify(group) !== JSON.stringify(this.#groups.get(name));
    if (group.members.length === 0) {
      this.#groups.delete(name);
    } else {
      this.#groups.set(name, group);
    }
    return hasChanged;
  }
}
