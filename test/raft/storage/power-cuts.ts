import type { Random } from '../../../src/base/random.ts';
import { type DiskChange, type PlainFile, resized, writeInto } from './plain-disk.ts';

const sectorBytes = 512;

/** The disk after a power failure, and the changes of it that had not been synced. */
export interface Cut {
  readonly files: ReadonlyMap<string, PlainFile>;
  /** The unsynced parts that were kept, for messages. */
  readonly kept: string;
}

export interface CutSettings {
  /** Up to this many unsynced parts, every subset is tried. */
  readonly allSubsetsOf: number;
  /** With more parts, this many random subsets are tried. */
  readonly drawnSubsets: number;
}

/**
 * Tracks the states in which a power failure could leave the disk. Synced data survives. Any other
 * part may or may not be persisted, sector by sector. Directory entries and file contents are
 * persisted independently.
 */
export class PowerCuts {
  readonly #durableNames: Map<string, PlainFile>;
  readonly #durable = new Map<PlainFile, Uint8Array>();
  #unsynced: DiskChange[] = [];
  #mark: PlainFile | undefined;

  /** The initial files are durable. */
  constructor(files: ReadonlyMap<string, PlainFile> = new Map()) {
    this.#durableNames = new Map(files);
    this.#mark = files.get('durable');
    for (const file of files.values()) {
      this.#durable.set(file, file.bytes.slice());
    }
  }

  add(change: DiskChange): void {
    switch (change.kind) {
      case 'sync':
        this.#settle((item) => (item.kind === 'write' || item.kind === 'truncate') && item.file === change.file);
        return;
      case 'sync-directory':
        this.#settle((item) => item.kind === 'create' || item.kind === 'rename' || item.kind === 'remove');
        return;
      default:
        // Only the latest mark is kept: it is the strictest, and the others would crowd out the
        // subsets that matter.
        if (change.kind === 'write' && change.file === this.#mark) {
          this.#unsynced = this.#unsynced.filter((item) => item.kind !== 'write' || item.file !== change.file);
        }
        if (change.kind === 'create' && change.name === 'durable') {
          this.#mark = change.file;
        }
        this.#unsynced.push(change);
    }
  }

  /** The disk states that a power failure could leave now. */
  *cuts(random: Random, { allSubsetsOf, drawnSubsets }: CutSettings): Generator<Cut> {
    const parts = this.#unsynced.flatMap(partsOf);
    if (parts.length <= allSubsetsOf) {
      for (let subset = 0; subset < 1 << parts.length; subset++) {
        yield this.#cut(parts, (at) => (subset & (1 << at)) !== 0);
      }
      return;
    }
    for (let drawn = 0; drawn < drawnSubsets; drawn++) {
      // Nothing and everything first, then from few to many.
      const percent = [0, 100][drawn] ?? random.integer(1, 99);
      const retained = parts.map(() => random.integer(1, 100) <= percent);
      yield this.#cut(parts, (at) => retained[at] === true);
    }
  }

  #settle(covers: (change: DiskChange) => boolean): void {
    for (const change of this.#unsynced) {
      if (covers(change)) {
        apply(change, this.#durableNames, this.#durable);
      }
    }
    this.#unsynced = this.#unsynced.filter((change) => !covers(change));
  }

  #cut(parts: readonly DiskChange[], keeps: (at: number) => boolean): Cut {
    const names = new Map(this.#durableNames);
    const contents = new Map(this.#durable);
    const touched = new Set<PlainFile>();
    const retained = parts.filter((part, at) => {
      if (!keeps(at)) {
        return false;
      }
      if ((part.kind === 'write' || part.kind === 'truncate') && !touched.has(part.file)) {
        touched.add(part.file);
        contents.set(part.file, (contents.get(part.file) ?? new Uint8Array(0)).slice());
      }
      apply(part, names, contents);
      return true;
    });
    const files = new Map<string, PlainFile>();
    for (const [name, file] of names) {
      files.set(name, { bytes: (contents.get(file) ?? new Uint8Array(0)).slice() });
    }
    return { files, kept: `${retained.length} of ${parts.length}: ${retained.map(({ kind }) => kind).join(' ')}` };
  }
}

function apply(change: DiskChange, names: Map<string, PlainFile>, contents: Map<PlainFile, Uint8Array>): void {
  const bytesOf = (file: PlainFile): Uint8Array => contents.get(file) ?? new Uint8Array(0);
  switch (change.kind) {
    case 'write':
      contents.set(change.file, writeInto(bytesOf(change.file), change.position, change.bytes));
      return;
    case 'truncate':
      contents.set(change.file, resized(bytesOf(change.file), change.length));
      return;
    case 'create':
      names.set(change.name, change.file);
      return;
    case 'rename':
      // A name refers to the file itself, even if another file had that name before.
      names.delete(change.from);
      names.set(change.to, change.file);
      return;
    case 'remove':
      names.delete(change.name);
      return;
    case 'sync':
    case 'sync-directory':
  }
}

/** A write is persisted sector by sector; other changes are atomic. */
function partsOf(change: DiskChange): DiskChange[] {
  if (change.kind !== 'write') {
    return [change];
  }
  const { file, position, bytes } = change;
  const parts: DiskChange[] = [];
  for (let start = 0; start < bytes.length;) {
    const end = Math.min(bytes.length, start + sectorBytes - ((position + start) % sectorBytes));
    parts.push({ kind: 'write', file, position: position + start, bytes: bytes.subarray(start, end) });
    start = end;
  }
  return parts;
}
