import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Generates load: `busy` CPU-bound processes, and `writers` that repeatedly write and sync 64 MiB. Returns a function that stops the
 * load. If this process dies first, the load stops within seconds.
 *
 * Linux divides CPU time among sessions and containers first, and only then among their processes. So `sessions`, the number of sessions
 * that the processes are spread over, determines how much is left for the cluster.
 */
export function startLoad({ busy, writers, sessions }) {
  const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-load-'));
  const whileParentLives = (work) => `(while kill -0 ${process.pid} 2>/dev/null; do ${work}; done) &`;
  const compute = whileParentLives('i=0; while [ $i -lt 200000 ]; do i=$((i+1)); done');
  const write = (place) =>
    whileParentLives(`dd if=/dev/zero of='${join(directory, String(place))}' bs=1M count=64 conv=fsync 2>/dev/null`);
  const commands = [...Array(busy).fill(compute), ...Array.from({ length: writers }, (_, place) => write(place))];
  const leaders = Array.from({ length: sessions }, (_, session) => {
    const own = commands.filter((_, place) => place % sessions === session);
    return spawn('/bin/sh', ['-c', `${own.join('\n')}\nwait`], { stdio: 'ignore', detached: true });
  });
  let isOver = false;
  const stop = () => {
    if (isOver) return;
    isOver = true;
    process.off('exit', stop);
    // A new session is also a new process group, which is killed as a whole.
    for (const { pid } of leaders) process.kill(-pid, 'SIGKILL');
    rmSync(directory, { recursive: true, force: true, maxRetries: 50, retryDelay: 100 });
  };
  process.once('exit', stop);
  return stop;
}
