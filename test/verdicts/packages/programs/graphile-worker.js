import { EventEmitter, on } from 'node:events';
import { Logger, run } from 'graphile-worker';

const events = new EventEmitter();
const completed = on(events, 'job:complete');
const logger = new Logger(() => (level, message) => level === 'error' && console.log(message));
const done = [];
const taskList = { mail: ({ number }) => void done.push(number) };
const runner = await run({ connectionString: process.env.DATABASE_URL, concurrency: 3, taskList, logger, events });
for (let number = 1; number <= 6; number++) {
  await runner.addJob('mail', { number });
}
for (let left = 6; left > 0; left--) {
  await completed.next();
}
await runner.stop();
console.log(done.sort());
