import type { Command } from 'commander';
import { parseIntegerOption } from '../option-values.ts';
import { serveRuns } from '../serve/server.ts';
import { defaultServePort, serveUntilInterrupted } from '../terminal.ts';

interface ServeArguments {
  readonly port: string;
  readonly runsDir: string;
  readonly nightlyDir: string;
}

export function configure(command: Command): void {
  command
    .option('--port <number>', 'port to listen on at 127.0.0.1; 0 picks a free port', String(defaultServePort))
    .option('--runs-dir <directory>', 'directory of stored runs', 'runs')
    .option('--nightly-dir <directory>', 'directory of stored nightly runs', 'nightly-runs')
    .action(async ({ port, runsDir, nightlyDir }: ServeArguments) => {
      const directories = { runs: runsDir, nightly: nightlyDir };
      const server = await serveRuns(parseIntegerOption('--port', port, 0, 65535), directories);
      await serveUntilInterrupted(server);
    });
}
