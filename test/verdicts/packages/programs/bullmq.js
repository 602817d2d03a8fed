import { Queue, QueueEvents, Worker } from 'bullmq';
import { Redis } from 'ioredis';

const connection = new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null });
const queue = new Queue('mails', { connection });
const events = new QueueEvents('mails', { connection });
await events.waitUntilReady();
async function send({ data, attemptsMade }) {
  if (data === 2 && attemptsMade === 0) {
    throw new Error('try again');
  }
  return `mail ${data} after ${attemptsMade} failures`;
}
const worker = new Worker('mails', send, { connection, concurrency: 2 });
const jobs = await Promise.all([1, 2, 3].map((data) => queue.add('mail', data, { attempts: 2, delay: 100 * data })));
console.log(await Promise.all(jobs.map((job) => job.waitUntilFinished(events))));
for (const each of [worker, events, queue]) {
  await each.close();
}
await connection.quit();
