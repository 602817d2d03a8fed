import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Command, Option } from 'commander';
import { configFiles } from '../../base/config-files.ts';
import { UsageError, writeError } from '../../base/errors.ts';
import { packageFolder } from '../../base/real/package-folder.ts';
import { type SystemKind, systemKinds } from '../../system/kind.ts';
import { composeFiles, readComposeConfig } from '../compose-config.ts';
import { generateSystemSource } from '../compose-system.ts';
import { Terminal } from '../terminal.ts';

const systemFile = 'system.ts';
const configFile = 'raft-chaos.config.ts';

/** What each kind's starter defines, and the files that it needs besides its module. */
const starters = {
  replicated: { example: 'three etcd nodes in Docker', files: [] },
  service: { example: 'a small shop', files: ['example-service.mjs'] },
} as const;

const otherKindHints: Readonly<Record<SystemKind, string>> = {
  replicated:
    'It is tested as a replicated system. For a service, such as a web application, delete these files and run `raft-chaos init --kind service`.',
  service: "It is tested as a service. For a replicated system, such as a database cluster, set `kind: 'replicated'`.",
};

const kindHelp =
  'a replicated system, such as etcd, or a service, such as a web application; by default the former, except next to a Compose file';

export function configure(command: Command): void {
  command.addOption(new Option('--kind <kind>', kindHelp).choices(systemKinds));
  command.action((options: { readonly kind?: SystemKind }) => {
    const terminal = new Terminal();
    // In a Compose project, the system is its services. Elsewhere it is an example to adapt.
    const compose = composeFiles.find((name) => existsSync(name));
    // The module for Compose has a web application's client, and only a service's errors are
    // checked.
    const kind = options.kind ?? (compose === undefined ? 'replicated' : 'service');
    const examples = compose === undefined ? starters[kind].files : [];
    const existing = [...configFiles, systemFile, ...examples].filter((name) => existsSync(name));
    if (existing.length > 0) {
      throw new UsageError('file-exists', `refusing to overwrite ${existing.join(', ')}`, {
        remedy: 'Rename the existing files, or run init in another directory. No files were written.',
      });
    }

    const system =
      compose === undefined
        ? readTemplate(`${kind}.ts`)
        : generateSystemSource(compose, readComposeConfig(compose), kind);
    const copies = [configFile, ...examples].map((name) => [name, readTemplate(name)] as const);
    const files = { ...Object.fromEntries(copies), [systemFile]: system };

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
        ? `system.ts defines ${starters[kind].example} as an example. Test it with \`raft-chaos run\`, then adapt it to your system.`
        : `system.ts defines the services of ${compose}. Adapt the two requests in \`clients\`, set \`disposable: true\` if the project's data may be lost, start the project, then test it with \`raft-chaos run\`.`,
    );
    if (options.kind === undefined) {
      terminal.print(otherKindHints[kind]);
    }
  });
}

/** Reads a template for a new system from the package's `systems/starter` folder. */
function readTemplate(name: string): string {
  return readFileSync(join(packageFolder, 'systems', 'starter', name), 'utf8');
}
