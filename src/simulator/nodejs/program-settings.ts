import type { HookedMachine } from '../../system/machine-hooks.ts';
import { parseNodeOptions } from './node-options.ts';

/**
 * The variables that Node.js or the C library reads when a process starts. A simulated program runs
 * inside the harness's process, so setting them for the program has no effect. Only some flags in
 * NODE_OPTIONS are supported.
 */
const startupVariables =
  /^(NODE_(OPTIONS|PATH|DEBUG|EXTRA_CA_CERTS|ICU_DATA|PRESERVE_SYMLINKS|USE_ENV_PROXY|USE_SYSTEM_CA|V8_COVERAGE)|UV_THREADPOOL_SIZE|LD_PRELOAD|OPENSSL_CONF|SSL_CERT_(FILE|DIR))$/;

/**
 * Reports an obstacle for each environment variable that a simulation cannot honour. An *obstacle*
 * is an unsupported feature, and ends the run with an error.
 */
export function validateEnvironment(
  { node, obstacles }: HookedMachine,
  environment: Readonly<Record<string, string>>,
): void {
  for (const [name, value] of Object.entries(environment)) {
    const refused = name === 'NODE_OPTIONS' ? parseNodeOptions(value).unsupported.join(' ') : value;
    if (!startupVariables.test(name) || refused === '') {
      continue;
    }
    obstacles.add(node, {
      message: `environment: a simulation cannot honour ${name}=${refused}`,
      remedy: 'Remove it, or use --backend docker.',
    });
  }
}

/**
 * Puts the `files` of a system's definition on a node's simulated disk, unless an earlier start has
 * done so. `folder` is the folder of the program's package, whose path in a container is /app. A
 * file under either path is an obstacle, because the simulated package is a copy of the real
 * folder, which lacks the file.
 */
export function provideFiles(machine: HookedMachine, files: Readonly<Record<string, string>>, folder: string): void {
  for (const [path, text] of Object.entries(files)) {
    if ([folder, '/app'].some((root) => path.startsWith(`${root}/`))) {
      machine.obstacles.add(machine.node, {
        message: `files: a simulation cannot add ${path} to the program's package`,
        remedy: 'Put the file elsewhere, such as in /etc, or use --backend docker.',
      });
      continue;
    }
    const bytes = new TextEncoder().encode(text);
    machine.files.provide(path, { kind: 'file', size: () => bytes.length, read: () => bytes.slice() });
  }
}
