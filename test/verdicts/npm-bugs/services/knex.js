import Knex from 'knex';
import { serve } from './serve.js';

const knex = Knex({ client: 'pg', connection: 'postgres://postgres@db/postgres' });
async function add({ set, element }) {
  const trx = await knex.transaction();
  try {
    await trx('items').insert({ name: set, element });
    await trx.commit();
    if (process.env.LIB === 'fixed') await trx.executionPromise; // the workaround, which mikro-orm#1177 adopted
  } catch (error) {
    await trx.rollback();
    throw error;
  }
}
serve({ add, read: ({ set }) => knex('items').where({ name: set }).pluck('element') });
