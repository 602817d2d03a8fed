// The main program of an extra container that makes disk faults possible for a user's Docker
// Compose service. This container is not an agent. Agents come and go, whereas this one is part of
// the user's Compose project (see `compose-override.ts`), and owns the service's PID namespace.
//
// The service's program starts under the launcher, an entrypoint wrapper that redirects its system
// calls to a helper process, which can delay or fail them. The helper must therefore run for as
// long as the program does. It must also survive a power cut, to roll back the killed program's
// unsynced writes. So the helper runs here, and agents send it requests through a socket. When the
// last agent disconnects, for whatever reason, all disk faults are undone.

import { rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { launcherHelper, sidecarSocket } from './helper.ts';

// The helper's request `rest` undoes all faults and leaves the helper idle. The request `rules`,
// without arguments, activates it with no faults.
const helper = launcherHelper();
await helper.request('rest');

let agentCount = 0;
// Remove the stale socket that a restarted container still has.
rmSync(sidecarSocket, { force: true });
createServer((agent) => {
  if (++agentCount === 1) {
    void helper.request('rules');
  }
  agent.on('close', () => {
    if (--agentCount === 0) {
      void helper.request('rest');
    }
  });
  createInterface({ input: agent })
    .on('line', async (request) => void agent.write(`${await helper.request(request)}\n`))
    .on('error', () => undefined);
  agent.on('error', () => undefined);
}).listen(sidecarSocket);
