import type { Command } from 'commander';
import { backUp, describeRecovery, recoverCluster } from '../../raft/recovery.ts';
import { addOptions, type WithJsonFlag } from '../options.ts';
import { Terminal } from '../terminal.ts';

interface RecoverOptions {
  readonly self: string;
  readonly address: string;
  readonly clusterId?: string;
}

export function configure(command: Command): void {
  addOptions(command.command('backup'), {})
    .description('copy the state of a node that uses the Raft library, even while it runs')
    .argument('<directory>', "the node's data directory")
    .argument('<backup>', 'the directory for the backup, which must be empty or missing')
    .action(async (from: string, path: string, { json }: WithJsonFlag<object>) => {
      const content = await backUp({ from, path });
      const terminal = new Terminal();
      if (json) {
        terminal.printJson(content);
      } else {
        terminal.print(`${path} has ${describeRecovery(content)}`);
      }
    });

  addOptions(command.command('recover'), {})
    .description('start a new cluster from a backup, or from a node of a lost cluster')
    .argument('<backup>', 'a backup, or the data directory of a stopped node')
    .argument('<directory>', "the first node's data directory, which must be empty or missing")
    .requiredOption('--self <name>', 'the name of the first node')
    .requiredOption('--address <host:port>', 'the address at which other nodes will reach it')
    .option('--cluster-id <name>', 'the ID of the new cluster (default: the old cluster ID)')
    .action(async (from: string, path: string, { json, ...firstNode }: WithJsonFlag<RecoverOptions>) => {
      const content = await recoverCluster({ from, path, ...firstNode });
      const terminal = new Terminal();
      if (json) {
        return terminal.printJson(content);
      }
      terminal.print(`${path} has ${describeRecovery(content)}`);
      terminal.print(
        `Start ${firstNode.self} on it with only itself in \`peers\`. Then add the others with \`addMember\`.`,
      );
    });
}
