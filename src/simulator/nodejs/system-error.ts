import { getSystemErrorMap } from 'node:util';

const errnoByCode = new Map([...getSystemErrorMap()].map(([number, [name]]) => [name, number]));
const descriptions = new Map(getSystemErrorMap().values());

/** libuv's EAI_NONAME. Node reports it as `ENOTFOUND`, a code that libuv's table lacks. */
const notFoundErrno = -3008;

/** The system call details that Node includes in its errors. */
export interface SyscallDetails {
  readonly address?: string;
  readonly port?: number;
  readonly hostname?: string;
}

/** Creates an OS error in Node's format, such as `connect ECONNREFUSED 10.0.0.2:6379`. */
export function systemError(code: string, syscall: string, details: SyscallDetails = {}): NodeJS.ErrnoException {
  const { port = 0, ...others } = details;
  const { address, hostname } = others;
  const fields = port === 0 ? others : { ...others, port };
  const target = hostname ?? (port === 0 ? address : `${address}:${port}`);
  const suffix = target === undefined ? '' : ` ${target}`;
  const errno = errnoByCode.get(code) ?? notFoundErrno;

  // As in Node, `listen` errors include a description and list their fields in a different order.
  if (syscall === 'listen') {
    const error = new Error(`${syscall} ${code}: ${descriptions.get(code)}${suffix}`);
    return Object.assign(error, { code, errno, syscall, ...fields });
  }
  return Object.assign(new Error(`${syscall} ${code}${suffix}`), { errno, code, syscall, ...fields });
}

/**
 * Creates a file system error, such as
 * `ENOENT: no such file or directory, open '/data/orders.json'`.
 */
export function fileError(code: string, syscall: string, path?: string, dest?: string): NodeJS.ErrnoException {
  // As in Node, the error has no property for a path that the call did not have.
  const paths = Object.entries({ path, dest }).filter(([, value]) => value !== undefined);
  const quotedPaths = paths.map(([, value]) => `'${value}'`).join(' -> ');
  const call = `${syscall} ${quotedPaths}`.trim();
  const error = new Error(`${code}: ${descriptions.get(code) ?? code}, ${call}`);
  return Object.assign(error, { errno: errnoByCode.get(code) ?? -1, code, syscall, ...Object.fromEntries(paths) });
}
