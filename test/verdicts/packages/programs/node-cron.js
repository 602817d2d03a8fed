import cron from 'node-cron';

let times = 0;
cron.schedule('* * * * * *', () => {
  times += 1;
  console.log(times, new Date().getMilliseconds() < 500);
  if (times === 2) {
    process.exit();
  }
});
