// Holds a long history in about a tenth of the memory that its operations take as objects. The
// operations are stored in compressed blocks, each of which has a column for each common field.

import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { binarySearch } from '../../base/binary-search.ts';
import { sumOf } from '../../base/numbers.ts';
import type { History } from '../../history/history.ts';
import type { Operation } from '../../history/operation.ts';
import type { DraftOperation } from '../../history/pairing.ts';

/**
 * A block ends at this size, by `sizeOf`: after a thousand small operations, or one long read. When
 * unpacked, it is then garbage before V8 moves it to the old generation.
 */
const blockSize = 100_000;
/** A call usually completes within this many blocks of its invocation. */
const maxRecentBlocks = 4;

/** The fields that have few different values. */
interface Kind extends Pick<Operation, 'type' | 'f'> {
  readonly node: string | undefined;
  readonly hasValue: boolean;
}

/** A block as JSON, in which null stands for a missing field. */
interface Columns {
  /** Positions in the list of kinds. */
  readonly kind: number[];
  readonly time: (number | null)[];
  readonly process: Operation['process'][];
  readonly key: (string | number | null)[];
  readonly value: unknown[];
  /** All other fields, for each operation that has any. */
  readonly others: [offset: number, fields: Partial<Operation>][];
}

const placeholder: Operation = { index: 0, type: 'info', process: 'nemesis', f: '' };

/**
 * Estimates the bytes of a value. Returns Infinity if JSON cannot hold it: that has no bigints, and
 * writes null for a number that a file gave as 1e999.
 */
function sizeOf(value: unknown): number {
  if (typeof value === 'object' && value !== null) {
    return 8 + sumOf(Object.values(value), sizeOf);
  }
  if (typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value))) {
    return Infinity;
  }
  return 8 + (typeof value === 'string' ? value.length : 0);
}

function noColumns(): Columns {
  return { kind: [], time: [], process: [], key: [], value: [], others: [] };
}

class Blocks {
  length = 0;
  readonly #packed: Uint8Array[] = [];
  /** The index of each block's first operation, and that of the open block. */
  readonly #starts = [0];
  readonly #kinds: Kind[] = [];
  readonly #kindNumbers = new Map<string, number>();
  /** The operations that are kept as they are, by index. A block has a placeholder for each. */
  readonly #kept = new Map<number, Operation>();
  #open = { columns: noColumns(), size: 0 };
  /** The blocks that were unpacked last, the latest first. */
  #recent: { readonly start: number; readonly operations: readonly Operation[] }[] = [];

  add(operation: Operation): void {
    const size = sizeOf(operation);
    const isKept = operation.process === 'nemesis' || size === Infinity;
    if (isKept) {
      this.#kept.set(this.length, operation);
    }
    const { index, time, type, process, f, key, value, node, ...others } = isKept ? placeholder : operation;
    const { columns } = this.#open;
    const kind = { type, f, node, hasValue: value !== undefined };
    if (Object.keys(others).length > 0) {
      columns.others.push([columns.kind.length, others]);
    }
    columns.kind.push(this.#kindNumbers.getOrInsertComputed(JSON.stringify(kind), () => this.#kinds.push(kind) - 1));
    columns.time.push(time ?? null);
    columns.process.push(process);
    columns.key.push(key ?? null);
    columns.value.push(value ?? null);

    this.length++;
    this.#open.size += isKept ? sizeOf(placeholder) : size;
    if (this.#open.size >= blockSize) {
      this.endBlock();
    }
  }

  endBlock(): void {
    const params = { [constants.ZSTD_c_compressionLevel]: 1 };
    // The result is a view of a larger buffer, which a copy does not keep alive.
    this.#packed.push(new Uint8Array(zstdCompressSync(JSON.stringify(this.#open.columns), { params })));
    this.#starts.push(this.length);
    this.#open = { columns: noColumns(), size: 0 };
  }

  at(index: number): Operation {
    let block = this.#recent.find(({ start, operations }) => index >= start && index < start + operations.length);
    if (block === undefined) {
      const number = binarySearch(0, this.#starts.length, (i) => this.#starts[i]! > index) - 1;
      block = { start: this.#starts[number]!, operations: this.#unpack(number) };
      this.#recent = [block, ...this.#recent].slice(0, maxRecentBlocks);
    }
    return block.operations[index - block.start]!;
  }

  #unpack(number: number): Operation[] {
    const columns: Columns = JSON.parse(zstdDecompressSync(this.#packed[number]!).toString());
    const operations = columns.process.map((process, offset) => {
      const { type, f, node, hasValue } = this.#kinds[columns.kind[offset]!]!;
      const index = this.#starts[number]! + offset;
      if (process === placeholder.process) {
        return this.#kept.get(index)!;
      }
      const time = columns.time[offset] ?? null;
      const key = columns.key[offset] ?? null;
      const operation: DraftOperation = time === null ? { index, type, process, f } : { index, time, type, process, f };
      if (key !== null) {
        operation.key = key;
      }
      if (hasValue) {
        operation.value = columns.value[offset];
      }
      if (node !== undefined) {
        operation.node = node;
      }
      return operation;
    });
    for (const [offset, fields] of columns.others) {
      Object.assign(operations[offset]!, fields);
    }
    return operations;
  }
}

/** Packs operations that were read from a file, and whose indices count from 0. */
export function packHistory(operations: Iterable<Operation>): History {
  const blocks = new Blocks();
  const nemesis: Operation[] = [];
  for (const operation of operations) {
    blocks.add(operation);
    if (operation.process === 'nemesis') {
      nemesis.push(operation);
    }
  }
  blocks.endBlock();
  return new PackedHistory(blocks, 0, blocks.length, nemesis);
}

class PackedHistory implements History {
  readonly length: number;
  readonly nemesis: readonly Operation[];
  readonly #blocks: Blocks;
  readonly #firstIndex: number;

  constructor(blocks: Blocks, firstIndex: number, length: number, nemesis: readonly Operation[]) {
    this.length = length;
    this.nemesis = nemesis;
    this.#blocks = blocks;
    this.#firstIndex = firstIndex;
  }

  at(position: number): Operation | undefined {
    const offset = position < 0 ? position + this.length : position;
    return offset >= 0 && offset < this.length ? this.#blocks.at(this.#firstIndex + offset) : undefined;
  }

  slice(start: number, end = this.length): History {
    const first = this.#firstIndex + start;
    const length = Math.max(0, Math.min(end, this.length) - start);
    const nemesis = this.nemesis.filter(({ index }) => index >= first && index < first + length);
    return new PackedHistory(this.#blocks, first, length, nemesis);
  }

  *[Symbol.iterator](): Generator<Operation> {
    for (let offset = 0; offset < this.length; offset++) {
      yield this.#blocks.at(this.#firstIndex + offset);
    }
  }
}
