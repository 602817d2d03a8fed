// The contents of a simulated disk, and what a power loss does to them.
//
// Each file and directory has a cached state, which processes see, a durable state, and a list of
// the changes that have not been synced. A sync applies those changes to the durable state. A power
// loss applies a random subset of them, and then replaces the cached state with the durable one.
//
// A file's name belongs to its directory. So a new file can vanish even though it was synced, and a
// renamed file can be empty even though its directory was synced.

import { assert } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import { isHarnessFile } from '../../base/harness-files.ts';
import type { DiscardedChange, DiskChange, UnsyncedLoss } from '../../base/ports/conditions.ts';
import type { DiskImage } from '../../base/ports/file-system.ts';
import type { Random } from '../../base/random.ts';

/** The sector size in bytes. A power loss keeps or loses each sector atomically. */
export const sectorBytes = 512;

/**
 * The possible chances, in percent, that an unsynced change survives, for each *extent* of a power
 * loss: `random` loses some unsynced changes, and `all` loses all of them. Each file and directory
 * picks one chance from the list.
 */
const survivalPercents = { random: [0, 50, 100], all: [0] };

/**
 * If a file has more unsynced changes than this, the older half becomes durable, as by a kernel's
 * writeback. Otherwise a file that is never synced would keep every write of a run in memory.
 */
const maxUnsyncedChanges = 10_000;

/**
 * A simulated file, with both its cached and its durable contents. On a power loss, one of three
 * outcomes is picked at random: all unsynced sectors survive, none do, or each survives with
 * probability 1/2. In the last case, a later write can survive while an earlier one is lost.
 */
export class StoredFile {
  #cached = new GrowableBytes();
  #durable = new GrowableBytes();
  #unsynced: FileChange[] = [];
  /** The changes whose sync has failed since the last power loss. They are only in the cache. */
  #abandoned: FileChange[] = [];
  /** How many changes have left `#unsynced` so far. */
  #flushedCount = 0;
  /** The file's initial contents, loaded lazily. Null once loaded, and for new files. */
  #image: FileImage | null;
  /** Whether the file is part of the initial disk image and has never been modified. */
  #isUnmodified: boolean;
  /** Whether a sync would be a no-op. A new file needs a sync even if it is empty. */
  isClean: boolean;
  /** Whether a power loss keeps a prefix of the unsynced sectors instead of a random subset. */
  preservesOrder = false;
  /** Whether it is one of the harness's files, whose changes need no sync to survive. */
  isSpared = false;
  /** The real file of which this is an unchanged copy. */
  origin: string | undefined;

  constructor(image: FileImage | null = null) {
    this.#image = image;
    this.origin = image?.origin;
    this.#isUnmodified = image !== null;
    this.isClean = this.#isUnmodified;
  }

  /**
   * The number of writes and truncations so far. A sync reads this count when it starts, and makes
   * only that many changes durable when it completes.
   */
  get changeCount(): number {
    return this.#flushedCount + this.#unsynced.length;
  }

  get flushedCount(): number {
    return this.#flushedCount;
  }

  /** Whether a power loss now could keep only a part of some write. */
  get hasTearableWrite(): boolean {
    return this.#unsynced.some((change) => splitIntoSectors(change).length > 1);
  }

  get size(): number {
    return this.#image?.size() ?? this.#cached.size;
  }

  /** Returns the bytes in [start, end) as a process would read them. */
  content(start = 0, end = this.size): Uint8Array {
    this.#loadImage();
    return this.#cached.content(start, end);
  }

  toImage(): FileImage {
    if (this.#image !== null) {
      return this.#image;
    }
    const bytes = this.content();
    return { kind: 'file', origin: this.origin, size: () => bytes.length, read: () => bytes };
  }

  applyChange(change: FileChange): void {
    this.#loadImage();
    this.#isUnmodified = false;
    this.origin = undefined;
    this.#cached.apply(change);
    if (this.isSpared) {
      return;
    }
    if (this.#unsynced.push(change) > maxUnsyncedChanges) {
      this.markSynced(this.changeCount - maxUnsyncedChanges / 2);
    }
    this.isClean = false;
  }

  #loadImage(): void {
    if (this.#image === null) {
      return;
    }
    const original = this.#image.read();
    this.#image = null;
    this.#cached = new GrowableBytes(original);
    this.#durable = new GrowableBytes(original);
  }

  /** Marks the first `count` changes as durable. */
  markSynced(count: number): void {
    for (const change of this.#takeUnsynced(count)) {
      this.#durable.apply(change);
    }
  }

  /**
   * Records that a sync of the first `count` changes failed. As on Linux, later syncs do not retry
   * these changes. They remain readable from the cache, but a power loss discards them.
   */
  markSyncFailed(count: number): void {
    this.#abandoned.push(...this.#takeUnsynced(count));
  }

  /**
   * Flips one bit of a byte in the cache, in the durable contents and in any unsynced writes.
   * Flipping it again restores the byte. Returns false if the file has no such byte.
   */
  flipBit(byteOffset: number, bit: number): boolean {
    assert(Number.isInteger(bit) && bit >= 0 && bit < 8, () => `bit index must be 0 to 7, got ${bit}`);
    this.#loadImage();
    if (!this.#cached.flipBit(byteOffset, bit)) {
      return false;
    }
    this.#durable.flipBit(byteOffset, bit);
    for (const change of this.#unsynced) {
      if (change.kind !== 'write') {
        continue;
      }
      const offset = byteOffset - change.position;
      const byte = change.bytes[offset];
      if (byte !== undefined) {
        change.bytes[offset] = byte ^ (1 << bit);
      }
    }
    return true;
  }

  /** Simulates a power loss for this file. Returns the changes that it loses or tears. */
  losePower(random: Random, extent: UnsyncedLoss): LostChange[] {
    // Draw no random numbers for an unmodified file. Otherwise files that the run never uses would
    // shift the random sequence for the other files.
    if (this.#isUnmodified || this.isSpared) {
      return [];
    }

    const lost: LostChange[] = [];
    const unsynced = this.#takeUnsynced(this.changeCount);
    const changes = unsynced.map(splitIntoSectors);
    const nextSurvives = this.#drawSurvivalRule(random, extent, changes.flat().length);

    for (const [index, parts] of changes.entries()) {
      let survivorCount = 0;
      for (const part of parts) {
        if (!nextSurvives()) {
          continue;
        }
        this.#durable.apply(part);
        survivorCount += 1;
      }
      if (survivorCount < parts.length) {
        lost.push({ change: unsynced[index]!, isTorn: survivorCount > 0 });
      }
    }

    const abandoned = this.#abandoned.splice(0).filter((change) => !this.#isDurableAt(change));
    this.#cached = new GrowableBytes(this.#durable.content());
    return [...abandoned.map((change) => ({ change, isTorn: false })), ...lost];
  }

  /** Whether the cache and the disk agree where a change was made, as after a repeated write. */
  #isDurableAt(change: FileChange): boolean {
    if (change.kind === 'truncate') {
      return this.#cached.size === this.#durable.size;
    }
    const range = [change.position, change.position + change.bytes.length] as const;
    return Buffer.compare(this.#cached.content(...range), this.#durable.content(...range)) === 0;
  }

  /** Returns a function that tells, for one unsynced sector after another, whether it survives. */
  #drawSurvivalRule(random: Random, extent: UnsyncedLoss, sectorCount: number): () => boolean {
    const keepPercent = random.pick(survivalPercents[extent]);
    const keepsPrefix = this.preservesOrder && keepPercent === 50;
    if (!keepsPrefix) {
      return () => random.integer(1, 100) <= keepPercent;
    }

    let sectorsLeft = random.integer(0, sectorCount);
    return () => {
      sectorsLeft -= 1;
      return sectorsLeft >= 0;
    };
  }

  /** Removes and returns those of the file's first `count` changes that are still unsynced. */
  #takeUnsynced(count: number): FileChange[] {
    const changes = this.#unsynced.splice(0, Math.max(0, count - this.#flushedCount));
    this.#flushedCount += changes.length;
    this.isClean = this.#unsynced.length === 0;
    return changes;
  }
}

/** An *image* is a read-only copy of a file or directory, from which a disk can be initialized. */
type FileImage = Extract<DiskImage, { readonly kind: 'file' }>;

/** A change to a file of which a power loss has kept nothing, or only some sectors (`isTorn`). */
interface LostChange {
  readonly change: FileChange;
  readonly isTorn: boolean;
}

interface PowerLoss {
  /** Changes of names come first. A file has the last path that it had before the power loss. */
  readonly discarded: readonly DiscardedChange[];
  /** The writes and truncations among them, one by one. */
  readonly fileChanges: readonly FileChange[];
}

export type FileChange =
  | { readonly kind: 'write'; readonly position: number; readonly bytes: Uint8Array }
  | { readonly kind: 'truncate'; readonly length: number };

function splitIntoSectors(change: FileChange): readonly FileChange[] {
  if (change.kind === 'truncate') {
    return [change];
  }
  const { position, bytes } = change;
  const sectors: FileChange[] = [];
  for (let start = 0; start < bytes.length;) {
    const bytesLeftInSector = sectorBytes - ((position + start) % sectorBytes);
    const end = Math.min(bytes.length, start + bytesLeftInSector);
    sectors.push({ kind: 'write', position: position + start, bytes: bytes.subarray(start, end) });
    start = end;
  }
  return sectors;
}

/** A growable byte array. Gaps are zero-filled. */
class GrowableBytes {
  #bytes: Uint8Array;
  #length: number;
  /**
   * Whether `#bytes` is still the array that the constructor was given. It is copied before the
   * first change.
   */
  #isShared = true;

  constructor(initial: Uint8Array = new Uint8Array(0)) {
    // Make a plain view, because `slice` of a `Buffer` does not copy.
    this.#bytes = new Uint8Array(initial.buffer, initial.byteOffset, initial.length);
    this.#length = initial.length;
  }

  get size(): number {
    return this.#length;
  }

  content(start = 0, end = this.#length): Uint8Array {
    return this.#bytes.slice(start, Math.min(end, this.#length));
  }

  flipBit(byteOffset: number, bit: number): boolean {
    const byte = byteOffset < this.#length ? this.#bytes[byteOffset] : undefined;
    if (byte === undefined) {
      return false;
    }
    this.apply({ kind: 'write', position: byteOffset, bytes: Uint8Array.of(byte ^ (1 << bit)) });
    return true;
  }

  apply(change: FileChange): void {
    if (this.#isShared) {
      this.#bytes = this.#bytes.slice();
    }
    this.#isShared = false;
    if (change.kind === 'write') {
      const end = change.position + change.bytes.length;
      if (end > this.#length) {
        this.#resize(end);
      }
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
    if (length < this.#length) {
      this.#bytes.fill(0, length, this.#length);
    }
    this.#length = length;
  }
}

export type Inode = StoredFile | StoredDirectory;
type Entries = Map<string, Inode>;

interface DirectoryChange {
  readonly description: DiskChange;
  readonly apply: (names: Entries) => void;
  /**
   * Called just before this change becomes durable, to persist any change that it depends on. For
   * example, when a file moves to another directory, the new name must be durable before the
   * removal of the old name is, or the file could lose both.
   */
  readonly beforeSync: () => void;
}

type DirectoryImage = Extract<DiskImage, { readonly kind: 'directory' }>;

/**
 * A simulated directory. On a power loss, one of three outcomes is picked at random: all unsynced
 * changes to its entries survive, none do, or each survives with probability 1/2.
 */
export class StoredDirectory {
  #entries: Entries = new Map();
  #durable: Entries = new Map();
  #unsynced: DirectoryChange[] = [];
  /** How many changes have left `#unsynced` so far. */
  #flushedCount = 0;
  /** The directory's initial entries, loaded lazily. Null once loaded, and for new directories. */
  #image: DirectoryImage | null;
  /**
   * Whether the directory is part of the initial disk image and its entries have never been
   * modified.
   */
  #isUnmodified: boolean;
  /** Whether a sync would be a no-op. */
  isClean: boolean;

  constructor(image: DirectoryImage | null = null) {
    this.#image = image;
    this.#isUnmodified = image !== null;
    this.isClean = this.#isUnmodified;
  }

  get changeCount(): number {
    return this.#flushedCount + this.#unsynced.length;
  }

  /** The real directory of which this is a copy, as long as nothing in it has been accessed. */
  get origin(): string | undefined {
    return this.#image?.origin;
  }

  list(): readonly string[] {
    this.#loadImage();
    return [...this.#entries.keys()].sort();
  }

  get(name: string): Inode | undefined {
    this.#loadImage();
    return this.#entries.get(name);
  }

  /** Returns what a path leads to by synced entries alone. */
  findDurable([name = '', ...rest]: readonly string[]): Inode | undefined {
    const inode = this.#durable.get(name);
    return inode instanceof StoredDirectory && rest.length > 0 ? inode.findDurable(rest) : inode;
  }

  toImage(): DirectoryImage {
    const children = [...this.#entries].map(([name, inode]): [string, DiskImage] => [name, inode.toImage()]);
    return this.#image ?? { kind: 'directory', list: () => children };
  }

  /** Durably replaces everything in this directory. */
  restore(image: DirectoryImage): void {
    this.markSynced(this.changeCount);
    this.#entries.clear();
    this.#durable.clear();
    this.#image = image;
    this.#loadImage();
  }

  /** Adds an entry to the directory's initial contents. */
  preload(name: string, image: DiskImage): Inode {
    const inode = image.kind === 'file' ? new StoredFile(image) : new StoredDirectory(image);
    this.#entries.set(name, inode);
    this.#durable.set(name, inode);
    return inode;
  }

  #loadImage(): void {
    const image = this.#image;
    this.#image = null;
    for (const [name, childImage] of image?.list() ?? []) {
      this.preload(name, childImage);
    }
  }

  /**
   * Returns all files and directories that are linked here now or could reappear after a power
   * loss, each with the last name that it had.
   */
  children(): Map<Inode, string> {
    const names = new Map(this.#durable);
    const all = new Map([...names].map(([name, inode]) => [inode, name]));
    for (const { apply } of this.#unsynced) {
      apply(names);
      for (const [name, inode] of names) {
        all.set(inode, name);
      }
    }
    return all;
  }

  /**
   * Calls `apply` to modify the directory's entries. A power loss keeps or loses the change
   * atomically, and always keeps one that concerns a file of the harness.
   *
   * `beforeSync` orders changes across directories: it is called just before this change becomes
   * durable, and can make another directory's change durable first.
   */
  applyChange(
    description: DiskChange,
    apply: DirectoryChange['apply'],
    beforeSync: DirectoryChange['beforeSync'] = () => {},
  ): void {
    this.#loadImage();
    apply(this.#entries);
    if (isHarnessFile(description.path)) {
      apply(this.#durable);
      return;
    }
    this.#isUnmodified = false;
    this.#unsynced.push({ description, apply, beforeSync });
    this.isClean = false;
  }

  markSynced(count: number): void {
    const changes = this.#unsynced.splice(0, Math.max(0, count - this.#flushedCount));
    this.#flushedCount += changes.length;
    this.isClean = this.#unsynced.length === 0;
    for (const { apply, beforeSync } of changes) {
      beforeSync();
      apply(this.#durable);
    }
  }

  /** Chooses the unsynced changes that survive, and adds them to `survivors`. */
  pickSurvivors(random: Random, extent: UnsyncedLoss, survivors: Set<DirectoryChange>): void {
    if (this.#isUnmodified) {
      return;
    }
    const keepPercent = random.pick(survivalPercents[extent]);
    for (const change of this.#unsynced) {
      if (random.integer(1, 100) > keepPercent) {
        continue;
      }
      survivors.add(change);
      change.beforeSync();
    }
  }

  /**
   * Simulates a power loss for this directory. Only the unsynced changes in `survivors` survive.
   * Returns the others.
   */
  losePower(survivors: ReadonlySet<DirectoryChange>): DiskChange[] {
    const lost: DiskChange[] = [];
    for (const change of this.#unsynced) {
      if (survivors.has(change)) {
        change.apply(this.#durable);
      } else {
        lost.push(change.description);
      }
    }
    this.#flushedCount += this.#unsynced.length;
    this.#unsynced = [];
    this.isClean = true;
    this.#entries = new Map(this.#durable);
    return lost;
  }
}

/**
 * Simulates a power loss. Everything durable survives, along with a random subset of the unsynced
 * changes. If `extent` is `all`, no unsynced change survives.
 */
export function losePower(root: StoredDirectory, random: Random, extent: UnsyncedLoss): PowerLoss {
  // Collect the whole tree: the loop also visits what it adds.
  const paths = new Map<Inode, string>([[root, '']]);
  for (const [inode, path] of paths) {
    if (inode instanceof StoredDirectory) {
      for (const [child, name] of inode.children()) {
        // A file that has moved is a child of two directories.
        if (!paths.has(child) || inode.get(name) === child) {
          paths.set(child, `${path}/${name}`);
        }
      }
    }
  }
  const directories = [...paths.keys()].filter((inode) => inode instanceof StoredDirectory);

  // Choose the survivors in all directories before discarding anything. If a file has moved between
  // directories and the removal of its old name survives, its new name must survive too.
  const survivors = new Set<DirectoryChange>();
  for (const directory of directories) {
    directory.pickSurvivors(random, extent, survivors);
  }
  const lost = directories.flatMap((directory) => directory.losePower(survivors));

  const fileChanges: FileChange[] = [];
  for (const [inode, path] of paths) {
    for (const { change, isTorn } of inode instanceof StoredFile ? inode.losePower(random, extent) : []) {
      fileChanges.push(change);
      lost.push({ operation: isTorn ? 'torn-write' : change.kind, path });
    }
  }
  const groups = Map.groupBy(lost, (change) => JSON.stringify(change));
  return { discarded: [...groups.values()].map((group) => ({ ...group[0]!, count: group.length })), fileChanges };
}

/** Returns the file or directory at a path relative to `root`, or undefined if there is none. */
export function find(root: StoredDirectory, names: readonly string[]): Inode | undefined {
  let current: Inode | undefined = root;
  for (const name of names) {
    current = current instanceof StoredDirectory ? current.get(name) : undefined;
  }
  return current;
}

/** The directory at a path. Throws ENOENT or ENOTDIR. */
export function findDirectory(root: StoredDirectory, names: readonly string[]): StoredDirectory {
  let current = root;
  for (const name of names) {
    const entry = current.get(name);
    if (entry === undefined) {
      throw new ChaosError('ENOENT', 'no such directory');
    }
    if (entry instanceof StoredFile) {
      throw new ChaosError('ENOTDIR', 'not a directory');
    }
    current = entry;
  }
  return current;
}
