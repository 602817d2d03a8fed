import pg from 'pg';
import { defineSystem, type ListOperation, Refused, type TestedNode } from 'raft-chaos';

const asPostgres = 'setpriv --reuid=postgres --regid=postgres --clear-groups';
const startScript = `PATH=$PATH:/usr/lib/postgresql/15/bin
[ -f /data/pg/PG_VERSION ] || { install -d -o postgres -m 700 /data/pg; ${asPostgres} initdb -D /data/pg -A trust
  echo "host all all 0.0.0.0/0 trust" >> /data/pg/pg_hba.conf; }; exec ${asPostgres} postgres -D /data/pg -k /tmp -c listen_addresses=*`;
const append = `INSERT INTO lists VALUES ($1, ARRAY[$2::int])
  ON CONFLICT (key) DO UPDATE SET list = lists.list || excluded.list`;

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
    return { append: model === 'documented' ? documented : model };
  },
  ready: { cluster: ([node]) => query(node!, 'CREATE TABLE IF NOT EXISTS lists (key text PRIMARY KEY, list int[])') },
  version: async (node) => (await query(node, 'SHOW server_version')).rows[0].server_version,
  clients: {
    append: async (node, { options: { isolation } }) => {
      const client = await connect(node);
      const perform = async ([f, key, value]: ListOperation): Promise<ListOperation> => {
        if (f === 'append') {
          return client.query(append, [key, value]).then(() => [f, key, value]);
        }
        const { rows } = await client.query('SELECT list FROM lists WHERE key = $1', [key]);
        return [f, key, rows[0]?.list ?? null];
      };
      const transact = async (operations: readonly ListOperation[]) => {
        try {
          await client.query(`BEGIN ISOLATION LEVEL ${isolation.replace('-', ' ')}`);
          const results = [];
          for (const operation of operations) {
            results.push(await perform(operation));
          }
          await client.query('COMMIT');
          return results;
        } catch (error) {
          // Errors of class 40 mean that PostgreSQL has rolled back the transaction. After any
          // other error it may have been committed.
          if (!(error instanceof pg.DatabaseError && error.code?.startsWith('40'))) {
            throw error;
          }
          await client.query('ROLLBACK');
          throw new Refused(error.message, error.code);
        }
      };
      return { transact, close: () => client.end() };
    },
  },
});
