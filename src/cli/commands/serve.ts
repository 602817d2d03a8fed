import type { Command } from 'commander';
import { serveRuns } from '../../report/serve/server.ts';
import { integerOption } from '../option-values.ts';
import { servePort, Terminal, untilInterrupted } from '../terminal.ts';

interface ServeArguments {
  readonly port: string;
  readonly runsDir: string;
  readonly nightsDir: string;
}

export function configure(command: Command, exit: (status: number) => void): void {
  command
    .option('--port <number>', 'the port of the pages, on 127.0.0.1 alone; 0 for any free one', String(servePort))
    .option('--runs-dir <directory>', 'the directory for the folders of runs', 'runs')
    .option('--nights-dir <directory>', 'the directory for the folders of nights', 'nights')
    .action(async ({ port, runsDir, nightsDir }: ServeArguments) => {
      const directories = { runs: runsDir, nights: nightsDir };
      const server = await serveRuns(integerOption('--port', port, 0, 65535), directories);
      exit(await untilInterrupted(new Terminal(), server));
    });
}
