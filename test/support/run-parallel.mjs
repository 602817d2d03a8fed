// Runs npm scripts in parallel: `node run-parallel.mjs 'SCRIPT [ARGUMENT...]'...`. The output of the first one appears immediately, that of
// the others when they end. If one fails, the others are stopped and the exit status is 1.
import { spawn } from 'node:child_process';

const children = process.argv.slice(2).map((script, at) => {
  const [name, ...args] = script.split(' ');
  const child = spawn('npm', ['run', name, '--', ...args], {
    // The script gets its own process group, so that it can be stopped together with everything it has started.
    detached: true,
    stdio: ['ignore', at === 0 ? 'inherit' : 'pipe', at === 0 ? 'inherit' : 'pipe'],
  });
  const printed = [];
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (piece) => printed.push(piece));
  child.on('close', (status) => {
    process.stdout.write(Buffer.concat(printed));
    if (status === 0) return;
    process.exitCode = 1;
    process.stdout.write(`${script} failed\n`);
    stopAll('SIGTERM');
  });
  return child;
});
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stopAll(signal));

function stopAll(signal) {
  for (const { pid, exitCode, signalCode } of children) {
    if (pid !== undefined && exitCode === null && signalCode === null) process.kill(-pid, signal);
  }
}
