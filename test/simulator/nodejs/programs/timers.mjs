import { EventEmitter, on, once } from 'node:events';
import { setTimeout as sleep, setInterval as ticks, setImmediate as turn } from 'node:timers/promises';
import { promisify } from 'node:util';
import { say, wait } from './say.mjs';

export async function runsCallbacksInOrder() {
  await sleep(5);
  setTimeout(() => say('timeout', 'fires'), 5);
  setImmediate(() => {
    say('order', 'immediate');
    setImmediate(() => say('order', 'immediate of an immediate'));
    process.nextTick(() => say('order', 'tick of an immediate'));
    void Promise.resolve().then(() => say('order', 'promise of an immediate'));
  });
  setImmediate(() => say('order', 'second immediate'));
  process.nextTick(() => {
    say('order', 'tick');
    process.nextTick(() => say('order', 'tick of a tick'));
    queueMicrotask(() => say('order', 'microtask of a tick'));
  });
  void Promise.resolve()
    .then(() => say('order', 'promise'))
    .then(() => say('order', 'second promise'));
  queueMicrotask(() => say('order', 'microtask'));
  say('order', 'code');
  await sleep(20);
  // On a busy machine the time may be over before the last callbacks.
  await turn();
  await turn();
}

export async function runsTicksBetweenTimers() {
  for (const name of ['a', 'b', 'c']) {
    setTimeout(() => {
      say('timers', name);
      process.nextTick(() => say('timers', `tick of ${name}`));
      void Promise.resolve().then(() => say('timers', `promise of ${name}`));
    }, 10);
  }
  await wait(30);
}

export async function clearsTimers() {
  const later = setTimeout(() => say('timers', 'never'), 10);
  const immediate = setImmediate(() => say('timers', 'never'));
  setImmediate(() => say('timers', 'immediate'));
  clearImmediate(immediate);
  setTimeout(() => clearTimeout(later), 5);
  const byNumber = setTimeout(() => say('timers', 'never'), 5);
  clearTimeout(Number(byNumber));
  const byText = setTimeout(() => say('timers', 'never'), 5);
  clearTimeout(String(Number(byText)));
  for (const nothing of [undefined, null, {}, 'x', 123_456]) {
    clearTimeout(nothing);
  }
  let count = 0;
  await new Promise((resolve) => {
    const repeated = setInterval(() => {
      count += 1;
      say('interval', count);
      setTimeout(() => say('interval', `timeout of ${count}`), 5);
      if (count < 3) {
        return;
      }
      clearInterval(repeated);
      resolve();
    }, 5);
  });
  await wait(20);
}

export async function refreshesTimers() {
  const timer = setTimeout((word) => say('timer', word), 60, 'fires');
  say('timer', timer.hasRef(), timer.unref().hasRef(), timer.ref() === timer, timer.constructor.name);
  await wait(30);
  say('timer', timer.refresh() === timer);
  await wait(40);
  say('timer', 'not yet');
  await wait(60);
  timer.refresh();
  await wait(90);
  timer.close();
  timer.refresh();
  await wait(80);
}

export async function refusesWrongCallbacks() {
  for (const call of [setTimeout, setInterval, setImmediate, queueMicrotask, process.nextTick]) {
    try {
      call('text');
    } catch (error) {
      say(call.name, error);
    }
  }
}

export async function waitsByPromises() {
  say('promises', await sleep(5, 'timeout'), await turn('immediate'), await promisify(setTimeout)(1, 'promisified'));
  let count = 0;
  for await (const value of ticks(2, 'tick')) {
    say('promises', value);
    count += 1;
    if (count === 2) {
      break;
    }
  }
  const controller = new AbortController();
  const waiting = sleep(1000, null, { signal: controller.signal });
  controller.abort(new Error('reason'));
  await waiting.catch((error) => say('aborted', error, error.cause));
  await turn(null, { signal: controller.signal }).catch((error) => say('aborted', error));
}

export async function abortsInTime() {
  const startMs = Date.now();
  const signal = AbortSignal.timeout(30);
  say('signal', signal.aborted);
  await Promise.race([once(signal, 'abort'), sleep(500)]);
  say('signal', signal.aborted, signal.reason.name, signal.reason.message, Date.now() - startMs >= 29);
  const any = AbortSignal.any([AbortSignal.timeout(5), new AbortController().signal]);
  await Promise.race([once(any, 'abort'), sleep(500)]);
  say('any', any.aborted, any.reason?.name);
}

export async function waitsForEvents() {
  const emitter = new EventEmitter();
  setTimeout(() => emitter.emit('news', 1, 2), 1);
  say('events', ...(await once(emitter, 'news')));
  setTimeout(() => emitter.emit('error', new Error('broken')), 1);
  await once(emitter, 'news').catch((error) => say('events', error));
  const controller = new AbortController();
  setTimeout(() => controller.abort(), 1);
  await once(emitter, 'news', { signal: controller.signal }).catch((error) => say('events', error));
  setImmediate(() => {
    emitter.emit('news', 'a');
    emitter.emit('news', 'b');
    emitter.emit('end');
  });
  for await (const [value] of on(emitter, 'news', { close: ['end'] })) {
    say('events', value);
    if (value === 'b') {
      break;
    }
  }
}

export async function tellsTheTime() {
  const [startMs, startNs, start] = [Date.now(), process.hrtime.bigint(), performance.now()];
  await sleep(50);
  const near = (value) => value >= 49 && value < 10_000;
  say('time', near(Date.now() - startMs), near(Number(process.hrtime.bigint() - startNs) / 1e6));
  say(
    'time',
    near(performance.now() - start),
    Math.abs(performance.timeOrigin + performance.now() - Date.now()) < 1000,
  );
  say('time', new Date() instanceof Date, typeof Date(), new Date(0).toISOString(), Date.UTC(2000, 0));
  const [earlierNs, earlierMs] = [process.hrtime.bigint(), performance.now()];
  say('time', earlierNs < process.hrtime.bigint(), earlierMs < performance.now());
  while (performance.now() < earlierMs + 60) {}
  const afterSpinMs = performance.now();
  await sleep(55);
  say('time', near(performance.now() - afterSpinMs));
  class Day extends Date {}
  say('time', new Day(5).getTime(), new Day() instanceof Day, Object.prototype.toString.call(new Date()));
}

export function sharesOneClock() {
  const startMs = Date.now();
  const cell = new Int32Array(new SharedArrayBuffer(4));
  say('wait', Atomics.wait(cell, 0, 1), Atomics.wait(cell, 0, 0, 20), Date.now() - startMs >= 19);
  say('file', Math.abs(new File([], 'a').lastModified - Date.now()) < 10_000, new File([], 'a').constructor === File);
  say('date', new Date().constructor === Date);
}

export async function measures() {
  const show = (entries) => entries.map(({ name, startTime, duration }) => `${name} ${startTime}+${duration}`).join();
  const observed = new Promise((resolve) => new PerformanceObserver(resolve).observe({ entryTypes: ['measure'] }));
  performance.mark('b', { startTime: 7 });
  performance.mark('a', { startTime: 2 });
  performance.measure('between', 'a', 'b');
  performance.measure('before', { end: 'b', duration: 1 });
  performance.measure('after', { start: 'b', duration: 3 });
  say('entries', show(performance.getEntriesByType('mark')), show(performance.getEntriesByName('after')));
  say('observer', show((await observed).getEntries()));
  performance.clearMarks('a');
  try {
    performance.measure('cleared', 'a');
  } catch (error) {
    say('entries', error, typeof performance.measure('until now', 'b').duration);
  }
}
