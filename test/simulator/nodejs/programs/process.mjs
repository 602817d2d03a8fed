// Each of these programs runs in a separate process, because some exit.
import { writeSync } from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { say } from './say.mjs';

process.on('exit', (status) => say('exit', status, process.exitCode));

export async function catchesErrors() {
  process.on('uncaughtExceptionMonitor', (error, origin) => say('monitor', error, origin));
  process.on('uncaughtException', (error, origin) => say('handler', error, origin));
  setTimeout(() => {
    process.nextTick(() => say('timer', 'tick'));
    throw new Error('in a timer');
  });
  setTimeout(() => {
    process.nextTick(() => {
      throw new Error('in a tick');
    });
    process.nextTick(() => say('timer', 'next tick'));
  }, 5);
  setTimeout(() => void Promise.reject(new Error('rejected')), 10);
  setTimeout(() => say('timer', 'goes on'), 20);
}

export async function catchesRejections() {
  process.on('unhandledRejection', (reason, promise) => say('handler', reason, promise instanceof Promise));
  process.on('rejectionHandled', () => say('handler', 'late'));
  void Promise.reject(new Error('never handled'));
  const late = Promise.reject(new Error('handled late'));
  setTimeout(() => late.catch(() => say('catch', 'late')), 10);
  const soon = Promise.reject(new Error('handled soon'));
  process.nextTick(() => soon.catch(() => say('catch', 'soon')));
}

export async function endsWithAnError() {
  setTimeout(() => say('timer', 'never'), 100);
  setTimeout(() => {
    throw new Error('nobody catches it');
  }, 1);
}

export async function endsWithARejection() {
  setTimeout(() => say('timer', 'never'), 100);
  setTimeout(() => void Promise.reject(new Error('nobody catches it')), 1);
}

export async function exitsInAHandler() {
  process.on('uncaughtException', (error) => {
    say('handler', error);
    process.exit(3);
  });
  setTimeout(() => {
    throw new Error('the reason');
  }, 1);
  setTimeout(() => say('timer', 'never'), 50);
}

export async function failsInAHandler() {
  process.on('uncaughtException', () => {
    throw new Error('second');
  });
  setTimeout(() => {
    throw new Error('first');
  }, 1);
}

export async function endsWhenNothingIsLeft() {
  let count = 0;
  process.on('beforeExit', (status) => {
    say('before exit', status);
    count += 1;
    if (count === 1) {
      setTimeout(() => say('timer', 'once more'), 5);
    }
  });
  setInterval(() => say('interval', 'never'), 10_000).unref();
  const server = net
    .createServer((socket) => socket.end())
    .listen(0, '127.0.0.1', () => {
      const client = net.connect(server.address().port, '127.0.0.1');
      client.resume().on('close', () => {
        say('client', 'closed');
        server.close();
      });
    });
  process.exitCode = 4;
}

export async function isHeldByNothingUnreferenced() {
  const server = net
    .createServer((socket) => socket.unref())
    .listen(0, '127.0.0.1', () => {
      const client = net.connect(server.address().port, '127.0.0.1', () => {
        say('client', 'connected');
        setTimeout(() => client.unref(), 20);
      });
      server.unref();
    });
}

export async function exitsAtOnce() {
  process.on('exit', () => {
    process.nextTick(() => say('tick', 'never'));
    process.exitCode = 6;
  });
  setTimeout(() => {
    void Promise.resolve().then(() => say('promise', 'never'));
    process.exit();
  }, 1);
}

export async function handlesSignals() {
  process.on('SIGTERM', (name, number) => {
    say('handler', name, number);
    // 12 is the number of SIGUSR2.
    setTimeout(() => process.kill(process.pid, 12), 5);
  });
  process.once('SIGUSR2', (name) => {
    say('handler', name);
    clearInterval(waiting);
  });
  const waiting = setInterval(() => undefined, 1000);
  say('kill', process.kill(process.pid, 0), process.kill(process.pid, 'SIGTERM'));
  say('kill', 'before the handler');
}

export async function describesItself() {
  say('process', process.argv.length > 2, typeof process.argv0, process.execArgv.length);
  say(
    'process',
    typeof process.pid,
    typeof process.ppid,
    process.platform,
    process.version === `v${process.versions.node}`,
  );
  say('process', process.stdout.fd, process.stderr.fd, process.stdout.isTTY, process.exitCode);
  say('process', process.env.NOTHING, 'NOTHING' in process.env, typeof process.cwd(), typeof process.uptime());
  process.env.NUMBER = 5;
  say('process', typeof process.env.NUMBER, Object.prototype.toString.call(process), process instanceof Object);
  say('process', typeof process.memoryUsage().heapUsed, typeof process.memoryUsage.rss(), process.hrtime().length);
  process.stdout.write('> output: written\n', () => say('output', 'callback'));
  writeSync(1, '> output: by its number\n');
  process.on('warning', (warning) => say('warning', warning.name, warning.message, warning.code));
  process.emitWarning('careful', { type: 'OwnWarning', code: 'OWN' });
}

/** Load shedders, such as @fastify/under-pressure, take NaN for an overload. */
export async function measuresItsLoad() {
  const cpuMs = () => Object.values(os.cpus()[0].times).reduce((sum, ms) => sum + ms);
  const delay = monitorEventLoopDelay({ resolution: 5 });
  say('delay', Number.isNaN(delay.mean), delay.enable(), delay.enable());
  await sleep(1);
  const before = { loop: performance.eventLoopUtilization(), cpuMs: cpuMs() };
  for (let turn = 0; turn < 10; turn++) {
    await sleep(10);
  }
  say('delay', delay.mean > 4e6, delay.percentile(99) > 4e6, delay.disable(), delay.disable());
  delay.reset();
  await sleep(20);
  say('delay', delay.count);
  say('time', performance.eventLoopUtilization(before.loop).idle > 0, cpuMs() > before.cpuMs);
  say('usage', Object.keys(process.resourceUsage()).join());
}

export async function losesItsLastListener() {
  const listener = () => say('handler', 'never');
  process.on('uncaughtException', listener);
  say('process', process.listenerCount('uncaughtException'), process.listeners('uncaughtException')[0] === listener);
  process.off('uncaughtException', listener);
  process.exitCode = 2;
  setTimeout(() => {
    throw new TypeError('nobody catches it');
  }, 1);
}

export function exitsDespiteUnreferencedSleep() {
  void sleep(20_000, 'late', { ref: false }).then((value) => say('sleep', value));
}
