import { text } from 'node:stream/consumers';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { podImages } from '../../src/cluster/docker/images/images.ts';
import { raft } from '../../src/node/raft.ts';
import { log, until } from '../cluster/docker/support.ts';

export const login = { username: 'tester', password: 'secret' };
const passwordFile = 'tester:$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW';

export interface Registry {
  readonly address: string;
  /** Damages the stored layers, so that a pull fails only after its download has begun. */
  corruptLayers(): Promise<void>;
  stop(): Promise<void>;
}

/**
 * Starts an image registry on the engine's loopback address, which the engine trusts without TLS.
 * That is not the test's own if the engine is in a virtual machine. A private one requires `login`.
 */
export async function startRegistry({ isPrivate = false } = {}): Promise<Registry> {
  const { docker } = await connectEngine();
  const image = { packages: ['docker-registry'] };
  const system = { ...raft, name: 'test-registry', image, upgradeTo: image };
  const { node } = await podImages(docker, { system, environment: process.env, log });

  const auth = isPrivate ? { htpasswd: { realm: 'test', path: '/passwords' } } : undefined;
  const storage = { filesystem: { rootdirectory: '/data' } };
  const config = JSON.stringify({ version: '0.1', storage, auth, http: { addr: '127.0.0.1:0' } });
  // The timeout removes the registry of a test that was killed.
  const script = 'echo "$1" >/config.yml; echo "$2" >/passwords; timeout 30m docker-registry serve /config.yml';
  const container = await docker.createContainer({
    Image: node?.reference,
    Cmd: ['sh', '-c', script, 'sh', config, passwordFile],
    HostConfig: { NetworkMode: 'host', AutoRemove: true },
  });
  await container.start();
  const address = await until('the registry listens', 60_000, async () => {
    const output = await container.logs({ stdout: true, stderr: true });
    return /listening on ([\d.:]+)/.exec(`${output}`)?.[1] ?? null;
  });
  const corruptLayers = async (): Promise<void> => {
    const script = 'for blob in $(find /data -name data); do gzip -t $blob && echo damage 1<>$blob; done';
    const command = await container.exec({ Cmd: ['sh', '-c', script], AttachStdout: true });
    await text(await command.start({}));
  };
  return { address, corruptLayers, stop: () => container.remove({ force: true }) };
}
