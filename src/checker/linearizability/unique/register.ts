import { binarySearch } from '../../../base/binary-search.ts';
import { groupInts } from '../../../base/int-groups.ts';
import { IntList } from '../../../base/int-list.ts';
import type { BudgetCheck, Decision, Problem, RegisterAction } from '../model.ts';
import { areCompletedCallsRequired, selectCalls, sortByTime } from './common.ts';

/**
 * Decides linearizability for registers in which every value that was read was written only once
 * (Gibbons and Korach 1997). Returns null if this algorithm does not apply, so that the general
 * search must decide.
 *
 * A write and the reads of its value form a *block*, which no other write may interrupt. A block's
 * *zone* is the interval between its first completion and its last invocation. There are two kinds:
 * - Forward zone: the completion comes first. The register must hold the block's value throughout
 *   the zone.
 * - Backward zone: the invocation comes first, so all the block's calls overlap. They can all take
 *   effect at a single point in the zone.
 *
 * A valid order exists if no two forward zones overlap and no backward zone lies inside a forward
 * zone. A write that was never read forms a backward zone by itself, or is omitted if it never
 * completed.
 *
 * For example, this stale read is a backward zone inside a forward zone:
 *
 *     |- write 1 -|                     |- read 1 -|
 *                 [== forward zone: 1 ==]
 *                      |- write 2 -|
 */
export function decideRegister(
  problem: Problem<string, RegisterAction>,
  checkBudget: BudgetCheck,
): Decision<RegisterAction> | null {
  // The algorithm assumes that all completed calls are required, which may not hold while a
  // counterexample is being minimized.
  if (!areCompletedCallsRequired(problem.calls)) {
    return null;
  }
  const blocks = Blocks.of(problem);
  if (blocks === null) {
    return null;
  }

  checkBudget();
  const impossibleRead = blocks.findImpossibleRead();
  if (impossibleRead !== null) {
    return { kind: 'contradiction', items: selectCalls(problem, impossibleRead) };
  }

  const conflict = blocks.orderZones();
  checkBudget();
  if (conflict !== null) {
    return { kind: 'contradiction', items: selectCalls(problem, conflict) };
  }
  return { kind: 'linearizable', order: blocks.order() };
}

/** Calls and blocks are numbered by their index. This number stands for a missing one. */
const none = -1;
const initialBlock = 0;

/**
 * A register's calls, grouped into blocks. A block consists of a write and the reads that returned
 * its value. Block 0 is for the initial value, which is treated as written before all calls.
 */
class Blocks {
  readonly #calls: Problem<string, RegisterAction>['calls'];
  readonly #count: number;
  /**
   * For each call, the index of its block (a write and the reads of its value), or `none` if the
   * call is omitted.
   */
  readonly #blockOf: Int32Array;
  /**
   * For each block, the call numbers of its write, its first call to complete, and its last call to
   * be invoked. An entry is `none` if there is no such call.
   */
  readonly #write: Int32Array;
  readonly #firstEndingCall: Int32Array;
  readonly #lastBeginningCall: Int32Array;
  /**
   * For each block (a write and the reads of its value), the earliest completion time and the
   * latest invocation time.
   */
  readonly #firstEndTime: Float64Array;
  readonly #lastBeginTime: Float64Array;
  /** The blocks in the order in which they take effect, once `orderZones` has succeeded. */
  #sorted: Int32Array = new Int32Array();

  private constructor(calls: Problem<string, RegisterAction>['calls'], block: Int32Array, write: Int32Array) {
    this.#calls = calls;
    this.#count = write.length;
    this.#blockOf = block;
    this.#write = write;

    this.#firstEndingCall = new Int32Array(write.length).fill(none);
    this.#lastBeginningCall = new Int32Array(write.length).fill(none);
    this.#firstEndTime = new Float64Array(write.length).fill(Number.POSITIVE_INFINITY);
    // The initial value counts as written from time -2 to -1, before the history.
    this.#lastBeginTime = new Float64Array(write.length).fill(-2);
    this.#firstEndTime[initialBlock] = -1;

    for (let call = 0; call < calls.length; call++) {
      this.#extend(block[call]!, call);
    }
  }

  /**
   * Groups the calls into blocks. Returns null if there is a compare-and-set, whether successful
   * (`cas`) or failed (`differs`), or if any value that was read was written twice.
   */
  static of({ calls, initial }: Problem<string, RegisterAction>): Blocks | null {
    // Number the values that were read.
    const byValue = new Map<string, number>([[initial, initialBlock]]);
    let initialRead = false;
    for (const { action } of calls) {
      if (action.f === 'cas' || action.f === 'differs') {
        return null;
      }
      if (action.f !== 'read') {
        continue;
      }
      if (action.value === initial) {
        initialRead = true;
      } else if (!byValue.has(action.value)) {
        byValue.set(action.value, byValue.size);
      }
    }

    // Assign each call to its block, and note the write of each block.
    const block = new Int32Array(calls.length);
    const writes: number[] = new Array(byValue.size).fill(none);
    for (const [call, { action, required }] of calls.entries()) {
      if (action.f === 'cas' || action.f === 'differs') {
        return null;
      }
      const id = byValue.get(action.value);
      if (action.f === 'read') {
        block[call] = id!;
      } else if (id === undefined || (id === initialBlock && !initialRead)) {
        // Nobody read this write, so it is a block by itself.
        block[call] = required ? writes.length : none;
        if (required) {
          writes.push(call);
        }
      } else if (id === initialBlock || writes[id] !== none) {
        // The algorithm does not apply, because a value that was read was written twice, or is both
        // written and the initial value.
        return null;
      } else {
        block[call] = id;
        writes[id] = call;
      }
    }
    return new Blocks(calls, block, Int32Array.from(writes));
  }

  /**
   * Finds a read of a value that was never written, or was only written after the read. Returns the
   * call numbers of the read and, if it exists, the write. Returns null if there is no such read.
   */
  findImpossibleRead(): number[] | null {
    let result: number[] | null = null;
    let earliest = Number.POSITIVE_INFINITY;
    for (let block = 1; block < this.#count; block++) {
      const write = this.#write[block]!;
      const first = this.#firstEndingCall[block]!;
      const end = this.#firstEndTime[block]!;
      const isWrittenInTime = write !== none && this.#calls[write]!.invoked < end;
      if (isWrittenInTime || end > earliest) {
        continue;
      }
      result = write === none ? [first] : [first, write];
      earliest = end;
    }
    return result;
  }

  /**
   * Orders the writes in time, each followed by the reads of its value. Returns null on success, or
   * the conflicting calls if that is impossible.
   */
  orderZones(): number[] | null {
    // Forward zones must not overlap.
    const zones = this.#forwardZones();
    for (let index = 1; index < zones.length; index++) {
      const previous = zones[index - 1]!;
      const next = zones[index]!;
      if (this.#lastBeginTime[previous]! > this.#firstEndTime[next]!) {
        return this.#boundaryCalls(previous, next);
      }
    }

    // Give each block a time: the start of a forward zone, or a point of a backward zone that lies
    // in no forward zone. Times are doubled, so that an odd one can mean "just after".
    const times = new Float64Array(this.#count);
    for (let block = 0; block < this.#count; block++) {
      const begin = this.#lastBeginTime[block]!;
      const end = this.#firstEndTime[block]!;
      let time = 2 * end;
      if (!this.#isForward(block)) {
        const enclosing = this.#lastZoneBefore(zones, begin);
        const zoneEnd = enclosing === none ? -1 : this.#lastBeginTime[enclosing]!;
        if (zoneEnd > end) {
          return this.#boundaryCalls(enclosing, block);
        }
        // This block can take effect at any point from `begin` to `end`. If the register must still
        // hold another block's value at `begin`, place this block as soon as that is no longer so.
        time = zoneEnd > begin ? 2 * zoneEnd + 1 : 2 * begin;
      }
      // The initial block's time is negative, and becomes 0 for sorting.
      times[block] = Math.max(time, 0);
    }
    this.#sorted = sortByTime(times);
    return null;
  }

  /** Returns the blocks that have a forward zone, sorted by its start. */
  #forwardZones(): Int32Array {
    const forward: number[] = [];
    for (let block = 0; block < this.#count; block++) {
      if (this.#isForward(block)) {
        forward.push(block);
      }
    }
    const starts = Float64Array.from(forward, (block) => Math.max(this.#firstEndTime[block]!, 0));
    return sortByTime(starts).map((index) => forward[index]!);
  }

  /**
   * Returns all calls in order, block by block. Within a block, the write comes first, followed by
   * the reads in invocation order.
   */
  order(): Int32Array {
    // List all writes before all reads. Grouping by block keeps that order.
    const calls = new IntList(this.#blockOf.length);
    for (const write of this.#write) {
      if (write !== none) {
        calls.push(write);
      }
    }

    this.#blockOf.forEach((block, call) => {
      if (block !== none && this.#write[block] !== call) {
        calls.push(call);
      }
    });

    const blocks = calls.view().map((call) => this.#blockOf[call]!);
    const { starts, members } = groupInts(this.#count, blocks, calls.view());
    const order = new Int32Array(members.length);
    let length = 0;
    for (const block of this.#sorted) {
      for (let i = starts[block]!; i < starts[block + 1]!; i++) {
        order[length++] = members[i]!;
      }
    }
    return order;
  }

  /** Adjusts a block's zone for one of its calls. */
  #extend(block: number, call: number): void {
    if (block === none) {
      return;
    }
    const { invoked, completed } = this.#calls[call]!;
    if (completed < this.#firstEndTime[block]!) {
      this.#firstEndTime[block] = completed;
      this.#firstEndingCall[block] = call;
    }
    if (invoked > this.#lastBeginTime[block]!) {
      this.#lastBeginTime[block] = invoked;
      this.#lastBeginningCall[block] = call;
    }
  }

  #isForward(block: number): boolean {
    return this.#firstEndTime[block]! < this.#lastBeginTime[block]!;
  }

  /** Returns the block of the last forward zone that starts before `time`, or `none`. */
  #lastZoneBefore(zones: Int32Array, time: number): number {
    const next = binarySearch(0, zones.length, (i) => this.#firstEndTime[zones[i]!]! >= time);
    return next === 0 ? none : zones[next - 1]!;
  }

  /**
   * Returns the call numbers needed to show that these blocks conflict: each block's write, its
   * first call to complete, and its last call to be invoked.
   */
  #boundaryCalls(...blocks: readonly number[]): number[] {
    const calls = blocks.flatMap((block) => [
      this.#write[block]!,
      this.#firstEndingCall[block]!,
      this.#lastBeginningCall[block]!,
    ]);
    return calls.filter((call) => call !== none);
  }
}
