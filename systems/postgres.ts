import pg from 'pg';
import { defineSystem, type ListOperation, Refused, type RowOperation, type TestedNode } from 'raft-chaos';

const asPostgres = 'setpriv --reuid=postgres --regid=postgres --clear-groups';
const startScript = `PATH=$PATH:/usr/lib/postgresql/15/bin
[ -f /data/pg/PG_VERSION ] || { install -d -o postgres -m 700 /data/pg; ${asPostgres} initdb -D /data/pg -A trust
  echo "host all all 0.0.0.0/0 trust" >> /data/pg/pg_hba.conf; }; exec ${asPostgres} postgres -D /data/pg -k /tmp -c listen_addresses=*`;
const append = `INSERT INTO lists VALUES ($1, ARRAY[$2::int])
  ON CONFLICT (key) DO UPDATE SET list = lists.list || excluded.list`;
const createTables = `CREATE TABLE IF NOT EXISTS lists (key text PRIMARY KEY, list int[]);
  CREATE TABLE IF NOT EXISTS items (key text PRIMARY KEY, value int);
  CREATE TABLE IF NOT EXISTS indexed_items (key text PRIMARY KEY, value int);
  CREATE INDEX IF NOT EXISTS by_value ON indexed_items (value)`;

async function connect({ host, port }: TestedNode): Promise<pg.Client> {
  const client = new pg.Client({ host, port, user: 'postgres' });
  await client.connect();
  return client;
}

async function query(node: TestedNode, sql: string) {
  const client = await connect(node);
  return await client.query(sql).finally(() => client.end());
}

/**
 * A single PostgreSQL server. Each isolation level must provide the guarantees in PostgreSQL's
 * documentation.
 */
export default defineSystem({
  name: 'postgres',
  options: {
    version: { summary: 'a conda-forge version, or debian', default: 'debian' },
    isolation: { summary: 'read-committed, repeatable-read or serializable', default: 'serializable' },
    model: { summary: 'the consistency model to check, if not the documented one', default: 'documented' },
    synchronous_commit: { summary: 'whether commits wait for the disk', default: 'on', values: ['on', 'off'] },
  },
  image: ({ version }) =>
    version === 'debian'
      ? { packages: ['postgresql-15'] }
      : { conda: [`postgresql=${version}`], run: ['useradd --system postgres'] },
  command: (_, { options }) => ['sh', '-c', `${startScript} -c synchronous_commit=${options.synchronous_commit}`],
  nodes: 1,
  port: 5432,
  survives: ['kill', 'pause', 'power', 'disk:fault=slow', 'clock'],
  keepFiles: /^$/,
  guarantees: ({ isolation, model }) => {
    const documented = isolation === 'repeatable-read' ? 'snapshot-isolation' : isolation;
    const checked = model === 'documented' ? documented : model;
    return { append: checked, predicates: checked, 'indexed-predicates': checked };
  },
  ready: { cluster: ([node]) => query(node!, createTables) },
  version: async (node) => (await query(node, 'SHOW server_version')).rows[0].server_version,
  clients: {
    append: (node, { options }) => transactionClient(node, options.isolation, performOnList),
    predicates: (node, { options }) => transactionClient(node, options.isolation, performOnRows('items', 'key')),
    // No index has this expression, which leaves that of the values.
    'indexed-predicates': (node, { options }) =>
      transactionClient(node, options.isolation, performOnRows('indexed_items', "key || ''")),
  },
});

async function performOnList(client: pg.Client, [f, key, value]: ListOperation): Promise<ListOperation> {
  if (f === 'append') {
    return client.query(append, [key, value]).then(() => [f, key, value]);
  }
  const { rows } = await client.query('SELECT list FROM lists WHERE key = $1', [key]);
  return [f, key, rows[0]?.list ?? null];
}

function performOnRows(table: string, rangeKey: string) {
  const inRanges = `${rangeKey} >= $1 AND ${rangeKey} < $2 AND value >= $3 AND value < $4`;
  return async (client: pg.Client, operation: RowOperation): Promise<RowOperation> => {
    const [f, key, value] = operation;
    if (f === 'rp') {
      // The planner would rather scan so small a table.
      await client.query('SET LOCAL enable_seqscan = off');
      const { rows } = await client.query(`SELECT * FROM ${table} WHERE ${inRanges}`, [...key.key, ...key.value]);
      return [f, key, rows.map((row) => [row.key, row.value])];
    }
    if (f === 'r') {
      return [f, key, (await client.query(`SELECT * FROM ${table} WHERE key = $1`, [key])).rows[0]?.value ?? null];
    }
    if (f === 'delete') {
      return [f, key, (await client.query(`DELETE FROM ${table} WHERE key = $1`, [key])).rowCount === 1];
    }
    await client.query(`INSERT INTO ${table} VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = $2`, [key, value]);
    return operation;
  };
}

async function transactionClient<Operation>(
  node: TestedNode,
  isolation: string,
  perform: (client: pg.Client, operation: Operation) => Promise<Operation>,
) {
  const client = await connect(node);
  const transact = async (operations: readonly Operation[]) => {
    try {
      await client.query(`BEGIN ISOLATION LEVEL ${isolation.replace('-', ' ')}`);
      const results = [];
      for (const operation of operations) {
        results.push(await perform(client, operation));
      }
      await client.query('COMMIT');
      return results;
    } catch (error) {
      // Errors of class 40 mean that PostgreSQL has rolled back the transaction. After any other
      // error it may have been committed.
      if (!(error instanceof pg.DatabaseError && error.code?.startsWith('40'))) {
        throw error;
      }
      await client.query('ROLLBACK');
      throw new Refused(error.message, error.code);
    }
  };
  return { transact, close: () => client.end() };
}
