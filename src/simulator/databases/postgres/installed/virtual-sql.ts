/**
 * Simulations use a real PostgreSQL server, which knows only the real clock and real randomness.
 * This module replaces the SQL functions, keywords and timeouts that depend on either, so that a
 * seed always gives the same history.
 */

/** The file in the data directory that holds the virtual time. */
export const clockFile = 'raft-chaos-clock';

const timeDigits = 20;

/**
 * Three readings of the virtual clock, in microseconds since the Unix epoch: the start of the
 * transaction, the start of the statement, and now.
 */
export type SqlTimes = readonly [transactionUs: number, statementUs: number, nowUs: number];

export function formatClockFile(times: SqlTimes): string {
  return times.map((timeUs) => String(timeUs).padStart(timeDigits)).join('');
}

/** The functions that read the clock, each with the position of its reading in `SqlTimes`. */
const timeFunctions = { now: 0, transaction_timestamp: 0, statement_timestamp: 1, clock_timestamp: 2 };

/**
 * The keywords that read the clock, each with its type. They cannot be redefined, so `rewriteSql`
 * turns them into calls of functions.
 */
const timeKeywords = {
  current_timestamp: 'timestamptz',
  localtimestamp: 'timestamp',
  current_time: 'timetz',
  localtime: 'time',
  current_date: 'date',
};

/**
 * The SQL body of the UUID functions. It hashes `random()` with the virtual time, so that UUIDs
 * stay unique even if an application calls `setseed`. The `4` and the `8` are the UUID's version
 * and variant.
 */
const uuidBody = `returns uuid language sql volatile security definer as $body$ select overlay(overlay(
  md5(random()::text || random()::text || real_pg_read_file('${clockFile}')) placing '4' from 13) placing '8' from 17)::uuid $body$`;

/**
 * The SQLSTATE of the notice that our replacement for `pg_sleep` raises when it starts to sleep.
 * The notice's text tells the simulator after how many virtual milliseconds to wake the session.
 */
export const sleepCode = 'RC002';

/**
 * The setting that marks the session in which the simulator runs its own SQL, such as migrations.
 * Virtual time does not advance during those queries, so there `pg_sleep` returns at once.
 */
export const monitorSetting = 'virtual.is_monitor';

/**
 * Replaces `pg_sleep` with a version that sleeps until its query is cancelled. relay.ts cancels it
 * once the virtual deadline has passed, and the function then returns normally.
 */
const sleepFunctions = [
  'alter function pg_catalog.pg_sleep(float8) rename to real_pg_sleep',
  `create function pg_catalog.pg_sleep(float8) returns void language plpgsql strict as $$
    declare seconds float8 := least($1, 1e6); deadline timestamptz := clock_timestamp() + make_interval(secs => seconds);
    begin
      if seconds <= 0 or current_setting('${monitorSetting}', true) = 'on' then return; end if;
      raise info '%', 1000 * seconds + 0.01 using errcode = '${sleepCode}';
      perform real_pg_sleep(1e9);
    exception when query_canceled then
      if clock_timestamp() <= deadline then raise; end if;
    end $$`,
  sleepUntilFunction('pg_sleep_for(interval)', 'clock_timestamp() + $1'),
  sleepUntilFunction('pg_sleep_until(timestamptz)', '$1'),
];

function sleepUntilFunction(signature: string, deadline: string): string {
  return `create or replace function pg_catalog.${signature} returns void language sql strict as $$
      select pg_sleep(extract(epoch from ${deadline} - clock_timestamp())) $$`;
}

/**
 * Returns SQL that makes a time function, such as `now()`, return the time at `index` in the clock
 * file.
 */
function replaceTimeFunction(name: string, index: number): readonly string[] {
  const volatility = index === timeFunctions.clock_timestamp ? 'volatile' : 'stable';
  const timeUs = `real_pg_read_file('${clockFile}', ${index * timeDigits}, ${timeDigits})::int8`;
  return [
    `alter function pg_catalog.${name}() rename to real_${name}`,
    `create function pg_catalog.${name}() returns timestamptz language sql ${volatility} security definer as $$
      select timestamptz 'epoch' + ${timeUs} * interval '1 microsecond' $$`,
  ];
}

/**
 * Returns SQL that defines a function to replace a keyword such as `current_time`. The function's
 * argument is the precision, 0 to 6 digits.
 */
function keywordFunction(name: string, type: string): string {
  // The precision of a cast must be a literal, so each has its own case.
  const rounded = [0, 1, 2, 3, 4, 5].map((digits) => `when ${digits} then now()::${type}(${digits})`).join(' ');
  const value = type === 'date' ? 'now()::date' : `case $1 ${rounded} else now()::${type} end`;
  const signature = `pg_catalog."${name}"(int default 6)`;
  return `create function ${signature} returns ${type} language sql stable as $$ select ${value} $$`;
}

/**
 * SQL that makes a new database use the virtual clock, and derive UUIDs from `random()`, which is
 * seeded in each session. It must run after the SQL of confinement.ts, which provides PostgreSQL's
 * `pg_read_file` under the name `real_pg_read_file`.
 */
export const virtualFunctions = [
  ...Object.entries(timeFunctions).flatMap(([name, index]) => replaceTimeFunction(name, index)),
  ...Object.entries(timeKeywords).map(([name, type]) => keywordFunction(name, type)),
  // With one argument, `age` compares with the current date.
  ...['timestamptz', 'timestamp'].map(
    (type) => `create or replace function pg_catalog.age(${type}) returns interval language sql stable strict as $$
      select age(now()::date::${type}, $1) $$`,
  ),
  ...sleepFunctions,

  // Replace the built-in UUID function. Extensions such as uuid-ossp define their own, so an event
  // trigger replaces those after each CREATE EXTENSION.
  'alter function pg_catalog.gen_random_uuid() rename to real_gen_random_uuid',
  `create function pg_catalog.gen_random_uuid() ${uuidBody}`,
  `create function pg_catalog.seed_extensions() returns event_trigger language plpgsql security definer as $$
    declare name text;
    begin
      for name in select oid::regprocedure from pg_proc where proname in ('uuid_generate_v4', 'gen_random_uuid') and probin is not null loop
        execute 'create or replace function ' || name || $rest$ ${uuidBody} $rest$;
      end loop;
    end $$`,
  `create event trigger seed_extensions on ddl_command_end when tag in ('CREATE EXTENSION') execute function seed_extensions()`,
].join(';\n');

/** The timeouts that the simulation applies in virtual time, with their default values. */
export const defaultTimeouts = {
  deadlock_timeout: '1s',
  lock_timeout: '0',
  statement_timeout: '0',
  idle_in_transaction_session_timeout: '0',
};

export type TimeoutName = keyof typeof defaultTimeouts;

/**
 * Returns the name under which the real server knows a setting. A timeout is renamed to a custom
 * setting that the server does not act on, so that it never expires in real time.
 */
export function realSettingName(name: string): string {
  return Object.hasOwn(defaultTimeouts, name) ? `virtual.${name}` : name;
}

const unitsMs: Readonly<Record<string, number>> = { us: 0.001, s: 1000, min: 60_000, h: 3_600_000, d: 86_400_000 };

/**
 * Converts the value of a timeout, such as `'2s'`, to milliseconds. Zero means that there is no
 * timeout.
 */
export function parseTimeoutMs(value: string): number {
  // As in PostgreSQL, a number without a unit is in milliseconds.
  const [, amount = '0', unit = ''] = /(\d*\.?\d+)\s*([a-z]*)/.exec(value) ?? [];
  return Number(amount) * (unitsMs[unit] ?? 1);
}

/**
 * A `SET` or `RESET` of a timeout. `value` is null if the timeout returns to the session's initial
 * value.
 */
export interface TimeoutChange {
  readonly name: string;
  readonly value: string | null;
  /** Whether the change ends with the transaction. */
  readonly isLocal: boolean;
}

/**
 * Matches the parts of SQL that `rewriteSql` replaces, as well as comments and quoted text, so that
 * nothing inside them is matched.
 */
const tokenPattern = new RegExp(
  [
    // A line comment, a block comment, e'...', '...' or a quoted identifier.
    String.raw`--.*|/\*[\s\S]*?\*/|\be'(?:[^'\\]|\\[\s\S]|'')*'|'[^']*'|"[^"]*"`,
    // Text in dollar quotes is data, unless it is the body of a function.
    String.raw`(?<code>\b(?:as|do)\s+)?(?<quote>\$(?:[a-z_]\w*)?\$)(?<body>[\s\S]*?)\k<quote>`,
    // A keyword that reads the clock, unless it names a column.
    String.raw`\b(?<keyword>${Object.keys(timeKeywords).join('|')})\b(?<!(?:\.|\bas\s+)\w+)(?<call>\s*\()?`,
    // The name of a timeout after SET, RESET or SHOW, and the value that follows it, if any.
    String.raw`\b(?<timeout>${Object.keys(defaultTimeouts).join('|')})\b` +
      // Look back for the verb, at the start of a statement.
      String.raw`(?<=(?:^|;|\*/|--.*\n)\s*(?<verb>set|reset|show)\s+(?:(?<local>local)\s+|session\s+)?\w+)` +
      // Look ahead for the value, without consuming it.
      String.raw`(?:(?=\s*(?:=|to\b)\s*(?<value>'[^']*'|\d+))|)`,
  ].join('|'),
  'gi',
);

/**
 * Rewrites SQL so that it does not depend on real time. Also returns the timeouts that the SQL sets
 * or resets.
 *
 * For example, `set lock_timeout = 5; select current_date` becomes
 * `set virtual.lock_timeout = 5; select "current_date"()`.
 */
export function rewriteSql(original: string): { readonly sql: string; readonly changes: readonly TimeoutChange[] } {
  const changes: TimeoutChange[] = [];
  const sql = original.replace(tokenPattern, (token, ...rest) => {
    const groups = rest.at(-1) as Readonly<Record<string, string | undefined>>;
    const { code, quote, body = '', keyword, call = '()', timeout, verb, local, value = null } = groups;
    if (code !== undefined) {
      return `${code}${quote}${rewriteSql(body).sql}${quote}`;
    }
    if (keyword !== undefined) {
      // `call` is the opening parenthesis if the keyword has a precision, and otherwise `()`.
      return `"${keyword.toLowerCase()}"${call}`;
    }
    if (timeout === undefined) {
      return token;
    }
    const name = timeout.toLowerCase();
    if (verb?.toLowerCase() !== 'show') {
      changes.push({ name, value, isLocal: local !== undefined });
    }
    return realSettingName(name);
  });
  return { sql, changes };
}
