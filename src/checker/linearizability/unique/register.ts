import { binarySearch } from '../../../base/binary-search.ts';
import { buildGraph } from '../../elle/cycles/graph.ts';
import { IntList } from '../../int-list.ts';
import type { BudgetCheck, Decision, Problem, RegisterAction } from '../model.ts';
import { areCompletedCallsRequired, selectCalls } from './common.ts';

/**
 * Decides linearizability for registers in which every value that was read was written only once
 * (Gibbons and Korach 1997).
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
 */
export function decideRegister(
  problem: Problem<string, RegisterAction>,
  checkBudget: BudgetCheck,
): Decision<RegisterAction> | null {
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

/**
 * A register's calls, grouped into blocks. A block consists of a write and the reads that returned
 * its value. Block 0 is for the initial value, which is treated as written before all calls.
 */
class Blocks {
  readonly #calls: Problem<string, RegisterAction>['calls'];
  readonly #count: number;
  /**
   * For each call, the index of its block (a write and the reads of its value), or -1 if the call
   * is omitted.
   */
  readonly #block: Int32Array;
  /**
   * For each block, the call numbers of its write, its first call to complete, and its last call to
   * be invoked. An entry is -1 if there is no such call.
   */
  readonly #write: Int32Array;
  readonly #firstToEnd: Int32Array;
  readonly #lastToBegin: Int32Array;
  /**
   * For each block (a write and the reads of its value), the earliest completion time and the
   * latest invocation time.
   */
  readonly #end: Float64Array;
  readonly #begin: Float64Array;
  #sorted: Float64Array = new Float64Array();

  private constructor(calls: Problem<string, RegisterAction>['calls'], block: Int32Array, write: Int32Array) {
    this.#calls = calls;
    this.#count = write.length;
    this.#block = block;
    this.#write = write;
    this.#firstToEnd = new Int32Array(write.length).fill(-1);
    this.#lastToBegin = new Int32Array(write.length).fill(-1);
    this.#end = new Float64Array(write.length).fill(Number.POSITIVE_INFINITY);
    this.#begin = new Float64Array(write.length).fill(-2);
    this.#end[0] = -1;
    for (let call = 0; call < calls.length; call++) {
      this.#extend(block[call]!, call);
    }
  }

  /**
   * Groups the calls into blocks. Returns null if there is a cas, or if any value that was read was
   * written twice.
   */
  static of({ calls, initial }: Problem<string, RegisterAction>): Blocks | null {
    const byValue = new Map<string, number>([[initial, 0]]);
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
    const observed = byValue.size;
    const block = new Int32Array(calls.length);
    const writes: number[] = new Array(observed).fill(-1);
    for (const [call, { action, required }] of calls.entries()) {
      if (action.f === 'cas' || action.f === 'differs') {
        return null;
      }
      const id = byValue.get(action.value);
      if (action.f === 'read') {
        block[call] = id!;
      } else if (id === undefined || (id === 0 && !initialRead)) {
        block[call] = required ? writes.push(call) - 1 : -1;
      } else if (id === 0 || writes[id] !== -1) {
        return null;
      } else {
        block[call] = id;
        writes[id] = call;
      }
    }
    return writes.length > keySpan ? null : new Blocks(calls, block, Int32Array.from(writes));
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
      const first = this.#firstToEnd[block]!;
      const end = this.#end[block]!;
      if (end > earliest || (write >= 0 && end > (this.#calls[write]?.invoked ?? 0))) {
        continue;
      }
      result = write < 0 ? [first] : [first, write];
      earliest = end;
    }
    return result;
  }

  /**
   * Orders the writes in time, each followed by the reads of its value. Returns null on success, or
   * the conflicting calls if that is impossible.
   */
  orderZones(): number[] | null {
    const forward: number[] = [];
    for (let block = 0; block < this.#count; block++) {
      if (this.#isForward(block)) {
        forward.push(block);
      }
    }
    const starts = sortedBy(forward, (block) => this.#end[block]!);
    for (let index = 1; index < starts.length; index++) {
      const previous = blockOf(starts[index - 1]);
      const next = blockOf(starts[index]);
      if (this.#begin[previous]! > this.#end[next]!) {
        return this.#boundaryCalls(previous, next);
      }
    }
    const zones = Int32Array.from(starts, blockOf);
    const sortKeys = new Float64Array(this.#count);
    for (let block = 0; block < this.#count; block++) {
      const begin = this.#begin[block]!;
      const end = this.#end[block]!;
      let time = 2 * end;
      if (!this.#isForward(block)) {
        const enclosing = this.#lastZoneBefore(zones, begin);
        const zoneEnd = enclosing < 0 ? -1 : this.#begin[enclosing]!;
        if (zoneEnd > end) {
          return this.#boundaryCalls(enclosing, block);
        }
        // This block can take effect at any point from `begin` to `end`. If the register must still
        // hold another block's value at `begin`, place this block as soon as that is no longer so.
        time = zoneEnd > begin ? 2 * zoneEnd + 1 : 2 * begin;
      }
      sortKeys[block] = keyOf(Math.max(time, 0), block);
    }
    this.#sorted = sortKeys.sort();
    return null;
  }

  /**
   * Returns all calls in order, block by block. Within a block, the write comes first, followed by
   * the reads in invocation order.
   */
  order(): Int32Array {
    const calls = new IntList(this.#block.length);
    for (const write of this.#write) {
      if (write >= 0) {
        calls.push(write);
      }
    }
    this.#block.forEach((block, call) => {
      if (block >= 0 && this.#write[block] !== call) {
        calls.push(call);
      }
    });
    const blocks = calls.view().map((call) => this.#block[call]!);
    const { starts, edges: members } = buildGraph(this.#count, blocks, calls.view());
    const order = new Int32Array(members.length);
    let length = 0;
    for (const key of this.#sorted) {
      const block = blockOf(key);
      for (let i = starts[block]!; i < starts[block + 1]!; i++) {
        order[length++] = members[i]!;
      }
    }
    return order;
  }

  #extend(block: number, call: number): void {
    if (block < 0) {
      return;
    }
    const { invoked, completed } = this.#calls[call]!;
    if (completed < this.#end[block]!) {
      this.#end[block] = completed;
      this.#firstToEnd[block] = call;
    }
    if (invoked > this.#begin[block]!) {
      this.#begin[block] = invoked;
      this.#lastToBegin[block] = call;
    }
  }

  #isForward(block: number): boolean {
    return this.#end[block]! < this.#begin[block]!;
  }

  #lastZoneBefore(zones: Int32Array, time: number): number {
    const next = binarySearch(0, zones.length, (i) => this.#end[zones[i]!]! >= time);
    return next === 0 ? -1 : zones[next - 1]!;
  }

  /**
   * Returns the call numbers needed to show that these blocks conflict: each block's write, its
   * first call to complete, and its last call to be invoked.
   */
  #boundaryCalls(...blocks: readonly number[]): number[] {
    const calls = blocks.flatMap((block) => [this.#write[block]!, this.#firstToEnd[block]!, this.#lastToBegin[block]!]);
    return calls.filter((call) => call >= 0);
  }
}

/**
 * The multiplier used to pack a time and a block number into one number. It exceeds the number of
 * calls in any history. The packing is exact for times below 2^29.
 */
const keySpan = 0x1_000_000;

function keyOf(time: number, block: number): number {
  return time * keySpan + block;
}
function blockOf(key: number | undefined): number {
  return key! % keySpan;
}

function sortedBy(blocks: readonly number[], timeOf: (block: number) => number): Float64Array {
  return Float64Array.from(blocks, (block) => keyOf(Math.max(timeOf(block), 0), block)).sort();
}
