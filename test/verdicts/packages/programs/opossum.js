import CircuitBreaker from 'opossum';

let works = false;
const call = async () => {
  if (works) {
    return 'answer';
  }
  throw new Error('no answer');
};
const breaker = new CircuitBreaker(call, { volumeThreshold: 2, resetTimeout: 300 });
for (const event of ['open', 'halfOpen', 'close']) {
  breaker.on(event, () => console.log(event));
}
const fire = () => breaker.fire().then(console.log, ({ message }) => console.log(message));
await fire();
await fire();
await fire();
works = true;
breaker.once('halfOpen', async () => {
  await fire();
  process.exit();
});
