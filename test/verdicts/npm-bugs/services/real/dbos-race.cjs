// node real/dbos-race.cjs postgres://postgres@127.0.0.1:35432     (a real PostgreSQL; no simulator)
// Two processes launch DBOS at once on an empty database. Expected: both start. Prints who failed,
// and the rows of dbos_migrations.
const { fork } = require('node:child_process');
const { once } = require('node:events');
const { DBOS } = require('@dbos-inc/dbos-sdk');
const { Client } = require('pg');

async function sql(url, text) {
  const client = new Client(url);
  await client.connect();
  return (await client.query(text).finally(() => client.end())).rows;
}
if (process.send) {
  process.on('message', async (systemDatabaseUrl) => {
    DBOS.setConfig({ name: 'race', systemDatabaseUrl, logLevel: 'error' });
    const outcome = await DBOS.launch().then(() => 'ok', (error) => error.message);
    await DBOS.shutdown().catch(() => {});
    process.send(outcome);
  });
  process.send('ready');
} else (async () => {
  const both = [0, 1].map(() => fork(__filename, { stdio: 'ignore' }));
  const ask = async (child, url) => (url && child.send(url), (await once(child, 'message'))[0]);
  await Promise.all(both.map((child) => ask(child)));
  for (let round = 0; round < 20; round++) {
    const name = `race_${process.pid}_${round}`;
    await sql(`${process.argv[2]}/postgres`, `CREATE DATABASE ${name}`);
    const url = `${process.argv[2]}/${name}`;
    const outcomes = await Promise.all(both.map((child) => ask(child, url)));
    console.log(round, JSON.stringify([outcomes, await sql(url, 'SELECT * FROM dbos.dbos_migrations')]), 'again, alone:', await ask(both[0], url));
  }
  for (const child of both) child.kill();
})();
