import { execFileSync } from 'node:child_process';
import { existsSync, renameSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** A small heap, the serial collector and the C1 compiler let several brokers share a machine. */
const java = [
  "java -Xms192m -Xmx384m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -cp '/opt/kafka/*'",
  '-Dorg.slf4j.simpleLogger.showShortLogName=true -Dorg.slf4j.simpleLogger.showThreadName=false',
].join(' ');
const classArchive = '/opt/kafka.jsa';
const format = 'kafka.tools.StorageTool format --cluster-id cmFmdC1jaGFvcy1rYWZrYQ --config';

export const configFile = '/etc/kafka.properties';

/** Formats an empty node, and starts its server. */
export const startScript = `set -e
[ -d /data/metadata ] || ${java} -XX:SharedArchiveFile=${classArchive} ${format} ${configFile}
exec ${java} -XX:SharedArchiveFile=${classArchive} kafka.Kafka ${configFile}`;

const trialConfig = [
  'process.roles=broker,controller',
  'node.id=1',
  'controller.quorum.voters=1@localhost:9093',
  'controller.listener.names=CONTROLLER',
  'listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093',
  'log.dirs=data',
];

/** Runs a server once and archives its classes, so that nodes restart faster. */
const archiveClasses = [
  'mkdir /tmp/trial && cd /tmp/trial',
  `printf '%s\\n' ${trialConfig.join(' ')} > config`,
  `${java} ${format} config`,
  `{ ${java} -XX:ArchiveClassesAtExit=${classArchive} kafka.Kafka config > output 2>&1 & }`,
  "until grep -qs 'Kafka Server started' output; do sleep 1; kill -0 $! || { tail output; exit 1; }; done",
  'kill $! && wait && rm -r /tmp/trial',
].join(' && ');

/** Returns the folder of the official JARs, which Maven downloads once. */
function download(version: string): string {
  const folder = join(homedir(), '.cache', 'raft-chaos', `kafka-${version}`);
  if (!existsSync(folder)) {
    const pom = fileURLToPath(new URL('pom.xml', import.meta.url));
    const args = [`--file=${pom}`, `-Dkafka.version=${version}`, `-DoutputDirectory=${folder}.partial`];
    execFileSync('mvn', ['--quiet', 'dependency:copy-dependencies', ...args], { stdio: ['ignore', 2, 2] });
    renameSync(`${folder}.partial`, folder);
  }
  return folder;
}

export function kafkaImage(version: string) {
  return { packages: ['default-jre-headless'], files: { '/opt/kafka': download(version) }, run: [archiveClasses] };
}
