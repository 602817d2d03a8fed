import { createServer } from 'node:http';
import { Queue, QueueEvents, Worker } from 'bullmq';
import { Redis } from 'ioredis';

const connection = { host: 'cache', maxRetriesPerRequest: null };
const redis = new Redis(connection);
const queue = new Queue('mails', { connection });
const events = new QueueEvents('mails', { connection });

/**
 * Writes a mail, which takes a second, and sends it. The list in Redis stands for the mailbox of
 * the receiver.
 */
async function sendMail({ name }) {
  await new Promise((written) => setTimeout(written, 1000));
  // The mail marks the end of the job, so nothing is awaited after it. The worker reports the end
  // on the same connection, so the mail arrives first.
  redis.rpush('mailbox', name).catch((error) => console.error(error.message));
}

const worker = new Worker('mails', sendMail, {
  connection: redis,
  concurrency: 20,
  lockDuration: 3000,
  stalledInterval: 3000,
  maxStalledCount: process.env.STALLED === 'fail' ? 0 : 1,
});
for (const emitter of [redis, queue, events, worker]) {
  emitter.on('error', () => undefined);
}

/** Sends a mail once, however often it is requested. */
async function send(key) {
  const job = await queue.add(key, null, { jobId: key });
  await job.waitUntilFinished(events);
}

createServer(async (request, response) => {
  const key = request.url.slice(1);
  try {
    const result = key === '' ? await redis.lrange('mailbox', 0, -1) : await send(key);
    response.setHeader('content-type', 'application/json').end(JSON.stringify(result ?? null));
  } catch (error) {
    response.writeHead(503).end(error.message);
  }
}).listen(process.env.PORT);
