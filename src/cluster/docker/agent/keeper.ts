/**
 * The keeper of a docker-compose service that runs under the launcher. It is a service of the same project (see `compose-override.ts`), and owns the
 * PID namespace of the other one.
 *
 * A launched program needs a helper for as long as it lives, and a power cut needs one that survives the program. So the helper runs here instead of
 * in an agent, and agents send their requests through a socket. When the last agent has left, for whatever reason, all disk faults are undone.
 */
import { rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { keeperSocket, launcherHelper } from './helper.ts';

const helper = launcherHelper();
await helper.ask('rest');

let agentCount = 0;
// A container that was started again still has the socket of its last life.
rmSync(keeperSocket, { force: true });
createServer((agent) => {
  if (++agentCount === 1) void helper.ask('rules');
  agent.on('close', () => {
    if (--agentCount === 0) void helper.ask('rest');
  });
  createInterface({ input: agent })
    .on('line', async (request) => void agent.write(`${await helper.ask(request)}\n`))
    .on('error', () => undefined);
  agent.on('error', () => undefined);
}).listen(keeperSocket);
