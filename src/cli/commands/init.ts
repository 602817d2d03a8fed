import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Command } from 'commander';
import { exitStatus } from '../../api/status.ts';
import { UsageError, writeError } from '../../base/errors.ts';
import { builtFolder } from '../../base/real/package-folder.ts';
import { composeFiles, systemOfCompose } from '../compose-system.ts';
import { configFiles } from '../settings.ts';
import { Terminal } from '../terminal.ts';

const systemFile = 'system.ts';
const configFile = 'raft-chaos.config.ts';

export function configure(command: Command, exit: (status: number) => void): void {
  command.action(() => {
    const terminal = new Terminal();
    const present = [...configFiles, systemFile].filter((name) => existsSync(name));
    if (present.length > 0) {
      throw new UsageError('file-exists', `already there: ${present.join(', ')}`, {
        remedy: 'Nothing was written. Rename what is there, or begin in another directory.',
      });
    }
    const compose = composeFiles.find((name) => existsSync(name));
    const system =
      compose === undefined
        ? starter(systemFile)
        : systemOfCompose(compose, readFileSync(compose, 'utf8'), process.env);
    for (const [name, text] of [
      [configFile, starter(configFile)],
      [systemFile, system],
    ] as const) {
      try {
        writeFileSync(name, text, { flag: 'wx' });
      } catch (error) {
        throw writeError(error, name, null);
      }
      terminal.print(`wrote ${name}`);
    }
    terminal.print(
      compose === undefined
        ? 'Now `raft-chaos run` tests the system in system.ts, which is etcd at first. Make it yours.'
        : `system.ts has the services of ${compose}. Change the two requests in its \`clients\` to yours, and start the project. Then \`raft-chaos run\` tests it.`,
    );
    exit(exitStatus.valid);
  });
}

/** Reads a template for a new system from the package's `systems/starter` folder. */
function starter(name: string): string {
  return readFileSync(join(dirname(builtFolder), 'systems', 'starter', name), 'utf8');
}
