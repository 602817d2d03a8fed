/**
 * Simulations use a real PostgreSQL server, so SQL could reach this machine's files, programs and
 * network. This module blocks the ways in which SQL might do that by accident.
 *
 * Revoking privileges would not work: migrations need a superuser for extensions, owners and roles,
 * and a superuser passes every check. So functions and foreign-data wrappers are replaced in the
 * catalog, which also covers dynamic SQL. `COPY` has no catalog entry, so it is detected by
 * searching the SQL text.
 */
import { UsageError } from '../../../../base/errors.ts';

const unsupportedPrefix = 'not simulated: ';

/**
 * Returns SQL that makes the built-in functions whose names match `pattern` fail. They are replaced
 * in the catalog, so that calls from other functions and from triggers fail too. `assert_failure`
 * is an error that `exception when others` does not catch. The originals get the prefix `real_`.
 */
function refuseFunctionsSql(pattern: string): string {
  return `do $$ declare f record; begin
    for f in select proname, pg_get_function_identity_arguments(oid) as types,
      pg_get_function_result(oid) as result, pg_get_function_arguments(oid) as args
      from pg_proc where proname ~ '${pattern}'
    loop
      execute format('alter function pg_catalog.%s(%s) rename to real_%1$s', f.proname, f.types);
      execute format('create function pg_catalog.%s(%s) returns %s language plpgsql as %L', f.proname, f.args, f.result,
        format('begin raise assert_failure using message = %L; end', '${unsupportedPrefix}' || f.proname || '()'));
    end loop;
  end $$`;
}

/** The body of a function that always fails. `%s` stands for the name of the feature. */
const raise = `begin raise assert_failure using message = '${unsupportedPrefix}%s'; end`;

/**
 * SQL that confines a new database. Extensions and foreign servers can still be created, so that
 * schema dumps load, but they cannot be used.
 */
export const confinementSql = `
  ${refuseFunctionsSql('^(pg_(read_file|read_binary_file|stat_file|ls_dir)|lo_(import|export))$')};
  create function pg_catalog.confine_extensions() returns event_trigger language plpgsql security definer as $$ begin
    update pg_foreign_data_wrapper set fdwhandler = 0 where fdwhandler <> 0;
    update pg_proc set prolang = (select oid from pg_language where lanname = 'plpgsql'), probin = null,
      prosrc = format($body$${raise}$body$, proname || '()')
      where probin ~ '(dblink|adminpack)$' and proname !~ 'validator';
  end $$;
  create event trigger confine_extensions on ddl_command_end
    when tag in ('CREATE EXTENSION', 'ALTER EXTENSION', 'CREATE FOREIGN DATA WRAPPER', 'ALTER FOREIGN DATA WRAPPER')
    execute function confine_extensions();
  alter event trigger confine_extensions enable always;
  create function pg_catalog.refuse_subscription() returns event_trigger language plpgsql
    as $$${raise.replace('%s', 'a subscription')}$$;
  create event trigger refuse_subscription on ddl_command_start when tag in ('CREATE SUBSCRIPTION')
    execute function refuse_subscription();
  alter event trigger refuse_subscription enable always`;

function confinementError(feature: string): UsageError {
  return new UsageError('not-simulated', `postgres() refuses ${feature}, which would reach outside the simulation`, {
    remedy: 'Leave it out of the SQL under test, or use `--backend docker`. COPY works with STDIN and STDOUT.',
  });
}

/**
 * Throws `not-simulated` if an error message of the server comes from the confinement, so that the
 * system is not blamed for it.
 */
export function rejectConfinedError(message: string): void {
  if (message.startsWith(unsupportedPrefix)) {
    throw confinementError(message.slice(unsupportedPrefix.length));
  }
  if (/^foreign-data wrapper .* has no handler/.test(message)) {
    throw confinementError('a foreign table');
  }
}

/**
 * Matches comments and quoted text. The group `code` matches if the quoted text is the body of a
 * function, or looks like dynamic SQL.
 */
const quotedPattern = new RegExp(
  [
    // A comment, or a quoted identifier.
    String.raw`--.*|/\*[\s\S]*?\*/|(?<name>"[^"]*")|`,
    // Or else a string, perhaps after a keyword that makes it code.
    String.raw`(?<code>(?:\b(?:as|do|plpgsql|execute|format)|:=)(?:[\s(]|--.*\n|/\*[^*]*\*/)*)?`,
    // The string is e'...', '...' or $tag$...$tag$.
    String.raw`(?:\be'(?<escaped>(?:[^'\\]|\\[\s\S]|'')*)'`,
    "|'(?<plain>[^']*(?:''[^']*)*)'",
    String.raw`|(?<quote>\$(?:[a-z_]\w*)?\$)(?<body>[\s\S]*?)\k<quote>)`,
  ].join(''),
  'gi',
);
/** Matches what lies between two concatenated strings, as in `'COPY ' || name || ' TO '`. */
const concatenationPattern = /'\s*\|\|(?:[^';]*\|\|)?\s*'/g;
const copyPattern = new RegExp(
  [
    // COPY at the start of a statement, in SQL or PL/pgSQL.
    String.raw`(?:^|;|\b(?:begin|then|else|loop)\b)\s*copy\b`,
    // It uses neither STDIN nor STDOUT.
    String.raw`(?![^;]*\b(?:to|from)\s+std(?:in|out)\b)`,
    // It names a program or a file. In dynamic SQL, the file may be a placeholder of `format`, or
    // be appended to the text.
    String.raw`[^;]*\b(?:to|from)\b\s*(?:program\b|(?:u&)?'|%|$)`,
  ].join(''),
  'i',
);

/**
 * Throws `not-simulated` if the SQL, or a function that it defines, has a `COPY` with a file or a
 * program.
 */
export function rejectServerSideCopy(sql: string): void {
  if (!/\bcopy\b/i.test(sql)) {
    return;
  }

  // Blank out comments and quoted text, in which `COPY` means nothing. Quoted code is checked on
  // its own.
  const bare = sql.replace(quotedPattern, (_, ...rest) => {
    const { name, code, escaped, plain, body } = rest.at(-1) as Readonly<Record<string, string | undefined>>;
    const singleQuoted = escaped ?? plain;
    const text = body ?? singleQuoted?.replaceAll(/['\\]'/g, "'");
    if (text === undefined) {
      // The match is not a string, so it is a comment or a quoted identifier.
      return name === undefined ? ' ' : ' name ';
    }
    if (code !== undefined) {
      for (const variant of new Set([text, text.replace(concatenationPattern, ' ')])) {
        rejectServerSideCopy(variant);
      }
    }
    return " '' ";
  });
  if (copyPattern.test(bare)) {
    throw confinementError('COPY with a file or program');
  }
}
