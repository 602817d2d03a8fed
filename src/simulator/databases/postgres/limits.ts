import { UsageError } from '../../../base/errors.ts';

/** The error that aborts a run which exceeds PGlite's limits. It is a usage error, not a verdict. */
export function pgliteLimitError(unsupportedFeature: string): UsageError {
  return new UsageError(
    'not-simulated',
    `postgres() runs one transaction at a time on PGlite, and cannot simulate ${unsupportedFeature}`,
    {
      remedy: "Use postgres({ server: 'installed' }) or 'container', or `--backend docker`.",
    },
  );
}

/** The SQLSTATE of the notice by which `set_config` reports the name of a setting that outlasts the transaction. */
export const settingChangedCode = 'RC001';

export const unsupportedPrefix = 'not simulated: ';

/**
 * Returns SQL that makes the built-in functions whose names match `pattern` fail. They are replaced in the catalog, so that calls from other functions
 * and from triggers are seen too. `assert_failure` is an error that `exception when others` does not catch. The originals get the prefix `real_`.
 */
export function refuseFunctionsSql(pattern: string): string {
  return `do $$ declare f record; begin
    for f in select proname, pg_get_function_identity_arguments(oid) as types, pg_get_function_result(oid) as result, pg_get_function_arguments(oid) as args
      from pg_proc where proname ~ '${pattern}'
    loop
      execute format('alter function pg_catalog.%s(%s) rename to real_%1$s', f.proname, f.types);
      execute format('create function pg_catalog.%s(%s) returns %s language plpgsql as %L', f.proname, f.args, f.result,
        format('begin raise assert_failure using message = %L; end', '${unsupportedPrefix}' || f.proname || '()'));
    end loop;
  end $$`;
}

/** SQL that prepares a new PGlite server. */
export const guardFunctionsSql = `
  ${refuseFunctionsSql('^pg_(sleep|(terminate|cancel)_backend$|backend_pid$)')};
  alter function pg_catalog.set_config(text, text, bool) rename to real_set_config;
  create function pg_catalog.set_config(text, text, bool) returns text language plpgsql as $$ begin
    if $3 is not true then raise info '%', $1 using errcode = '${settingChangedCode}'; end if;
    return pg_catalog.real_set_config($1, $2, $3);
  end $$;
  create function pg_catalog.session_state() returns text language plpgsql security definer set search_path = pg_catalog as $$ begin return case
    when exists (select from pg_locks where locktype = 'advisory') then 'a session-level advisory lock'
    when pg_my_temp_schema() <> 0 and exists (select from pg_class where relnamespace = pg_my_temp_schema()) then 'a temporary table'
    when exists (select from pg_cursors where is_holdable) then 'a cursor WITH HOLD'
    when exists (select from pg_prepared_statements where from_sql) then 'a statement made by PREPARE'
  end; end $$`;

/** Throws `not-simulated` if an error from the server is one that a real server would not give. */
export function rejectPgliteOnlyError(code: string, message: string): void {
  if (message.startsWith(unsupportedPrefix)) throw pgliteLimitError(message.slice(unsupportedPrefix.length));
  if (code === '55000' && /^(?:currval|lastval)/.test(message))
    throw pgliteLimitError('lastval() or currval() after a request of another client');
  if (code === '0A000' && /^extension .* is not available/.test(message))
    throw pgliteLimitError(message.replace(' is not available', ''));
  if (code === '26000') throw pgliteLimitError('SQL that refers to a statement prepared by the driver');
}

/** Statements in a function body that change the session permanently. Unlike those of a client, they leave no trace in the response. */
const sessionChangePattern =
  /(?:^|;|\b(?:begin|then|else|loop|execute\s+(?:format\s*\(\s*)?'))\s*(?:(?:un)?listen\s+["%\w*]|reset\s+["%\w]|set\s+(?!local\b|constraints\b|transaction\b)["%\w])/i;

/** Throws `not-simulated` if the SQL defines a function that changes the session unnoticed. */
export function rejectHiddenSessionChanges(sql: string): void {
  for (const [, , body = ''] of sql.matchAll(/\b(?:as|do)\s+(\$\w*\$)([\s\S]*?)\1/gi)) {
    if (sessionChangePattern.test(body)) throw pgliteLimitError('SET, RESET or LISTEN inside a function');
  }
}

const unsupported = {
  'pg_locks and pg_stat_activity': /\b(?:from|join)\s+(?:pg_catalog\.)?pg_(?:locks|stat_activity)\b/i,
  'a second database': /(?:^|;)\s*create\s+database\b/i,
  'new default settings for a role or database': /(?:^|;)\s*alter\s+(?:role|user|database)\s[^;]*\bset\b/i,
  'COPY with a file or program': /(?:^|;)\s*copy\b[^;]*\b(?:to|from)\s+(?:program\s+)?'/i,
};

/** Throws `not-simulated` if a client's SQL needs something that PGlite would get wrong. */
export function rejectUnsupportedSql(sql: string): void {
  rejectHiddenSessionChanges(sql);
  for (const [unsupportedFeature, pattern] of Object.entries(unsupported))
    if (pattern.test(sql)) throw pgliteLimitError(unsupportedFeature);
}
