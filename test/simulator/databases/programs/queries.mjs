// What the programs that query the server `db` have in common.
import pg from 'pg';

export const connect = async (options = {}) => {
  const client = new pg.Client({ host: 'db', user: 'postgres', ...options });
  client.on('error', () => undefined);
  await client.connect();
  return client;
};
export const say = (what, value) => console.log(`${what}: ${JSON.stringify(value)}`);
export const oneOf = async (client, text, values) => Object.values((await client.query(text, values)).rows[0])[0];
