import { getSystemErrorMap } from 'node:util';

const numbers = new Map([...getSystemErrorMap()].map(([number, [name]]) => [name, number]));
const explanations = new Map(getSystemErrorMap().values());

/** The system call details that Node includes in its errors. */
export interface CallDetails {
  readonly address?: string;
  readonly port?: number;
  readonly hostname?: string;
}

/** Creates an OS error in Node's format, such as `connect ECONNREFUSED 10.0.0.2:6379`. */
export function systemError(code: string, call: string, details: CallDetails = {}): NodeJS.ErrnoException {
  const { port = 0, ...others } = details;
  const { address, hostname } = others;
  const shown = port === 0 ? others : { ...others, port };
  const place = hostname ?? (port === 0 ? address : `${address}:${port}`);
  const suffix = place === undefined ? '' : ` ${place}`;
  const errno = numbers.get(code) ?? -3008;
  // As in Node, `listen` errors include a description and list their fields in a different order.
  if (call === 'listen') {
    const error = new Error(`${call} ${code}: ${explanations.get(code)}${suffix}`);
    return Object.assign(error, { code, errno, syscall: call, ...shown });
  }
  return Object.assign(new Error(`${call} ${code}${suffix}`), { errno, code, syscall: call, ...shown });
}

/** Creates a file system error, such as `ENOENT: no such file or directory, open '/data/orders.json'`. */
export function fileError(code: string, call: string, path?: string, dest?: string): NodeJS.ErrnoException {
  const places = [path, dest].filter((place) => place !== undefined).map((place) => `'${place}'`);
  const error = new Error(
    `${code}: ${explanations.get(code) ?? code}, ${[call, places.join(' -> ')].join(' ').trim()}`,
  );
  const details = { ...(path === undefined ? {} : { path }), ...(dest === undefined ? {} : { dest }) };
  return Object.assign(error, { errno: numbers.get(code) ?? -1, code, syscall: call, ...details });
}
