// Concurrent SQL that is hard to simulate. probes.txt has what this prints on Node.js with an ordinary PostgreSQL 15 server.
import { connect, say } from './queries.mjs';

const oneOf = async (client, sql, values) => Object.values((await client.query(sql, values)).rows[0] ?? {})[0];
const sleep = (ms) => new Promise((r) => setTimeout(r, ms));
let open = [];
const client = async (options) => {
  const opened = await connect(options);
  open.push(opened);
  return opened;
};
const how = (p) =>
  p.then(
    (r) => (typeof r === 'object' && r?.command ? r.command : (r ?? 'ok')),
    (e) => `error ${e.code ?? e.message}`,
  );
const soon = (p, ms = 300) => Promise.race([how(p), sleep(ms).then(() => 'waits')]);
const txn = async (c, steps, begin = 'BEGIN') => {
  await c.query(begin);
  try {
    await steps();
    return (await c.query('COMMIT')).command;
  } catch (e) {
    await c.query('ROLLBACK').catch(() => {});
    return `error ${e.code}`;
  }
};
// Two clients each read v, wait, and write v + 1. The result is v: 1 means a lost update.
const race = (before, begin) => async (a, b, w) => {
  const r = await Promise.all(
    [a, b].map((c) =>
      txn(
        c,
        async () => {
          if (before) {
            await c.query(before);
          }
          const v = await oneOf(c, 'select v from t where k=1');
          await sleep(100);
          await c.query('update t set v=$1 where k=1', [v + 1]);
        },
        begin,
      ),
    ),
  );
  return [r.sort(), await oneOf(w, 'select v from t where k=1')];
};
const cases = {
  'rmw plain': race(),
  'rmw after audit insert': race(`insert into log values ('x')`),
  'rmw after SET LOCAL': race(`set local statement_timeout = '5s'`),
  'rmw after set_config (RLS)': race(`select set_config('app.tenant', 'a', true)`),
  'rmw after SET TRANSACTION': race(`set transaction isolation level read committed`),
  'rmw after SAVEPOINT': race(`savepoint s`),
  'rmw repeatable read': race(null, 'BEGIN ISOLATION LEVEL REPEATABLE READ'),
  'rmw under advisory xact lock': race(`select pg_advisory_xact_lock(1)`),
  'rmw under a lock that a function takes': race(`select lock_row(1)`),
  'rmw under LOCK TABLE in a function': race(`select lock_all()`),
  async 'check-then-insert'(a, b, w) {
    await Promise.all(
      [a, b].map((c) =>
        txn(c, async () => {
          const n = await oneOf(c, `select count(*)::int from log`);
          await sleep(100);
          if (n === 0) {
            await c.query(`insert into log values ('x')`);
          }
        }),
      ),
    );
    return oneOf(w, 'select count(*)::int from log');
  },
  async 'FOR UPDATE of a missing row'(a, b, w) {
    await Promise.all(
      [a, b].map((c) =>
        txn(c, async () => {
          const n = (await c.query(`select * from log for update`)).rowCount;
          await sleep(100);
          if (n === 0) {
            await c.query(`insert into log values ('x')`);
          }
        }),
      ),
    );
    return oneOf(w, 'select count(*)::int from log');
  },
  async 'write skew, repeatable read'(a, b, w) {
    await Promise.all(
      [a, b].map((c, i) =>
        txn(
          c,
          async () => {
            const n = await oneOf(c, `select sum(v)::int from t`);
            await sleep(100);
            if (n === 0) {
              await c.query(`update t set v=1 where k=$1`, [i + 1]);
            }
          },
          'BEGIN ISOLATION LEVEL REPEATABLE READ',
        ),
      ),
    );
    return oneOf(w, 'select sum(v)::int from t');
  },
  async 'write skew, serializable'(a, b) {
    return (
      await Promise.all(
        [a, b].map((c, i) =>
          txn(
            c,
            async () => {
              const n = await oneOf(c, `select sum(v)::int from t`);
              await sleep(100 + 50 * i);
              await c.query(`update t set v=$2 where k=$1`, [i + 1, n + 1]);
            },
            'BEGIN ISOLATION LEVEL SERIALIZABLE',
          ),
        ),
      )
    ).sort();
  },
  async 'INSERT WHERE NOT EXISTS, 300 pairs: duplicates?'(a, b, w) {
    for (let i = 0; i < 300; i++) {
      await Promise.all(
        [a, b].map((c) =>
          c.query(`insert into log select $1::text where not exists (select from log where x=$1)`, [i]),
        ),
      );
    }
    return (await oneOf(w, 'select count(*)::int from log')) > 300;
  },
  async 'UPDATE = (subselect)+1, 300 pairs: lost?'(a, b, w) {
    for (let i = 0; i < 300; i++) {
      await Promise.all([a, b].map((c) => c.query(`update t set v=(select v from t where k=1)+1 where k=1`)));
    }
    return (await oneOf(w, 'select v from t where k=1')) < 600;
  },
  async deadlock(a, b) {
    return (
      await Promise.all(
        [
          [a, 1, 2],
          [b, 2, 1],
        ].map(([c, x, y]) =>
          txn(c, async () => {
            await c.query('update t set v=1 where k=$1', [x]);
            await sleep(100);
            await c.query('update t set v=1 where k=$1', [y]);
          }),
        ),
      )
    ).sort();
  },
  async 'SKIP LOCKED'(a, b) {
    await a.query('begin');
    await a.query('select k from t order by k for update skip locked limit 1');
    return soon(oneOf(b, 'select k from t order by k for update skip locked limit 1'));
  },
  async NOWAIT(a, b) {
    await a.query('begin');
    await a.query('select k from t for update');
    return soon(b.query('select k from t for update nowait'));
  },
  async 'second connection inside a transaction'(a, b) {
    return txn(a, async () => {
      await a.query('update t set v=1 where k=1');
      await b.query(`insert into log values ('audit')`);
    });
  },
  async 'savepoint after an error, with a bystander'(a, b, w) {
    const seen = [];
    await a.query('begin');
    await a.query(`insert into log values ('kept')`);
    await a.query('savepoint s');
    seen.push(await how(a.query('insert into t values (1, 0)')));
    await soon(b.query('select 1'), 50);
    seen.push(await how(a.query('rollback to savepoint s')), await how(a.query('commit')));
    return [seen, await oneOf(w, 'select count(*)::int from log')];
  },
  async 'tenant set by a function, with a bystander'(a, b) {
    await a.query('begin');
    await a.query(`select set_tenant('a')`);
    await soon(b.query('select 1'), 50);
    return oneOf(a, `select current_setting('app.tenant', true)`);
  },
  async 'session tenant set by a function leaks?'(a, b) {
    await a.query(`select set_session_tenant('a')`);
    return oneOf(b, `select coalesce(current_setting('app.tenant', true), '')`);
  },
  async 'notify by a function, with a bystander'(a, b, w) {
    let n = 0;
    w.on('notification', () => n++);
    await w.query('listen c');
    await a.query('begin');
    await a.query('select tell()');
    await soon(b.query('select 1'), 50);
    await a.query('commit');
    await sleep(100);
    return n;
  },
  async 'notify at commit only'(a, _, w) {
    let n = 0;
    w.on('notification', () => n++);
    await w.query('listen c');
    await a.query('begin');
    await a.query('notify c');
    await sleep(100);
    const early = n;
    await a.query('commit');
    await sleep(100);
    return [early, n];
  },
  async 'advisory lock waits after SET LOCAL'(a, b) {
    await a.query('select pg_advisory_lock(7)');
    await b.query('begin');
    await b.query(`set local lock_timeout='5s'`);
    return soon(b.query('select pg_advisory_xact_lock(7)'));
  },
  async 'advisory lock with lock_timeout'(a, b) {
    await a.query('select pg_advisory_lock(7)');
    await b.query(`set lock_timeout='100ms'`);
    return soon(b.query('select pg_advisory_lock(7)'), 1000);
  },
  async try_advisory_xact_lock(a, b) {
    await a.query('begin');
    await a.query('select pg_try_advisory_xact_lock(7)');
    return soon(oneOf(b, 'select pg_try_advisory_xact_lock(7)::text'));
  },
  async 'statement_timeout on a row lock'(a) {
    const b = await client({ statement_timeout: 100 });
    await a.query('begin');
    await a.query('update t set v=1');
    return soon(b.query('update t set v=2'), 1000);
  },
  async 'statement_timeout on pg_sleep'() {
    const b = await client({ statement_timeout: 100 });
    return soon(b.query('select pg_sleep(0.5)'), 2000);
  },
  async 'idle_in_transaction timeout of 200 ms'() {
    const a = await client({ idle_in_transaction_session_timeout: 200 });
    await a.query('begin');
    await a.query('update t set v=1');
    await sleep(600);
    return (await how(a.query('commit'))).slice(0, 6);
  },
  async 'now() stands in a transaction'(a, b) {
    await a.query('begin');
    const t = await oneOf(a, 'select now()::text');
    await sleep(50);
    await b.query('select 1');
    return t === (await oneOf(a, 'select now()::text'));
  },
  async 'now() follows the clock'(a) {
    await sleep(1000);
    return Math.abs((await oneOf(a, 'select now()')) - Date.now()) < 200;
  },
  async 'age(now()) is under a day'(a) {
    return oneOf(a, `select abs(extract(epoch from age(now()))) < 86400`);
  },
  async 'ids commit out of order'(a, b, w) {
    await a.query('begin');
    await a.query('insert into s default values');
    await soon(b.query('insert into s default values'), 100);
    return soon(oneOf(w, 'select array_agg(id)::text from s'));
  },
  async pg_terminate_backend(a, b) {
    const pid = await oneOf(a, 'select pg_backend_pid()');
    await how(b.query('select pg_terminate_backend($1)', [pid]));
    await sleep(100);
    return (await how(a.query('select 1'))).slice(0, 6);
  },
  async 'own advisory lock in pg_locks'(a) {
    await a.query('select pg_advisory_lock(7)');
    return oneOf(
      a,
      `select count(*)::int from pg_locks where locktype='advisory' and objid=7 and pid=pg_backend_pid()`,
    );
  },
  async 'SQL PREPARE in two sessions'(a, b) {
    await a.query('prepare p as select 1');
    const r = await how(b.query('prepare p as select 1'));
    await a.query('deallocate all');
    return r;
  },
  async 'DISCARD ALL frees the lock of another?'(a, b, w) {
    await a.query('select pg_advisory_lock(7)');
    await b.query('discard all');
    return oneOf(w, 'select pg_try_advisory_lock(7)');
  },
};
const setUp = `drop table if exists t, log, s; create table t (k int primary key, v int); insert into t values (1,0),(2,0); create table log (x text); create table s (id serial);
  create or replace function lock_row(k int) returns void language sql as 'select pg_advisory_xact_lock(k)';
  create or replace function lock_all() returns void language plpgsql as 'begin lock table t in share row exclusive mode; end';
  create or replace function set_tenant(n text) returns text language sql as $$ select set_config('app.tenant', n, true) $$;
  create or replace function set_session_tenant(n text) returns text language sql as $$ select set_config('app.tenant', n, false) $$;
  create or replace function tell() returns void language sql as $$ select pg_notify('c', '') $$`;
for (const [name, run] of Object.entries(cases)) {
  await (await client()).query(setUp);
  const result = await run(await client(), await client(), await client()).catch((e) => `threw ${e.code} ${e.message}`);
  say(name, result);
  for (const c of open) {
    c.connection.stream.destroy();
  }
  open = [];
  await sleep(200);
}
