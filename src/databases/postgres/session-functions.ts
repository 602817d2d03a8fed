/** The file that holds the ID of the client currently being served. */
export const sessionFile = '/session';

const lockFunctions = [
  'advisory_lock',
  'advisory_xact_lock',
  'try_advisory_lock',
  'try_advisory_xact_lock',
  'advisory_unlock',
];

/** The error code raised when a request has to wait for an advisory lock. */
export const lockWaitCode = 'RC001';

/**
 * SQL that gives each client its own advisory locks and process ID, even though all clients share one PostgreSQL session. It replaces PostgreSQL's
 * built-in functions with wrappers.
 *
 * The lock wrappers rewrite each lock key: the high bits are a hash of the requested key, and the low 16 bits are the client's ID. A lock with the
 * same hash but a different ID therefore belongs to another client.
 */
export const sessionFunctions = [
  `create function pg_catalog.chaos_session() returns int8 language sql stable security definer
    as $$ select pg_read_file('${sessionFile}')::int8 $$`,
  `create function pg_catalog.chaos_held(key int8, shared bool) returns bool language sql volatile as $$
    select exists (select from pg_locks where locktype = 'advisory' and objsubid = 1
      and ((classid::int8 << 32) | objid::int8) >> 16 = key >> 16 and (objid::int8 & 65535) <> (key & 65535)
      and (not shared or mode = 'ExclusiveLock')) $$`,
  ...lockFunctions.flatMap((name) => [`pg_${name}`, `pg_${name}_shared`]).flatMap(replaced),
  `alter function pg_catalog.pg_advisory_unlock_all() rename to chaos_pg_advisory_unlock_all`,
  `create function pg_catalog.pg_advisory_unlock_all() returns void language plpgsql volatile as $$
    declare held record;
    begin
      for held in select ((classid::int8 << 32) | objid::int8) as key, mode from pg_locks
        where locktype = 'advisory' and objsubid = 1 and (objid::int8 & 65535) = chaos_session()
      loop
        -- A lock may be held several times.
        while exists (select from pg_locks where locktype = 'advisory' and mode = held.mode
          and ((classid::int8 << 32) | objid::int8) = held.key)
        loop
          exit when not case held.mode when 'ExclusiveLock' then chaos_pg_advisory_unlock(held.key)
            else chaos_pg_advisory_unlock_shared(held.key) end;
        end loop;
      end loop;
    end $$`,
  `alter function pg_catalog.pg_backend_pid() rename to chaos_pg_backend_pid`,
  `create function pg_catalog.pg_backend_pid() returns int4 language sql stable as $$ select (1000 + chaos_session())::int4 $$`,
].join(';\n');

function replaced(name: string): readonly string[] {
  const isShared = name.endsWith('_shared');
  const call = `chaos_${name}(key)`;
  const busy = `chaos_held(key, ${isShared})`;
  const body = name.includes('unlock')
    ? `return ${call};`
    : name.includes('try')
      ? `if ${busy} then return false; end if; return ${call};`
      : `if ${busy} then raise exception 'waits for an advisory lock' using errcode = '${lockWaitCode}'; end if;
         perform ${call};`;
  const returns = /try|unlock/.test(name) ? 'bool' : 'void';
  const made = (types: string, key: string): string =>
    `create function pg_catalog.${name}(${types}) returns ${returns} language plpgsql volatile as $$
      declare key int8 := ((${key} & 140737488355327) << 16) | chaos_session(); begin ${body} end $$`;
  return [
    `alter function pg_catalog.${name}(int8) rename to chaos_${name}`,
    `alter function pg_catalog.${name}(int4, int4) rename to chaos_pair_${name}`,
    made('int8', 'hashint8extended($1, 1)'),
    made('int4, int4', 'hashint8extended(($1::int8 << 32) | ($2::int8 & 4294967295), 2)'),
  ];
}
