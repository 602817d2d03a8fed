// The sidecar of a docker-compose service whose system calls are intercepted. It is in the same
// project (see `compose-override.ts`), and owns the service's PID namespace.
//
// Interception needs a helper process for the program's whole lifetime, and a power cut needs that
// helper to outlive the program. So the helper runs here, not in an agent, and agents send their
// requests through a socket. When the last agent disconnects, for whatever reason, all disk faults
// are undone.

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
