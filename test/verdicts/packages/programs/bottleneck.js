import Bottleneck from 'bottleneck';

const limiter = new Bottleneck({ minTime: 100, maxConcurrent: 1 });
const started = performance.now();
// A real machine may be late, but never early.
for (const [place, name] of ['a', 'b', 'c'].entries()) {
  limiter.schedule(async () => console.log(name, performance.now() - started + 20 >= 100 * place));
}
