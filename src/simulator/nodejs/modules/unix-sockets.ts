import type fs from 'node:fs';
import { NotSimulatedError } from '../not-simulated.ts';
import type { SimProcess } from '../sim-process.ts';

/**
 * The Unix sockets that a process listens on. Each has a socket file, which is left behind if the
 * process is killed. A simulated machine runs only one process, so these are the machine's only
 * Unix sockets.
 */
export class UnixSockets {
  readonly #simProcess: SimProcess;
  readonly #getFs: () => typeof fs;
  /**
   * Each Unix socket is simulated by a local TCP port. This maps a socket file's inode to that
   * port.
   */
  readonly #ports = new Map<number, number>();

  constructor(simProcess: SimProcess, files: () => typeof fs) {
    this.#simProcess = simProcess;
    this.#getFs = files;
  }

  /** Creates the socket file. Returns an error code, or null on success. */
  add(path: string, port: number): string | null {
    if (path.startsWith('\0')) {
      throw new NotSimulatedError('a Unix socket without a file');
    }
    const files = this.#getFs();
    try {
      files.closeSync(files.openSync(path, 'wx', 0o777));
    } catch (error) {
      const { code } = error as { readonly code: string };
      return code === 'EEXIST' ? 'EADDRINUSE' : code;
    }
    this.#simProcess.machine.files.callSync('setStatus', files.realpathSync(path), { isSocket: true });
    this.#ports.set(files.statSync(path).ino, port);
    return null;
  }

  /**
   * Returns the local TCP port that simulates the Unix socket at `path`, or an error code such as
   * `ECONNREFUSED`.
   */
  find(path: string): number | string {
    try {
      return this.#ports.get(this.#getFs().statSync(path).ino) ?? 'ECONNREFUSED';
    } catch (error) {
      return (error as { readonly code: string }).code;
    }
  }

  /** Removes the socket file, as Node does when a server closes. */
  remove(path: string): void {
    this.#getFs().rmSync(path, { force: true });
  }
}
