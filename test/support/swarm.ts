import { execFileSync, spawn } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectEngine } from '../../src/cluster/docker/engine.ts';

/**
 * Two virtual machines for tests: network namespaces connected by a cable, each with its own Docker engine. The engines form a Docker
 * Swarm.
 */
export interface TwoMachines {
  /** The addresses of the engines, in the format of DOCKER_HOST. */
  readonly addresses: readonly string[];
  disconnect(): void;
  connect(): void;
  /** Suspends the second engine. It still accepts connections, but does not respond. */
  pauseSecond(): void;
  resumeSecond(): void;
  /** Removes the engines and the namespaces. */
  remove(): Promise<void>;
}

const startTimeoutMs = 60_000;
const stopTimeoutMs = 20_000;

/** The folder for the machines of the test process with this id. */
const folderOf = (pid: number) => join(tmpdir(), `raft-chaos-swarm-${pid}`);
const machineNames = (pid: number) => [1, 2].map((number) => `rc${pid}-${number}`);

export async function twoMachines(): Promise<TwoMachines> {
  removeOrphans();
  const machines = machineNames(process.pid).map((name, index) => {
    return { name, ip: `10.99.0.${index + 1}`, directory: join(folderOf(process.pid), name) };
  });
  const engines: ReturnType<typeof startEngine>[] = [];
  const [first, second] = machines as [(typeof machines)[0], (typeof machines)[0]];
  const connect = () => {
    execInNamespace(first.name, `ip link set eth0 up && ip route add default via ${second.ip}`);
  };
  const remove = async () => {
    await Promise.all(engines.map((engine) => engine.end()));
    removeMachines(process.pid);
  };
  try {
    for (const { name } of machines) shell(`ip netns add ${name}`);
    shell(`ip link add eth0 netns ${first.name} type veth peer name eth0 netns ${second.name}`);
    for (const { name, ip } of machines) execInNamespace(name, `ip link set lo up && ip addr add ${ip}/24 dev eth0`);
    execInNamespace(second.name, `ip link set eth0 up && ip route add default via ${first.ip}`);
    connect();
    for (const machine of machines) engines.push(startEngine(machine));
    const manager = await waitForEngine(first);
    const worker = await waitForEngine(second);
    await manager.swarmInit({ AdvertiseAddr: first.ip, ListenAddr: `${first.ip}:2377` });
    const { JoinTokens } = (await manager.swarmInspect()) as { JoinTokens: { Worker: string } };
    await worker.swarmJoin({
      AdvertiseAddr: second.ip,
      ListenAddr: `${second.ip}:2377`,
      RemoteAddrs: [`${first.ip}:2377`],
      JoinToken: JoinTokens.Worker,
    });
    return {
      addresses: machines.map(addressOf),
      connect,
      disconnect: () => execInNamespace(first.name, 'ip link set eth0 down'),
      pauseSecond: () => engines[1]?.signal('SIGSTOP'),
      resumeSecond: () => engines[1]?.signal('SIGCONT'),
      remove,
    };
  } catch (thrown) {
    await remove();
    throw thrown;
  }
}

/** Removes the machines of a process, including whatever is left of engines that had to be killed. */
function removeMachines(pid: number): void {
  const folder = folderOf(pid);
  for (const name of machineNames(pid)) tryShell(`ip netns pids ${name} | xargs -r kill -9; ip netns del ${name}`);
  const mounts = readFileSync('/proc/mounts', 'utf8').split('\n');
  for (const mount of mounts.map((line) => line.split(' ')[1] ?? ''))
    if (mount.startsWith(`${folder}/`)) tryShell(`umount -l '${mount}'`);
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}

/** Removes the machines of earlier tests that were killed. */
function removeOrphans(): void {
  const pids = readdirSync(tmpdir()).flatMap((name) => /^raft-chaos-swarm-(\d+)$/.exec(name)?.[1] ?? []);
  for (const pid of pids.map(Number)) if (pid === process.pid || !existsSync(`/proc/${pid}`)) removeMachines(pid);
}

interface Machine {
  readonly name: string;
  readonly directory: string;
}

const addressOf = ({ directory }: Machine) => `unix://${directory}/sock`;
const outputOf = ({ directory }: Machine) => join(directory, 'output');

/**
 * Starts an engine in its network namespace. `ip netns exec` cannot be used, because it hides the control groups. The directories of the
 * system's containerd are hidden, because the engine would otherwise use it.
 */
function startEngine(machine: Machine) {
  const { name, directory } = machine;
  const pathOf = (file: string) => join(directory, file);
  const options = `--data-root ${pathOf('data')} --exec-root ${pathOf('exec')} --pidfile ${pathOf('pid')} -H ${addressOf(machine)}`;
  const hidden = ['/run/docker', '/run/containerd'].map((path) => `mkdir -p ${path} && mount -t tmpfs tmpfs ${path}`);
  const command = [...hidden, `exec dockerd ${options}`].join(' && ');
  mkdirSync(directory, { recursive: true });
  const output = openSync(outputOf(machine), 'w');
  const engine = spawn('nsenter', [`--net=/run/netns/${name}`, 'unshare', '-m', 'sh', '-c', command], {
    stdio: ['ignore', output, output],
  });
  closeSync(output);
  const ended = new Promise((resolve) => engine.once('close', resolve));
  return {
    signal: (signal: 'SIGSTOP' | 'SIGCONT') => void engine.kill(signal),
    end: async () => {
      engine.kill();
      const timeout = setTimeout(() => engine.kill('SIGKILL'), stopTimeoutMs);
      await ended;
      clearTimeout(timeout);
    },
  };
}

async function waitForEngine(machine: Machine) {
  for (const deadline = Date.now() + startTimeoutMs; ; await new Promise((resolve) => setTimeout(resolve, 100))) {
    try {
      return (await connectEngine(addressOf(machine))).docker;
    } catch (thrown) {
      if (Date.now() < deadline) continue;
      const lastLines = readFileSync(outputOf(machine), 'utf8').split('\n').slice(-20);
      throw new Error(`${thrown}\n${lastLines.join('\n')}`, { cause: thrown });
    }
  }
}

function shell(command: string): void {
  execFileSync('sh', ['-c', command], { stdio: ['ignore', 'ignore', 'pipe'] });
}

function tryShell(command: string): void {
  try {
    shell(command);
  } catch {
    // There was nothing to remove.
  }
}

function execInNamespace(machine: string, command: string): void {
  execFileSync('nsenter', [`--net=/run/netns/${machine}`, 'sh', '-c', command], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
}
