import type fs from 'node:fs';
import type { HostedProcess } from '../hosted-process.ts';
import { NotSimulated } from '../not-simulated.ts';

/**
 * The Unix sockets that a process listens on. Each has a socket file, which is left behind if the process is killed. A simulated machine runs only
 * one process, so these are the machine's only Unix sockets.
 */
export class UnixSockets {
  readonly #hosted: HostedProcess;
  readonly #files: () => typeof fs;
  /** Each Unix socket is simulated by a local TCP port. This maps a socket file's inode to that port. */
  readonly #ports = new Map<number, number>();

  constructor(hosted: HostedProcess, files: () => typeof fs) {
    this.#hosted = hosted;
    this.#files = files;
  }

  /** Creates the socket file. Returns an error code, or null on success. */
  add(path: string, port: number): string | null {
    if (path.startsWith('\0')) throw new NotSimulated('a Unix socket without a file');
    const files = this.#files();
    try {
      files.closeSync(files.openSync(path, 'wx', 0o777));
    } catch (error) {
      const { code } = error as { readonly code: string };
      return code === 'EEXIST' ? 'EADDRINUSE' : code;
    }
    this.#hosted.machine.files.now('setStatus', files.realpathSync(path), { isSocket: true });
    this.#ports.set(files.statSync(path).ino, port);
    return null;
  }

  /** Returns the local TCP port that simulates the Unix socket at `path`, or an error code such as `ECONNREFUSED`. */
  find(path: string): number | string {
    try {
      return this.#ports.get(this.#files().statSync(path).ino) ?? 'ECONNREFUSED';
    } catch (error) {
      return (error as { readonly code: string }).code;
    }
  }

  /** Removes the socket file, as Node does when a server closes. */
  remove(path: string): void {
    this.#files().rmSync(path, { force: true });
  }
}
