// @module-tag slow

import { assert, describe, expect, it } from 'vitest';
import { isEarlyEnd } from '../../src/history/early-end.ts';
import { defineSystem, runChaos } from '../../src/index.ts';
import { raft } from '../../src/node/raft.ts';
import { resolveNodeField } from '../../src/system/node-config.ts';
import { withDirectory } from '../cli/command-line.ts';
import { withPidFile } from '../cluster/docker/faults/disk-store.ts';
import { needsDocker } from '../support/needs.ts';
import { expectEffective } from '../support/premises.ts';

async function run(options: Parameters<typeof runChaos>[0]) {
  const usual = { backend: 'docker', finalRestart: 'none' } as const;
  const { details } = await withDirectory((runsDir) => runChaos({ ...usual, ...options, runsDir }));
  assert('checkers' in details, JSON.stringify(details));
  return details;
}

/** `script` starts the program, which it gets as `$0`. The server fails once `isBroken` holds. */
function idService(nodes: number, script: (node: string) => string, isBroken = 'false') {
  const server = `require('http').createServer((_, response) => response
    .writeHead(${isBroken} ? 503 : 200, { 'content-type': 'application/json' })
    .end(JSON.stringify(require('crypto').randomUUID()))).listen(8080)`;
  return defineSystem({
    name: 'ids',
    image: { files: {}, run: ['true'] },
    command: ({ name }) => ['sh', '-c', script(name), server],
    port: 8080,
    nodes,
    clients: { 'unique-ids': (node) => ({ generate: () => node.get<string>('/') }) },
  });
}

describe.skipIf(!(await needsDocker()))('a run in Docker', { timeout: 180_000 }, () => {
  it('leaves no zombie that keeps a system with a PID file from restarting', async () => {
    const system = idService(1, () => withPidFile);
    const { valid, summary, faults } = await run({ system, nemesis: 'kill:at=2:for=1', timeLimit: '6s' });
    expectEffective({ faults }, 'kill');
    expect(valid, summary).toBe(true);
  });

  it('does not count a node that is still starting towards a healthy majority', async () => {
    const delay = `if (require('fs').existsSync('/data/boot')) require('child_process').execSync('sleep 6');`;
    const system = defineSystem({
      ...raft,
      files: () => ({ '/slow-restart.cjs': delay }),
      environment: (node, cluster) => ({
        ...resolveNodeField(raft, 'environment', node, cluster),
        NODE_OPTIONS: '--require /slow-restart.cjs',
      }),
    });
    const nemesis = 'kill:nodes=n2:at=2:for=4,partition:nodes=n1+n5:at=4:for=11';
    const { valid, summary, faults } = await run({ system, nemesis, timeLimit: '16s' });
    expectEffective({ faults }, 'kill', 'partition');
    const [kill, partition] = faults;
    expect(kill!.stopTime, 'n2 starts during the partition').toBeGreaterThan(partition!.injectedTime!);
    expect(kill!.stopTime, 'n2 starts during the partition').toBeLessThan(partition!.stopTime!);
    expect(valid, summary).toBe(true);
  });

  it('ends soon if most nodes have exited, and quotes their errors', async () => {
    const dies = `mkdir /data/started 2>/dev/null && timeout 15 node -e "$0"
      echo "[ERROR] state transfer failed"; yes "[Note] shutting down" | head -n 20; exit 1`;
    const system = idService(3, (node) => (node === 'n3' ? 'exec node -e "$0"' : dies), 'process.uptime() > 12');
    // The test times out long before either limit.
    const { cause, checkers, warnings } = await run({
      system,
      nemesis: 'none',
      timeLimit: '600s',
      recoveryTimeout: '600s',
    });
    expect(cause).toContain('[ERROR] state transfer failed');
    expect(checkers['recovery']).toMatchObject({ valid: false, reason: expect.stringContaining('n1 and n2 exited') });
    // A nightly run avoids a failure only if it knows that this has cut runs short.
    expect(warnings?.filter(isEarlyEnd)).toMatchObject([{ sentence: expect.stringContaining('most nodes') }]);
  });
});
