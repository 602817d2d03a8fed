import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { defineSystem, type ListOperation, Refused, type TestedNode } from 'raft-chaos';

const startScript = `[ -d /data/mysql ] || mariadb-install-db --user=mysql --datadir=/data/mysql --skip-test-db
exec mariadbd --user=mysql --datadir=/data/mysql --socket=/tmp/socket --pid-file=/tmp/pid --bind-address=0.0.0.0 --skip-name-resolve --init-file=/etc/tester.sql`;
const initSql = "CREATE USER IF NOT EXISTS tester@'%';\nGRANT ALL ON *.* TO tester@'%';\n";
const createTable = 'CREATE TABLE IF NOT EXISTS test.lists (name VARCHAR(20) PRIMARY KEY, list TEXT)';
const connect = ({ host, port }: TestedNode) =>
  createConnection({ host, port, user: 'tester', multipleStatements: true });

async function query(node: TestedNode, sql: string) {
  const client = await connect(node);
  return await client.query<RowDataPacket[]>(sql).finally(() => client.end());
}

/**
 * A single MariaDB server. With repeatable read it loses updates, unless the option
 * `snapshot-isolation` is ON.
 */
export default defineSystem({
  name: 'mariadb',
  image: { packages: ['mariadb-server'] },
  command: (_, { options }) => [
    'sh',
    '-c',
    `${startScript} --innodb-snapshot-isolation=${options['snapshot-isolation']}`,
  ],
  files: () => ({ '/etc/tester.sql': initSql }),
  nodes: 1,
  port: 3306,
  survives: ['kill', 'pause', 'power', 'disk:fault=slow', 'clock'],
  keepFiles: /^$/,
  options: {
    isolation: { summary: 'read-committed, repeatable-read or serializable', default: 'repeatable-read' },
    'snapshot-isolation': { summary: "the server's innodb_snapshot_isolation", default: 'OFF', values: ['ON', 'OFF'] },
  },
  guarantees: ({ isolation }) => ({
    append: isolation === 'repeatable-read' ? 'snapshot-isolation' : isolation,
  }),
  ready: { cluster: ([node]) => query(node!, `CREATE DATABASE IF NOT EXISTS test; ${createTable}`) },
  version: async (node) => (await query(node, 'SELECT VERSION() AS version'))[0][0]?.['version'],
  clients: {
    append: async (node, { options: { isolation } }) => {
      const client = await connect(node);
      const append = `INSERT INTO test.lists VALUES (?, ?) ON DUPLICATE KEY UPDATE list = CONCAT(list, ',', VALUES(list))`;
      const perform = async ([f, key, value]: ListOperation): Promise<ListOperation> => {
        if (f === 'append') {
          return client.query(append, [key, String(value)]).then(() => [f, key, value]);
        }
        const [rows] = await client.query<RowDataPacket[]>('SELECT list FROM test.lists WHERE name = ?', [key]);
        return [f, key, rows[0]?.['list'].split(',').map(Number) ?? null];
      };
      const transact = async (operations: readonly ListOperation[]) => {
        try {
          await client.query(`SET TRANSACTION ISOLATION LEVEL ${isolation.replace('-', ' ')}`);
          await client.query('START TRANSACTION');
          const results = [];
          for (const operation of operations) {
            results.push(await perform(operation));
          }
          await client.query('COMMIT');
          return results;
        } catch (error) {
          // Error 1020 means that the record has changed, 1205 a lock timeout, 1213 a deadlock.
          // After any other error the transaction may have been committed.
          if (![1020, 1205, 1213].includes((error as { errno?: number }).errno ?? 0)) {
            throw error;
          }
          await client.query('ROLLBACK');
          throw new Refused((error as Error).message, 'conflict');
        }
      };
      return { transact, close: () => client.end() };
    },
  },
});
