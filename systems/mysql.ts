import { defineSystem } from 'raft-chaos';
import mariadb from './mariadb.ts';

const server = 'mysqld --no-defaults --user=mysql --datadir=/data/mysql';
const startScript = `exec ${server} --socket=/tmp/socket --pid-file=/tmp/pid --mysqlx=OFF --skip-name-resolve --skip-log-bin --init-file=/etc/tester.sql`;

/**
 * A single MySQL server, from conda-forge, with the clients of MariaDB. With repeatable read it
 * loses updates.
 */
export default defineSystem<string>({
  ...mariadb,
  name: 'mysql',
  options: {
    version: { summary: 'the server version', default: '8.0.32' },
    isolation: { summary: 'read-committed, repeatable-read or serializable', default: 'repeatable-read' },
  },
  // Creating the data directory takes longer than most runs, so the image has it.
  image: ({ version }) => ({
    conda: [`mysql-server=${version}`],
    run: ['useradd --system mysql', `${server} --initialize-insecure`],
  }),
  command: () => ['sh', '-c', startScript],
});
