import PgBoss from 'pg-boss';

const boss = new PgBoss(process.env.DATABASE_URL).on('error', console.log);
await boss.start();
await boss.createQueue('mails');
for (let number = 1; number <= 6; number++) {
  await boss.send('mails', { number });
}
const done = [];
await new Promise((finished) => {
  const work = async ([{ data }]) => void (done.push(data.number) === 6 && finished());
  for (let worker = 0; worker < 3; worker++) {
    void boss.work('mails', { pollingIntervalSeconds: 0.5 }, work);
  }
});
await boss.stop();
console.log(done.sort());
