import { DataTypes, Sequelize } from 'sequelize';

const db = new Sequelize(process.env.DATABASE_URL, { logging: false });
const Item = db.define('item', { amount: DataTypes.INTEGER });
await db.sync();
await Promise.all([1, 2, 3].map((amount) => Item.create({ amount })));
await db.transaction((transaction) => Item.increment('amount', { where: {}, transaction }));
console.log(await Item.sum('amount'), (await Item.findOrCreate({ where: { amount: 9 } }))[1]);
await db.close();
