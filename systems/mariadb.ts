import { type Connection, createConnection, type ResultSetHeader, type RowDataPacket } from 'mysql2/promise';
import { defineSystem, type ListOperation, Refused, type RowOperation, type TestedNode } from 'raft-chaos';

const startScript = `[ -d /data/mysql ] || mariadb-install-db --user=mysql --datadir=/data/mysql --skip-test-db
exec mariadbd --user=mysql --datadir=/data/mysql --socket=/tmp/socket --pid-file=/tmp/pid --bind-address=0.0.0.0 --skip-name-resolve --init-file=/etc/tester.sql`;
const initSql = "CREATE USER IF NOT EXISTS tester@'%';\nGRANT ALL ON *.* TO tester@'%';\n";
const createTables = `CREATE DATABASE IF NOT EXISTS test;
  CREATE TABLE IF NOT EXISTS test.lists (name VARCHAR(20) PRIMARY KEY, list TEXT);
  CREATE TABLE IF NOT EXISTS test.items (name VARCHAR(64) PRIMARY KEY, value INT, INDEX by_value (value))`;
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
  guarantees: ({ isolation }) => {
    const model = isolation === 'repeatable-read' ? 'snapshot-isolation' : isolation;
    return { append: model, predicates: model, 'indexed-predicates': model };
  },
  ready: { cluster: ([node]) => query(node!, createTables) },
  version: async (node) => (await query(node, 'SELECT VERSION() AS version'))[0][0]?.['version'],
  clients: {
    append: (node, { options }) => transactionClient(node, options.isolation, performOnList),
    predicates: (node, { options }) => transactionClient(node, options.isolation, performOnRows('PRIMARY')),
    'indexed-predicates': (node, { options }) => transactionClient(node, options.isolation, performOnRows('by_value')),
  },
});

async function performOnList(client: Connection, [f, key, value]: ListOperation): Promise<ListOperation> {
  if (f === 'append') {
    const append = `INSERT INTO test.lists VALUES (?, ?) ON DUPLICATE KEY UPDATE list = CONCAT(list, ',', VALUES(list))`;
    return client.query(append, [key, String(value)]).then(() => [f, key, value]);
  }
  const [rows] = await client.query<RowDataPacket[]>('SELECT list FROM test.lists WHERE name = ?', [key]);
  return [f, key, rows[0]?.['list'].split(',').map(Number) ?? null];
}

function performOnRows(index: string) {
  const select = `SELECT * FROM test.items FORCE INDEX (${index}) WHERE name >= ? AND name < ? AND value >= ? AND value < ?`;
  return async (client: Connection, operation: RowOperation): Promise<RowOperation> => {
    const [f, key, value] = operation;
    if (f === 'rp') {
      const [rows] = await client.query<RowDataPacket[]>(select, [...key.key, ...key.value]);
      return [f, key, rows.map((row) => [row['name'], row['value']])];
    }
    if (f === 'r') {
      const [rows] = await client.query<RowDataPacket[]>('SELECT * FROM test.items WHERE name = ?', [key]);
      return [f, key, rows[0]?.['value'] ?? null];
    }
    if (f === 'delete') {
      const [{ affectedRows }] = await client.query<ResultSetHeader>('DELETE FROM test.items WHERE name = ?', [key]);
      return [f, key, affectedRows === 1];
    }
    await client.query('INSERT INTO test.items VALUES (?, ?) ON DUPLICATE KEY UPDATE value = ?', [key, value, value]);
    return operation;
  };
}

async function transactionClient<Operation>(
  node: TestedNode,
  isolation: string,
  perform: (client: Connection, operation: Operation) => Promise<Operation>,
) {
  const client = await connect(node);
  const transact = async (operations: readonly Operation[]) => {
    try {
      await client.query(`SET TRANSACTION ISOLATION LEVEL ${isolation.replace('-', ' ')}`);
      await client.query('START TRANSACTION');
      const results = [];
      for (const operation of operations) {
        results.push(await perform(client, operation));
      }
      await client.query('COMMIT');
      return results;
    } catch (error) {
      // Error 1020 means that the record has changed, 1205 a lock timeout, 1213 a deadlock. After
      // any other error the transaction may have been committed.
      if (![1020, 1205, 1213].includes((error as { errno?: number }).errno ?? 0)) {
        throw error;
      }
      await client.query('ROLLBACK');
      throw new Refused((error as Error).message, 'conflict');
    }
  };
  return { transact, close: () => client.end() };
}
