import type { Command } from 'commander';
import { cleanDocker } from '../../cluster/docker/cleanup/clean.ts';
import { splitList } from '../option-values.ts';
import { exitStatus, Terminal } from '../terminal.ts';

export function configure(command: Command, exit: (status: number) => void): void {
  command
    .option('--engines <list>', 'those of a run with --engines (default: the one of DOCKER_HOST)')
    .option('--all', 'also what runs that are still alive have there')
    .option('--json', 'print one JSON document instead of text')
    .action(async (given: { engines?: string; all?: boolean; json?: boolean }) => {
      const terminal = new Terminal();
      const { removed, kept, silent } = await cleanDocker({
        all: given.all === true,
        engines: splitList(given.engines ?? ''),
      });
      if (given.json) terminal.printJson({ removed, kept, silent });
      else {
        for (const { kind, name } of removed) terminal.print(`removed ${kind} ${name}`);
        for (const { run, reason } of kept) terminal.print(`left alone run ${run}: ${reason}`);
        for (const error of silent) terminal.print(`not cleaned: ${error}`);
        if (removed.length === 0) terminal.print('nothing to remove');
      }
      exit(silent.length === 0 ? exitStatus.valid : exitStatus.failure);
    });
}
