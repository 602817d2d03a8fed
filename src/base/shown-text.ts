/**
 * Escapes control characters, line breaks and invisible characters for display in a terminal or report. Left unescaped, they could move the cursor,
 * change colours, reverse the text or forge another line. JSON escape sequences are used, so a JSON string keeps its meaning.
 */
export function visible(text: string): string {
  return text.replace(hidden, (characters) => {
    let shown = '';
    for (let at = 0; at < characters.length; at++) {
      shown += `\\u${characters.charCodeAt(at).toString(16).padStart(4, '0')}`;
    }
    return shown;
  });
}

/** Escapes the same characters as `visible`, except line breaks. */
export function visibleLines(text: string): string {
  return text.split('\n').map(visible).join('\n');
}

/** Matches control characters other than tab, format characters such as bidirectional overrides, and Unicode line and paragraph separators. */
const hidden = /[^\P{Cc}\t]|[\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Quotes a word for a POSIX shell, if necessary. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Splits a command whose words were quoted by `shellWord`. */
export function wordsOfCommand(command: string): string[] {
  const words = command.match(/(?:'[^']*'|\\'|[^\s'\\])+/g) ?? [];
  return words.map((word) => word.replace(/'([^']*)'|\\'/g, (_, quoted: string | undefined) => quoted ?? "'"));
}
