/**
 * A service that sells seats, with invariants in its own words: an assertion inside the program,
 * and a SQL query at the end. It needs PostgreSQL.
 *
 *   npx raft-chaos run --system examples/services/seats/system.ts --backend sim --seeds 100
 *
 * It books a seat in three statements. Two buyers can get the last seat, which the workload and the
 * assertion notice. A fault between the statements takes a seat without a ticket, which only the
 * final check notices. With `--option booking=atomic`, one statement does it all.
 */
import pg from 'pg';
import { defineSystem, postgres, type TestedNode } from 'raft-chaos';

async function query({ host, port }: TestedNode, sql: string): Promise<unknown[]> {
  const client = new pg.Client({ host, port, user: 'postgres' });
  await client.connect();
  return (await client.query(sql).finally(() => client.end())).rows;
}

export default defineSystem({
  name: 'seats',
  program: './server.js',
  port: 8080,
  nodes: 3,
  dependencies: {
    db: postgres({
      sql: 'CREATE TABLE shows (name text PRIMARY KEY, seats int, free int); CREATE TABLE tickets (show text, buyer text)',
    }),
  },
  options: { booking: { summary: 'how a seat is booked', default: 'steps', values: ['steps', 'atomic'] } },
  environment: (_, { options }) => ({ DATABASE_URL: 'postgres://postgres@db/postgres', BOOKING: options.booking }),
  clients: {
    stock: (node) => ({
      create: (show, seats) => node.post('/shows', { show, seats }),
      take: (show, buyer) => node.post<boolean>('/tickets', { show, buyer }),
    }),
  },
  failurePatterns: [/^BUG: /],
  finalChecks: {
    'every taken seat has a ticket': (node) =>
      query(
        node('db'),
        'SELECT * FROM shows WHERE seats - free <> (SELECT count(*) FROM tickets WHERE show = name) ORDER BY name',
      ),
  },
});
