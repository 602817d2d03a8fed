// Measures how much a command tries in Docker, and who uses the CPU. It needs an idle Linux machine
// with a local engine. Elections and snapshots are counted in the logs of hashicorp/raft.
//
//   node bench/docker/night.mjs CHECKOUT FOLDER [ARGUMENTS...]
//
// CHECKOUT is a built clone, which may be at an older commit. FOLDER is a new folder for the runs.
// By default, the command is a nightly run of ten minutes on hashicorp/raft.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import Docker from 'dockerode';
import { loadRun } from '../../test/verdicts/track-record/match.mjs';

const defaultCommand = 'nightly --system examples/rafts/hashicorp-raft/system.ts --budget 10m --seed 1';
const [checkout, folder, ...given] = process.argv.slice(2);
const args = given.length > 0 ? given : defaultCommand.split(' ');
const ticksPerSecond = 100;
const sum = (numbers) => numbers.reduce((total, each) => total + Number(each), 0);

/**
 * The files with a container's CPU time, for each cgroup layout.
 *
 * @returns {[path: string, unitsPerSecond: number][]}
 */
const usageFiles = (id) => [
  [`/sys/fs/cgroup/cpuacct/${id}/cpuacct.usage`, 1e9],
  [`/sys/fs/cgroup/${id}/cpu.stat`, 1e6],
  [`/sys/fs/cgroup/system.slice/docker-${id}.scope/cpu.stat`, 1e6],
];

/** Returns 0 for a container that is not running. */
function containerCpuS(id) {
  try {
    const [file, unitsPerSecond] = usageFiles(id).find(([path]) => existsSync(path));
    return Number(/\d+/.exec(readFileSync(file, 'utf8'))) / unitsPerSecond;
  } catch {
    return 0;
  }
}

function machineCpuS() {
  const [, user, nice, system, , , irq, softirq] = readFileSync('/proc/stat', 'utf8').split(/\s+/);
  return sum([user, nice, system, irq, softirq]) / ticksPerSecond;
}

async function measureCpu() {
  const beforeS = machineCpuS();
  const output = [args[0] === 'nightly' ? '--nightly-dir' : '--runs-dir', resolve(folder)];
  const child = spawn(process.execPath, ['dist/cli/main.js', ...args, ...output], { cwd: checkout, stdio: 'inherit' });
  const cpuS = { agents: 0, nodes: 0 };
  const lastS = new Map();
  const docker = new Docker();
  while (child.exitCode === null && child.signalCode === null) {
    const containers = await docker.listContainers({ all: true, filters: { label: ['raft-chaos.role'] } });
    for (let sample = 0; sample < 5; sample++) {
      for (const { Id, Labels } of containers) {
        // A restart resets a container's counter.
        const [previousS, currentS] = [lastS.get(Id) ?? 0, containerCpuS(Id)];
        const group = Labels['raft-chaos.role'] === 'node' ? 'nodes' : 'agents';
        cpuS[group] += currentS < previousS ? currentS : currentS - previousS;
        lastS.set(Id, currentS);
      }
      await sleep(400);
    }
  }
  assert(cpuS.nodes > 0, "the containers' cgroups were not found: add their path to `usageFiles`");
  const times = readFileSync('/proc/self/stat', 'utf8').split(' ').slice(13, 17);
  const controller = sum(times.slice(2)) / ticksPerSecond;
  const engineAndKernel = machineCpuS() - beforeS - sum(times) / ticksPerSecond - cpuS.agents - cpuS.nodes;
  return { controller, ...cpuS, engineAndKernel };
}

/** A stuck node may install the same snapshot a thousand times, which counts once. */
function countInstalled(log) {
  const precedingTexts = log.split('Installed remote snapshot').slice(0, -1);
  return new Set(precedingTexts.map((text) => text.match(/snapshots\/\d+-\d+(?=-\d+\.tmp)/g)?.at(-1))).size;
}

function countRun(runFolder) {
  const { valid, faults = [] } = JSON.parse(readFileSync(join(runFolder, 'results.json'), 'utf8'));
  const { nodes, logOf } = loadRun(runFolder);
  const effective = faults.filter((fault) => fault.effective);
  const requests = effective.filter(({ nemesis }) => ['action', 'transfer', 'membership'].includes(nemesis));
  return {
    runs: 1,
    invalid: valid === false,
    unknown: typeof valid !== 'boolean',
    effectiveFaults: effective.length,
    withoutOperatorRequests: effective.length - requests.length,
    elections: nodes.map(logOf).join('').split('entering leader state').length - 1,
    installedSnapshots: sum(nodes.map(logOf).map(countInstalled)),
  };
}

const cpuS = await measureCpu();
const runs = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  .filter((path) => basename(path) === 'results.json' && !path.includes('latest'))
  .map((path) => join(folder, dirname(path)))
  .filter((runFolder) => existsSync(join(runFolder, 'nodes')))
  .map(countRun);
const counts = Object.fromEntries(Object.keys(runs[0]).map((key) => [key, sum(runs.map((run) => run[key]))]));
const harnessCpuMsPerFault = (1000 * (cpuS.controller + cpuS.agents)) / counts.effectiveFaults;
const rounded = (_, value) => (typeof value === 'number' ? Number(value.toFixed(1)) : value);
process.stdout.write(`${JSON.stringify({ ...counts, cpuS, harnessCpuMsPerFault }, rounded)}\n`);
