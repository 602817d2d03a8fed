// Holds a long history in about a tenth of the memory that its operations take as objects. The
// operations are stored in compressed blocks, each of which has a column for each common field.

import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import type { History } from './history.ts';
import type { Operation } from './operation.ts';
import type { DraftOperation } from './pairing.ts';

/** Few enough that an unpacked block is garbage before V8 moves it to the old generation. */
const blockLength = 1024;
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

/** JSON has no bigints, and writes null for a number that a file gave as 1e999. */
function fitsJson(value: unknown): boolean {
  if (typeof value === 'object' && value !== null) {
    return Object.values(value).every(fitsJson);
  }
  return typeof value === 'number' ? Number.isFinite(value) : typeof value !== 'bigint';
}

class Blocks {
  readonly #packed: Uint8Array[] = [];
  readonly #kinds: Kind[] = [];
  readonly #kindNumbers = new Map<string, number>();
  /** The operations that are kept as they are, by index. A block has only a placeholder for each. */
  readonly #kept = new Map<number, Operation>();
  readonly #recent = new Map<number, readonly Operation[]>();

  add(operations: readonly Operation[]): void {
    const columns: Columns = { kind: [], time: [], process: [], key: [], value: [], others: [] };
    operations.forEach((operation, offset) => {
      const isKept = operation.process === 'nemesis' || !fitsJson(operation);
      if (isKept) {
        this.#kept.set(operation.index, operation);
      }
      const { index, time, type, process, f, key, value, node, ...others } = isKept ? placeholder : operation;
      const kind = { type, f, node, hasValue: value !== undefined };
      columns.kind.push(this.#kindNumbers.getOrInsertComputed(JSON.stringify(kind), () => this.#kinds.push(kind) - 1));
      columns.time.push(time ?? null);
      columns.process.push(process);
      columns.key.push(key ?? null);
      columns.value.push(value ?? null);
      if (Object.keys(others).length > 0) {
        columns.others.push([offset, others]);
      }
    });
    const packed = zstdCompressSync(JSON.stringify(columns), { params: { [constants.ZSTD_c_compressionLevel]: 1 } });
    // The result is a view of a larger buffer, which a copy does not keep alive.
    this.#packed.push(new Uint8Array(packed));
  }

  at(index: number): Operation {
    const number = Math.floor(index / blockLength);
    let block = this.#recent.get(number);
    if (block === undefined) {
      if (this.#recent.size === maxRecentBlocks) {
        this.#recent.delete(this.#recent.keys().next().value!);
      }
      block = this.#unpack(number);
      this.#recent.set(number, block);
    }
    return block[index % blockLength]!;
  }

  #unpack(number: number): Operation[] {
    const columns: Columns = JSON.parse(zstdDecompressSync(this.#packed[number]!).toString());
    const operations = columns.process.map((process, offset) => {
      const { type, f, node, hasValue } = this.#kinds[columns.kind[offset]!]!;
      const index = number * blockLength + offset;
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
  let block: Operation[] = [];
  let length = 0;
  for (const operation of operations) {
    length++;
    if (operation.process === 'nemesis') {
      nemesis.push(operation);
    }
    if (block.push(operation) === blockLength) {
      blocks.add(block);
      block = [];
    }
  }
  blocks.add(block);
  return new PackedHistory(blocks, 0, length, nemesis);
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
