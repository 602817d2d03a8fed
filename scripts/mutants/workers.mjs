// Keeps warm processes that simulate runs with any set of mutants switched on, one run at a time.
// A mutant in code that runs when its module loads cannot be switched later, so each set of such
// mutants has a process of its own.

import { fork } from 'node:child_process';
import { expectedLoadMs } from '#dist/controller/spec/run-spec.js';
import { workerFlags } from '#dist/runner/simulation-pool.js';

const maxProcesses = 12;
const warmUpRuns = 3;

export class Workers {
  /** The ids of the mutants that run when their module loads. */
  moduleLevel = [];
  /** The CPU time of all runs, including replays. */
  spentS = 0;
  #build;
  #isWarm = false;
  /** By the module-level mutants that are on, least recently used first. */
  #processes = new Map();

  constructor(dist, mutants) {
    const files = new Set(mutants.flatMap(({ sites }) => sites.map(({ file }) => file)));
    this.#build = { dist, files: [...files], count: mutants.length };
  }

  /** Must precede `simulate`. Only the first call does anything. */
  async warmUp(spec) {
    if (this.#isWarm) {
      return;
    }
    const { reachedAtLoad, stderr } = await this.#processFor([]).started;
    if (reachedAtLoad === undefined) {
      throw new Error(`the build with switches does not load: ${stderr}`);
    }
    this.moduleLevel = reachedAtLoad;
    for (let run = 0; run < warmUpRuns; run++) {
      await this.simulate(spec, []);
    }
    this.#isWarm = true;
  }

  /**
   * Returns `{ outcome, anomaly, sentence, reached, events, cpuS, historySha256 }`. The outcome is
   * `valid`, `unknown`, `failed` or `too slow`. `reached` has the ids of the switches that the run
   * passed, on or off, and is absent if the process died.
   */
  async simulate(spec, on) {
    // Many times what a run of this size takes.
    const cpuLimitS = 10 + (expectedLoadMs(spec) / 1000) * (0.5 + spec.rate / 200);
    const worker = this.#processFor(on.filter((id) => this.moduleLevel.includes(id)));
    await worker.started;
    const startMs = performance.now();
    let run = await worker.call({ spec, on, cpuLimitS });

    if (run.signal === 'SIGKILL') {
      run = { outcome: 'too slow', events: 0, cpuS: cpuLimitS };
    } else if (run.outcome === undefined) {
      const sentence = /^.*error:.*$/im.exec(run.stderr)?.[0] ?? '';
      const cpuS = Math.min(cpuLimitS, (performance.now() - startMs) / 1000);
      run = { outcome: 'failed', anomaly: 'process died', sentence, events: 0, cpuS };
    }
    this.spentS += run.cpuS;
    return run;
  }

  close() {
    for (const { child } of this.#processes.values()) {
      child.kill();
    }
  }

  #processFor(onAtLoad) {
    const key = onAtLoad.toSorted().join();
    const known = this.#processes.get(key);
    const worker = known?.child.connected ? known : startProcess({ ...this.#build, onAtLoad });
    this.#processes.delete(key);
    this.#processes.set(key, worker);

    if (this.#processes.size > maxProcesses) {
      const [[oldestKey, oldest]] = this.#processes;
      oldest.child.kill();
      this.#processes.delete(oldestKey);
    }
    return worker;
  }
}

function startProcess(build) {
  const child = fork(new URL('./worker.mjs', import.meta.url), [JSON.stringify(build)], {
    execArgv: workerFlags,
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  let stderr = '';
  child.stderr.on('data', (text) => {
    stderr += text;
  });

  const died = new Promise((resolve) => child.on('close', (_, signal) => resolve({ signal, stderr })));
  const answer = () => Promise.race([died, new Promise((resolve) => child.once('message', resolve))]);
  const call = (task) => {
    // Sending fails only if the process has died, which the answer says.
    child.send(task, () => {});
    return answer();
  };
  return { child, started: answer(), call };
}
