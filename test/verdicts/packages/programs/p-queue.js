import { setTimeout } from 'node:timers/promises';
import PQueue from 'p-queue';

const queue = new PQueue({ concurrency: 2, timeout: 500 });
const work = (name, ms) => queue.add(() => setTimeout(ms, name)).then(console.log, ({ name }) => console.log(name));
await Promise.all([work('slow', 200), work('quick', 50), work('next', 50), work('stuck', 2000)]);
process.exit();
