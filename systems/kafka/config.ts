// The configuration files of brokers and controllers, which share one space of ids.

import type { ClusterInfo, NodeDescriptor } from 'raft-chaos';

export const brokerPort = 9092;
export const controllerPort = 9093;

/** Brokers are numbered from 1, and the controllers follow. */
export function idOf(name: string, { nodes, dependencies }: ClusterInfo): number {
  return [...nodes, ...dependencies].findIndex((machine) => machine.name === name) + 1;
}

export function replicaCount({ nodes, options }: ClusterInfo): number {
  return options['replicas'] === '2' ? 2 : nodes.length;
}

export function brokerConfig({ name, host }: NodeDescriptor, cluster: ClusterInfo): string {
  return `${sharedConfig(name, cluster)}
process.roles=broker
listeners=PLAINTEXT://${host}:${brokerPort}
log.dirs=${cluster.options['disks'] === '2' ? '/data/a,/data/b' : '/data/a'}
offsets.topic.num.partitions=1
offsets.topic.replication.factor=${replicaCount(cluster)}
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=${replicaCount(cluster)}
transaction.state.log.min.isr=${Math.ceil(replicaCount(cluster) / 2)}

# Segments roll within a run, and buffers fit a small heap.
log.roll.ms=10000
log.index.size.max.bytes=65536
log.cleaner.dedupe.buffer.size=2097152
`;
}

export function controllerConfig({ name, host }: NodeDescriptor, cluster: ClusterInfo): string {
  return `${sharedConfig(name, cluster)}
process.roles=controller
listeners=CONTROLLER://${host}:${controllerPort}
`;
}

function sharedConfig(name: string, cluster: ClusterInfo): string {
  const voters = cluster.dependencies.map((voter) => `${idOf(voter.name, cluster)}@${voter.host}:${controllerPort}`);
  return `node.id=${idOf(name, cluster)}
controller.quorum.voters=${voters.join(',')}
controller.listener.names=CONTROLLER
metadata.log.dir=/data/metadata
min.insync.replicas=${Math.ceil(replicaCount(cluster) / 2)}
unclean.leader.election.enable=${cluster.options['unclean']}

# By default, failures are detected after 9 to 45 seconds, which outlasts the faults of a run.
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=2500
replica.lag.time.max.ms=3000
replica.socket.timeout.ms=3000
controller.socket.timeout.ms=3000
request.timeout.ms=3000
socket.connection.setup.timeout.ms=2000
socket.connection.setup.timeout.max.ms=2000
group.consumer.heartbeat.interval.ms=500
group.consumer.min.heartbeat.interval.ms=500
group.consumer.session.timeout.ms=2500
group.consumer.min.session.timeout.ms=2500
transaction.abort.timed.out.transaction.cleanup.interval.ms=500

# Controllers take snapshots, and once a minute delete the log that a lagging one would need.
metadata.log.max.snapshot.interval.ms=5000
metadata.log.segment.ms=5000
metadata.max.retention.bytes=1
`;
}
