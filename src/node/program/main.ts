import { present } from '../../base/assert.ts';
import { asChaosError } from '../../base/errors.ts';
import { batchedAppender } from '../../base/real/batched-file.ts';
import { realClock } from '../../base/real/clock.ts';
import { realDisk } from '../../base/real/disk.ts';
import { tcpNetwork } from '../../base/real/network.ts';
import { httpRequestServer } from '../../base/real/request-server.ts';
import { startNode } from './node.ts';
import type { NodeSettings } from './settings.ts';

/**
 * The container's entry point. Runs the node on the real clock, disk and network, using the
 * settings in `RAFT_CHAOS_SETTINGS`.
 */
async function main(): Promise<void> {
  const settings = JSON.parse(
    present(process.env['RAFT_CHAOS_SETTINGS'], 'RAFT_CHAOS_SETTINGS is set'),
  ) as NodeSettings;
  // Root the disk at `/`, because the settings specify the node's directory as an absolute path.
  const disk = realDisk('/');
  const clock = realClock();
  const stop = await startNode(settings, {
    clock,
    disk,
    network: tcpNetwork(),
    eventLoop: { block: (durationMs) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, durationMs) },
    server: httpRequestServer(),
    log,
    trace: { nowNs: () => clock.nowNs(), append: batchedAppender(`${settings.dataDirectory}/trace.jsonl`) },
    observer: null,
    exit: () => process.exit(1),
  });
  process.once('SIGTERM', () => void stop().then(() => process.exit(0), fail('cannot stop')));
}

function log(line: string): void {
  process.stdout.write(`${new Date().toISOString()} ${line}\n`);
}

function fail(prefix: string): (error: unknown) => void {
  return (error) => {
    log(`${prefix}: ${asChaosError(error, 'node').message}`);
    process.exit(1);
  };
}

main().catch(fail('cannot start'));
