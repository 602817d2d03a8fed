import Koa from 'koa';

const app = new Koa();
app.use(async (context, next) => {
  await next();
  context.set('x-path', context.path);
});
app.use(async (context) => {
  context.body = { query: context.query };
});
app.listen(3000, async () => {
  const response = await fetch('http://127.0.0.1:3000/a?b=1');
  console.log(response.headers.get('x-path'), await response.json());
  process.exit();
});
