import 'reflect-metadata';
import { DataSource, EntitySchema } from 'typeorm';

const columns = { id: { type: 'uuid', primary: true, generated: 'uuid' }, amount: { type: Number } };
const entities = [new EntitySchema({ name: 'item', columns })];
const db = new DataSource({ type: 'postgres', url: process.env.DATABASE_URL, entities, synchronize: true });
await db.initialize();
const items = db.getRepository('item');
const saved = await Promise.all([1, 2, 3].map((amount) => items.save({ amount })));
await db.transaction((manager) => manager.increment('item', { id: saved[0].id }, 'amount', 10));
console.log(await items.sum('amount'));
await db.destroy();
