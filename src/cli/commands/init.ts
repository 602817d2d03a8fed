import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Command } from 'commander';
import { UsageError, writeError } from '../../base/errors.ts';
import { configFiles } from '../../base/options.ts';
import { builtFolder } from '../../base/real/package-folder.ts';
import { composeFiles, generateSystemSource } from '../compose-system.ts';
import { Terminal } from '../terminal.ts';

const systemFile = 'system.ts';
const configFile = 'raft-chaos.config.ts';

export function configure(command: Command): void {
  command.action(() => {
    const terminal = new Terminal();
    const existing = [...configFiles, systemFile].filter((name) => existsSync(name));
    if (existing.length > 0) {
      throw new UsageError('file-exists', `refusing to overwrite ${existing.join(', ')}`, {
        remedy: 'Rename the existing files, or run init in another directory. No files were written.',
      });
    }

    // In a Compose project, the system is its services. Elsewhere it is an example to adapt.
    const compose = composeFiles.find((name) => existsSync(name));
    const system =
      compose === undefined
        ? readTemplate(systemFile)
        : generateSystemSource(compose, readFileSync(compose, 'utf8'), process.env);
    const files = { [configFile]: readTemplate(configFile), [systemFile]: system };

    for (const [name, text] of Object.entries(files)) {
      try {
        writeFileSync(name, text, { flag: 'wx' });
      } catch (error) {
        throw writeError(error, name, null);
      }
      terminal.print(`wrote ${name}`);
    }
    terminal.print(
      compose === undefined
        ? 'system.ts defines etcd as an example. Adapt it to your system, then test it with `raft-chaos run`.'
        : `system.ts defines the services of ${compose}. Adapt the two requests in \`clients\`, start the project, then test it with \`raft-chaos run\`.`,
    );
  });
}

/** Reads a template for a new system from the package's `systems/starter` folder. */
function readTemplate(name: string): string {
  return readFileSync(join(dirname(builtFolder), 'systems', 'starter', name), 'utf8');
}
