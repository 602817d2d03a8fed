import { assert } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import type { DiskImage } from '../../base/ports/file-system.ts';
import type { Random } from '../../base/random.ts';

/** The sector size in bytes. A power loss keeps or loses each sector atomically. */
export const sectorBytes = 512;

/**
 * A simulated file, with both its cached and its durable contents. On a power loss, one of three outcomes is picked at random: all unsynced sectors
 * survive, none do, or each survives with probability 1/2. In the last case, a later write can survive while an earlier one is lost.
 */
export class StoredFile {
  #cached = new Extent();
  #durable = new Extent();
  #unsynced: FileChange[] = [];
  #forgotten = 0;
  /** The file's initial contents, loaded lazily. Null once loaded, and for new files. */
  #image: FileImage | null;
  /** Whether the file is part of the initial disk image and has never been modified. */
  #isOriginal: boolean;
  /** Whether a sync would be a no-op. A new file needs a sync even if it is empty. */
  isClean: boolean;
  /** Whether a power loss keeps a prefix of the unsynced sectors instead of a random subset. */
  keepsOrder = false;

  constructor(image: FileImage | null = null) {
    this.#image = image;
    this.#isOriginal = image !== null;
    this.isClean = this.#isOriginal;
  }

  /**
   * The number of writes and truncations so far. A sync reads this count when it starts, and makes only that many changes durable when it completes.
   */
  get changeCount(): number {
    return this.#forgotten + this.#unsynced.length;
  }

  get size(): number {
    return this.#image?.size() ?? this.#cached.size;
  }

  /** Returns a durable copy of the file with its current contents. */
  copy(): StoredFile {
    const copy = new StoredFile();
    copy.change({ kind: 'write', position: 0, bytes: this.content() });
    copy.synced(1);
    return copy;
  }

  /** Returns the bytes in [start, end) as a process would read them. */
  content(start = 0, end = this.size): Uint8Array {
    this.#readImage();
    return this.#cached.content(start, end);
  }

  change(change: FileChange): void {
    this.#readImage();
    this.#isOriginal = false;
    this.#cached.apply(change);
    this.#unsynced.push(change);
    this.isClean = false;
  }

  #readImage(): void {
    if (this.#image === null) return;
    const original = this.#image.read();
    this.#image = null;
    this.#cached = new Extent(original);
    this.#durable = new Extent(original);
  }

  /** Marks the first `count` changes as durable. */
  synced(count: number): void {
    for (const change of this.#forget(count)) this.#durable.apply(change);
  }

  /**
   * Records that a sync of the first `count` changes failed. As on Linux, later syncs do not retry these changes. They remain readable from the
   * cache, but a power loss discards them.
   */
  syncFailed(count: number): void {
    this.#forget(count);
  }

  /**
   * Flips one bit of a byte in the cache, in the durable contents and in any unsynced writes. Flipping it again restores the byte. Returns false if
   * the file has no such byte.
   */
  flipBit(byteAt: number, bit: number): boolean {
    assert(Number.isInteger(bit) && bit >= 0 && bit < 8, () => `a bit of a byte is 0 to 7, not ${bit}`);
    this.#readImage();
    if (!this.#cached.flipBit(byteAt, bit)) return false;
    this.#durable.flipBit(byteAt, bit);
    for (const change of this.#unsynced) {
      if (change.kind !== 'write') continue;
      const at = byteAt - change.position;
      const byte = change.bytes[at];
      if (byte !== undefined) change.bytes[at] = byte ^ (1 << bit);
    }
    return true;
  }

  /** Simulates a power loss for this file. Adds the lost and torn writes to `loss`. */
  losePower(random: Random, loss: PowerLoss): void {
    // Draw no random numbers for an unmodified file. Otherwise files that the run never uses would shift the random sequence for the other files.
    if (this.#isOriginal) return;
    const keptPercent = random.pick([0, 50, 100]);
    const changes = this.#forget(this.changeCount).map(sectorsOf);
    let prefixLeft = this.keepsOrder && keptPercent === 50 ? random.integer(0, changes.flat().length) : null;
    const survives = (): boolean => (prefixLeft === null ? random.integer(1, 100) <= keptPercent : prefixLeft-- > 0);
    for (const parts of changes) {
      let kept = 0;
      for (const part of parts) {
        if (!survives()) continue;
        this.#durable.apply(part);
        kept += 1;
      }
      if (kept === 0) loss.lost += 1;
      else if (kept < parts.length) loss.torn += 1;
    }
    this.#cached = new Extent(this.#durable.content());
  }

  #forget(count: number): FileChange[] {
    const changes = this.#unsynced.splice(0, Math.max(0, count - this.#forgotten));
    this.#forgotten += changes.length;
    this.isClean = this.#unsynced.length === 0;
    return changes;
  }
}

type FileImage = Extract<DiskImage, { readonly kind: 'file' }>;

/** Counts the writes lost or torn by a power loss. */
interface PowerLoss {
  lost: number;
  torn: number;
}

export type FileChange =
  | { readonly kind: 'write'; readonly position: number; readonly bytes: Uint8Array }
  | { readonly kind: 'truncate'; readonly length: number };

function sectorsOf(change: FileChange): readonly FileChange[] {
  if (change.kind === 'truncate') return [change];
  const { position, bytes } = change;
  const sectors: FileChange[] = [];
  for (let start = 0; start < bytes.length; ) {
    const end = Math.min(bytes.length, start + sectorBytes - ((position + start) % sectorBytes));
    sectors.push({ kind: 'write', position: position + start, bytes: bytes.subarray(start, end) });
    start = end;
  }
  return sectors;
}

/** A growable byte array. Gaps are zero-filled. */
class Extent {
  #bytes: Uint8Array;
  #length: number;
  /** Whether `#bytes` is still the array that the constructor was given. It is copied before the first change. */
  #isShared = true;

  constructor(first: Uint8Array = new Uint8Array(0)) {
    // Make a plain view, because `slice` of a `Buffer` does not copy.
    this.#bytes = new Uint8Array(first.buffer, first.byteOffset, first.length);
    this.#length = first.length;
  }

  get size(): number {
    return this.#length;
  }

  content(start = 0, end = this.#length): Uint8Array {
    return this.#bytes.slice(start, Math.min(end, this.#length));
  }

  flipBit(byteAt: number, bit: number): boolean {
    const byte = byteAt < this.#length ? this.#bytes[byteAt] : undefined;
    if (byte === undefined) return false;
    this.apply({ kind: 'write', position: byteAt, bytes: Uint8Array.of(byte ^ (1 << bit)) });
    return true;
  }

  apply(change: FileChange): void {
    if (this.#isShared) this.#bytes = this.#bytes.slice();
    this.#isShared = false;
    if (change.kind === 'write') {
      const end = change.position + change.bytes.length;
      if (end > this.#length) this.#resize(end);
      this.#bytes.set(change.bytes, change.position);
    } else {
      this.#resize(change.length);
    }
  }

  #resize(length: number): void {
    if (length > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(length, 2 * this.#bytes.length));
      larger.set(this.#bytes);
      this.#bytes = larger;
    }
    if (length < this.#length) this.#bytes.fill(0, length, this.#length);
    this.#length = length;
  }
}

export type Stored = StoredFile | StoredDirectory;
type Names = Map<string, Stored>;
export type DirectoryContent = ReadonlyMap<string, Stored>;

interface NameChange {
  readonly apply: (names: Names) => void;
  /**
   * Called just before this change becomes durable, to persist any change that must not be lost without it. For example, a rename persists the new
   * name before the removal of the old one.
   */
  readonly first: () => void;
}

type DirectoryImage = Extract<DiskImage, { readonly kind: 'directory' }>;

/**
 * A simulated directory. On a power loss, one of three outcomes is picked at random: all unsynced changes to its entries survive, none do, or each
 * survives with probability 1/2.
 */
export class StoredDirectory {
  #names: Names = new Map();
  #durable: Names = new Map();
  #unsynced: NameChange[] = [];
  #forgotten = 0;
  /** The directory's initial entries, loaded lazily. Null once loaded, and for new directories. */
  #image: DirectoryImage | null;
  /** Whether the directory is part of the initial disk image and its entries have never been modified. */
  #isOriginal: boolean;
  /** Whether a sync would be a no-op. */
  isClean: boolean;

  constructor(image: DirectoryImage | null = null) {
    this.#image = image;
    this.#isOriginal = image !== null;
    this.isClean = this.#isOriginal;
  }

  get changeCount(): number {
    return this.#forgotten + this.#unsynced.length;
  }

  list(): readonly string[] {
    this.#readImage();
    return [...this.#names.keys()].sort();
  }

  get(name: string): Stored | undefined {
    this.#readImage();
    return this.#names.get(name);
  }

  /** A copy of everything in the directory, as processes see it. */
  copy(): DirectoryContent {
    return new Map(
      this.list().map((name) => {
        const stored = this.get(name);
        return [name, stored instanceof StoredFile ? stored.copy() : StoredDirectory.of(stored?.copy() ?? new Map())];
      }),
    );
  }

  static of(content: DirectoryContent): StoredDirectory {
    const directory = new StoredDirectory();
    directory.exchange(content);
    return directory;
  }

  /** Durably replaces the directory's contents and returns the previous contents. */
  exchange(content: DirectoryContent): DirectoryContent {
    this.#readImage();
    const before = this.#names;
    this.#isOriginal = false;
    this.#names = new Map(content);
    this.#durable = new Map(content);
    this.#forgotten += this.#unsynced.length;
    this.#unsynced = [];
    return before;
  }

  /** Adds an entry to the directory's initial contents. */
  provide(name: string, image: DiskImage): Stored {
    const stored = image.kind === 'file' ? new StoredFile(image) : new StoredDirectory(image);
    this.#names.set(name, stored);
    this.#durable.set(name, stored);
    return stored;
  }

  #readImage(): void {
    const image = this.#image;
    this.#image = null;
    for (const [name, each] of image?.list() ?? []) this.provide(name, each);
  }

  /** Returns all files and directories that are linked here now or could reappear after a power loss. */
  children(): Set<Stored> {
    const names = new Map(this.#durable);
    const all = new Set(names.values());
    for (const { apply } of this.#unsynced) {
      apply(names);
      for (const stored of names.values()) all.add(stored);
    }
    return all;
  }

  /**
   * Calls `apply` to modify the directory's entries. A power loss keeps or loses the change atomically.
   *
   * `first` orders changes across directories: it is called just before this change becomes durable, and can make another directory's change durable
   * first.
   */
  change(apply: NameChange['apply'], first: NameChange['first'] = () => {}): void {
    this.#readImage();
    this.#isOriginal = false;
    apply(this.#names);
    this.#unsynced.push({ apply, first });
    this.isClean = false;
  }

  synced(count: number): void {
    const changes = this.#unsynced.splice(0, Math.max(0, count - this.#forgotten));
    this.#forgotten += changes.length;
    this.isClean = this.#unsynced.length === 0;
    for (const { apply, first } of changes) {
      first();
      apply(this.#durable);
    }
  }

  /** Chooses the unsynced changes that survive, and adds them to `kept`. */
  draw(random: Random, kept: Set<NameChange>): void {
    if (this.#isOriginal) return;
    const keptPercent = random.pick([0, 50, 100]);
    for (const change of this.#unsynced) {
      if (random.integer(1, 100) > keptPercent) continue;
      kept.add(change);
      change.first();
    }
  }

  /** Simulates a power loss for this directory. Only the unsynced changes in `kept` survive; the rest are counted in `loss`. */
  losePower(kept: ReadonlySet<NameChange>, loss: PowerLoss): void {
    for (const change of this.#unsynced) {
      if (kept.has(change)) change.apply(this.#durable);
      else loss.lost += 1;
    }
    this.#forgotten += this.#unsynced.length;
    this.#unsynced = [];
    this.isClean = true;
    this.#names = new Map(this.#durable);
  }
}

/** Simulates a power loss. Everything durable survives, along with a random subset of the unsynced changes. */
export function losePower(root: StoredDirectory, random: Random): PowerLoss {
  const loss = { lost: 0, torn: 0 };
  const all = new Set<Stored>([root]);
  for (const stored of all)
    if (stored instanceof StoredDirectory) for (const child of stored.children()) all.add(child);
  const directories = [...all].filter((stored) => stored instanceof StoredDirectory);
  // Choose the survivors in all directories before discarding anything. Keeping one half of a cross-directory rename can force the other half to be
  // kept too.
  const kept = new Set<NameChange>();
  for (const directory of directories) directory.draw(random, kept);
  for (const directory of directories) directory.losePower(kept, loss);
  for (const stored of all) if (stored instanceof StoredFile) stored.losePower(random, loss);
  return loss;
}

/** Returns the file or directory at a path relative to `root`, or undefined if there is none. */
export function find(root: StoredDirectory, names: readonly string[]): Stored | undefined {
  let at: Stored | undefined = root;
  for (const name of names) at = at instanceof StoredDirectory ? at.get(name) : undefined;
  return at;
}

/** The directory at a path. Throws ENOENT or ENOTDIR. */
export function findDirectory(root: StoredDirectory, names: readonly string[]): StoredDirectory {
  let at = root;
  for (const name of names) {
    const found = at.get(name);
    if (found === undefined) throw new ChaosError('ENOENT', 'no such directory');
    if (found instanceof StoredFile) throw new ChaosError('ENOTDIR', 'not a directory');
    at = found;
  }
  return at;
}
