import { type Duplex, PassThrough } from 'node:stream';
import type Docker from 'dockerode';
import { duplexOf } from '../agent/pipe.ts';
import { type AgentLink, connectAgent, relayCommand } from '../containers/agent-link.ts';

/**
 * Attaches to the agent in a container. Must be called before the container starts, because the
 * engine forwards only output produced after attaching.
 */
export async function attachAgent(docker: Docker, containerId: string, node: string): Promise<AgentLink> {
  const container = docker.getContainer(containerId);
  const stream = await attach(docker, containerId);
  const replies = new PassThrough();
  const stderr = new PassThrough();
  docker.modem.demuxStream(stream, replies, stderr);
  return { ...connectAgent(node, { stream, replies, stderr }), relay: () => startRelay(docker, container) };
}

/**
 * Sends the attach request with an empty body. dockerode's own `attach` also sends its options as
 * the body, which Podman would pass to the agent's stdin.
 */
function attach(docker: Docker, containerId: string): Promise<Duplex> {
  const request = {
    path: `/containers/${containerId}/attach?`,
    method: 'POST',
    options: { stream: true, stdin: true, stdout: true, stderr: true },
    file: Buffer.alloc(0),
    hijack: true,
    isStream: true,
    statusCodes: { 200: true },
  };
  return new Promise((resolve, reject) => {
    docker.modem.dial(request, (error, stream) => (error ? reject(error) : resolve(stream as Duplex)));
  });
}

/**
 * Starts the relay in the agent's container, and returns its stdin and stdout. The relay tunnels
 * client connections into a pod whose address cannot be reached from this machine.
 */
async function startRelay(docker: Docker, container: Docker.Container): Promise<Duplex> {
  const exec = await container.exec({
    Cmd: relayCommand,
    AttachStdin: true,
    AttachStdout: true,
    AttachStderr: true,
  });
  const transport = await exec.start({ hijack: true, stdin: true });

  // The engine sends stdout and stderr on one connection. Only stdout carries the relay's data.
  const output = new PassThrough();
  docker.modem.demuxStream(transport, output, new PassThrough().resume());
  transport.on('close', () => output.destroy());
  const duplex = duplexOf(output, transport);
  return duplex.on('close', () => transport.destroy());
}
