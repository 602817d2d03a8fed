import { ChaosError } from '../../../base/errors.ts';
import type { FileStatus, FileSyscalls, FileSystem, OpenFlags } from '../../../base/ports/file-system.ts';
import { errno, toErrno } from '../wasi-errno.ts';
import type { ModuleFiles, ModuleNode, ModuleStream } from './module.ts';

const directoryMode = 0o40700;
const fileMode = 0o100600;

/** The `open` flag that makes every write durable (`O_DSYNC`). */
const dsyncFlag = 0o10000;

/**
 * The folder of the database `template1`, which holds almost half of all files. No client can connect to it, so they never change. They are left out
 * of listings, because PostgreSQL would open and sync each of them after every crash.
 */
const templateFolder = 'base/1';

/** A change to a file's attributes. */
interface Attributes {
  readonly size?: number;
}

/**
 * Mounts the simulated machine's directory `path` at the same path in the PostgreSQL WebAssembly module's file system. Returns a function that
 * unmounts it.
 *
 * PostgreSQL sees only an error number when a file operation fails, so the original error is also passed to `onError`, unless it is ENOENT.
 */
export function mountFiles(FS: ModuleFiles, files: FileSystem, path: string, onError: (error: Error) => void) {
  const call = <Name extends keyof FileSyscalls>(name: Name, ...args: Parameters<FileSyscalls[Name]>) => {
    try {
      return files.callSync(name, ...args);
    } catch (error) {
      if (!(error instanceof ChaosError)) throw error;
      if (error.code !== 'ENOENT') onError(error);
      throw new FS.ErrnoError(toErrno(error));
    }
  };
  const pathOf = (node: ModuleNode): string => (node.parent === node ? path : `${pathOf(node.parent)}/${node.name}`);
  const createNode = (parent: ModuleNode | null, name: string, isDirectory: boolean): ModuleNode => {
    const node = FS.createNode(parent, name, isDirectory ? directoryMode : fileMode);
    node.node_ops = nodeOps;
    node.stream_ops = streamOps;
    return node;
  };
  /** Temporarily opens a file that the program has not opened itself, and passes the descriptor to `use`. */
  const withOpenFile = <Result>(file: string, flags: Partial<OpenFlags>, use: (fd: number) => Result): Result => {
    const fd = call('open', file, { ...toOpenFlags(2), ...flags });
    try {
      return use(fd);
    } finally {
      call('close', fd);
    }
  };
  const nodeOps = {
    getattr: (node: ModuleNode) => toAttributes(call('status', pathOf(node))),
    setattr: (node: ModuleNode, { size }: Attributes) => {
      if (size !== undefined) withOpenFile(pathOf(node), {}, (fd) => call('truncate', fd, size));
    },
    lookup: (parent: ModuleNode, name: string) => {
      const { isDirectory } = call('status', `${pathOf(parent)}/${name}`);
      return createNode(parent, name, isDirectory);
    },
    mknod: (parent: ModuleNode, name: string, mode: number) => {
      const newPath = `${pathOf(parent)}/${name}`;
      const isDirectory = FS.isDir(mode);
      if (isDirectory) call('makeDirectory', newPath, directoryMode);
      else withOpenFile(newPath, { create: true, exclusive: true }, () => undefined);
      return createNode(parent, name, isDirectory);
    },
    rename: (node: ModuleNode, directory: ModuleNode, name: string) => {
      call('rename', pathOf(node), `${pathOf(directory)}/${name}`);
      node.name = name;
    },
    unlink: (parent: ModuleNode, name: string) => call('remove', `${pathOf(parent)}/${name}`),
    rmdir: (parent: ModuleNode, name: string) => call('removeDirectory', `${pathOf(parent)}/${name}`),
    readdir: (node: ModuleNode) => {
      const entries = pathOf(node) === `${path}/${templateFolder}` ? [] : call('list', pathOf(node));
      return ['.', '..', ...entries.map(({ name }) => name)];
    },
  };
  const descriptorOf = ({ diskFd = -1 }: ModuleStream): number => diskFd;
  const streamOps = {
    getattr: (stream: ModuleStream) => toAttributes(call('status', descriptorOf(stream))),
    setattr: (stream: ModuleStream, { size }: Attributes) => {
      if (size !== undefined) call('truncate', descriptorOf(stream), size);
    },
    open: (stream: ModuleStream) => {
      stream.shared.refcount = 1;
      stream.diskFd = call('open', pathOf(stream.node), toOpenFlags(stream.flags));
    },
    dup: ({ shared }: ModuleStream) => {
      shared.refcount = (shared.refcount ?? 0) + 1;
    },
    close: (stream: ModuleStream) => {
      const { shared } = stream;
      shared.refcount = (shared.refcount ?? 1) - 1;
      if (shared.refcount === 0) call('close', descriptorOf(stream));
    },
    read: (stream: ModuleStream, buffer: Int8Array, offset: number, length: number, position: number) => {
      const bytes = call('read', descriptorOf(stream), position, length);
      buffer.set(bytes, offset);
      return bytes.length;
    },
    write: (stream: ModuleStream, buffer: Int8Array, offset: number, length: number, position: number) =>
      call('write', descriptorOf(stream), position, new Uint8Array(buffer.buffer, buffer.byteOffset + offset, length)),
    llseek: (stream: ModuleStream, offset: number, whence: number) => {
      const origin = [0, stream.position, whence === 2 ? call('status', descriptorOf(stream)).bytes : 0][whence];
      const position = offset + (origin ?? 0);
      if (position < 0) throw new FS.ErrnoError(errno.EINVAL);
      return position;
    },
    fsync: (stream: ModuleStream) => {
      call('sync', descriptorOf(stream));
      return 0;
    },
  };
  FS.mkdirTree(path);
  FS.mount({ mount: () => createNode(null, '/', true) }, {}, path);
  return () => FS.unmount(path);
}

function toOpenFlags(flags: number): OpenFlags {
  const access = flags & 3;
  return {
    read: access !== 1,
    write: access !== 0,
    mode: fileMode,
    // These flags are always off, because Emscripten implements them itself. It creates and truncates files with separate calls, and seeks to the end
    // before appending.
    create: false,
    exclusive: false,
    truncate: false,
    append: false,
    sync: (flags & dsyncFlag) !== 0,
  };
}

/**
 * Returns a file's attributes in the form Emscripten expects. Permissions are always owner-only, because PostgreSQL refuses a data directory that
 * other users can read.
 */
function toAttributes({ isDirectory, inode, bytes, atimeMs, mtimeMs, ctimeMs }: FileStatus) {
  return {
    dev: 1,
    ino: inode,
    nlink: 1,
    uid: 0,
    gid: 0,
    rdev: 0,
    blksize: 4096,
    blocks: Math.ceil(bytes / 512),
    mode: isDirectory ? directoryMode : fileMode,
    size: bytes,
    atime: new Date(atimeMs),
    mtime: new Date(mtimeMs),
    ctime: new Date(ctimeMs),
  };
}
