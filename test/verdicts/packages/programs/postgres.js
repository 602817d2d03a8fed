import postgres from 'postgres';

const sql = postgres(process.env.DATABASE_URL, { max: 4 });
await sql`create table items (id serial primary key, amount int)`;
await Promise.all([1, 2, 3, 4, 5, 6].map((amount) => sql`insert into items (amount) values (${amount})`));
await sql.begin((transaction) => transaction`update items set amount = amount + 1`);
for await (const rows of sql`select amount from items order by amount`.cursor(4)) {
  console.log([...rows]);
}
console.log(await new Promise((heard) => sql.listen('news', heard, () => sql.notify('news', 'hello'))));
await sql.end();
