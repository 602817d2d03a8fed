// A controller for tests that kill it. It starts a cluster, prints `started`, and then waits. The
// first argument is the id of the run. With `faults` as the second argument it keeps injecting
// faults; with `stop` it stops the cluster.
import { DockerCluster } from '../../dist/cluster/docker/docker-cluster.js';
import { raft } from '../../dist/node/raft.js';

const [, , runId, then] = process.argv;
const cluster = new DockerCluster(
  { runId, nodes: ['n1', 'n2', 'n3'], seed: 1 },
  { system: raft, log: (line) => process.stderr.write(`${line}\n`) },
);
await cluster.start();
process.stdout.write('started\n');
if (then === 'stop') {
  await cluster.stop();
} else {
  setInterval(() => undefined, 1000);
}
while (then === 'faults') {
  await Promise.all([cluster.pause('n1', 'freezer'), cluster.kill('n2'), cluster.pause('n3', 'signal')]);
  await cluster.healAll();
}
