import { traceFile } from '../../base/harness-files.ts';
import type { MemoryHost } from '../../simulator/world/world.ts';
import { bufferedChars, Spool } from './spool.ts';

/** The trace of a simulated node, over all of its processes. */
export class NodeTrace {
  readonly lines: Spool;
  /** They get the lines of a trace that the program or its probe writes in every run. */
  readonly listeners = new Set<(line: string) => void>();
  readonly #disk: MemoryHost['disk'];
  /** The offset up to which `traceFile` has been copied to `lines`. */
  #copiedBytes = 0;
  readonly #decoder = new TextDecoder();

  constructor(disk: MemoryHost['disk'], { isStored }: { readonly isStored: boolean }) {
    this.lines = new Spool({ usesDisk: isStored });
    this.#disk = disk;
  }

  onProcessStart(): void {
    this.#copiedBytes = this.#disk.sizeOf(traceFile);
  }

  onWrite(path: string, bytes: Uint8Array): void {
    if (this.listeners.size > 0 && `/${path}`.endsWith(traceFile)) {
      this.emit(new TextDecoder().decode(bytes));
    }
  }

  emit(text: string): void {
    for (const listener of this.listeners) {
      for (const line of text.trimEnd().split('\n')) {
        listener(line);
      }
    }
  }

  /** Copies what the program has added to `traceFile`. */
  copyFile(): void {
    const added = this.#disk.content(traceFile, this.#copiedBytes) ?? new Uint8Array();
    this.#copiedBytes += added.length;
    // The file may be larger than a string can be.
    for (let start = 0, end = 0; start < added.length; start = end) {
      end = added.indexOf('\n'.charCodeAt(0), start + bufferedChars) + 1 || added.length;
      this.lines.append(this.#decoder.decode(added.subarray(start, end), { stream: true }));
    }
  }
}
